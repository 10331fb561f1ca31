/** Bugs of what is written when, and in which order. */

import { CheckpointLoader } from '../../../src/mvcc/checkpoint/load.js';
import { RevisionGaps } from '../../../src/mvcc/revision-gaps.js';
import { FileSnapshot } from '../../../src/server/snapshots/file-snapshot.js';
import { IncomingSnapshots } from '../../../src/server/snapshots/incoming-snapshots.js';
import { SnapshotInstaller } from '../../../src/server/snapshots/install.js';
import { StateDonor } from '../../../src/server/snapshots/state-donor.js';
import { BUCKET_PREFIXES } from '../../../src/storage/backend/buckets.js';
import { CheckpointFile } from '../../../src/storage/backend/checkpoint-file.js';
import type { Backend } from '../../../src/storage/backend/index.js';
import { RecordChecksums } from '../../../src/storage/backend/record-checksum.js';
import { SplitDatabase } from '../../../src/storage/backend/split-database.js';
import { WriteQueue } from '../../../src/storage/backend/write-queue.js';
import { Wal } from '../../../src/storage/wal/index.js';
import { SyncMark } from '../../../src/storage/wal/sync-mark.js';
import { SimDirectory, SimFile } from '../files.js';
import { StoredRecords } from '../stored-records.js';
import { CUT_OFF, DAMAGE, DAMAGED_FILES, POWER_CUTS, SNAPSHOTS } from '../themes.js';
import { all, instead, methodOf, type PlantedBug } from './plant.js';

const KEY_PREFIX = '\x06';
const META_PREFIX = '\x0a';

const { apply, sync } = StoredRecords.prototype;
const openSplit = methodOf(SplitDatabase, 'open');
const { beginEntry, closeEntry } = WriteQueue.prototype;
const { install } = SnapshotInstaller.prototype;
const { readPiece } = Wal.prototype;
const openFiles = methodOf(FileSnapshot, 'open');
const { offer } = StateDonor.prototype;
const { matches } = RecordChecksums.prototype;
const { save } = IncomingSnapshots.prototype;

const entriesAreClosedTwice = (): (() => void) => {
  const begun = new WeakSet<WriteQueue>();
  const hasRefused = new WeakSet<WriteQueue>();
  return all(
    instead(WriteQueue.prototype, 'beginEntry', {
      value(this: WriteQueue) {
        begun.add(this);
        beginEntry.call(this);
      },
    }),
    instead(WriteQueue.prototype, 'closeEntry', {
      value(this: WriteQueue, index: number, term: number) {
        if (!begun.delete(this)) hasRefused.add(this);
        else if (hasRefused.delete(this)) closeEntry.call(this, this.index, this.term);
        closeEntry.call(this, index, term);
      },
    }),
  )();
};

const recordsComeBeforeStates = (): (() => void) => {
  const stored = new Map<number, Promise<unknown>>();
  return all(
    instead(IncomingSnapshots.prototype, 'save', {
      async value(this: IncomingSnapshots, ...parameters: Parameters<typeof save>) {
        const saving = save.apply(this, parameters);
        stored.set(
          parameters[0].index,
          saving.catch(() => {}),
        );
      },
    }),
    instead(SnapshotInstaller.prototype, 'install', {
      async value(this: SnapshotInstaller, ...[snapshot, persist]: Parameters<typeof install>) {
        await persist();
        await stored.get(snapshot.metadata.index);
        await install.call(this, snapshot, async () => {});
      },
    }),
  )();
};

