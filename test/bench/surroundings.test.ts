import assert from 'node:assert/strict';
import test from 'node:test';
import { parseArgs } from 'node:util';
import { FLAGS, optionsOf } from '../../bench/command-line.js';
import { closedLoad, openLoad } from '../../bench/surroundings/calls.js';
import { describeMissing } from '../../bench/surroundings/requirements.js';
import { SURROUNDINGS } from '../../bench/surroundings/rows.js';

const readCommandLine = (args: string[]) =>
  optionsOf(SURROUNDINGS, parseArgs({ args, options: FLAGS, allowPositionals: true }));

test('rows are chosen by a part of their names, and each has its limit', () => {
  const latencies = { roundTripMs: 30, durableWriteMs: 1 };
  const { rows } = readCommandLine(['failover', 'slow', 'plane-30ms']);
  assert.deepEqual(
    rows.map(({ name, load }) => `${name} ${load.limitMs(latencies)}`),
    ['plane-30ms 31', 'reads-slow-follower 30', 'reads-slow-leader 30', 'failover-30ms 62'],
  );
  assert.throws(() => readCommandLine(['moon']), /there is no row moon/);
});

test('all that is missing is named at once', () => {
  const needs = ['root', 'cc', 'fio'].map((title) => ({ title, isMet: () => title === 'cc' }));
  assert.equal(describeMissing(needs), 'imitated surroundings need root, fio');
});

test('an open load makes all its calls, and a failed call fails a load', async () => {
  assert.equal((await openLoad(2000, 10, async () => {})).count, 20);
  const fail = (): Promise<never> => Promise.reject(new Error('it broke'));
  await assert.rejects(openLoad(2000, 10, fail), /it broke/);
  await assert.rejects(closedLoad(2, 10, fail), /it broke/);
});
