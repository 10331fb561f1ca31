/** Decides how a member starts. It has no effects; `prepare.ts` carries the plan out. */

import { unlistedText } from '../base/new-addresses.js';
import { REMOVED_TEXT } from '../server/errors.js';
import {
  type BlankDirectory,
  type ChangedAddress,
  type DamagedDirectory,
  type DirectoryFacts,
  EMPTY_ORIGIN,
  type ForceRefusal,
  type MoveAnswer,
  plainOrigin,
  type RepairKind,
  type StartFlags,
  type StartProgress,
  type Surroundings,
  UNKNOWN_ORIGIN,
  type UnadvertisedAddress,
  type WholeDirectory,
} from './facts.js';

export const PLAN_KINDS = [
  'restart',
  'move',
  'force',
  'take-over', // convert an etcd's data
  'found', // bootstrap a cluster
  'join',
  'rejoin', // ask the running cluster which id this member may use
  'offer-empty', // propose the empty store as the initial state
  'restore',
  'restore-snapshot',
  'found-restored', // bootstrap from the state that all have restored
  'found-closed', // bootstrap with authentication enabled
  'repair-from-log',
  'repair-from-peer',
  'repair-from-backup',
  'set-aside', // move the data away, and go on without it
  'wait',
  'refuse',
] as const;

export type PlanKind = (typeof PLAN_KINDS)[number];

/** What the operator can do; `advice.ts` has the commands. */
export type Remedy =
  | 'promote'
  | 'replace'
  | 'salvage'
  | 'restore'
  | 'force'
  | 'restore-all'
  | 'begin-empty'
  | 'restore-saved'
  | 'give-up-saved'
  | 'use-restored'
  | 'return'
  | 'unmark'
  | 'keep-outdated';

export interface StartPlan {
  readonly kind: PlanKind;
  readonly reason: string;
  /** The plan is logged as a warning. */
  readonly isAlarming?: boolean;
  readonly remedies?: readonly Remedy[];
  /** For `restore`: the state that another member has chosen; undefined if this one chooses. */
  readonly origin?: string;
  /** Whether clients may see the reason before anybody can log in. */
  readonly isPublic?: boolean;
  /** To be stored: the next start may find nobody who answers. */
  readonly forceRefusal?: ForceRefusal | undefined;
}

/** A start gives up when this many repairs have each left a damaged store. */
const MAX_REPAIRS = 3;
/** With the pauses of `prepare.ts`, these take 26 s. */
const WAITS_BEFORE_FORCE = 7;
export const EXISTING_BLOCKS_RESTORE =
  'a member with --initial-cluster-state=existing takes no part in --initial-restore-url: if all have lost their data, remove that setting';
const FOR_LOST_DATA = ['replace', 'salvage', 'restore'] as const;

const GIVE_WAY: StartPlan = {
  kind: 'set-aside',
  reason: 'another cluster lists this member, so it gives up its own, which has never had a key',
  isAlarming: true,
};

const BOOTSTRAP_EMPTY: StartPlan = {
  kind: 'found',
  reason: 'no member is known to have data, so the cluster starts without keys',
};

function refuse(reason: string, ...remedies: Remedy[]): StartPlan {
  return { kind: 'refuse', reason, remedies };
}

function wait(reason: string, ...remedies: Remedy[]): StartPlan {
  return { kind: 'wait', reason, remedies, isAlarming: true };
}

/**
 * A wait whose reason clients may see: it names other members, but no path and no storage error.
 */
const waitForMembers = (reason: string, ...remedies: Remedy[]): StartPlan => ({
  ...wait(reason, ...remedies),
  isPublic: true,
});

