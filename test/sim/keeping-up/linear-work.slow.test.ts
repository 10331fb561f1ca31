/** A member reads a watcher's history only a few times, whatever the pace of its client. */
import assert from 'node:assert/strict';
import { CatchUp } from '../../../src/mvcc/watch/catch-up.js';
import { Pass } from '../../../src/mvcc/watch/pass.js';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { instead, methodOf } from '../planted/plant.js';
import { trap } from '../planted/trap.js';
import { BusyMember, keysOf, type Reader } from './busy-member.js';

const KEYS = 120;
const VALUE_BYTES = 4096;
/** Production's proportions: a turn reads twice as much as it may collect, and one batch of the store. */
const LIMITS = {
  'defaults.SLICE_WORK': 64,
  'scan.BATCH_PAIRS': 4,
  'pass.RESPONSES_PER_TURN': 4,
  'stored-changes.MAX_KEPT_BYTES': 4 * VALUE_BYTES,
  'time-share.MAX_STEPS_PER_TURN': 1,
  'pass.MAX_BATCH_BYTES': 4 * VALUE_BYTES,
  'pass.MAX_TURN_BYTES': 2 * VALUE_BYTES,
  'watch-outbox.MAX_WAITING_BYTES': VALUE_BYTES,
};
/** A pause may waste what one turn has read. That makes two readings. */
const MOST_READINGS = 4;

const { sendCollected } = Pass.prototype;
const canContinue = methodOf(CatchUp.prototype, 'canContinue');

const READS_ON = instead(CatchUp.prototype, 'canContinue', {
  value(this: { readonly pass: Pass }, ...parameters: unknown[]) {
    return canContinue.apply(this, parameters) === true || this.pass.group.size === 0;
  },
});

const DISCARDS_COLLECTED_EVENTS = instead(Pass.prototype, 'sendCollected', {
  value(this: Pass) {
    for (const watcher of [...this.group]) {
      const { owner, batch } = watcher;
      if (!owner.isPaused || batch.isEmpty) continue;
      this.leave(watcher, batch.firstRevision);
      batch.clear();
    }
    sendCollected.call(this);
  },
});

/** Writes the keys, and returns what opens a stream that has an event for each. */
type History = (member: BusyMember, startRevision: number) => Promise<() => Reader>;

const manyRevisions: History = async (member, startRevision) => {
  await member.fill('keys', KEYS, VALUE_BYTES);
  return () => member.watch({ ...keysOf('keys'), startRevision });
};

const manyWatchers: History = async (member, startRevision) => {
  const keys = Array.from({ length: KEYS }, (_, number) => Buffer.from(`keys/${number}`));
  const success = keys.map((key) => ({ requestPut: { key, value: Buffer.alloc(VALUE_BYTES) } }));
  await member.cluster.settle(member.client.call(KV.methods.txn, { success }));
  return () => member.watch(...keys.map((key) => ({ key, startRevision })));
};

async function expectLinearReading(
  member: BusyMember,
  history: History,
  pauseTurns: number,
): Promise<void> {
  const watch = await history(member, member.revision + 1);
  // Records that are not flushed yet would be read from memory.
  await member.cluster.until(() => member.machine.server?.backend.unflushedBytes === 0);
  const { disk } = member.machine;
  disk.readRecordBytes = 0;
  const reader = watch();
  await member.runTurns(1);
  let pauses = 0;
  for (; reader.events < KEYS; pauses++) {
    assert.ok(pauses < 20 * KEYS, `${reader.events} events after ${pauses} pauses`);
    reader.stream.stopReading();
    await member.runTurns(pauseTurns);
    reader.stream.goOnReading();
  }
  const readings = disk.readRecordBytes / (KEYS * VALUE_BYTES);
  assert.ok(pauses >= 10 && readings > 0.9, 'the client does not slow down a read from disk');
  assert.ok(readings <= MOST_READINGS, `the history is read ${readings.toFixed(1)} times`);
}

for (const pauseTurns of [2, 5, 40]) {
  trap(
    `a watcher whose client reads once in ${pauseTurns} turns costs a few readings of its history`,
    { 'a pass reads on after its last watcher has left': READS_ON },
    () =>
      BusyMember.play(LIMITS, (member) => expectLinearReading(member, manyRevisions, pauseTurns)),
  );
}

trap(
  'so do many watchers of one stream that each want one key of a large revision',
  { 'a pass discards what it has collected for a stream that fills': DISCARDS_COLLECTED_EVENTS },
  () => BusyMember.play(LIMITS, (member) => expectLinearReading(member, manyWatchers, 2)),
);
