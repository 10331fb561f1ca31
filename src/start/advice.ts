/** The commands that the operator can run when a member cannot continue by itself. */

import { dirname, join, resolve, sep } from 'node:path';
import { DAMAGED_MEMBER, layoutOf, memberLayoutOf, UNFINISHED_MEMBER } from '../base/layout.js';
import { withOriginalUrls } from '../base/new-addresses.js';
import { shellLine } from '../base/shell-line.js';
import type { ServerOptions } from '../server/options.js';
import { syncMarkPath, walExists } from '../storage/wal/index.js';
import type { Start } from './context.js';
import type { Surroundings } from './facts.js';
import type { Remedy, StartPlan } from './plan.js';
import { successorToken } from './successor.js';

export type AdviceOptions = Pick<
  ServerOptions,
  'dataDir' | 'walDir' | 'name' | 'advertisePeerUrls' | 'autoReplace' | 'initialMembers'
>;

/** What the commands depend on besides the options. */
export interface Situation {
  readonly hasLog: boolean;
  /**
   * Goes into the name of the directory for the damaged files, because an earlier one may still
   * exist.
   */
  readonly unixMs: number;
}

/** One sentence for each remedy of a plan. Each ends with its command. */
export async function adviceFor(
  { kind, remedies = [] }: StartPlan,
  start: Start,
  { backup, peers, unusedRestores: [restored = ''] = [] }: Surroundings,
): Promise<string[]> {
  if (remedies.length === 0) return [];
  const { options, layout, disk, startedUnixMs: unixMs } = start;
  const hasLog = await walExists(disk, layout.walDirectory);
  const situation = { hasLog, unixMs };
  const { backupUrl = '' } = options;
  const texts: Record<Remedy, string> = {
    ...(await lastCopyAdvice(start, situation, remedies.includes('replace'))),
    promote:
      'with the URL of the backup that it follows: ' +
      `kvorum backup promote URL${keyFlag(options)} ${memberFlags(options)}`,
    replace: `if other members have a quorum, ${replaceAdvice(options, situation)}`,
    return: `to bring it back while the others have a quorum, ${joinAdvice('add', options, `${setAside(options, situation)} && `)}`,
    unmark: keepRemovedAdvice(options),
    'keep-outdated': outdatedAdvice(options, unixMs, true),
    force:
      'if the quorum is lost for good, run "kvorum status --cluster" beside a member that has data, ' +
      'and start the one that it names with the --force-new-cluster-once that it prints',
    'begin-empty':
      'to begin empty without the others, start the initial members with a new --initial-cluster-token, ' +
      'and without --auto-replace, --cluster-size and the --initial-restore flags' +
      (start.flags.hasRootPassword
        ? '; --initial-root-password-file needs all initial members, so name only those that run in --initial-cluster'
        : ''),
    'restore-all': remedies.includes('restore-all')
      ? restoreAllAdvice(
          options,
          await savedSource(start, backup),
          situation,
          peers.some(({ namedBy }) => namedBy !== 'flags'),
        )
      : '',
    'restore-saved':
      'if its volume is only not mounted, mount it, and restart this member; to go on with the backup, start all ' +
      `initial members with ${shellLine(`--initial-restore-url=${backupUrl}`)} and no other --initial-restore flag, ` +
      `or stop them, and on each run: ${restoreLine(backupSource(options, [backupUrl]), options, situation)}`,
    'give-up-saved':
      backup === 'unreadable'
        ? 'it goes on as soon as that can be read; to begin without it on purpose, start it with another --backup-url, or none'
        : 'to begin anew on purpose, start the initial members with a --backup-url that is empty, or a new --initial-cluster-token',
    'use-restored':
      `to serve that, start this member with ${shellLine(`--data-dir=${restored}`)}, or ` +
      `run: ${setAside(options, situation)} && ${shellLine('mv', layoutOf(restored).memberDirectory, options.dataDir)}; ` +
      'to begin empty on purpose, delete the restored `member` directory, or move it elsewhere',
  };
  const advice = remedies.map((remedy) => texts[remedy]);
  if (start.flags.hasRootPassword && remedies.some((remedy) => remedy.startsWith('restore-')))
    advice.unshift(
      'data that etcdutl restores gets no authentication from --initial-root-password-file',
    );
  // A waiting member is still running, and would keep writing to the moved files.
  return kind === 'refuse' ? advice : ['stop this member before you move its files', ...advice];
}

