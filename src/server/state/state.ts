import {
  type AuthBucket,
  type AuthRecord,
  AuthState,
  createTokens,
  enabledRecord,
  type Tokens,
} from '../../auth/index.js';
import { backendDirectory } from '../../base/layout.js';
import { Lessor } from '../../lease/index.js';
import { Cluster, SIZE_KEY, TIMELINE_KEY } from '../../membership/index.js';
import { MvccStore } from '../../mvcc/index.js';
import { Backend, Bucket } from '../../storage/backend/index.js';
import { nodeDisk } from '../../storage/disk.js';
import { minLeaseTtlSeconds, type ServerDependencies, type ServerOptions } from '../options.js';
import { Alarms } from './alarms.js';
import { refuseNewerCluster } from './cluster-version.js';
import { DOWNGRADE_KEY, DowngradeState } from './downgrade-state.js';
import { Quota } from './quota.js';

const CLUSTER_VERSION_KEY = Buffer.from('clusterVersion');
const STORAGE_VERSION_KEY = Buffer.from('storageVersion');
const ENABLED = enabledRecord(true);
const AUTH_BUCKETS: readonly AuthBucket[] = [Bucket.auth, Bucket.authRoles, Bucket.authUsers];

/** In the bucket `cluster`, where etcd ignores it: `Cluster.restoredRevision` in decimal. */
export const RESTORE_KEY = Buffer.from('kvorumRestore');

/** The complete replicated state of a member, and the backend that stores it. */
export interface MemberState {
  readonly backend: Backend;
  readonly store: MvccStore;
  readonly lessor: Lessor;
  /** Creates another lessor for the same records, into which leases can be restored separately. */
  readonly createLessor: () => Lessor;
  readonly alarms: Alarms;
  readonly auth: AuthState;
  readonly tokens: Tokens;
  readonly cluster: Cluster;
  readonly downgrade: DowngradeState;
  readonly quota: Quota;
}

/** Opens the backend. Throws if another process has it open, or it cannot be read. */
export function openBackend(
  options: ServerOptions,
  dependencies: ServerDependencies & {
    readonly failed: (error: Error) => void;
    readonly onBatchWritten: (seconds: number) => void;
    readonly onDefragmented: (seconds: number) => void;
    readonly onExported: (seconds: number) => void;
  },
): Promise<Backend> {
  return Backend.open(
    {
      path: backendDirectory(options.dataDir),
      batchIntervalMs: options.backendBatchIntervalMs,
      batchLimit: options.backendBatchLimit,
    },
    {
      clock: dependencies.clock,
      logger: dependencies.logger.child('storage/backend'),
      disk: dependencies.disk ?? nodeDisk,
      onFailure: dependencies.failed,
      onBatchWritten: dependencies.onBatchWritten,
      onDefragmented: dependencies.onDefragmented,
      onExported: dependencies.onExported,
    },
  );
}

/** The options that affect the state. */
export type StateOptions = Pick<
  ServerOptions,
  | 'electionTicks'
  | 'tickMs'
  | 'maxLearners'
  | 'quotaBackendBytes'
  | 'quotaMemoryBytes'
  | 'tokens'
  | 'backendCacheBytes'
  | 'compactionBatchLimit'
  | 'compactionSleepIntervalMs'
  | 'watchProgressNotifyIntervalMs'
> & {
  /** Overrides the knob, for a store that needs a checkpoint at once. */
  readonly checkpointDueBytes?: number;
};

/** Restores the state from the backend. */
export async function restoreState(
  options: StateOptions,
  dependencies: Pick<ServerDependencies, 'clock' | 'logger' | 'random'>,
  backend: Backend,
  clusterId: bigint,
): Promise<MemberState> {
  const { clock, logger } = dependencies;
  const createLessor = (): Lessor =>
    new Lessor(
      { minTtlSeconds: minLeaseTtlSeconds(options) },
      {
        clock,
        records: {
          putLease: (key, value) => backend.put(Bucket.lease, key, value),
          deleteLease: (key) => backend.delete(Bucket.lease, key),
        },
      },
    );
  const lessor = createLessor();
  await restoreLeases(lessor, backend);
  const records = {
    putMember: (key: Buffer, value: Buffer) => backend.put(Bucket.members, key, value),
    deleteMember: (key: Buffer) => backend.delete(Bucket.members, key),
    putRemovedMember: (key: Buffer, value: Buffer) =>
      backend.put(Bucket.membersRemoved, key, value),
    putSize: (value: Buffer) => backend.put(Bucket.cluster, SIZE_KEY, value),
    putTimeline: (value: Buffer) => backend.put(Bucket.cluster, TIMELINE_KEY, value),
    putVersion: (version: Buffer) => backend.put(Bucket.cluster, CLUSTER_VERSION_KEY, version),
    putStorageVersion: (version: Buffer) => backend.put(Bucket.meta, STORAGE_VERSION_KEY, version),
    deleteStorageVersion: () => backend.delete(Bucket.meta, STORAGE_VERSION_KEY),
  };
  const { maxLearners } = options;
  const cluster = new Cluster(clusterId, records, { maxLearners, logger });
  const downgrade = new DowngradeState({
    putDowngrade: (value) => backend.put(Bucket.cluster, DOWNGRADE_KEY, value),
  });
  const alarms = new Alarms({
    putAlarm: (key) => backend.put(Bucket.alarm, key, Buffer.alloc(0)),
    deleteAlarm: (key) => backend.delete(Bucket.alarm, key),
  });
  const auth = new AuthState({ clusterId }, { records: backend });
  const tokens = createTokens(options.tokens, { auth, clock, random: dependencies.random });
  const restoreSmall = await readSmallBuckets(backend);
  restoreSmall({ cluster, alarms, auth, downgrade });
  const store = await MvccStore.open(
    {
      cacheSizeBytes: options.backendCacheBytes,
      ...(options.checkpointDueBytes && { checkpointDueBytes: options.checkpointDueBytes }),
      compactionBatchLimit: options.compactionBatchLimit,
      compactionSleepIntervalMs: options.compactionSleepIntervalMs,
      watchProgressNotifyIntervalMs: options.watchProgressNotifyIntervalMs,
    },
    { records: backend, leases: lessor, clock, logger: logger.child('mvcc/store') },
  );
  try {
    // Write this only now: the store reads its records faster if nothing was written before.
    auth.persistRevision();
  } catch (error) {
    await store.close();
    throw error;
  }
  const quota = new Quota(options, { backend, store, lessor });
  const state = { backend, store, lessor, createLessor, alarms, auth, tokens, cluster };
  return { ...state, downgrade, quota };
}