export function planStart(
  directory: DirectoryFacts,
  flags: StartFlags,
  surroundings: Surroundings,
  progress: Readonly<StartProgress>,
): StartPlan {
  switch (directory.kind) {
    case 'whole':
      if (directory.givesWay) return GIVE_WAY;
      return (
        planReturn(directory, flags, surroundings) ??
        unlessExcluded(planAtAddress(directory, flags, surroundings, progress), directory)
      );
    case 'damaged':
      return planRepair(directory, flags, progress);
    case 'blank':
      if (flags.listProblem) return refuse(flags.listProblem);
      if (isBeyondSize(flags)) return refuseBeyondSize(flags);
      if (surroundings.unadvertised) return refuseUnadvertised(surroundings.unadvertised);
      return planWithoutData(directory, flags, surroundings, progress);
    case 'etcd':
      return { kind: 'take-over', reason: 'an etcd has run here last' };
    case 'broken-log':
      // The WAL holds the member's votes. Without them, it can only return under a new id.
      return mayReplaceItself(flags) && surroundings.isReplaceable
        ? {
            kind: 'set-aside',
            reason: `${directory.problem}; the others have a quorum`,
            isAlarming: true,
          }
        : refuse(directory.problem, ...FOR_LOST_DATA);
    case 'standby':
      return refuse(directory.problem, 'promote');
    case 'unfinished':
    case 'locked':
      return refuse(directory.problem);
  }
}

/**
 * Whether the member may set its data aside and rejoin by itself. Not with `--wal-dir`: one rename
 * could not move all of its data, and a missing WAL may only be a volume that is not mounted.
 */
export function mayReplaceItself(flags: StartFlags): boolean {
  const { autoReplace, initialNames, name, hasWalDir } = flags;
  return autoReplace && initialNames.length > 1 && initialNames.includes(name) && !hasWalDir;
}

export function isAskedToForce(directory: WholeDirectory, flags: StartFlags): boolean {
  if (flags.isRestart) return false;
  return directory.forceOnce === 'current' || (flags.isForced && directory.hasCluster);
}

export function isBeyondSize({ isNumbered, initialNames, name }: StartFlags): boolean {
  return isNumbered && !initialNames.includes(name);
}

function refuseBeyondSize({ name, initialNames }: StartFlags): StartPlan {
  return refuse(`${name} is not within --cluster-size=${initialNames.length}`);
}

function refuseUnadvertised(address: UnadvertisedAddress): StartPlan {
  const { host, advertised, clusterId, callerUrls } = address;
  return refuse(
    `cluster ${clusterId} at ${callerUrls.join()} dials this member at ${host}, but it advertises ` +
      `${advertised.join()} and has no data. To join, start it with the settings that "member add" has printed: ` +
      '--name, --initial-advertise-peer-urls, --initial-cluster and --initial-cluster-state=existing. As ' +
      'variables in a shell, they need "export". To begin a separate cluster, set a new --initial-cluster-token',
  );
}

/** For the data of a numbered member that has left its cluster; undefined for any other. */
function planReturn(
  { isRemoved }: WholeDirectory,
  flags: StartFlags,
  { clusterWithout }: Surroundings,
): StartPlan | undefined {
  if (!flags.isNumbered || !(isRemoved || clusterWithout !== '')) return undefined;
  if (isBeyondSize(flags)) return refuseBeyondSize(flags);
  const left = 'this data is of a member that has left';
  if (clusterWithout === '')
    return wait(
      `${left}; it is kept until a quorum answers, and a backup is restored only without it`,
      'replace',
    );
  if (clusterWithout === 'older')
    return wait(
      `${left}, and is kept because the cluster has a lower revision, or was forced at one`,
      'replace',
      'salvage',
    );
  return mayReplaceItself(flags)
    ? { kind: 'set-aside', reason: left, isAlarming: true }
    : refuse(left, 'replace');
}

/**
 * Refuses to start a member that was removed or is outdated. A forced start is allowed, because
 * this data may be the last copy.
 */
