/** Carries out a plan. After a crash at any step, the next start comes to a plan that completes it. */

import { EMPTY_REVISION, writeMark } from '../backup/index.js';
import { errorText } from '../base/errors.js';
import { invariant } from '../base/invariant.js';
import { layoutOf } from '../base/layout.js';
import { type BackOff, backOffMs } from '../base/scope.js';
import { formatId } from '../membership/index.js';
import { PeerRequestError } from '../peer/index.js';
import { retireEtcdDatabase } from '../recovery/migration/retire.js';
import { takeOverEtcdData } from '../recovery/migration/take-over.js';
import { refuseServedV2Keys } from '../recovery/migration/v2-keys.js';
import { BootstrapError } from '../server/errors.js';
import { appliedPosition } from '../server/raft-node.js';
import { type InitialCluster, initialClusterOf } from '../server/state/initial-cluster.js';
import { restoreState } from '../server/state/state.js';
import { assertNotInUse } from '../storage/backend/index.js';
import { makeDurableDirectory } from '../storage/make-directory.js';
import { removeWal, walExists } from '../storage/wal/index.js';
import { writeSmallFile } from '../storage/write-blocks.js';
import { reportOrigin } from './cluster-search.js';
import type { Start } from './context.js';
import { EMPTY_ORIGIN, type Surroundings } from './facts.js';
import { forceNewCluster } from './force-new-cluster.js';
import { enableInitialAuth } from './initial-auth.js';
import { closeDirectory, type Inspected, type OpenBackend, type OpenFiles } from './inspect.js';
import { type Joining, joinCluster } from './join.js';
import { isDialed, rememberCluster, withCallers } from './known-cluster.js';
import { listedDestination, loggedDestination } from './new-addresses.js';
import { beginRestoredTimeline, dropInheritedTimeline } from './own-timeline.js';
import { EXISTING_BLOCKS_RESTORE, type StartPlan } from './plan.js';
import { createLog, resumeLog } from './raft-log.js';
import { rejoin } from './rejoin.js';
import { distantTerm, jumpToTerm } from './term-jump.js';
import { forgetLastRun } from './timeline-file.js';

/**
 * Initial members usually agree quickly, so the first pauses are short. They grow, because each
 * attempt costs a TLS handshake or a read index.
 */
const BOOTSTRAP_PAUSES = { firstMs: 25, longestMs: 500 };
const REPAIR_PAUSES = { firstMs: 250, longestMs: 10_000 };
/** A cluster dials each of its members ten times a second. */
const MIN_LISTEN_MS = 500;
/** A storage that has just answered takes a small file within this time. */
const ANNOUNCE_MS = 10_000;

export type Prepared = OpenFiles | 'ask again' | 'inspect again';

export async function prepare(
  plan: StartPlan,
  directory: Inspected,
  surroundings: Surroundings,
  start: Start,
): Promise<Prepared> {
  const { layout, progress } = start;
  if (plan.kind === 'wait')
    return await pause(
      directory.kind === 'blank' || surroundings.move ? BOOTSTRAP_PAUSES : REPAIR_PAUSES,
      start,
    );
  if (directory.kind === 'blank') return await prepareBlank(plan, directory, surroundings, start);
  if (directory.kind === 'damaged')
    return (await directory.repair.run(plan.kind)) ? 'inspect again' : 'ask again';
  if (directory.kind === 'whole' && directory.givesWay) return await giveWay(directory, start);
  if (plan.kind === 'set-aside') return await setAside(directory, start);
  if (directory.kind === 'etcd') {
    await forgetLastRun(start);
    await takeOverEtcdData({ ...layout, etcdDatabase: directory.etcdDatabase }, start);
    progress.hasConverted = true;
    return 'inspect again';
  }
  invariant(directory.kind === 'whole', 'an unusable directory is refused');
  await retireEtcdDatabase(layout, directory.etcdPosition, start);
  if (start.flags.isForced) await forgetLastRun(start);
  await resumeLog(directory, start);
  const { cluster, store } = directory.state;
  if (directory.isRestored) await beginRestoredTimeline(directory, store.revision > EMPTY_REVISION);
  else dropInheritedTimeline(directory);
  if (plan.kind === 'force' || !(plan.forceRefusal ?? directory.forceRefusal))
    await start.disk.removeTree(layout.forceRefusedMark);
  if (surroundings.move !== undefined) {
    const staying = surroundings.move.answers.filter(({ isOwn }) => isOwn || plan.kind === 'move');
    cluster.destination = listedDestination(directory, staying);
    // If the others have already moved, keep the term: a jump would depose their leader.
    if (!staying.some(({ hasArrived }) => hasArrived))
      await jumpToTerm(distantTerm(directory.log.storage, start.random), directory.log);
  } else if (directory.address === undefined) cluster.destination = loggedDestination(directory);
  if (plan.kind === 'force') {
    await forceNewCluster(directory.log, appliedPosition(directory.backend), start);
    await start.disk.removeTree(layout.removedMark);
    await start.disk.syncDirectory(layout.memberDirectory);
  }
  return directory;
}