/** How the state is replaced; see {@link reloadState}. */
export interface ReloadStateOptions {
  /** Replaces the content of the backend. */
  readonly replaceBackend: () => Promise<void>;
  /** Called in the step in which the new state appears. */
  readonly switched?: () => void;
}

/**
 * Replaces the content of the backend and restores everything from it, like a restart. Keys, leases, members,
 * versions, alarms and users appear together in one step. Until then, the old state remains visible, except
 * for keys: their readers wait. If this rejects, the member must stop.
 */
export async function reloadState(state: MemberState, options: ReloadStateOptions): Promise<void> {
  const { backend, store, lessor, createLessor } = state;
  const leases = createLessor();
  let restoreSmall: RestoreSmall = () => {};
  await store.reload({
    leases,
    replaceRecords: async () => {
      await options.replaceBackend();
      // Do this in the same turn, before anybody can read records without permission.
      const isEnabled = backend.getSync(Bucket.auth, ENABLED.key)?.equals(ENABLED.value);
      if (isEnabled === true && !state.auth.isEnabled) state.auth.close();
      await restoreLeases(leases, backend);
      restoreSmall = await readSmallBuckets(backend);
    },
    switched: () => {
      lessor.takeOver(leases);
      state.cluster.reset();
      state.alarms.reset();
      const { revision } = state.auth;
      restoreSmall(state);
      // The skipped entries may have deleted a user, or invalidated all tokens.
      if (state.auth.revision !== revision) state.tokens.forgetAll();
      options.switched?.();
    },
  });
}

async function restoreLeases(lessor: Lessor, backend: Backend): Promise<void> {
  await backend.visitAll(Bucket.lease, (_, source, start, end) => {
    lessor.restore(Buffer.from(source.subarray(start, end)));
  });
}

/** Fills the membership and the alarms, which must be empty, and replaces the other small parts. */
type RestoreSmall = (state: Pick<MemberState, 'cluster' | 'alarms' | 'auth' | 'downgrade'>) => void;

/**
 * Reads the small buckets now. The returned function later applies their content in one step.
 * @throws ClusterVersionError if this member does not support the cluster version
 */
async function readSmallBuckets(backend: Backend): Promise<RestoreSmall> {
  const members = await readAll(backend, Bucket.members);
  const removed = await readAll(backend, Bucket.membersRemoved);
  const raised = await readAll(backend, Bucket.alarm);
  const authRecords: AuthRecord[] = [];
  for (const bucket of AUTH_BUCKETS) {
    for (const [key, value] of await readAll(backend, bucket)) {
      authRecords.push({ bucket, key, value });
    }
  }
  const version = backend.getSync(Bucket.cluster, CLUSTER_VERSION_KEY)?.toString();
  refuseNewerCluster(version);
  const storageVersion = backend.getSync(Bucket.meta, STORAGE_VERSION_KEY)?.toString();
  const size = backend.getSync(Bucket.cluster, SIZE_KEY);
  const timeline = backend.getSync(Bucket.cluster, TIMELINE_KEY);
  const downgradeInfo = backend.getSync(Bucket.cluster, DOWNGRADE_KEY);
  const restoredRevision = Number(backend.getSync(Bucket.cluster, RESTORE_KEY)?.toString() ?? 0);
  return ({ cluster, alarms, auth, downgrade }) => {
    cluster.restoredRevision = restoredRevision;
    for (const [, value] of members) cluster.restoreMember(value);
    for (const [key] of removed) cluster.restoreRemoved(key);
    cluster.restoreSize(size);
    cluster.restoreTimeline(timeline);
    cluster.restoreVersions(version, storageVersion);
    downgrade.restore(downgradeInfo);
    for (const [key] of raised) alarms.restore(key);
    auth.restore(authRecords);
  };
}

/** Unlike a scan through LevelDB, this refuses damaged records. */
async function readAll(backend: Backend, bucket: Bucket): Promise<[Buffer, Buffer][]> {
  const pairs: [Buffer, Buffer][] = [];
  await backend.visitAll(bucket, (key, source, start, end) => {
    pairs.push([Buffer.from(key), Buffer.from(source.subarray(start, end))]);
  });
  return pairs;
}