function unlessExcluded(
  plan: StartPlan,
  { isRemoved, hasOnlyHeard, outdatedBy }: WholeDirectory,
): StartPlan {
  if (plan.kind === 'force') return plan;
  if (isRemoved)
    return hasOnlyHeard ? refuse(REMOVED_TEXT, 'unmark', 'return') : refuse(REMOVED_TEXT, 'return');
  return outdatedBy === undefined ? plan : refuse(outdatedBy, 'keep-outdated');
}

function planAtAddress(
  directory: WholeDirectory,
  flags: StartFlags,
  surroundings: Surroundings,
  progress: Readonly<StartProgress>,
): StartPlan {
  const { address } = directory;
  const plan = planWithData(directory, flags, surroundings, progress);
  if (address === undefined || plan.kind === 'refuse' || plan.kind === 'wait') return plan;
  const { id, flag, members, requiredBackupConfirmation } = address;
  const [known, advertised] = [address.known.join(), address.advertised.join()];
  if (flag === 'move') {
    if (flags.hasBackupUrl && requiredBackupConfirmation !== '') {
      return refuse(
        'a copy of a cluster must not write to the backup of its original. If the cluster is gone from its old ' +
          `addresses, or this --backup-url is a new one, add on all members: --new-addresses-backup=${requiredBackupConfirmation}`,
      );
    }
    return plan.kind === 'force' ? plan : planMove(address, directory.forceToken, surroundings);
  }
  if (flag === 'mistaken') return refuse(unlistedText(flags.name, address.advertised));
  const list = members.map((name) => `${name}=${name === flags.name ? advertised : 'URL'}`).join();
  const move = `start each with --new-addresses=${list}`;
  // A copy may be forced: it removes the other members before it contacts them.
  if (surroundings.isCopy && plan.kind !== 'force') {
    return refuse(
      `this directory is a copy of member ${id}, which runs at ${known}. To make a cluster of the copies of all members, ${move}`,
    );
  }
  if (surroundings.isInPlace) return plan;
  const advice =
    `it advertises ${advertised}, but its cluster has it at ${known}. If it has not moved, correct ` +
    `--initial-advertise-peer-urls; if all members have new addresses, ${move}; ` +
    `if only this one has, and the others have a quorum, run: kvorum member update ${id} --peer-urls=${advertised}`;
  // In a cluster of one, a wrong peer URL does no harm.
  return {
    ...plan,
    reason: `${plan.reason}; ${advice}`,
    ...(members.length > 1 && { isAlarming: true }),
  };
}

/**
 * Checks a move before anything is written. It finds mistakes in the list, and keeps a copy from
 * contacting its original. It needs no quorum of answers, because Raft commits the move only with
 * one.
 */
function planMove(
  { advertised }: ChangedAddress,
  forceToken: string,
  { move, peers }: Surroundings,
): StartPlan {
  const { answers = [], unlisted = [] } = move ?? {};
  const describe = (some: readonly MoveAnswer[]): string =>
    some
      .map(({ name, peerUrls, problem }) => `${name} at ${peerUrls.join()} (${problem})`)
      .join(', ');
  const hold = (reason: string): StartPlan =>
    waitForMembers(`the move to new addresses has changed nothing yet: ${reason}`);
  const uncertified = answers.filter(({ lacksCertificate }) => lacksCertificate);
  const renew = `make a peer certificate with the new address, and replace the old one with it, for ${describe(uncertified)}`;
  if (uncertified.some(({ isOwn }) => isOwn)) return hold(renew);
  const replying = (wanted: MoveAnswer['reply']): MoveAnswer[] =>
    answers.filter(({ reply, isOwn }) => reply === wanted && !isOwn);
  if (replying('diverged').length > 0) {
    return refuse(
      `this directory has gone on in another cluster since the others were copied or moved: see ${describe(replying('diverged'))}. ` +
        'Copy all directories again before any of them starts, or give up the data of this one',
      'replace',
    );
  }
  const silent = replying('silent');
  const without = silent.length === 0 ? '' : `, for now without ${describe(silent)}`;
  const plan: StartPlan = {
    kind: 'move',
    reason: `this member moves to ${advertised.join()}${without}`,
  };
  // A running member already expects this one here. Trust that, because our own list of members may
  // be outdated.
  if (replying('expects-us').length > 0) return plan;
  if (replying('other-list').length > 0)
    return hold(`all members need the same list, but see ${describe(replying('other-list'))}`);
  if (unlisted.length > 0)
    return hold(`--new-addresses lacks ${unlisted.join(', ')}: list every member, by name or id`);
  if (uncertified.length > 0) return hold(renew);
  const doubtful = silent.filter(({ isOld }) => isOld);
  if (doubtful.length > 0) {
    return hold(
      `an old address is used only if its member agrees, so start ${describe(doubtful)}, or list an unused address for it`,
    );
  }
  if (replying('same-list').length > 0 || peers.length === 0) return plan;
  return hold(
    `it waits for ${describe(silent)}; if all others are lost for good, add --force-new-cluster-once=${forceToken}`,
  );
}

