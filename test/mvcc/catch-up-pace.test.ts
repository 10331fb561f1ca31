import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { CatchUpPace } from '../../src/mvcc/watch/catch-up-pace.js';
import { ManualClock } from '../support/manual-clock.js';

/** A pass that has worked for a second beside a writer. */
async function startLongPass() {
  const clock = new ManualClock();
  const store = { revision: 1_000_000 };
  const pace = new CatchUpPace({ clock, store });
  let readRevisions = 0;
  /** A turn of 5 ms. Resolves to the part of its usual work that the next one may do. */
  const turn = async ({ advanced = 100, written = 1, watchers = 1 } = {}): Promise<number> => {
    clock.advance(5);
    readRevisions += advanced;
    store.revision += written;
    const next = pace.nextTurn({ readRevisions, watchers });
    clock.runImmediates();
    clock.advance(1);
    await next;
    return pace.part;
  };
  pace.begin();
  for (let count = 0; count < 200; count++) await turn();
  return { turn, pace, store };
}

describe('A watcher that has been catching up for long', () => {
  it('goes on in small steps, also when its stream is full for a moment', async () => {
    const { turn } = await startLongPass();
    assert.deepEqual([await turn(), await turn({ watchers: 0 })], [1 / 8, 1 / 8]);
  });

  it('goes on at full speed if others wait for it', async () => {
    const { turn } = await startLongPass();
    assert.equal(await turn({ watchers: 2 }), 1);
  });

  it('goes on at full speed after a burst of writes, until it has gained on them', async () => {
    const { turn } = await startLongPass();
    const quiet = { written: 0 };
    const parts = [await turn({ written: 64 }), await turn(quiet), await turn(quiet)];
    assert.deepEqual(parts, [1, 1, 1 / 8]);
  });

  it('goes on at full speed if it has lost ground while its stream was full', async () => {
    const { turn, pace, store } = await startLongPass();
    const watcher = { nextRevision: 100, leadRevisions: undefined };
    const rejoin = (advanced: number, written: number): Promise<number> => {
      watcher.nextRevision += advanced;
      store.revision += written;
      pace.begin();
      pace.join(watcher);
      return turn({ advanced: 0, written: 0 });
    };
    const parts = [await rejoin(0, 0), await rejoin(100, 10), await rejoin(100, 50)];
    assert.deepEqual(parts, [1 / 8, 1 / 8, 1]);
  });
});
