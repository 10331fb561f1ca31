import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defragmentMethod } from '../../src/api/defragment.js';
import { EtcdError } from '../../src/base/errors.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns } from '../support/wait.js';

/** The method of a member whose defragmentations end when the test says so. */
function openMethod({ pausesOnDefragment = false, isFull = false } = {}) {
  const clock = new ManualClock();
  const ends: ((error?: Error) => void)[] = [];
  const seen = { answers: [] as string[], isServing: true };
  const defragment = (): Promise<void> =>
    new Promise((resolve, reject) => {
      ends.push((error) => (error === undefined ? resolve() : reject(error)));
    });
  const serving = {
    set(isServing: boolean): void {
      seen.isServing = isServing;
    },
  };
  const method = defragmentMethod(
    {
      maintenance: { defragment },
      alarms: { isRaised: () => isFull },
      options: { pausesOnDefragment },
    },
    { clock, serving },
  );
  assert.ok(method.kind === 'unary');
  const respond = (error: Error | null): void => void seen.answers.push(error?.message ?? 'done');
  return {
    seen,
    call: () => method.handle(Buffer.alloc(0), { metadata: () => undefined }, { respond }),
    async end(error?: Error): Promise<void> {
      ends.shift()?.(error);
      await turns();
    },
    async wait(durationMs: number): Promise<void> {
      clock.advance(durationMs);
      await turns();
    },
  };
}

test('a long defragmentation is answered after a second, once, and goes on', async () => {
  const { seen, call, wait, end } = openMethod();
  call();
  await wait(999);
  assert.deepEqual(seen.answers, []);
  await wait(1);
  assert.deepEqual(seen, { answers: ['done'], isServing: true });
  await end(new EtcdError('NoSpace'));
  assert.deepEqual(seen.answers, ['done']);
});

test('a short one is answered with its outcome', async () => {
  const { seen, call, end } = openMethod();
  call();
  await end();
  call();
  await end(new EtcdError('NoSpace'));
  assert.deepEqual(seen.answers, ['done', 'etcdserver: mvcc: database space exceeded']);
});

test('a member that sends its clients away answers at the end, and serves again after the last', async () => {
  const { seen, call, wait, end } = openMethod({ pausesOnDefragment: true });
  call();
  call();
  await wait(60_000);
  await end();
  assert.deepEqual(seen, { answers: ['done'], isServing: false });
  await end();
  assert.deepEqual(seen, { answers: ['done', 'done'], isServing: true });
});

test('a member without space answers at the end, when its alarm can be disarmed', async () => {
  const { seen, call, wait, end } = openMethod({ isFull: true });
  call();
  await wait(60_000);
  assert.deepEqual(seen, { answers: [], isServing: true });
  await end();
  assert.deepEqual(seen.answers, ['done']);
});