/** `peers` are the other voters. */
function planWithData(
  directory: WholeDirectory,
  flags: StartFlags,
  surroundings: Surroundings,
  progress: Readonly<StartProgress>,
): StartPlan {
  if (!isAskedToForce(directory, flags)) {
    const remark =
      '; --force-new-cluster-once does not match the end of this log, and has no effect';
    const reason = `this member has data${directory.forceOnce === 'outdated' ? remark : ''}`;
    return { kind: 'restart', reason };
  }
  const { peers } = surroundings;
  // Voters that wait for the entries of a learner are not a quorum, since it cannot lead.
  const alive = peers.filter(
    ({ stage, isHeldBack }) => stage !== 'silent' && (directory.isVoter || !isHeldBack),
  ).length;
  const own = Number(directory.isVoter);
  const count = `${alive} of the ${peers.length} other members answer with this cluster's data`;
  const successor = peers.find(({ hasTakenOver }) => hasTakenOver);
  if (successor === undefined && (alive === 0 || 2 * (alive + own) <= peers.length + own)) {
    return (
      planAfterRefusal(directory, flags, surroundings, progress) ?? {
        kind: 'force',
        reason: `a new cluster is forced, and ${count}`,
      }
    );
  }
  const lives = successor
    ? `${successor.name} serves a cluster that has gone on without this member`
    : `${count}, so the cluster has a quorum`;
  const { forceRefusal: earlier = 'beside-quorum', ranWithoutForce } = directory;
  const isBehind = earlier !== 'beside-quorum' || peers.some(({ isAhead }) => isAhead);
  if (!flags.isForced) {
    // A token is for one loss of the quorum and may stay set, so it must not keep the member out.
    const reason = `${lives}: --force-new-cluster-once has no effect`;
    return {
      kind: 'restart',
      reason,
      isAlarming: true,
      ...(isBehind && { forceRefusal: 'overtaken' }),
    };
  }
  const refusal = refuse(
    `${lives}: remove --force-new-cluster, which would delete them and what they have written. ` +
      'If this directory is a copy, do not start it: "etcdutl snapshot salvage" makes a snapshot of it',
  );
  // Only a flag that somebody has just set may discard newer writes.
  if (successor || earlier === 'overtaken' || !ranWithoutForce)
    return { ...refusal, forceRefusal: 'overtaken' };
  return { ...refusal, forceRefusal: isBehind ? 'behind' : 'beside-quorum' };
}

/**
 * No quorum answers, but one did at an earlier start with the same settings, and may only be
 * rebooting. The same goes for a flag with which the member has run beside others. Undefined if nothing stands against the forced start.
 */
