/** A backlog drains while the writes go on, and a progress request that meets it is answered afterwards. */
import assert from 'node:assert/strict';
import { type Clock, nextTurn } from '../../../src/base/clock.js';
import { CatchUp, type CatchUpDependencies } from '../../../src/mvcc/watch/catch-up.js';
import { CatchUpPace } from '../../../src/mvcc/watch/catch-up-pace.js';
import { WatchHub } from '../../../src/mvcc/watch/hub.js';
import type { RevisionChanges } from '../../../src/mvcc/watch/notifier.js';
import { KV, WatchRequest } from '../../../src/proto/generated/etcdserverpb.js';
import { instead } from '../planted/plant.js';
import { trap } from '../planted/trap.js';
import { DROPS_PROGRESS_REQUESTS } from '../planted/watches.js';
import { BusyMember, keysOf, type Reader } from './busy-member.js';

const KEYS = 120;
const PUTS_PER_TURN = 3;
/** A turn sends about 16 events, so the backlog is that of eight turns, and the puts take a fifth of each. */
const LIMITS = {
  'notifier.WORK_PER_TURN': 8,
  'notifier.MAX_REVISIONS_AT_WORK': 4,
  'defaults.SLICE_WORK': 20,
  'time-share.MAX_STEPS_PER_TURN': 1,
};
/** One step of a pass now reads fewer changes than a turn brings. Steps take no virtual time, so only their number ends a turn. */
const SMALL_STEPS = { ...LIMITS, 'defaults.SLICE_WORK': 2, 'time-share.MAX_STEPS_PER_TURN': 8 };
/** Without a backlog, the event of a put comes within a few turns. */
const USUAL_LAG = 5 * PUTS_PER_TURN;
/** It takes 9 to 25. */
const MOST_TURNS = 40;
const PROGRESS_REQUEST = WatchRequest.encode({ progressRequest: {} });

const { notify } = WatchHub.prototype;
const queues = new WeakMap<object, RevisionChanges[]>();
type Hub = Pick<WatchHub, 'isNotifying'> & { readonly scope: Clock };

async function passOnSingly(hub: Hub, queue: RevisionChanges[]): Promise<void> {
  queues.set(hub, queue);
  while (queue.length > 0) {
    await nextTurn(hub.scope);
    if (!hub.isNotifying) void notify.call(hub, queue.shift() ?? assert.fail());
  }
  queues.delete(hub);
}

const ONE_REVISION_PER_TURN = instead(WatchHub.prototype, 'notify', {
  value(this: Hub, { revision, listedChanges, changedSpan }: RevisionChanges) {
    const changes = { revision, listedChanges, changedSpan };
    const queue = queues.get(this);
    if (queue !== undefined) queue.push(changes);
    else if (this.isNotifying) void passOnSingly(this, [changes]);
    else return notify.call(this, changes);
    return undefined;
  },
});
const PASS_ALWAYS_GIVES_WAY = instead(CatchUpPace.prototype, 'part', { get: () => 1 / 8 });
const ONE_STEP_PER_TURN = instead(CatchUp.prototype, 'nextTurn', {
  value(this: { readonly dependencies: CatchUpDependencies }) {
    return nextTurn(this.dependencies.clock);
  },
});

/**
 * Sends puts at a fixed rate, whether or not they are answered. So the lag also grows if the member makes writers wait.
 * The reader is owed `KEYS` events before theirs.
 */
async function expectToDrain(member: BusyMember, reader: Reader): Promise<void> {
  const puts: Promise<unknown>[] = [];
  for (let turn = 1; turn <= 2 * MOST_TURNS; turn++) {
    for (let count = 0; count < PUTS_PER_TURN; count++) {
      puts.push(member.client.call(KV.methods.put, { key: Buffer.from('keys/busy') }));
    }
    await member.runTurns(1);
    const lag = KEYS + puts.length - reader.events;
    if (turn === 3) {
      assert.ok(lag > KEYS / 4, 'there is no backlog');
      reader.stream.send(PROGRESS_REQUEST);
    }
    if (turn <= MOST_TURNS) continue;
    assert.ok(lag <= USUAL_LAG, `the watcher is ${lag} events behind after ${turn} turns`);
    assert.equal(reader.progressReports, 1, `no progress after ${turn} turns`);
  }
  await member.cluster.settle(Promise.all(puts));
}

async function deleteMany(member: BusyMember): Promise<void> {
  await member.fill('keys', KEYS);
  const reader = member.watch(keysOf('keys'));
  await member.runTurns(1);
  const deletion = member.client.call(KV.methods.deleteRange, keysOf('keys'));
  await expectToDrain(member, reader);
  assert.equal((await deletion).deleted, KEYS);
}

async function watchThePast(member: BusyMember): Promise<void> {
  const startRevision = member.revision + 1;
  await member.fill('keys', KEYS);
  await expectToDrain(member, member.watch({ ...keysOf('keys'), startRevision }));
}

trap(
  'after a large deletion, the notifier catches up with writes that go on',
  {
    'the notifier passes on one revision in each turn': ONE_REVISION_PER_TURN,
    'a progress request that has to wait is dropped': DROPS_PROGRESS_REQUESTS,
  },
  () => BusyMember.play(LIMITS, deleteMany),
);

trap(
  'so does a watcher that a deletion has left behind',
  {
    'a pass gives way although it falls behind': PASS_ALWAYS_GIVES_WAY,
    'a progress request that has to wait is dropped': DROPS_PROGRESS_REQUESTS,
  },
  () => BusyMember.play({ ...LIMITS, 'transaction.MAX_LISTED_CHANGES': 8 }, deleteMany),
);

trap(
  'so does a watcher that starts in the past',
  { 'a pass gives way although it falls behind': PASS_ALWAYS_GIVES_WAY },
  () => BusyMember.play(LIMITS, watchThePast),
);

trap(
  'it also does if a turn brings more changes than one step of a pass reads',
  { 'a pass takes one step in each turn': ONE_STEP_PER_TURN },
  () => BusyMember.play(SMALL_STEPS, watchThePast),
);
