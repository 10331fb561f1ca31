import { eventFields } from '../base/log-events.js';
import type { Logger } from '../base/logger.js';
import type { Cluster } from '../membership/index.js';
import { readDatabasePosition } from '../recovery/migration/etcd-database.js';
import { retiredDatabase } from '../recovery/migration/retire.js';
import { BootstrapError, DataDirectoryError } from '../server/errors.js';
import type { MemberData, RaftLog } from '../server/member-data.js';
import { tryToWriteMarker } from '../server/member-marker.js';
import type { ServerOptions, StartActivity } from '../server/options.js';
import { writeSmallFile } from '../storage/write-blocks.js';
import { actionOf, activityOf } from './activity.js';
import { adviceFor } from './advice.js';
import { beginStart, type MemberDataDependencies, type Start } from './context.js';
import { refusalMark } from './force-token.js';
import { closeDirectory, type Inspected, inspect, type OpenFiles } from './inspect.js';
import { type PlanKind, planStart, type StartPlan } from './plan.js';
import { prepare } from './prepare.js';
import { Survey } from './survey.js';
import { TimelineFile } from './timeline-file.js';

/** The others may be starting at the same time, so shorter waits are not logged. */
const REPORT_WAIT_AFTER_MS = 3000;
const REPORT_AGAIN_MS = 60_000;

export interface OpenedMember extends MemberData {
  readonly timelineFile: TimelineFile;
}

/**
 * Opens the data of a member, and waits for others as long as that takes. If it throws, nothing is
 * left open.
 * @throws DataDirectoryError if the data is damaged or incomplete, BootstrapError
 */
export async function openMemberData(
  options: ServerOptions,
  dependencies: MemberDataDependencies,
): Promise<OpenedMember> {
  const start = beginStart(options, dependencies);
  using _scope = start.scope;
  const report = planReporter(start);
  for (;;) {
    show(start, { text: 'it reads its data and replays its WAL', waitsForMembers: false });
    await assertNotReplaced(start);
    const directory = await inspect(start);
    let data: OpenedMember | undefined;
    try {
      data = await follow(directory, start, report);
      if (data !== undefined) return data;
    } finally {
      if (data === undefined) await closeDirectory(directory);
    }
  }
}

/**
 * Carries out plans until the member is open. Returns undefined if a plan has changed the
 * directory, which must then be inspected again.
 */
async function follow(
  directory: Inspected,
  start: Start,
  report: (plan: StartPlan, reason: string) => void,
): Promise<OpenedMember | undefined> {
  const survey = new Survey(directory, start);
  const backup = start.flags.hasRestoreUrl || start.flags.hasBackupUrl ? ' and the backup' : '';
  show(start, { text: `it asks the other members${backup}`, waitsForMembers: false });
  for (;;) {
    const surroundings = await survey.take();
    const plan = planStart(directory, start.flags, surroundings, start.progress);
    const reason = [plan.reason, ...(await adviceFor(plan, start, surroundings))].join('; ');
    report(plan, reason);
    show(start, activityOf(plan, surroundings, directory.kind !== 'blank'));
    if (plan.kind !== 'wait') await assertNotReplaced(start);
    const { disk, layout, options } = start;
    if (plan.forceRefusal !== undefined)
      await writeSmallFile(disk, layout.forceRefusedMark, refusalMark(plan.forceRefusal, options));
    if (plan.kind === 'refuse') {
      const Refusal = 'backend' in directory ? BootstrapError : DataDirectoryError;
      throw new Refusal(reason, 'damage' in directory ? { cause: directory.damage } : {});
    }
    const outcome = await prepare(plan, directory, surroundings, start);
    if (outcome === 'inspect again') return undefined;
    if (outcome !== 'ask again') return await finishOpening(outcome, start);
  }
}

/** What this process knows of its data says nothing about a directory that has taken its place. */
async function assertNotReplaced({ disk }: Start): Promise<void> {
  const path = await disk.findReplaced?.();
  if (path === undefined) return;
  throw new DataDirectoryError(
    `another program has replaced ${path} since this process opened it: start the member again`,
  );
}

function show({ activity }: Start, now: StartActivity): void {
  if (activity !== undefined) Object.assign(activity, now);
}

/** Logs each plan. The same plan with the same reason is logged once a minute. */
function planReporter({
  clock,
  logger,
  startedMs,
}: Start): (plan: StartPlan, reason: string) => void {
  const reported = new Map<PlanKind, { readonly reason: string; readonly atMs: number }>();
  return ({ kind, isAlarming }, reason) => {
    const atMs = clock.nowMs();
    const last = reported.get(kind);
    if (last?.reason === reason && atMs - last.atMs < REPORT_AGAIN_MS) return;
    if (kind === 'wait' && atMs - startedMs < REPORT_WAIT_AFTER_MS) return;
    reported.set(kind, { reason, atMs });
    logger
      .child('server/start')
      [isAlarming ? 'warn' : 'info'](
        'start plan',
        eventFields('start-plan', { plan: kind, action: actionOf(kind), reason }),
      );
  };
}

/** The last step of every start: tidies up, and hands the open files to the member. */
async function finishOpening(files: OpenFiles, start: Start): Promise<OpenedMember> {
  const { options, layout, disk, logger, repairs, snapshotter, metrics, staging } = start;
  const { snapDirectory, walDirectory } = layout;
  const { log, state } = files;
  try {
    // Only now: other programs take the marker as proof that this member has joined, and that needs
    // a WAL.
    await tryToWriteMarker(snapDirectory, start);
    await snapshotter.prepare();
    for (const path of [layout.initialRestore, layout.scratchDirectory, layout.searchDirectory]) {
      if (await disk.exists(path)) await disk.removeTree(path);
    }
    if (!start.flags.isNumbered) warnIfBootstrappedAlone(options, log, state.cluster, logger);
    const etcdPosition = await readDatabasePosition(disk, retiredDatabase(snapDirectory));
    const timelineFile = new TimelineFile(files, start);
    await timelineFile.save();
    files.passOnFailures();
    if (repairs !== undefined) {
      repairs.isUnderWay = false;
      repairs.hasOpened = true;
      repairs.lateCall = undefined;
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
      etcdIndex: etcdPosition?.index,
      timelineFile,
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
