/** Several snapshots are offered to one member. */
import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { describe, it } from 'node:test';
import { createMessage, MessageType } from '../../../src/raft/index.js';
import { SnapshotArrivals, SnapshotTraffic } from '../../../src/server/snapshots/index.js';
import { ManualClock } from '../../support/manual-clock.js';
import { turns } from '../../support/wait.js';
import { snapshotAt } from './support.js';

function createReceiver() {
  const clock = new ManualClock();
  const driver = { term: 2, committedIndex: 5 };
  const arrivals = new SnapshotArrivals(
    { electionTimeoutMs: 1000 },
    {
      scope: clock.scope,
      driver,
      traffic: new SnapshotTraffic(clock),
      incoming: { save: async (_position, database) => void (await Array.fromAsync(database)) },
    },
  );
  const outcomes: string[] = [];
  /** Resolves to the body, which the test writes. */
  async function offer(term: number, index: number): Promise<PassThrough> {
    const body = new PassThrough();
    const snapshot = snapshotAt({ index, term });
    const message = createMessage({ type: MessageType.snapshot, from: 2n, term, snapshot });
    arrivals.save(message, body).then(
      () => outcomes.push(`${index}: staged`),
      (error: Error) => outcomes.push(`${index}: ${error.message}`),
    );
    await turns(2);
    return body;
  }
  async function pass(durationMs: number): Promise<void> {
    await turns(2);
    clock.advance(durationMs);
    await turns(2);
  }
  return { driver, outcomes, offer, pass };
}

describe('a second snapshot of the same term', () => {
  it('waits for the first, since an etcd sends one more for each that fails', async () => {
    const { outcomes, offer, pass } = createReceiver();
    const first = await offer(2, 10);
    (await offer(2, 11)).end();
    await pass(1000);
    assert.deepEqual(outcomes, []);
    first.end();
    await pass(1000);
    assert.deepEqual(outcomes, ['10: staged', '11: staged']);
  });

  it('ends when the log has brought its entries', async () => {
    const { driver, outcomes, offer, pass } = createReceiver();
    const first = await offer(2, 10);
    await offer(2, 11);
    first.end();
    await pass(250);
    driver.committedIndex = 11;
    await pass(250);
    assert.deepEqual(outcomes, ['10: staged', '11: this member has its entries by now']);
  });

  it('gives way with the first to that of a later term', async () => {
    const { driver, outcomes, offer, pass } = createReceiver();
    await offer(2, 10);
    await offer(2, 11);
    (await offer(3, 12)).end();
    driver.term = 3;
    await pass(250);
    assert.deepEqual(outcomes, [
      '10: a newer snapshot has begun',
      '12: staged',
      '11: its sender is no longer the leader',
    ]);
  });
});

it('a snapshot that was never needed is taken, so that Raft tells its sender', async () => {
  const { outcomes, offer, pass } = createReceiver();
  const body = await offer(2, 5);
  await pass(250);
  body.end();
  await pass(0);
  assert.deepEqual(outcomes, ['5: staged']);
});

it('a snapshot that a former leader begins is refused', async () => {
  const { outcomes, offer } = createReceiver();
  await offer(1, 10);
  assert.deepEqual(outcomes, ['10: its sender is no longer the leader']);
});
