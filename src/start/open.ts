import type { Logger } from '../base/logger.js';
import type { Cluster } from '../membership/index.js';
import { findEtcdRollback } from '../recovery/migration/find-rollback.js';
import type { MemberData, RaftLog } from '../server/member-data.js';
import { findEtcdDatabase, tryToWriteMarker } from '../server/member-marker.js';
import type { ServerOptions } from '../server/options.js';
import type { Start } from './context.js';
import type { OpenFiles } from './inspect.js';

/** The last step of every start: tidies up, and hands the open files to the member. */
export async function finishOpening(files: OpenFiles, start: Start): Promise<MemberData> {
  const { options, layout, disk, logger, repairs, snapshotter, metrics, staging } = start;
  const { snapDirectory, walDirectory } = layout;
  const { log, state } = files;
  try {
    // Only now: other programs take the marker as proof that this member has joined, and that needs
    // a WAL.
    await tryToWriteMarker(snapDirectory, start);
    await snapshotter.prepare();
    for (const path of [layout.initialRestore, layout.scratchDirectory]) {
      if (await disk.exists(path)) await disk.removeTree(path);
    }
    if (!start.flags.isNumbered) warnIfBootstrappedAlone(options, log, state.cluster, logger);
    const etcdRollback = await findEtcdRollback(await findEtcdDatabase(snapDirectory, disk), log, {
      disk,
      logger: logger.child('server/migration'),
    });
    files.passOnFailures();
    if (repairs !== undefined) {
      repairs.isUnderWay = false;
      repairs.hasOpened = true;
    }
    return {
      log,
      state,
      snapshotter,
      metrics,
      staging,
      snapDirectory,
      walDirectory,
      disk,
      etcdRollback,
    };
  } catch (error) {
    await log.wal.close().catch(() => {});
    throw error;
  }
}

/**
 * `--initial-cluster` counts only at the first start. Members that were started before it was set
 * have each bootstrapped a cluster of one, and all of them look healthy.
 */
function warnIfBootstrappedAlone(
  { initialMembers, dataDir }: Pick<ServerOptions, 'initialMembers' | 'dataDir'>,
  { memberId }: Pick<RaftLog, 'memberId'>,
  cluster: Pick<Cluster, 'members' | 'removedIds'>,
  logger: Logger,
): void {
  const [first, ...others] = cluster.members();
  const hadOthers = others.length > 0 || cluster.removedIds().length > 0;
  if (initialMembers.length < 2 || first?.id !== memberId || hadOthers) return;
  logger.warn(
    'this member is a cluster of its own and does not join the others in --initial-cluster, which counts only at the first ' +
      'start. After a restore, add the others with "etcdctl member add". If it was only started too early, stop it, empty ' +
      'its data directory and start it again',
    { 'data-dir': dataDir, 'initial-cluster': initialMembers.map(({ name }) => name) },
  );
}
