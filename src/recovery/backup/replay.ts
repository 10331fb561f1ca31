import type { StoreHash } from '../../backup/index.js';
import { type Clock, sleep } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { type Random, systemRandom } from '../../base/random.js';
import { EMPTY_CONF_STATE, type Entry } from '../../raft/index.js';
import { ApplyLoop } from '../../server/apply/apply-loop.js';
import { ConfChangeApplier } from '../../server/membership/index.js';
import { MemberMetrics } from '../../server/metrics.js';
import { type MemberState, restoreState, type StateOptions } from '../../server/state/state.js';
import { Backend } from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';

const CHECKPOINT_POLL_MS = 10;

/** During a replay no client reads the state, and leases end only by log entries. */
const OPTIONS: StateOptions = {
  electionTicks: 10,
  tickMs: 100,
  maxLearners: Number.MAX_SAFE_INTEGER,
  quotaBackendBytes: -1,
  quotaMemoryBytes: -1,
  backendCacheBytes: 1 << 24,
  tokens: { kind: 'none' },
  compactionBatchLimit: 1000,
  compactionSleepIntervalMs: 0,
  watchProgressNotifyIntervalMs: 600_000,
};

export interface ReplayDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Default: the system's. */
  readonly random?: Random | undefined;
}

/**
 * The state of a cluster without a running member. Log entries are applied with the same code as in
 * a member, so the result is the same.
 *
 * ```ts
 * const replay = await Replay.open(backendDirectory, dependencies);
 * for (const entry of entries) await replay.apply(entry);
 * await replay.sync();
 * ```
 */
export class Replay {
  readonly #state: MemberState;
  readonly #loop: ApplyLoop;
  readonly #dependencies: ReplayDependencies;

  private constructor(state: MemberState, dependencies: ReplayDependencies) {
    const { clock, logger } = dependencies;
    const nothing = (): void => {};
    this.#state = state;
    this.#dependencies = dependencies;
    this.#loop = new ApplyLoop(
      { idPrefix: -1, warningApplyDurationMs: Number.POSITIVE_INFINITY },
      {
        state,
        clock,
        logger,
        metrics: new MemberMetrics(),
        proposals: { pendingOf: () => undefined, applied: nothing },
        confChanges: new ConfChangeApplier(
          { localId: 0n },
          {
            // Configuration changes have no effect on Raft here: the restored cluster gets new
            // members.
            node: { applyConfChange: () => EMPTY_CONF_STATE },
            cluster: state.cluster,
            connections: { addPeer: nothing, updatePeer: nothing, removePeer: nothing },
            logger,
            saveConfState: nothing,
          },
          EMPTY_CONF_STATE,
        ),
        observer: {
          entryApplied: nothing,
          confChangeDecided: nothing,
          leaderReady: nothing,
          spaceExceeded: nothing,
        },
      },
    );
  }

  /** Opens the backend in a directory. */
  static async open(
    path: string,
    dependencies: ReplayDependencies,
    options: Pick<StateOptions, 'checkpointDueBytes'> = {},
  ): Promise<Replay> {
    const { disk, clock, logger } = dependencies;
    const backend = await Backend.open({ path }, { disk, clock, logger });
    try {
      const tools = { clock, logger, random: dependencies.random ?? systemRandom };
      return new Replay(
        await restoreState({ ...OPTIONS, ...options }, tools, backend, 0n),
        dependencies,
      );
    } catch (error) {
      await backend.close();
      throw error;
    }
  }

  /** The last applied entry. */
  get index(): number {
    return this.#state.backend.consistentIndex;
  }

  /** Its term; 0 if the store does not record it. */
  get term(): number {
    return this.#state.backend.consistentTerm;
  }

  /** The newest revision. */
  get revision(): number {
    return this.#state.store.revision;
  }

  get compactedRevision(): number {
    return this.#state.store.compactedRevision;
  }

  get keys(): Pick<MemberState['store'], 'range' | 'openRangeReader' | 'inspector'> {
    return this.#state.store;
  }

  hash(): Promise<StoreHash> {
    return this.#state.store.hashByRevision(0);
  }

  /** Verifies the store's files, one in each step. @throws BackendCorruptError */
  checkTables(): AsyncIterable<unknown> {
    return this.#state.backend.checkTables();
  }

  /** Makes all applied entries durable. */
  sync(): Promise<void> {
    return this.#state.backend.sync();
  }

  /** Waits until a checkpoint of the index has been written, or has failed. One must be due. */
  async whenCheckpointed(): Promise<void> {
    for (;;) {
      const { checkpoints, failedCheckpoints } = this.#state.store.upkeepCounts;
      if (checkpoints + failedCheckpoints > 0) return;
      await sleep(this.#dependencies.clock, CHECKPOINT_POLL_MS);
    }
  }

  /** Applies the next entry; skips it if the state already contains it. */
  async apply(entry: Entry): Promise<void> {
    const { backend } = this.#state;
    if (entry.index <= backend.consistentIndex) return;
    if (backend.isFull) await backend.whenNotFull();
    await this.#loop.apply(entry);
  }

  async close(): Promise<void> {
    await this.#state.store.close().finally(() => this.#state.backend.close());
  }

  /** For one that was only read, or has been synced; see `DiskFile`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close().catch(() => {});
  }
}