/** Advice for a member with damaged data when no other member can help. */
async function lastCopyAdvice(
  { options, flags, layout, disk }: Start,
  situation: Situation,
  mayHaveOthers: boolean,
): Promise<Record<'salvage' | 'restore', string>> {
  const { name, advertisePeerUrls: peerUrls, backupUrl, dataDir, initialClusterToken } = options;
  const { initialNames, isExisting } = flags;
  // Restore with the same initial members if possible. That keeps the cluster id, by which peers,
  // backup and standbys know the cluster.
  const isOneOfSeveral =
    (mayHaveOthers || flags.isNumbered) &&
    !isExisting &&
    initialNames.length > 1 &&
    initialNames.includes(name);
  const member = isOneOfSeveral ? options : { ...options, initialMembers: [{ name, peerUrls }] };
  const whole = isOneOfSeveral
    ? 'the cluster (stop all initial members, and run it on each, with its name and URLs)'
    : 'a cluster of one';
  const caution = mayHaveOthers
    ? 'after the following, no member may ever start with its old data, so if one is out of reach, ' +
      `change the token to ${successorToken(initialClusterToken)} in the command and the flags; `
    : '';
  const choice = isOneOfSeveral
    ? 'all initial members need the same file, so give each a copy of the file with the highest revision; '
    : '';
  const aside = asidePath(dataDir, situation.unixMs);
  const file = shellLine(`${aside}.db`);
  const steps = [restoreLine(`snapshot restore ${file} ${RAISE_REVISIONS}`, member, situation)];
  // A restored member would continue the main lineage of its backup. The salvaged data may belong
  // to another lineage, so keep the file that records it.
  if (backupUrl && (await disk.exists(layout.lineageFile)))
    steps.push(shellLine('cp', memberLayoutOf(aside).lineageFile, layout.lineageFile));
  const saved = backupUrl
    ? backupSource(options, [backupUrl])
    : `snapshot restore FILE ${RAISE_REVISIONS}`;
  return {
    salvage:
      `${caution}if no other copy is left, save what can be read here: ` +
      `etcdutl snapshot salvage ${file} ${directoryFlags(options)}; ${choice}` +
      `if you accept what that says is missing, ${whole} goes on with: ${steps.join(' && ')}`,
    restore: `${whole} is restored with: ${restoreLine(saved, member, situation)}`,
  };
}

/**
 * What to restore from. If the cluster's own backup may have data, it is preferred: it is newer
 * than the snapshot file from which the cluster began.
 */
async function savedSource(
  { options, flags, restorer }: Start,
  backup: Surroundings['backup'],
): Promise<string> {
  const own = [options.backupUrl ?? ''];
  const file = await restorer?.snapshotArguments?.();
  if (file === undefined) return backupSource(options, restorer?.commandArguments ?? own);
  const maySave = flags.hasBackupUrl && (flags.isExisting || backup !== 'none');
  return maySave
    ? backupSource(options, own)
    : `snapshot restore ${shellLine(...file)} ${RAISE_REVISIONS}`;
}

function restoreAllAdvice(
  options: ServerOptions,
  source: string,
  situation: Situation,
  hasUnlistedPeers: boolean,
): string {
  if (options.initialMembers.length === 1 && hasUnlistedPeers) {
    return (
      'if the quorum is lost for good and you prefer the backup, stop all members, add the others ' +
      `afterwards with "etcdctl member add", and on this one alone run: ${restoreLine(source, options, situation)}`
    );
  }
  const initialClusterToken = successorToken(options.initialClusterToken);
  return (
    'if the quorum is lost for good and you prefer the backup, stop all members, give the initial members ' +
    `the --initial-cluster-token ${initialClusterToken}, which keeps old ` +
    `members out, and on each run: ${restoreLine(source, { ...options, initialClusterToken }, situation)}`
  );
}

/**
 * A restore command that is safe to repeat after a failure. It first creates `member.part`, so a
 * supervisor cannot start the member empty in between.
 */
function restoreLine(source: string, options: ServerOptions, situation: Situation): string {
  const { dataDir } = options;
  const isAside = shellLine('test', '-e', asidePath(dataDir, situation.unixMs));
  const guard = shellLine('mkdir', '-p', join(dataDir, UNFINISHED_MEMBER));
  return `${isAside} || (${guard} && ${setAside(options, situation)}) && etcdutl ${source} ${memberFlags(options)}`;
}

const backupSource = (options: ServerOptions, words: readonly string[]): string =>
  `backup restore ${shellLine(...words)}${keyFlag(options)}`;

const keyFlag = ({ backupKeyFile }: ServerOptions): string =>
  backupKeyFile ? ` ${shellLine(`--backup-encryption-key-file=${backupKeyFile}`)}` : '';

/** Clients may have seen revisions that the restore loses, so later revisions must be higher. */
const RAISE_REVISIONS = '--bump-revision=1000000000 --mark-compacted';

const asidePath = (dataDir: string, unixMs: number): string =>
  join(dataDir, `${DAMAGED_MEMBER}${Math.floor(unixMs / 1000)}`);

const isWithin = (path: string, directory: string): boolean =>
  `${resolve(path)}${sep}`.startsWith(`${resolve(directory)}${sep}`);

/**
 * A command that moves the member's data aside. It stays within the data directory, which may be
 * the only writable place.
 */
