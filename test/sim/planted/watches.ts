/** Bugs of who hears of which change, also after compactions. */
import { WatchOutbox } from '../../../src/api/watch/watch-outbox.js';
import type { WatchSink } from '../../../src/mvcc/index.js';
import { KeyEntry } from '../../../src/mvcc/key-index/key-entry.js';
import { CatchUp, type CatchUpDependencies } from '../../../src/mvcc/watch/catch-up.js';
import { WatchHub } from '../../../src/mvcc/watch/hub.js';
import { Notifier } from '../../../src/mvcc/watch/notifier.js';
import type { Pass } from '../../../src/mvcc/watch/pass.js';
import { ProgressTimer } from '../../../src/mvcc/watch/progress-timer.js';
import { HubStream, type StreamHub } from '../../../src/mvcc/watch/stream.js';
import { Watcher, type WatcherOwner } from '../../../src/mvcc/watch/watcher.js';
import { TenantQuota } from '../../../src/server/services/tenant-quotas/tenant-quota.js';
import type { Bias } from '../scenario.js';
import { COMPACTIONS, CUT_OFF, WATCHES } from '../themes.js';
import { all, instead, methodOf, type PlantedBug } from './plant.js';

const makeUnsynced = methodOf(WatchHub.prototype, 'makeUnsynced');
const leaveUnsynced = methodOf(WatchHub.prototype, 'leaveUnsynced');
const suspend = methodOf(WatchHub.prototype, 'suspend');
const { deadCount } = KeyEntry.prototype;
const { notify } = Notifier.prototype;
const { wants } = Watcher.prototype;
const { reportProgressToReader } = WatchHub.prototype;
const { cancel, requestProgress } = HubStream.prototype;
const { add } = WatchOutbox.prototype;
const { events } = TenantQuota.prototype;

const WHOLE_API: Bias = { ...WATCHES, readers: ['whole Watch API'] };

/** A member applies much at once, while the watchers of its quotas are behind. */
const LAGGING_QUOTAS: Bias = {
  ...CUT_OFF,
  steps: 4,
  stepMs: [1500, 2000],
  faultMs: [1000, 1500],
  writers: 8,
  longestPauseMs: 100,
  faults: { 'the process stands still': 1 },
  readers: ['quotas', 'whole Watch API'],
  leaderPercent: 0,
  server: { electionTicks: 3, snapshotCount: 1000 },
  limits: {
    'apply-queue.APPLY_SLICE_MS': 0,
    'apply-queue.ENTRIES_PER_CLOCK_READ': 2,
    'defaults.SLICE_WORK': 1,
    'notifier.MAX_GATHERED_EVENTS': 1,
    'pass.RESPONSES_PER_TURN': 1,
    'time-share.MAX_STEPS_PER_TURN': 1,
  },
};

const forgetsLag = instead(Watcher.prototype, 'sendProgress', {
  value(this: Watcher, revision: number) {
    this.owner.sink.progress(this.id, revision);
    return true;
  },
});

export const DROPS_PROGRESS_REQUESTS = instead(HubStream.prototype, 'requestProgress', {
  value(this: Pick<HubStream, 'isPaused' | 'unsynced'> & { readonly hub: StreamHub }) {
    const mustWait = this.isPaused || this.unsynced.size > 0 || this.hub.isNotifying;
    if (!mustWait) requestProgress.call(this);
  },
});