async function pause(pauses: BackOff, { scope, progress }: Start): Promise<Prepared> {
  await scope.sleep(backOffMs(pauses, ++progress.waits));
  const final = Object.entries(progress.failures).filter(([, { isFinal }]) => isFinal);
  progress.failures = Object.fromEntries(final);
  return 'ask again';
}

async function setAside(
  directory: Inspected,
  { options, layout, disk, repairs }: Start,
): Promise<Prepared> {
  await closeDirectory(directory);
  await assertNotInUse(layout.backendPath, disk);
  await disk.removeTree(layout.replacedMember);
  await disk.rename(layout.memberDirectory, layout.replacedMember);
  await disk.syncDirectory(options.dataDir);
  if (repairs !== undefined && directory.kind !== 'whole') repairs.completed++;
  return 'inspect again';
}

/**
 * Replaces an unused cluster of one by a member without data that knows of the caller. The old files are
 * deleted: set aside, they would replace an earlier copy that has data. If a crash leaves the old WAL, the
 * member starts on it, and is called again.
 */
async function giveWay(directory: Inspected, start: Start): Promise<Prepared> {
  const { layout, disk, repairs } = start;
  const cluster = withCallers(undefined, repairs?.lateCall ? [repairs.lateCall] : []);
  invariant(cluster !== undefined, 'a member gives way only after a call');
  await closeDirectory(directory);
  await assertNotInUse(layout.backendPath, disk);
  await disk.removeTree(layout.initialRestore);
  await makeDurableDirectory(layoutOf(layout.initialRestore).memberDirectory, disk);
  await rememberCluster(cluster, start, layout.initialRestore);
  await takeRestored(start);
  if (await walExists(disk, layout.walDirectory)) await removeWal(disk, layout.walDirectory);
  await disk.removeTree(layout.initialRestore);
  return 'inspect again';
}

async function prepareBlank(
  { kind, origin }: StartPlan,
  opened: OpenBackend,
  surroundings: Surroundings,
  start: Start,
): Promise<Prepared> {
  const { options, layout, disk, restorer, progress } = start;
  if (kind.startsWith('found')) await announceKey(start);
  if (kind === 'found')
    return await beginMember(initialClusterOf(options), 'bootstraps', opened, start);
  if (kind === 'join') {
    const joining = await joinByAny(start);
    await refuseServedV2Keys(joining, start.queries);
    return await beginMember(joining, 'joins', opened, start);
  }
  if (kind === 'found-restored' || kind === 'found-closed') {
    await opened.backend.close();
    await takeRestored(start);
    return 'inspect again';
  }
  reportOrigin('', start);
  await disk.removeTree(layout.initialRestore);
  if (kind === 'rejoin') {
    const joining = await rejoinByAny(surroundings, start);
    return joining ? await beginMember(joining, 'joins', opened, start) : 'ask again';
  }
  let prepared = EMPTY_ORIGIN;
  if (kind !== 'offer-empty') {
    invariant(kind.startsWith('restore') && restorer !== undefined, 'a restore has a source');
    prepared = await restorer.restore(layout.initialRestore, origin);
  }
  if (options.initialRootPasswordFile) prepared = await enableInitialAuth(prepared, start);
  if (prepared !== EMPTY_ORIGIN) {
    await writeSmallFile(disk, layoutOf(layout.initialRestore).originFile, prepared);
  }
  reportOrigin(prepared, start);
  progress.waits = 0;
  return 'ask again';
}

