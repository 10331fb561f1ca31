import type { Clock } from '../../base/clock.js';
import { invariant } from '../../base/invariant.js';
import { knob, relate } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import { Scope } from '../../base/scope.js';
import type { KeySpace } from '../key-space.js';
import type { RecordStore, WatchRequest, WatchSink, WatchStream } from '../types.js';
import { CatchUp } from './catch-up.js';
import { Notifier, type RevisionChanges } from './notifier.js';
import type { PassOptions } from './pass.js';
import { ProgressTimer } from './progress-timer.js';
import { ReadProgress } from './read-progress.js';
import { HubStream, type StreamHub } from './stream.js';
import { Watcher, type WatcherOwner } from './watcher.js';
import { WatcherGroup } from './watcher-group.js';

export interface WatchHubOptions extends PassOptions {
  progressNotifyIntervalMs: number;
}

export interface WatchHubDependencies {
  space: KeySpace;
  store: RecordStore;
  clock: Clock;
  logger: Logger;
}

/**
 * How many watchers of one stream catch up at the same time. A slow client pauses its stream repeatedly, and
 * each time all of these watchers have to be removed and added again.
 */
export const MAX_CATCHING_UP = knob('hub.MAX_CATCHING_UP', 4096, [1, 2]);
relate('a watcher of each stream can catch up', () => MAX_CATCHING_UP.value >= 1);

/**
 * All watchers. Those that are up to date receive the events of a transaction in the step that ends it. Those
 * that lag behind, or whose stream is full, catch up later from the stored records. So a slow client delays
 * neither writers nor other clients.
 *
 * A sink is called in the middle of loops over watchers. It may create and cancel watchers, request progress, resume
 * other streams, close any stream, or throw. So these loops look at a watcher's state again after each call of a sink,
 * and after each turn. A sink must not change or replace the store.
 */
export class WatchHub implements StreamHub {
  private readonly space: KeySpace;
  private readonly catchUp: CatchUp;
  private readonly scope: Scope;
  private readonly progressTimer: ProgressTimer;
  private readonly readProgress = new ReadProgress();
  private readonly streams = new Set<HubStream>();
  private readonly synced = new WatcherGroup();
  private readonly notifier: Notifier;
  /** Streams whose progress requests wait for the notifier. */
  private readonly awaitingNotifier = new Set<HubStream>();
  private unsyncedCount = 0;
  private watcherCount = 0;
  private isSuspended = false;
  sentEventCount = 0;
  openSinkCalls = 0;
  readonly logger: Logger;

  constructor(options: WatchHubOptions, dependencies: WatchHubDependencies) {
    const { space, store, logger } = dependencies;
    const clock = new Scope(dependencies.clock);
    this.scope = clock;
    this.space = space;
    this.logger = logger;
    this.catchUp = new CatchUp(options, {
      space,
      store,
      clock,
      logger,
      onSynced: (watcher) => this.makeSynced(watcher),
      onCompacted: (watcher) => this.reportCompacted(watcher),
      onFailed: (watcher) => this.reportFailed(watcher),
    });
    this.notifier = new Notifier({
      space,
      synced: this.synced,
      clock,
      logger,
      fellBehind: (watcher, revision) => this.makeUnsynced(watcher, revision),
      failed: (watcher) => this.reportFailed(watcher),
      drained: () => this.sendWaitingProgress(),
    });
    this.progressTimer = new ProgressTimer(options.progressNotifyIntervalMs, { clock, hub: this });
  }

  get counts(): { total: number; unsynced: number; streams: number } {
    return {
      total: this.watcherCount,
      unsynced: this.unsyncedCount,
      streams: this.streams.size,
    };
  }

  openStream(sink: WatchSink): WatchStream {
    const stream = new HubStream(sink, this);
    this.streams.add(stream);
    return stream;
  }

  /**
   * Notifies watchers of the changes of the transaction that has just created a revision. If it returns a promise,
   * too many events are waiting, and no more changes should be made until it resolves.
   */
  notify(changes: RevisionChanges): Promise<void> | undefined {
    invariant(this.openSinkCalls === 0, 'no sink changes the store');
    this.notifier.notify(changes);
    return this.notifier.backpressure;
  }

  /** See {@link ReadProgress}. */
  reportProgressToReader(key: Buffer, connection: object | undefined): void {
    if (!this.isNotifying) this.readProgress.report(key, connection, this.revision);
  }

  // Methods for streams.

  /** Creates a watcher; the request is already validated. Nothing is sent in this step. */
  register(stream: HubStream, id: bigint, request: WatchRequest): Watcher {
    const { revision } = this.space;
    const isPast = request.startRevision > 0 && request.startRevision <= revision;
    const next = isPast ? request.startRevision : Math.max(request.startRevision, revision + 1);
    const watcher = new Watcher(id, stream, request, next);
    this.watcherCount++;
    if (isPast) this.setUnsynced(watcher);
    else this.synced.add(watcher);
    this.progressTimer.add(watcher);
    this.readProgress.add(watcher);
    return watcher;
  }