function planAfterRefusal(
  directory: WholeDirectory,
  { isForced }: StartFlags,
  { peers, reachableSurveys = 0 }: Surroundings,
  { waits }: Readonly<StartProgress>,
): StartPlan | undefined {
  const { forceToken, forceOnce, ranWithoutForce } = directory;
  const isLeftOver = ranWithoutForce === false && forceOnce !== 'current' && peers.length > 0;
  const forceRefusal = directory.forceRefusal ?? (isLeftOver ? 'overtaken' : undefined);
  if (forceRefusal === undefined) return undefined;
  const instead = `If the others are lost for good, set --force-new-cluster-once=${forceToken}`;
  const reason = `this member is not forced, because its cluster has gone on since an earlier start with the same setting`;
  if (forceRefusal === 'overtaken' && !isForced)
    return { kind: 'restart', reason: `${reason}. ${instead}`, isAlarming: true };
  const waysOn = `To go on with the others, remove --force-new-cluster. ${instead}`;
  if (forceRefusal === 'overtaken') return waitForMembers(`${reason}. ${waysOn}`);
  const unreachable = peers.filter(({ isUnreachable }) => isUnreachable).map(({ name }) => name);
  if (forceRefusal === 'behind' && unreachable.length > 0)
    return waitForMembers(`${reason}, and ${unreachable.join(', ')} may still run. ${waysOn}`);
  const waited = forceRefusal === 'behind' ? reachableSurveys - 1 : waits;
  if (waited >= WAITS_BEFORE_FORCE) return undefined;
  return waitForMembers(
    'the same setting to force was refused at an earlier start, so the others get at least half a minute to answer',
  );
}

/** Tries the sources of a repair, the cheapest first. */
function planRepair(
  { problem, wal, hasOthers }: DamagedDirectory,
  flags: StartFlags,
  { failures, repairs }: Readonly<StartProgress>,
): StartPlan {
  const remedies = FOR_LOST_DATA.filter((remedy) => hasOthers || remedy !== 'replace');
  if (repairs >= MAX_REPAIRS) return refuse(problem, ...remedies);
  const ways: RepairKind[] = [];
  if (wal === 'short') ways.push('repair-from-log');
  if (hasOthers) ways.push('repair-from-peer');
  if (wal === 'complete') ways.push('repair-from-log');
  if (flags.hasBackupUrl) ways.push('repair-from-backup');
  const kind = ways.find((way) => failures[way] === undefined);
  if (kind !== undefined)
    return { kind, reason: `the store is damaged: ${problem}`, isAlarming: true };
  const reason = [problem, ...ways.map((way) => failures[way]?.text)].join('; ');
  // With --force-new-cluster the operator has given up the other members, so do not wait for them.
  const areGivenUp = flags.isForced && !flags.isRestart;
  const hasHope = hasOthers && !areGivenUp && !failures['repair-from-peer']?.isFinal;
  return (hasHope ? wait : refuse)(reason, ...remedies);
}

/**
 * Whether a member without data needs an answer from all other members before it creates its WAL.
 */
export function asksFirst(
  flags: StartFlags,
  { backup, knownClusterIds = [] }: Pick<Surroundings, 'backup' | 'knownClusterIds'>,
): boolean {
  if (flags.autoReplace && flags.initialNames.length > 1) return true;
  if (knownClusterIds.length > 0) return true;
  return !flags.isExisting && (flags.hasRestoreUrl || flags.hasRootPassword || backup !== 'none');
}

/**
 * Whether a member without data searches for an existing cluster. It need not if its flags say that
 * it joins one, and name another member.
 */
export const looksForCluster = ({ isExisting, initialNames }: StartFlags): boolean =>
  !isExisting || initialNames.length === 1;

