/** Bugs of two members with a witness. */
import type { VersionedRecord } from '../../../src/backup/index.js';
import { RawNode, type WitnessRecord } from '../../../src/raft/index.js';
import { ReadOnlyQueue } from '../../../src/raft/read-only.js';
import { ProgressTracker } from '../../../src/raft/tracker/tracker.js';
import { TimedRecords } from '../../../src/server/services/witness/timed-records.js';
import type { Bias } from '../scenario.js';
import { PAIRS } from '../themes.js';
import { all, instead, type PlantedBug } from './plant.js';

const { witnessRead } = RawNode.prototype;
const { takeConfirmed } = ReadOnlyQueue.prototype;
const { read, replace } = TimedRecords.prototype;

/** A member acts on the record of its last look, and writes whether or not that is still there. */
const believesWhatItHasRead = (): (() => void) => {
  const known = new WeakMap<TimedRecords, VersionedRecord | undefined>();
  return all(
    instead(TimedRecords.prototype, 'read', {
      async value(this: TimedRecords, name: string) {
        const found = await read.call(this, name);
        if (name !== 'witness') return found;
        const before = known.get(this);
        known.set(this, found);
        return before ?? found;
      },
    }),
    instead(TimedRecords.prototype, 'replace', {
      async value(this: TimedRecords, name: string, bytes: Buffer, version: string | undefined) {
        if (name !== 'witness') return await replace.call(this, name, bytes, version);
        known.delete(this);
        return await replace.call(this, name, bytes, (await read.call(this, name))?.version);
      },
    }),
  )();
};

const CUT_OFF_LEADERS: Bias = {
  ...PAIRS,
  faults: { 'it is cut off, from the witness too': 1 },
  stepMs: [1500, 4000],
  writers: 8,
  longestPauseMs: 200,
  leaderPercent: 100,
};

export const WITNESS_BUGS: Readonly<Record<string, PlantedBug>> = {
  'a member goes on alone before the record is written': {
    plant: instead(RawNode.prototype, 'witnessRead', {
      value(this: RawNode, record: WitnessRecord) {
        const next = witnessRead.call(this, record);
        if (next !== undefined) this.witnessWritten(next);
        return next;
      },
    }),
    bias: CUT_OFF_LEADERS,
  },
  'a member that is behind leads': {
    plant: instead(RawNode.prototype, 'witnessRead', {
      value(this: RawNode, record: WitnessRecord) {
        const members = this.isLeader ? record.members : [this.id];
        return witnessRead.call(this, { ...record, members });
      },
    }),
    bias: PAIRS,
  },
  'a stale record is believed': { plant: believesWhatItHasRead, bias: PAIRS },
  'a read is served by the member that was cut off': {
    plant: all(
      instead(ProgressTracker.prototype, 'quorumActive', { value: () => true }),
      instead(ReadOnlyQueue.prototype, 'takeConfirmed', {
        value(this: ReadOnlyQueue, voters: Parameters<typeof takeConfirmed>[0]) {
          for (const id of voters.incoming) this.acknowledgeUpTo(id);
          return takeConfirmed.call(this, voters);
        },
      }),
    ),
    bias: CUT_OFF_LEADERS,
  },
};