  unregister(watcher: Watcher): void {
    this.watcherCount--;
    this.progressTimer.remove(watcher);
    this.readProgress.remove(watcher);
    if (watcher.state === 'synced') this.synced.remove(watcher);
    if (watcher.state === 'unsynced') {
      this.catchUp.remove(watcher);
      this.leaveUnsynced(watcher);
    }
    watcher.state = 'cancelled';
  }

  removeStream(stream: HubStream): void {
    this.streams.delete(stream);
    this.awaitingNotifier.delete(stream);
  }

  awaitNotifier(stream: HubStream): void {
    this.awaitingNotifier.add(stream);
  }

  /** The stream can accept events again, so its watchers continue to catch up. */
  resumeStream(stream: WatcherOwner): void {
    if (this.isSuspended) return;
    stream.catchingUp = 0;
    for (const watcher of stream.unsynced) {
      if (stream.catchingUp === MAX_CATCHING_UP.value) return;
      stream.catchingUp++;
      this.catchUp.add(watcher);
    }
  }

  get revision(): number {
    return this.space.revision;
  }

  /** Whether some events have not yet been sent to watchers that are up to date. */
  get isNotifying(): boolean {
    return this.notifier.unsentRevision !== undefined;
  }

  private sendWaitingProgress(): void {
    for (const stream of this.awaitingNotifier) {
      this.awaitingNotifier.delete(stream);
      stream.answerProgressRequests();
    }
    this.progressTimer.resume();
  }

  // Changes of a watcher's state.

  private makeUnsynced(watcher: Watcher, nextRevision: number): void {
    const wasSynced = this.synced.remove(watcher);
    invariant(wasSynced, 'only a watcher that is up to date falls behind');
    watcher.nextRevision = nextRevision;
    this.setUnsynced(watcher);
  }

  private setUnsynced(watcher: Watcher): void {
    watcher.state = 'unsynced';
    this.unsyncedCount++;
    const { owner } = watcher;
    owner.unsynced.add(watcher);
    if (owner.isPaused || this.isSuspended || owner.unsynced.size > MAX_CATCHING_UP.value) return;
    owner.catchingUp++;
    this.catchUp.add(watcher);
  }

  private leaveUnsynced(watcher: Watcher): void {
    const { owner } = watcher;
    const wasUnsynced = owner.unsynced.delete(watcher);
    invariant(wasUnsynced, 'only a watcher that lags stops lagging');
    this.unsyncedCount--;
    // Let the next watchers of the stream start, if more are waiting than may catch up at the same time.
    if (--owner.catchingUp <= 0 && owner.unsynced.size > 0 && !owner.isPaused) {
      this.resumeStream(owner);
    }
  }

  private makeSynced(watcher: Watcher): void {
    this.leaveUnsynced(watcher);
    watcher.state = 'synced';
    watcher.leadRevisions = undefined;
    this.synced.add(watcher);
    watcher.owner.answerProgressRequests();
  }

  private reportCompacted(watcher: Watcher): void {
    this.leaveUnsynced(watcher);
    watcher.state = 'compacted';
    const { id, owner } = watcher;
    owner.respond(() => owner.sink.compacted(id, this.space.compactedRevision));
  }

  private reportFailed(watcher: Watcher): void {
    if (watcher.state === 'synced') this.synced.remove(watcher);
    else this.leaveUnsynced(watcher);
    watcher.state = 'failed';
    const { id, owner } = watcher;
    owner.respond(() => owner.sink.failed(id));
  }

  // Replacing and closing the store.

  /**
   * Call it before the store is loaded again, and once more before the new state appears. All watchers then
   * count as lagging, nothing is sent, and new watchers wait too.
   */
  suspend(): void {
    invariant(this.openSinkCalls === 0, 'no sink replaces or closes the store');
    this.isSuspended = true;
    this.catchUp.clear();
    const next = this.notifier.unsentRevision ?? this.space.revision + 1;
    this.notifier.clear();
    for (const watcher of [...this.synced]) {
      this.synced.remove(watcher);
      watcher.batch.clear();
      watcher.nextRevision = Math.max(watcher.nextRevision, next);
      watcher.state = 'unsynced';
      this.unsyncedCount++;
      watcher.owner.unsynced.add(watcher);
    }
  }

  /** Call it after the new state has appeared: all watchers continue where they were. */
  restart(): void {
    this.isSuspended = false;
    for (const stream of this.streams) if (!stream.isPaused) this.resumeStream(stream);
  }

  /**
   * Nothing is sent any more. A watcher that has not received everything must not count as up to
   * date: after a progress notification, its client would resume after the events that it has
   * missed.
   */
  close(): void {
    this.scope.close();
    this.suspend();
  }
}