function setAside({ dataDir, walDir }: AdviceOptions, { hasLog, unixMs }: Situation): string {
  const member = layoutOf(dataDir).memberDirectory;
  const aside = shellLine(asidePath(dataDir, unixMs));
  const move = `mv ${shellLine(member)} ${aside}`;
  if (walDir === '' || isWithin(walDir, member)) return move;
  // A restore needs an empty WAL directory, so the sync mark goes too.
  const unmark = `rm -f ${shellLine(syncMarkPath(walDir))}`;
  if (!hasLog) return `${move} && ${unmark}`;
  if (dirname(resolve(walDir)) === resolve(dataDir))
    return `${move} && mv ${shellLine(walDir)} ${aside}`;
  // Elsewhere, the log's directory may be a mount point.
  return `${move} && mv ${shellLine(walDir)}/*.wal ${aside} && ${unmark}`;
}

function directoryFlags({ dataDir, walDir }: AdviceOptions): string {
  const flags = [`--data-dir=${dataDir}`, ...(walDir === '' ? [] : [`--wal-dir=${walDir}`])];
  return shellLine(...flags);
}

function memberFlags(present: ServerOptions): string {
  const options = withOriginalUrls(present);
  const { firstMembers, initialMembers } = options;
  const cluster = (firstMembers ?? initialMembers).flatMap(({ name, peerUrls }) =>
    peerUrls.map((url) => `${name}=${url}`),
  );
  const flags = [
    `--name=${options.name}`,
    `--initial-cluster=${cluster.join()}`,
    ...(firstMembers ? [`--cluster-size=${initialMembers.length}`] : []),
    `--initial-cluster-token=${options.initialClusterToken}`,
    `--initial-advertise-peer-urls=${options.advertisePeerUrls.join()}`,
  ];
  return `${directoryFlags(options)} ${shellLine(...flags)}`;
}

/**
 * Advice for one member of several. It needs a new id, because its votes and acknowledgements are
 * lost.
 */
export function replaceAdvice(options: AdviceOptions, situation: Situation): string {
  const { autoReplace, initialMembers } = options;
  // --auto-replace is enough only if the flags name other members. Otherwise it might bootstrap an
  // empty cluster.
  if (autoReplace === true && initialMembers.length > 1)
    return `replace this member and start it again: ${setAside(options, situation)}`;
  return joinAdvice('replace', options, `${setAside(options, situation)} && `);
}

/**
 * Advice for initial members that were restored to different states. The data does not show whether a snapshot or a backup
 * was its source. Only the operator can choose: the latest state may include what the restore was to undo.
 */
export function oneStateAdvice(options: ServerOptions, unixMs: number): string {
  const source = `snapshot restore FILE ${RAISE_REVISIONS}`;
  return (
    'if no leader is elected, stop all members, and choose the state to keep; ' +
    'if it is from a backup, move the data aside on each, and repeat "etcdutl backup restore" there with the options that it has printed for that state; ' +
    'if it is from a snapshot, copy that to each as FILE, ' +
    `and on each run what its log prints: ${restoreLine(source, options, { hasLog: true, unixMs })}`
  );
}

/** Advice for a member that knows of its removal only from others, as after their forced start. */
export const keepRemovedAdvice = ({ dataDir }: AdviceOptions): string =>
  'to keep the data of this side, once the members that have removed it ' +
  `are lost or stopped for good, run: ${shellLine('rm', layoutOf(dataDir).removedMark)}`;

/**
 * Advice for a member whose cluster continues on another timeline. `isMarked`: it has stored that,
 * and refuses to start.
 */
export function outdatedAdvice(options: AdviceOptions, unixMs: number, isMarked: boolean): string {
  const unmark = `, and run: ${shellLine('rm', layoutOf(options.dataDir).removedMark)}`;
  const situation = { hasLog: true, unixMs };
  // A cluster that was restored on one machine does not list this member, so there is none to replace.
  const add = joinAdvice('add', options, `${setAside(options, situation)} && `);
  return (
    `to continue with the data of this one, stop the members of the other cluster for good${isMarked ? unmark : ''}; ` +
    `to continue with the data of the others, once they have a quorum, ${replaceAdvice(options, situation)}; ` +
    `if they do not list it, ${add}`
  );
}

export function joinAdvice(
  verb: 'add' | 'replace',
  { name, advertisePeerUrls }: Pick<ServerOptions, 'name' | 'advertisePeerUrls'>,
  before = '',
): string {
  const flags = [
    `--peer-urls=${advertisePeerUrls.join()}`,
    ...(verb === 'add' ? ['--auto-promote'] : []),
  ];
  return (
    `${verb} this member (URL: a client URL of another one), and start it with the settings ` +
    // Without an endpoint, etcdctl would ask this member. Use the variable, because etcdctl refuses
    // --endpoints if the variable is set too.
    `that this prints: ${before}ETCDCTL_ENDPOINTS=URL etcdctl member ${shellLine(verb, name, ...flags)}`
  );
}
