import { type Layout, layoutOf } from '../base/layout.js';
import { listProblemOf } from '../base/new-addresses.js';
import { Scope } from '../base/scope.js';
import { ClusterQueries } from '../peer/index.js';
import { MemberMetrics } from '../server/metrics.js';
import type { ServerDependencies, ServerOptions } from '../server/options.js';
import { StagingDirectory } from '../server/snapshots/staging.js';
import { type Disk, nodeDisk } from '../storage/disk.js';
import { Snapshotter } from '../storage/snap/index.js';
import type { StartFlags, StartProgress } from './facts.js';

/** Over a slow network, a TLS connection alone may take seconds. */
const ASK_TIMEOUT_MS = 10_000;

export type MemberDataDependencies = ServerDependencies & {
  /** Called when a later write fails. */
  readonly failed: (error: Error) => void;
};

/** What the steps of one start share. */
export interface Start extends MemberDataDependencies {
  readonly options: ServerOptions;
  readonly flags: StartFlags;
  readonly progress: StartProgress;
  readonly layout: Layout;
  readonly disk: Disk;
  readonly metrics: MemberMetrics;
  readonly snapshotter: Snapshotter;
  readonly staging: StagingDirectory;
  readonly queries: ClusterQueries;
  /** Closes when the start ends, or the member is stopped. */
  readonly scope: Scope;
  readonly startedMs: number;
  readonly startedUnixMs: number;
}

export function beginStart(options: ServerOptions, dependencies: MemberDataDependencies): Start {
  const { clock, logger, repairs, disk = nodeDisk } = dependencies;
  const layout = layoutOf(options.dataDir, options.walDir);
  const metrics = new MemberMetrics();
  const snapshotter = new Snapshotter(
    { directory: layout.snapDirectory, maxSnapshots: options.maxSnapshots },
    {
      disk,
      clock,
      logger: logger.child('storage/snap'),
      onSaved: ({ encode, sync, total }) => {
        metrics.snapEncodes.observe(encode);
        metrics.snapSyncs.observe(sync);
        metrics.snapSaves.observe(total);
      },
    },
  );
  const scope = new Scope(clock);
  const queries = new ClusterQueries({ timeoutMs: ASK_TIMEOUT_MS }, dependencies);
  scope.onClose(() => queries.close());
  repairs?.signal.addEventListener('abort', () => scope.close(), { signal: scope.signal });
  if (repairs?.signal.aborted) scope.close();
  return {
    ...dependencies,
    options,
    layout,
    disk,
    metrics,
    snapshotter,
    queries,
    scope,
    flags: {
      name: options.name,
      initialNames: options.initialMembers.map(({ name }) => name).sort(),
      isExisting: options.initialClusterState === 'existing',
      autoReplace: options.autoReplace === true,
      isNumbered: options.firstMembers !== undefined,
      hasRestoreUrl: dependencies.restorer !== undefined,
      hasBackupUrl: dependencies.backup !== undefined,
      hasRootPassword: Boolean(options.initialRootPasswordFile),
      hasWalDir: options.walDir !== '',
      isForced: options.forceNewCluster,
      listProblem: listProblemOf(options),
      isRestart: repairs?.hasOpened === true,
    },
    progress: { origin: '', failures: {}, repairs: 0, waits: 0, hasConverted: false },
    staging: new StagingDirectory(layout.memberDirectory, disk),
    startedMs: clock.nowMs(),
    startedUnixMs: clock.unixMs(),
  };
}

/** Runs `use` with queries of another timeout. They end with it, or with the start. */
export async function withQueries<Result>(
  timeoutMs: number,
  start: Start,
  use: (queries: ClusterQueries) => Promise<Result>,
): Promise<Result> {
  using queries = new ClusterQueries({ timeoutMs }, start);
  const forget = start.scope.onClose(() => queries.close());
  return await use(queries).finally(forget);
}