/**
 * Leaves an encrypted file in the backup before this member can vote. An initial member that lacks the key then saves
 * nothing, even if it is the first to try. A failure does not stop the start, because the backup reports it.
 */
async function announceKey({ backup, options, scope }: Start): Promise<void> {
  if (backup?.plain === undefined || options.initialMembers.length === 1) return;
  const { clusterId, memberId } = initialClusterOf(options);
  const place = { cluster: formatId(clusterId), timeline: '0' };
  const written = writeMark(backup, place, { id: formatId(memberId) }).catch(() => {});
  await Promise.race([written, scope.sleep(ANNOUNCE_MS)]);
}

async function beginMember(
  cluster: InitialCluster,
  role: 'bootstraps' | 'joins',
  opened: OpenBackend,
  start: Start,
): Promise<OpenFiles> {
  await retireEtcdDatabase(start.layout, opened.etcdPosition, start);
  const log = await createLog(cluster, role, { ...start, failed: opened.failed });
  try {
    return {
      ...opened,
      log,
      state: await restoreState(start.options, start, opened.backend, log.clusterId),
    };
  } catch (error) {
    await log.wal.close().catch(() => {});
    throw error;
  }
}

/** The members of the flags may all be gone. Then those that dial this member show where its cluster is. */
async function joinByAny(start: Start): Promise<Joining> {
  const { options, flags, queries, logger, scope, peerAnswers } = start;
  // Refuse requests meanwhile, or members that join together wait for each other's timeouts. Report
  // nothing: an answer without data would count as consent to bootstrap an empty cluster.
  peerAnswers?.listen?.();
  const findCallers = async (): Promise<string[]> => {
    if (peerAnswers?.listen === undefined) return [];
    await scope.sleep(Math.max(options.listenForCallsMs ?? 0, MIN_LISTEN_MS));
    return callerUrls(start);
  };
  try {
    return await joinCluster(options, queries, logger, findCallers);
  } catch (error) {
    if (!(error instanceof BootstrapError) || !flags.hasRestoreUrl) throw error;
    throw new BootstrapError(`${error.message}; ${EXISTING_BLOCKS_RESTORE}`, { cause: error });
  }
}

const callerUrls = ({ peerAnswers, options }: Start): string[] =>
  (peerAnswers?.calls ?? []).flatMap((call) => (isDialed(call, options) ? call.peerUrls : []));

/**
 * Asks the other members to admit this one, starting with one that is known to run. Undefined if
 * none can do so now.
 */
async function rejoinByAny(
  { peers, hasSeenBootstrap, knownClusterIds }: Surroundings,
  start: Start,
): Promise<Joining | undefined> {
  const { options, progress } = start;
  const others = [...peers, ...options.initialMembers.filter(({ name }) => name !== options.name)];
  const callers = start.flags.isExisting ? callerUrls(start) : [];
  const problems: string[] = [];
  for (const url of new Set([...others.flatMap(({ peerUrls }) => peerUrls), ...callers])) {
    try {
      return await rejoin(url, { ...options, hasSeenBootstrap, knownClusterIds }, start);
    } catch (error) {
      if (error instanceof BootstrapError) throw error;
      const isRefusal = error instanceof PeerRequestError && error.body !== '';
      problems.push(`${url}: ${isRefusal ? error.body : errorText(error)}`);
    }
  }
  progress.failures.rejoin = { text: problems.sort().join(', '), isFinal: false };
  return undefined;
}

/**
 * Replaces the blank member by the one in `initialRestore`. A crash leaves one of them or neither, never a
 * mixture.
 */
async function takeRestored({ options, layout, disk }: Start): Promise<void> {
  const restored = layoutOf(layout.initialRestore).memberDirectory;
  await disk.rename(layout.memberDirectory, `${restored}.blank`);
  await disk.syncDirectory(options.dataDir);
  await disk.rename(restored, layout.memberDirectory);
  await disk.syncDirectory(options.dataDir);
}
