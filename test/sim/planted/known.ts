/** What etcd itself has had of late, by the numbers that these bugs have in its issues; see test/sim/README.md. */
import { AuthState } from '../../../src/auth/index.js';
import { MvccStore } from '../../../src/mvcc/index.js';
import { CompactionMarks } from '../../../src/mvcc/restore.js';
import { ProgressTimer } from '../../../src/mvcc/watch/progress-timer.js';
import type { Watcher } from '../../../src/mvcc/watch/watcher.js';
import { ApplyLoop } from '../../../src/server/apply/apply-loop.js';
import { Proposals } from '../../../src/server/replication/proposals.js';
import { Backend } from '../../../src/storage/backend/index.js';
import { StoredRecords } from '../stored-records.js';
import { COMPACTIONS, CUT_OFF, POWER_CUTS, WATCHES } from '../themes.js';
import { all, getterOf, instead, type PlantedBug } from './plant.js';
import { WATCH_BUGS } from './watches.js';

const POSITION_KEY = '\x0aconsistent_index';

const { restore } = AuthState.prototype;
const { apply: applyEntry } = ApplyLoop.prototype;
const { pendingOf } = Proposals.prototype;
const { defragment } = Backend.prototype;
const { apply: applyChanges } = StoredRecords.prototype;

/** #14685: what a defragmentation writes first lacks the position in the log. */
const defragmentsForgetPosition = (): (() => void) => {
  let underWay = 0;
  return all(
    instead(Backend.prototype, 'defragment', {
      async value(this: Backend) {
        underWay++;
        await defragment.call(this).finally(() => {
          underWay--;
        });
      },
    }),
    instead(StoredRecords.prototype, 'apply', {
      value(this: StoredRecords, changes: Parameters<typeof applyChanges>[0]) {
        const isPosition = ([key]: (typeof changes)[number]): boolean => key === POSITION_KEY;
        const written = changes.filter((change) => underWay === 0 || !isPosition(change));
        applyChanges.call(this, written);
      },
    }),
  )();
};

/** #18667: only the member that was asked looks at what a transaction reads. */
const othersSkipReads = (): (() => void) => {
  const compactedRevision = getterOf(MvccStore.prototype, 'compactedRevision');
  let isOfOther = false;
  return all(
    instead(ApplyLoop.prototype, 'apply', {
      value(this: ApplyLoop, ...parameters: Parameters<typeof applyEntry>) {
        isOfOther = true;
        try {
          return applyEntry.apply(this, parameters);
        } finally {
          isOfOther = false;
        }
      },
    }),
    instead(Proposals.prototype, 'pendingOf', {
      value(this: Proposals, ...parameters: Parameters<typeof pendingOf>) {
        const pending = pendingOf.apply(this, parameters);
        if (pending !== undefined) isOfOther = false;
        return pending;
      },
    }),
    instead(MvccStore.prototype, 'compactedRevision', {
      get(this: MvccStore) {
        return isOfOther ? -1 : compactedRevision.call(this);
      },
    }),
  )();
};

interface Timer {
  readonly watchers: ReadonlySet<Watcher>;
  readonly hub: { readonly revision: number; readonly isNotifying: boolean };
}

const deletesAreTaken = WATCH_BUGS['a compaction takes away deletes of its own revision'];

export const KNOWN_BUGS: Readonly<Record<string, PlantedBug>> = {
  // #20221
  'a watcher from a later revision on is told of progress': {
    plant: instead(ProgressTimer.prototype, 'tick', {
      value(this: Timer) {
        const { revision, isNotifying } = this.hub;
        for (const { id, owner, state } of this.watchers) {
          if (!isNotifying && state === 'synced') owner.sink.progress(id, revision);
        }
      },
    }),
    bias: { ...WATCHES, writers: 1, longestPauseMs: 2000 },
  },
  // #14571
  'a member that begins anew does not know what users may do': {
    plant: instead(AuthState.prototype, 'restore', {
      value(this: AuthState, records: Parameters<typeof restore>[0]) {
        restore.call(
          this,
          [...records].filter(({ bucket }) => bucket !== 'authRoles'),
        );
      },
    }),
    bias: {
      ...CUT_OFF,
      readers: ['users'],
      faults: { 'the process is killed': 1 },
      faultMs: [1, 50],
    },
  },
  'a defragmentation writes records without their position': {
    plant: defragmentsForgetPosition,
    bias: { ...POWER_CUTS, faults: { 'it is defragmented': 1 } },
  },
  // #17780: a start no longer knows how far the store was, since the newest delete is gone. So are watchers' events.
  'a crash during a compaction takes revisions back': {
    plant: all(
      ...(deletesAreTaken === undefined ? [] : [deletesAreTaken.plant]),
      instead(CompactionMarks.prototype, 'scheduled', { get: () => undefined }),
    ),
    bias: {
      ...COMPACTIONS,
      readers: [],
      writers: 1,
      longestPauseMs: 200,
      deleteWeight: 200,
      server: { backendBatchLimit: 1, backendBatchIntervalMs: 1, compactionBatchLimit: 1 },
    },
  },
  'members refuse only their own transactions for what they read': {
    plant: othersSkipReads,
    bias: { ...COMPACTIONS, members: 3, readers: ['reads of the past'] },
  },
};
