/** Bugs of two members with a witness. */
import { RawNode, type WitnessRecord } from '../../../src/raft/index.js';
import { ReadOnlyQueue } from '../../../src/raft/read-only.js';
import { ProgressTracker } from '../../../src/raft/tracker/tracker.js';
import { TimedRecords } from '../../../src/server/witness/timed-records.js';
import type { Bias } from '../scenario.js';
import { PAIRS } from '../themes.js';
import { all, instead, type PlantedBug } from './plant.js';

const { witnessRead } = RawNode.prototype;
const { takeConfirmed } = ReadOnlyQueue.prototype;
const { read, replace } = TimedRecords.prototype;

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
  'a stale record is believed': {
    plant: instead(TimedRecords.prototype, 'replace', {
      async value(this: TimedRecords, name: string, bytes: Buffer, version: string | undefined) {
        const newest = name === 'witness' ? (await read.call(this, name))?.version : version;
        return await replace.call(this, name, bytes, newest);
      },
    }),
    bias: PAIRS,
  },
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