export const WATCH_BUGS: Readonly<Record<string, PlantedBug>> = {
  'watchers are told of progress before the events': {
    plant: instead(ProgressTimer.prototype, 'tick', {
      value(this: { readonly watchers: ReadonlySet<Watcher>; readonly hub: { revision: number } }) {
        for (const { id, owner } of this.watchers) owner.sink.progress(id, this.hub.revision + 1);
      },
    }),
    bias: WATCHES,
  },
  'watchers who ask are told of progress before the events': {
    plant: instead(HubStream.prototype, 'requestProgress', {
      value(this: {
        readonly hub: StreamHub;
        readonly sink: WatchSink;
        readonly isPaused: boolean;
      }) {
        if (!this.isPaused) this.sink.progress(-1n, this.hub.revision);
      },
    }),
    bias: WATCHES,
  },
  'a progress request that has to wait is dropped': {
    plant: DROPS_PROGRESS_REQUESTS,
    bias: WHOLE_API,
  },
  'the progress after a read overtakes the events of a watcher that catches up': {
    plant: instead(WatchHub.prototype, 'reportProgressToReader', {
      value(this: WatchHub, ...read: Parameters<typeof reportProgressToReader>) {
        const takeOut = forgetsLag();
        reportProgressToReader.apply(this, read);
        takeOut();
      },
    }),
    bias: WATCHES,
  },
  'a transaction is told twice': {
    plant: instead(Notifier.prototype, 'notify', {
      value(this: Notifier, ...[changes]: Parameters<typeof notify>) {
        const { revision, listedChanges = [], changedSpan } = changes;
        const twice = {
          revision,
          listedChanges: [...listedChanges, ...listedChanges],
          changedSpan,
        };
        notify.call(this, listedChanges.length > 1 ? twice : changes);
      },
    }),
    bias: WATCHES,
  },
  'a watcher is not told that a compaction has overtaken it': {
    plant: instead(CatchUp.prototype, 'endIfCompacted', {
      value(this: { dependencies: { space: { compactedRevision: number } } }, watcher: Watcher) {
        const { compactedRevision } = this.dependencies.space;
        watcher.nextRevision = Math.max(watcher.nextRevision, compactedRevision);
        return false;
      },
    }),
    bias: COMPACTIONS,
  },
  'a watcher that does not read misses what comes first': {
    plant: instead(WatchHub.prototype, 'makeUnsynced', {
      value(this: WatchHub, watcher: Watcher, nextRevision: number) {
        makeUnsynced.call(this, watcher, nextRevision + 1);
      },
    }),
    bias: WATCHES,
  },
  'a watcher from a later revision on is told earlier events': {
    plant: instead(Watcher.prototype, 'wants', {
      value(this: Watcher, ...[main, code]: Parameters<typeof wants>) {
        if (this.state === 'synced') this.nextRevision = Math.min(this.nextRevision, main);
        return wants.call(this, main, code);
      },
    }),
    bias: WATCHES,
  },
  'a compaction takes away deletes of its own revision': {
    plant: instead(KeyEntry.prototype, 'deadCount', {
      value(this: KeyEntry, revision: number) {
        const count = this.countUpTo(revision);
        return count > 0 && !this.isLiveAt(revision) ? count : deadCount.call(this, revision);
      },
    }),
    bias: COMPACTIONS,
  },
  'a watcher that its sink has cancelled hears of a compaction': {
    plant: all(
      instead(CatchUp.prototype, 'skipCompacted', {
        value(this: { readonly pass: Pass; readonly dependencies: CatchUpDependencies }) {
          const { pass, dependencies } = this;
          const { compactedRevision } = dependencies.space;
          for (const watcher of [...pass.group]) {
            if (Math.max(watcher.nextRevision, pass.cursor) >= compactedRevision) continue;
            pass.group.remove(watcher);
            dependencies.onCompacted(watcher);
          }
          pass.cursor = compactedRevision;
        },
      }),
      // Without the hub's own invariant.
      instead(WatchHub.prototype, 'leaveUnsynced', {
        value(this: WatchHub, watcher: Watcher) {
          watcher.owner.unsynced.add(watcher);
          leaveUnsynced.call(this, watcher);
        },
      }),
    ),
    bias: LAGGING_QUOTAS,
  },
  'a quota counts writes twice': {
    plant: instead(TenantQuota.prototype, 'events', {
      value(this: TenantQuota, ...response: Parameters<typeof events>) {
        events.apply(this, response);
        return events.apply(this, response);
      },
    }),
    bias: { ...WATCHES, readers: ['quotas'] },
  },
  'a cancelled watch goes on if it lags': {
    plant: instead(HubStream.prototype, 'cancel', {
      value(this: HubStream, watchId: bigint) {
        return [...this.unsynced].some(({ id }) => id === watchId) || cancel.call(this, watchId);
      },
    }),
    bias: WHOLE_API,
  },
  'fragments are sent to a watch that wants none': {
    plant: instead(WatchOutbox.prototype, 'add', {
      value(this: WatchOutbox, ...[id, revision, list, sizeBytes]: Parameters<typeof add>) {
        return add.call(this, id, revision, list, sizeBytes, true);
      },
    }),
    bias: { ...WHOLE_API, limits: { 'watch.MAX_FRAGMENT_BYTES': 100 } },
  },
  'watchers begin anew when a snapshot is installed': {
    plant: instead(WatchHub.prototype, 'suspend', {
      value(this: { readonly streams: ReadonlySet<WatcherOwner> }) {
        suspend.call(this);
        for (const { unsynced } of this.streams) {
          for (const watcher of unsynced) watcher.nextRevision = watcher.startRevision;
        }
      },
    }),
    bias: CUT_OFF,
  },
};
