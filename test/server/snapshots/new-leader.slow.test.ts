/** The leader changes while a follower gets a snapshot of 20 s, in virtual time. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { OutgoingSnapshot } from '../../../src/peer/options.js';
import { IncomingSnapshots } from '../../../src/server/snapshots/index.js';
import type { SimMachine } from '../../sim/member.js';
import { SimTransport } from '../../sim/transport.js';
import { SHORT_LOG, serverOf, start } from '../sick-scene.js';

const PIECES = 100;
const PIECE_MS = 200;
const SNAPSHOT_MS = PIECES * PIECE_MS;

async function* inPieces(database: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  const parts: Buffer[] = [];
  for await (const part of database) parts.push(Buffer.from(part));
  const whole = Buffer.concat(parts);
  const end = (count: number) => Math.floor((whole.length * count) / PIECES);
  for (let count = 0; count < PIECES; count++) yield whole.subarray(end(count), end(count + 1));
}

interface Senders {
  /** They finish what they have begun, as etcd does. */
  readonly sendOn?: boolean;
}

/** Resolves when the first snapshot has been on its way for two seconds. */
async function startSnapshot(test: TestContext, { sendOn = false }: Senders = {}) {
  const scene = await start(SHORT_LOG);
  const { cluster, follower, third, load } = scene;
  const { network, scheduler, machines } = cluster;
  /** How long a piece from that machine takes. */
  const pieceMs = new Map<string, number>();
  const delayMs = network.delayMs.bind(network);
  network.delayMs = (way) =>
    way.endsWith('snapshot') ? (pieceMs.get(way.charAt(0)) ?? PIECE_MS) : delayMs(way);
  const sent: OutgoingSnapshot[] = [];
  const outcomes: string[] = [];
  const { sendSnapshot } = SimTransport.prototype;
  function send(this: SimTransport, snapshot: OutgoingSnapshot): void {
    sent.push(snapshot);
    const position = outcomes.push('on its way') - 1;
    sendSnapshot.call(this, {
      ...snapshot,
      ...(sendOn && { signal: undefined }),
      database: inPieces(snapshot.database),
      closed(error) {
        outcomes[position] = error === undefined ? 'stored' : 'ended';
        snapshot.closed(error);
      },
    });
  }
  test.mock.method(SimTransport.prototype, 'sendSnapshot', send);
  follower.kill();
  await load(3000, () => [third]);
  follower.start();
  await cluster.until(() => outcomes.length > 0);
  await cluster.run(2000);

  const leading = () => machines.filter((machine) => machine.server?.isLeader);
  const hasCaughtUp = () =>
    leading().some((each) =>
      serverOf(each).raft.driver.node.isReplicating(serverOf(follower).memberId),
    );
  /** Writes go on, so each member truncates its log as far as it may. */
  const write = (durationMs: number, at: SimMachine) => load(durationMs, () => [at]);
  async function catchUpMs(): Promise<number> {
    const startMs = scheduler.nowMs;
    await cluster.until(hasCaughtUp);
    return scheduler.nowMs - startMs;
  }
  return { ...scene, pieceMs, sent, outcomes, write, catchUpMs };
}

describe('at a change of the leader', () => {
  for (const sendOn of [false, true]) {
    it(`the snapshot ends and the next begins, if its sender ${sendOn ? 'sends on' : 'gives up'}`, async (test) => {
      const { cluster, third, outcomes, catchUpMs } = await startSnapshot(test, { sendOn });
      await cluster.lead(third);
      assert.ok((await catchUpMs()) < SNAPSHOT_MS + 1000);
      assert.deepEqual(outcomes, ['ended', 'stored']);
    });
  }

  it('the next does not wait for a sender that has stalled', async (test) => {
    const scene = await startSnapshot(test, { sendOn: true });
    const { cluster, leader, third, pieceMs, catchUpMs } = scene;
    pieceMs.set(leader.name, 60_000);
    await cluster.run(PIECE_MS);
    await cluster.lead(third);
    assert.ok((await catchUpMs()) < SNAPSHOT_MS + 1000);
  });

  it('the sender gives up by itself, since an etcd would take it all and then ignore it', async (test) => {
    test.mock.method(IncomingSnapshots.prototype, 'save', () => new Promise(() => {}));
    const { cluster, third, sent } = await startSnapshot(test);
    assert.equal(sent[0]?.signal?.aborted, false);
    await cluster.lead(third);
    assert.equal(sent[0]?.signal?.aborted, true);
  });

  it('a snapshot that has arrived and is being staged is used', async (test) => {
    const { save } = IncomingSnapshots.prototype;
    const arrived = Promise.withResolvers<void>();
    const staged = Promise.withResolvers<void>();
    async function saveSlowly(this: IncomingSnapshots, ...parameters: Parameters<typeof save>) {
      await save.apply(this, parameters);
      arrived.resolve();
      await staged.promise;
    }
    test.mock.method(IncomingSnapshots.prototype, 'save', saveSlowly);
    const { cluster, third, catchUpMs } = await startSnapshot(test);
    await cluster.settle(arrived.promise);
    await cluster.run(500);
    await cluster.lead(third);
    await cluster.run(2000);
    staged.resolve();
    assert.ok((await catchUpMs()) < 1000);
  });
});

it('a slow sender is not waited for, however often the leader has changed', async (test) => {
  const { cluster, leader, third, pieceMs, outcomes, write, catchUpMs } = await startSnapshot(test);
  pieceMs.set(third.name, 4 * PIECE_MS);
  await cluster.lead(third);
  await write(2000, third);
  await cluster.lead(leader);
  assert.ok((await catchUpMs()) < SNAPSHOT_MS + 1000);
  assert.deepEqual(outcomes, ['ended', 'ended', 'stored']);
});
