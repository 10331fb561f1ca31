import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import type { Scope } from '../base/scope.js';
import type { ConfState, RaftView, Snapshot } from '../raft/index.js';
import type { MemberData } from './member-data.js';
import type { ServerOptions } from './options.js';
import { DiskLog } from './replication/disk-log.js';
import { LogTruncator } from './replication/log-truncator.js';
import type { RaftDriver } from './replication/raft-driver.js';
import { IncomingSnapshots, LogRetention, SnapshotInstaller } from './snapshots/index.js';
import { MIN_CLUSTER_VERSION } from './state/releases.js';

export interface MemberSnapshotsDependencies {
  readonly scope: Scope;
  /** For a store that is being received, which needs its timers until it is closed. */
  readonly clock: Clock;
  readonly logger: Logger;
  readonly driver: Pick<RaftDriver, 'awaitsSnapshot' | 'resumeAppends'>;
  readonly node: Pick<RaftView, 'isMissingOnFollower' | 'reportedIndex'>;
  readonly freeSpace: {
    readonly walAllowanceBytes: number;
    snapshotEnded(hasFitted: boolean): void;
  };
  readonly owner: SnapshotsOwner;
}

export interface SnapshotsOwner {
  /** Called in the step in which an installed state appears. */
  installed(snapshot: Snapshot): void;
  /** Members that are short of space need the entries after this one. */
  readonly neededIndex: number;
  /** The member must stop. */
  failed(error: Error): void;
}

/** Manages a member's snapshots: truncates its own log, and installs a leader's snapshots. */
export class MemberSnapshots {
  readonly incoming: IncomingSnapshots;
  readonly retention: LogRetention;
  readonly diskLog: DiskLog;
  readonly #data: MemberData;
  readonly #truncator: LogTruncator;
  readonly #installer: SnapshotInstaller;
  /** The cluster version after the last applied entry. */
  #clusterVersion: string | undefined;

  constructor(options: ServerOptions, data: MemberData, dependencies: MemberSnapshotsDependencies) {
    const { scope, clock, driver, node, freeSpace, owner } = dependencies;
    const logger = dependencies.logger.child('server/snapshots');
    const { log, state, snapshotter, staging, snapDirectory, disk } = data;
    const { backend, cluster } = state;
    this.#data = data;
    this.#clusterVersion = cluster.version;
    this.retention = new LogRetention(scope);
    this.diskLog = new DiskLog({
      storage: log.storage,
      wal: log.wal,
      driver,
      clock: scope,
      logger,
    });
    log.storage.evicted = this.diskLog;
    this.incoming = new IncomingSnapshots(
      { snapDirectory },
      { staging, disk, clock, logger, driver, freeSpace, space: backend.space },
    );
    this.#truncator = new LogTruncator(
      {
        memberId: log.memberId,
        snapshotCount: options.snapshotCount,
        catchupEntries: options.snapshotCatchupEntries,
        maxWals: options.maxWals,
      },
      {
        wal: log.wal,
        storage: log.storage,
        scope,
        logger,
        syncBackend: () => backend.sync(),
        snapshotter,
        membership: () => ({
          members: cluster.storedMembers(),
          removedIds: cluster.removedIds(),
          clusterVersion: cluster.version,
        }),
        failed: (error) => owner.failed(error),
        reportedIndex: () => node.reportedIndex,
        // A backup fetches its entries only from time to time.
        isAwaited: (index) => Boolean(options.backupUrl) || node.isMissingOnFollower(index),
        lowestRetainedIndex: () => this.retention.lowest,
        neededIndex: () => owner.neededIndex,
        allowedBytes: () => freeSpace.walAllowanceBytes,
        storeBytes: () => backend.liveBytes,
      },
      { truncatedIndex: log.snapshotIndex, appliedIndex: backend.consistentIndex },
    );
    this.#installer = new SnapshotInstaller({
      staging,
      snapshotter,
      state,
      clock,
      logger,
      truncator: this.#truncator,
      switched: (snapshot) => {
        this.#truncator.noteInstalled(snapshot.metadata.index);
        owner.installed(snapshot);
      },
    });
  }

  start(): void {
    const { log, state } = this.#data;
    // Configuration changes before the start are not applied again. Members that they have added may still
    // lag behind.
    this.configurationChanged(state.backend.consistentIndex, log.storage.initialState().confState);
    // A crash may have prevented the truncation after a downgrade; see entryApplied.
    const { enabled, targetVersion } = state.downgrade.info;
    if (enabled && state.cluster.version === targetVersion) this.#truncator.truncateSoon();
    this.#truncator.start();
  }

  /** Replaces this member's state with a leader's; see SnapshotInstaller. */
  async install(snapshot: Snapshot, persist: () => Promise<void>): Promise<void> {
    await this.#installer.install(snapshot, persist);
    void this.incoming.installed(snapshot.metadata.index);
  }

  /**
   * Counts an applied entry. After a downgrade, the log is truncated at once, like in etcd: an etcd of the lower
   * version that joins would crash on the earlier entry with the higher version. The same happens after an upgrade: an etcd
   * 3.7 crashes on requests of 3.4.
   */
  entryApplied(index: number, sizeBytes: number): void {
    this.#truncator.entryApplied(index, sizeBytes);
    const { version } = this.#data.state.cluster;
    if (version === this.#clusterVersion) return;
    const previous = this.#clusterVersion;
    // Every cluster begins with the lowest version, for a moment.
    const isFirst = previous === undefined || previous === MIN_CLUSTER_VERSION;
    if (!isFirst) this.#truncator.truncateSoon();
    this.#clusterVersion = version;
  }

  /** The entry at `index` has changed the configuration. */
  configurationChanged(index: number, confState: ConfState): void {
    this.#truncator.configurationChanged(index, confState);
  }

  /** Truncates the log at `index`, the last applied entry, if it is time. */
  truncateIfDue(index: number, confState: ConfState): void {
    this.#truncator.truncateIfDue(index, confState);
  }

  /** See {@link LogTruncator.shrink}. */
  shrinkLog(firstKept: number): boolean {
    return this.#data.metrics.snapshotsBeingApplied > 0 || this.#truncator.shrink(firstKept);
  }

  /** A member that needs this entry gets a snapshot instead. */
  forgetEntry(index: number): void {
    this.#truncator.forgetEntry(index);
  }

  /** Resolves when the WAL files are not in use. Close the scope first. */
  async whenEnded(): Promise<void> {
    await this.#truncator.whenEnded();
    await this.diskLog.whenIdle();
  }
}