function planWithoutData(
  { hasOtherBootstrap }: BlankDirectory,
  flags: StartFlags,
  surroundings: Surroundings,
  progress: Readonly<StartProgress>,
): StartPlan {
  const { peers, backup, backupProblem, witnessed } = surroundings;
  const asks = asksFirst(flags, surroundings);
  const fromBackup: Remedy[] = flags.hasRestoreUrl || backup === 'saved' ? ['restore-all'] : [];
  if (flags.isExisting && !asks) return { kind: 'join', reason: 'this member is new' };
  if (flags.isExisting || peers.some(({ stage }) => stage === 'running')) {
    const failure = progress.failures.rejoin;
    if (!failure)
      return { kind: 'rejoin', reason: 'this member has no data, but its cluster is running' };
    const remark = flags.isExisting && flags.hasRestoreUrl ? `; ${EXISTING_BLOCKS_RESTORE}` : '';
    return waitForMembers(
      `this member has no data, and cannot join its cluster yet: ${failure.text}${remark}`,
      'force',
      ...(flags.isExisting || !surroundings.knownClusterIds?.length
        ? []
        : ['begin-empty' as const]),
      ...fromBackup,
    );
  }
  const isAlone = flags.initialNames.length === 1;
  if (isAlone && hasOtherBootstrap) {
    return refuse(
      'this member has not yet bootstrapped the cluster of its first start: repeat the ' +
        '--initial-cluster of that start, or empty its data directory to bootstrap a cluster of one',
    );
  }
  const overrides: Remedy[] = ['begin-empty', ...fromBackup];
  // A majority is not enough: those members may have lost their disks, while the silent one has the
  // data.
  const silent = peers.filter(({ stage }) => stage === 'silent');
  if (silent.length > 0) {
    const whom = silent.map(
      ({ name, namedBy, problem }) => `${name} (in the ${namedBy}: ${problem})`,
    );
    const reason = `${WAITS_FOR} ${whom.join(', ')}: a cluster is bootstrapped only when all answer`;
    // Without a sign of an earlier cluster, this is a normal first start.
    const hasRun =
      backup === 'saved' ||
      Boolean(surroundings.knownClusterIds?.length) ||
      peers.some(({ namedBy }) => namedBy !== 'flags');
    return waitForMembers(reason, ...(hasRun ? ['force' as const] : []), ...overrides);
  }
  // After `kubeadm upgrade`, each control plane names only itself in --initial-cluster. If several
  // have lost their disks, each would bootstrap a cluster of its own.
  const rivals = peers.filter(({ bootstrapsOther }) => bootstrapsOther).map(({ name }) => name);
  if (rivals.length > 0) {
    const reason = `this member has no data, nor has ${rivals.join(', ')}, with another --initial-cluster`;
    return waitForMembers(`${reason}: only one of them may bootstrap the cluster`, ...overrides);
  }
  if (backupProblem !== '')
    return wait(
      `${WAITS_FOR} --backup-url, which may have its data: ${backupProblem}`,
      'give-up-saved',
    );
  if (isAlone && peers.length === 0 && witnessed.length > 0) {
    return waitForMembers(
      `${WAITS_FOR} ${witnessed.join(', ')}, whom the witness lists; if that member is lost for ` +
        'good, start this one once without --witness-url',
      'replace',
    );
  }
  const plan = asks ? planAgreement(flags, surroundings, progress.origin) : BOOTSTRAP_EMPTY;
  return unlessDataIsSeen(withSnapshot(plan, surroundings), surroundings);
}

function withSnapshot(plan: StartPlan, { snapshotUrl }: Surroundings): StartPlan {
  if (snapshotUrl === undefined || plan.kind !== 'restore') return plan;
  const reason = `${plan.reason}, and --initial-restore-url names the snapshot ${snapshotUrl}`;
  return { ...plan, kind: 'restore-snapshot', reason };
}

