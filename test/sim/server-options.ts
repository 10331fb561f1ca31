import type { ServerOptions } from '../../src/server/index.js';
import type { Dice } from '../support/dice.js';
import { changeLimits } from '../support/limits.js';

/** The knobs that every simulated cluster draws, since its stores are small, by their names in a scenario. */
const SIZE_KNOBS = {
  batchesInFlight: 'proposals.BATCHES_IN_FLIGHT',
  toleratedDeadBytes: 'defaults.TOLERATED_DEAD_BYTES',
  listLimitBytes: 'open-store.DEFAULT_LIST_LIMIT_BYTES',
  checkpointDueBytes: 'defaults.CHECKPOINT_DUE_BYTES',
  logMemoryBytes: 'log-truncator.MEMORY_BYTES',
  maxUnappliedBytes: 'append-gate.MAX_UNAPPLIED_BYTES',
  smallStoreBytes: 'peer-formats.SMALL_STORE_BYTES',
} as const;

type Size = keyof typeof SIZE_KNOBS;

/** What all members of a simulated cluster share. */
export type SimOptions = Omit<ServerOptions, 'name' | 'dataDir'> & Readonly<Record<Size, number>>;

/** Knobs belong to the process, so clusters of different sizes cannot run at the same time. */
export function useSizes(options: SimOptions): void {
  const sizes = Object.keys(SIZE_KNOBS) as Size[];
  changeLimits(Object.fromEntries(sizes.map((size) => [SIZE_KNOBS[size], options[size]])));
}

/** How all members of a cluster are started: usual values, and small ones that make rare things frequent. */
export function serverOptions(
  dice: Dice,
): Omit<SimOptions, 'initialMembers' | 'advertisePeerUrls'> {
  return {
    walDir: '',
    initialClusterState: 'new',
    initialClusterToken: 'simulation',
    // With it, changes of the membership wait until all have been connected for five seconds.
    strictReconfigCheck: dice.chance(20),
    maxLearners: 1,
    forceNewCluster: false,
    advertiseClientUrls: ['http://clients:2379'],
    tickMs: 100,
    electionTicks: dice.pick([3, 3, 3, 10]) ?? 10,
    preVote: dice.chance(80),
    leaderPriority: 0,
    learnerReads: false,
    initialElectionTickAdvance: true,
    peerTimeoutMs: 5000,
    snapshotCount: dice.pick([10, 10, 100, 1000]) ?? 100,
    snapshotCatchupEntries: dice.pick([1, 10, 100]) ?? 10,
    walSegmentBytes: dice.pick([4096, 65_536, 2 ** 26]) ?? 65_536,
    maxWals: dice.pick([1, 2, 5]) ?? 5,
    maxSnapshots: dice.pick([1, 5]) ?? 5,
    bootstrapDefragThresholdBytes: 0,
    prefersLeaseEnds: dice.chance(50),
    pausesOnDefragment: dice.chance(20),
    unsafeNoFsync: false,
    quotaBackendBytes: 2 ** 31,
    backendCacheBytes: dice.pick([0, 1000, 2 ** 20]) ?? 0,
    backendBatchIntervalMs: dice.pick([1, 100]) ?? 100,
    backendBatchLimit: dice.pick([1, 100, 10_000]) ?? 100,
    compactionBatchLimit: dice.pick([1, 1000]) ?? 1000,
    compactionSleepIntervalMs: 10,
    autoCompaction: { mode: 'periodic', retentionMs: 0 },
    maxRequestBytes: 1.5 * 2 ** 20,
    maxTxnOps: 128,
    watchProgressNotifyIntervalMs: 1000,
    warningApplyDurationMs: 100,
    downgradeCheckTimeMs: 5000,
    initialCorruptCheck: dice.chance(20),
    corruptCheckTimeMs: dice.pick([0, 5000]) ?? 0,
    compactHashCheckTimeMs: dice.pick([0, 5000]) ?? 0,
    leaseCheckpoints: dice.chance(50),
    tokens: { kind: 'simple', ttlMs: 300_000 },
    bcryptCost: 4,
    batchesInFlight: dice.pick([1, 2, 8]) ?? 1,
    toleratedDeadBytes: dice.pick([1, 1, 2 ** 24]) ?? 1,
    listLimitBytes: dice.pick([100, 2000, 2 ** 25]) ?? 100,
    checkpointDueBytes: dice.pick([1000, 5000, 2 ** 26]) ?? 1000,
    logMemoryBytes: dice.pick([1, 2000, 2 ** 22]) ?? 1,
    maxUnappliedBytes: dice.pick([100, 5000, 2 ** 30]) ?? 100,
    smallStoreBytes: dice.pick([0, 0, 2 ** 22]) ?? 0,
    scrubIntervalMs: dice.pick([1000, 10_000]) ?? 1000,
    stateCheckIntervalMs: dice.pick([0, 3000]) ?? 0,
  };
}
