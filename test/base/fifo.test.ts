import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Fifo } from '../../src/base/fifo.js';

test('a Fifo returns its elements in order, also those that are added meanwhile', () => {
  const queue = new Fifo<number>();
  for (const element of [1, 2, 3]) queue.push(element);
  assert.deepEqual([queue.first, queue.shift(), queue.first], [1, 1, 2]);
  queue.push(4);
  assert.equal(queue.length, 3);
  assert.deepEqual([queue.shift(), queue.shift(), queue.first, queue.shift()], [2, 3, 4, 4]);
  assert.deepEqual([queue.first, queue.shift(), queue.length], [undefined, undefined, 0]);
});