/** A member that can see its own data begins neither empty nor with older data. */
function unlessDataIsSeen(
  plan: StartPlan,
  { peers, savedWrites, unusedRestores = [] }: Surroundings,
): StartPlan {
  const isEmpty = plan.kind === 'found' || plan.kind === 'offer-empty';
  if (!isEmpty && plan.kind !== 'restore' && plan.kind !== 'restore-snapshot') return plan;
  // The other members need this one's answer, to come to the same advice.
  const hold = peers.length > 0 ? wait : refuse;
  if (isEmpty && unusedRestores.length > 0) {
    const reason = `this member has no data, but ${unusedRestores.join(' and ')} was restored for it`;
    return hold(reason, 'use-restored');
  }
  if (savedWrites === undefined || (savedWrites === 'restored' && !isEmpty)) return plan;
  const instead = isEmpty
    ? 'it does not begin empty'
    : '--initial-restore-url, which lacks that, is not restored';
  return hold(
    `this member has no data, but --backup-url has data of its cluster, so ${instead}`,
    'restore-saved',
    'give-up-saved',
  );
}

const WAITS_FOR = 'this member has no data, and waits for';

/**
 * All members have answered, and none has had a leader. The initial members agree on their initial
 * state (the origin) in three steps:
 *
 * 1. The first member by name chooses it, unless a member has bootstrapped already.
 * 2. Each member prepares that state beside its own data, and then reports it.
 * 3. Each member asks all others again. If all report the same origin, it takes the prepared
 *    state as its data.
 *
 * Of two members that reach step 3, one has reported its origin before the other asked, so their
 * origins are equal. A crash before step 3 leaves a member without data.
 */
function planAgreement(flags: StartFlags, surroundings: Surroundings, prepared: string): StartPlan {
  const { peers, allowsEmpty } = surroundings;
  const initial = peers.filter(({ namedBy, stage }) => namedBy === 'flags' || stage === 'founded');
  const behind = initial.filter(({ origin }) => origin === '' || origin !== prepared);
  if (prepared !== '' && behind.length === 0) {
    if (prepared === EMPTY_ORIGIN) return BOOTSTRAP_EMPTY;
    const data = plainOrigin(prepared);
    const restored = { reason: `all initial members have restored ${data}` };
    if (data === prepared) return { kind: 'found-restored', ...restored };
    const plan = data === EMPTY_ORIGIN ? BOOTSTRAP_EMPTY : restored;
    return { ...plan, kind: 'found-closed', reason: `${plan.reason}; authentication is on` };
  }
  const lead =
    initial.find(({ stage }) => stage === 'founded') ??
    initial.find(({ name }) => name === flags.initialNames[0]);
  if (lead === undefined && prepared === '') {
    return { kind: allowsEmpty ? 'offer-empty' : 'restore', reason: 'no member has data' };
  }
  if (lead === undefined || lead.origin === '' || lead.origin === prepared) {
    const joiners = behind.filter(({ onlyJoins }) => onlyJoins).map(({ name }) => name);
    const remark = `; if all have lost their data, remove --initial-cluster-state=existing on ${joiners.join(', ')}`;
    return waitForMembers(
      `${WAITS_FOR} ${behind.map(({ name }) => name).join(', ')} to prepare the same data${joiners.length > 0 ? remark : ''}`,
    );
  }
  const { name } = lead;
  const origin = plainOrigin(lead.origin);
  const hindered = (obstacle: string): StartPlan =>
    waitForMembers(`${WAITS_FOR} ${name}: it ${obstacle}`);
  if (origin === UNKNOWN_ORIGIN)
    return hindered('was restored with etcdutl: restore this member, too');
  if (flags.hasRootPassword !== (origin !== lead.origin)) {
    return hindered(
      `begins ${flags.hasRootPassword ? 'without' : 'with'} --initial-root-password-file: set that on ` +
        'all initial members, and start them with empty data directories',
    );
  }
  if (origin === EMPTY_ORIGIN) {
    if (allowsEmpty) return { kind: 'offer-empty', reason: `${name} begins without data` };
    return hindered('begins without data: set the same --initial-restore-url on all members');
  }
  if (flags.hasRestoreUrl)
    return { kind: 'restore', origin, reason: `${name} has restored ${origin}` };
  return hindered('restores a backup: set --initial-restore-url here, too');
}
