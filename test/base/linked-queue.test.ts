import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Link, LinkedQueue } from '../../src/base/linked-queue.js';
import { Dice } from '../support/dice.js';

test('a linked queue holds what a set would hold, also if elements are removed twice', () => {
  const dice = new Dice(1);
  const queue = new LinkedQueue<number>();
  const model = new Set<number>();
  const links: Link<number>[] = [];
  for (let step = 0; step < 2000; step++) {
    if (dice.once(4)) {
      model.add(links.length);
      links.push(queue.push(links.length));
    } else {
      const value = links.length - dice.below(6);
      model.delete(value);
      queue.remove(links[value]);
    }
    const all = [...model];
    assert.deepEqual(
      [queue.toArray(), queue.length, queue.first, queue.last],
      [all, all.length, all[0], all.at(-1)],
    );
  }
});
