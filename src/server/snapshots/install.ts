import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import type { Snapshot } from '../../raft/index.js';
import type { ReplaceStep } from '../../storage/backend/index.js';
import type { Snapshotter } from '../../storage/snap/index.js';
import type { LogTruncator } from '../replication/log-truncator.js';
import { type MemberState, reloadState } from '../state/state.js';
import { SnapshotRefusedError } from './errors.js';
import type { StagingDirectory } from './staging.js';

/** The steps of an installation. Each is reported when it is done. */
export type InstallStep = 'snap file saved' | 'log record durable' | ReplaceStep | 'state reloaded';

export interface SnapshotInstallerDependencies {
  readonly staging: StagingDirectory;
  readonly snapshotter: Snapshotter;
  readonly state: MemberState;
  readonly clock: Clock;
  readonly logger: Logger;
  /** An installation waits for it: doing both at once would mix up their files. */
  readonly truncator: Pick<LogTruncator, 'whenIdle' | 'snapshotIndex'>;
  /** Called in the step in which the new state appears, so that the server can update its own copies. */
  readonly switched?: (snapshot: Snapshot) => void;
  readonly step?: (name: InstallStep) => void;
}

/**
 * Replaces this member's state with the state of a leader's snapshot.
 *
 * The order of steps makes a crash at any point harmless. The staged backend is durable before Raft
 * learns about the snapshot. As long as the WAL has no record of the snapshot, or no commit index
 * that reaches it, a restart continues with the old state, and the leader sends the snapshot again.
 * Once the WAL has both, a restart installs the staged backend if that was not finished (see
 * `recoverStagedBackend`).
 */
export class SnapshotInstaller {
  readonly #dependencies: SnapshotInstallerDependencies;

  constructor(dependencies: SnapshotInstallerDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Installs a snapshot that Raft has accepted, and whose database is already staged. No entry may
   * be applied meanwhile. `persist` makes Raft's part durable: the snapshot record in the WAL, and
   * a hard state whose commit index reaches it. Reads of the store wait or fail with
   * StoreReloadingError until the complete new state appears. If this rejects, the member must
   * stop.
   */
  async install(snapshot: Snapshot, persist: () => Promise<void>): Promise<void> {
    const { staging, snapshotter, state, clock, logger, truncator } = this.#dependencies;
    const { step = () => {}, switched = () => {} } = this.#dependencies;
    const { index, term, confState } = snapshot.metadata;
    const startMs = clock.nowMs();
    if (!(await staging.has(index))) {
      throw new SnapshotRefusedError(`no database of the snapshot at ${index} is staged`);
    }
    const positions = () => ({
      'current-applied-index': state.backend.consistentIndex,
      'incoming-leader-snapshot-index': index,
      'incoming-leader-snapshot-term': term,
    });
    logger.info('applying snapshot', {
      'current-snapshot-index': truncator.snapshotIndex,
      ...positions(),
    });
    await truncator.whenIdle();
    await snapshotter.save({ index, term, confState, data: snapshot.data });
    step('snap file saved');
    await persist();
    step('log record durable');
    logger.info('applied incoming Raft snapshot', { 'snapshot-index': index });
    await reloadState(state, {
      replaceBackend: () => state.backend.replace(staging.finishedPath(index), step),
      switched: () => switched(snapshot),
    });
    step('state reloaded');
    logger.info('applied snapshot', { 'current-snapshot-index': index, ...positions() });
    logger.info('installed a snapshot', {
      'snapshot-index': index,
      'snapshot-term': term,
      'took-ms': Math.round(clock.nowMs() - startMs),
    });
  }
}