export const STORAGE_BUGS: Readonly<Record<string, PlantedBug>> = {
  'writes are acknowledged before they are durable': {
    plant: instead(SimFile.prototype, 'writeThrough', { value: SimFile.prototype.write }),
    bias: POWER_CUTS,
  },
  'new names are not synced': {
    plant: instead(SimDirectory.prototype, 'sync', { value() {} }),
    bias: POWER_CUTS,
  },
  'the log is cut before the backend is synced': {
    plant: instead(StoredRecords.prototype, 'sync', { value() {} }),
    bias: {
      ...POWER_CUTS,
      server: { snapshotCount: 10, snapshotCatchupEntries: 1, walSegmentBytes: 4096, maxWals: 1 },
    },
  },
  'a commit does not wait until the revisions are durable': {
    plant: instead(StoredRecords.prototype, 'sync', {
      value(this: StoredRecords) {
        const hasRevisions = this.view().keys.some((key) => key.startsWith(KEY_PREFIX));
        if (!hasRevisions) sync.call(this);
      },
    }),
    bias: POWER_CUTS,
  },
  'a start takes the revisions after the last commit for part of the store': {
    plant: instead(SplitDatabase, 'open', {
      async value(...[revisions, ...others]: Parameters<typeof SplitDatabase.open>) {
        const visitAll = revisions.visitAll.bind(revisions);
        revisions.visitAll = ({ gte }, visit) => {
          revisions.visitAll = visitAll;
          return visitAll({ gte, lt: Buffer.concat([gte, Buffer.alloc(1)]) }, visit);
        };
        return openSplit(revisions, ...others);
      },
    }),
    bias: POWER_CUTS,
  },
  'a purge shortens the list of deleted revisions, and leaves their records': {
    plant: instead(StoredRecords.prototype, 'apply', {
      value(this: StoredRecords, changes: Parameters<typeof apply>[0]) {
        apply.call(
          this,
          changes.filter(([key, value]) => value || !key.startsWith(KEY_PREFIX)),
        );
      },
    }),
    bias: {
      ...POWER_CUTS,
      steps: 12,
      deleteWeight: 60,
      faults: { 'the past is compacted': 2, 'the machine loses power': 1 },
      server: { toleratedDeadBytes: 1, compactionBatchLimit: 1000 },
    },
  },
  'the position is written apart from its records': {
    plant: instead(StoredRecords.prototype, 'apply', {
      value(this: StoredRecords, changes: Parameters<typeof apply>[0]) {
        const isMeta = ([key]: (typeof changes)[number]): boolean => key.startsWith(META_PREFIX);
        apply.call(this, changes.filter(isMeta));
        apply.call(
          this,
          changes.filter((change) => !isMeta(change)),
        );
      },
    }),
    bias: POWER_CUTS,
  },
  'after a refused entry, records are written before their position': {
    plant: entriesAreClosedTwice,
    bias: {
      ...POWER_CUTS,
      steps: 30,
      stepMs: [5, 50],
      faults: { 'the past is compacted': 8, 'the machine loses power': 1 },
      writers: 1,
      longestPauseMs: 50,
      server: { backendBatchLimit: 1, backendBatchIntervalMs: 1 },
    },
  },
  'the state of a snapshot is in place before the log knows of it': {
    plant: instead(SnapshotInstaller.prototype, 'install', {
      async value(this: SnapshotInstaller, ...[snapshot, persist]: Parameters<typeof install>) {
        await install.call(this, snapshot, async () => {});
        await persist();
      },
    }),
    bias: SNAPSHOTS,
  },
  'the log has the record of a snapshot whose state is not there yet': {
    plant: recordsComeBeforeStates,
    bias: SNAPSHOTS,
  },
  'a checkpoint from before a compaction is believed': {
    plant: instead(CheckpointLoader.prototype, 'isStale', { value: () => false }),
    bias: {
      ...POWER_CUTS,
      steps: 12,
      deleteWeight: 60,
      faults: { 'the past is compacted': 2, 'the machine loses power': 1 },
      server: { checkpointDueBytes: 5000, compactionBatchLimit: 1000, snapshotCount: 10 },
    },
  },
  'the files of a snapshot come with a later checkpoint, which is believed': {
    plant: all(
      instead(CheckpointFile.prototype, 'isSealed', { value: () => true }),
      instead(FileSnapshot, 'open', {
        async value(backend: Backend, signal: AbortSignal) {
          const frozen = await backend.freeze();
          for (let write = 0; write < 200; write++) await backend.sync();
          const { checkpoint } = backend;
          const earlier = { checkpoint, freeze: async () => frozen, timeExport: () => () => {} };
          return openFiles(earlier, signal);
        },
      }),
    ),
    bias: { ...CUT_OFF, server: { ...CUT_OFF.server, checkpointDueBytes: 500 } },
  },
  'the log on disk gives each entry the data of the one before': {
    plant: instead(Wal.prototype, 'readPiece', {
      async value(this: Wal, ...parameters: Parameters<typeof readPiece>) {
        const { entries, next } = await readPiece.apply(this, parameters);
        const late = entries.map((entry, at) => {
          const before = entries[at - 1];
          return before?.type === entry.type ? { ...entry, data: before.data } : entry;
        });
        return { entries: late, next };
      },
    }),
    bias: { ...CUT_OFF, server: { logMemoryBytes: 1, snapshotCount: 1000, electionTicks: 3 } },
  },
  'records of keys are believed, whatever their checksum': {
    plant: instead(RecordChecksums.prototype, 'matches', {
      value(this: RecordChecksums, ...parameters: Parameters<typeof matches>) {
        return parameters[0] === BUCKET_PREFIXES.key || matches.apply(this, parameters);
      },
    }),
    bias: { ...DAMAGE, faults: { 'a bit of its store turns over': 1 } },
  },
  'nobody notices a gap between revisions': {
    plant: all(
      instead(RevisionGaps.prototype, 'isBefore', { value: () => false }),
      instead(RevisionGaps.prototype, 'isAtEnd', { value: () => false }),
    ),
    bias: { ...DAMAGE, faults: { 'a merge loses records of its store': 1, 'nobody hears it': 1 } },
  },
  'a repair takes a state for that of a later term': {
    plant: instead(StateDonor.prototype, 'offer', {
      async value(this: StateDonor, ...parameters: Parameters<typeof offer>) {
        const offered = await offer.apply(this, parameters);
        return { ...offered, term: offered.term + 1 };
      },
    }),
    bias: DAMAGE,
  },
  'a log that has lost its end is taken for a torn one': {
    plant: instead(SyncMark.prototype, 'isAfter', { value: () => false }),
    bias: {
      ...DAMAGED_FILES,
      faults: { 'a file is cut': 1 },
      server: { ...DAMAGED_FILES.server, snapshotCount: 1000, checkpointDueBytes: 2 ** 26 },
    },
  },
  'a leader hears that a snapshot is stored before it is': {
    plant: instead(IncomingSnapshots.prototype, 'save', {
      async value(this: IncomingSnapshots, ...parameters: Parameters<typeof save>) {
        save.apply(this, parameters).catch(() => {});
      },
    }),
    bias: SNAPSHOTS,
  },
};
