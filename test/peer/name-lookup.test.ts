import assert from 'node:assert/strict';
import type { LookupAddress } from 'node:dns';
import { test } from 'node:test';
import { sleep } from '../../src/base/clock.js';
import { NameLookup } from '../../src/peer/name-lookup.js';
import { ManualClock } from '../support/manual-clock.js';
import { type LogLine, recordingLogger } from './support/test-member.js';

const address = (text: string): LookupAddress => ({ address: text, family: 4 });

test('a name whose lookup hangs is asked for once, and the last known addresses are used', async () => {
  const clock = new ManualClock();
  const answers: { resolve(found: LookupAddress[]): void; reject(error: Error): void }[] = [];
  const names = new NameLookup({
    clock,
    resolve: () => new Promise((resolve, reject) => void answers.push({ resolve, reject })),
  });
  const find = async () => (await names.resolve('c.example', 0)).map((one) => one.address).join();
  const first = [find(), find()];
  assert.equal(answers.length, 1);
  answers[0]?.resolve([address('10.0.0.1')]);
  assert.deepEqual(await Promise.all(first), ['10.0.0.1', '10.0.0.1']);

  const later = [find(), find()];
  clock.advance(500);
  assert.deepEqual(await Promise.all(later), ['10.0.0.1', '10.0.0.1']);
  assert.equal(answers.length, 2);
  answers[1]?.reject(new Error('no name server'));
  await new Promise(setImmediate);

  const last = find();
  answers[2]?.resolve([address('10.0.0.2')]);
  assert.equal(await last, '10.0.0.2');
});

test('a name server that does not answer is reported once', async () => {
  const clock = new ManualClock();
  const lines: LogLine[] = [];
  const resolve = () => sleep(clock, 10_000).then(() => Promise.reject(new Error('timeout')));
  const names = new NameLookup({ clock, resolve, logger: recordingLogger(lines) });
  for (let count = 0; count < 3; count++) {
    const lookup = names.resolve('c.example', 0);
    clock.advance(10_000);
    await assert.rejects(lookup);
  }
  assert.deepEqual(
    lines.map(({ message, fields }) => [message, fields.host]),
    [['DNS does not answer for the name of a peer', 'c.example']],
  );
});
