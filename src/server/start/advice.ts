/** The commands with which a person goes on where a member cannot. */
import { dirname, join, resolve, sep } from 'node:path';
import { DAMAGED_MEMBER, layoutOf, UNFINISHED_MEMBER } from '../../base/layout.js';
import { shellLine } from '../../base/shell-line.js';
import { syncMarkPath, walExists } from '../../storage/wal/index.js';
import type { InitialMember, ServerOptions } from '../options.js';
import type { Start } from './context.js';
import type { Plan, Remedy } from './plan.js';

export type AdviceOptions = Pick<
  ServerOptions,
  'dataDir' | 'walDir' | 'name' | 'advertisePeerUrls' | 'autoReplace' | 'initialMembers'
>;

/** What the commands depend on besides the options. */
export interface Situation {
  readonly hasLog: boolean;
  /** Names the folder for the damaged files, since that of an earlier damage may still exist. */
  readonly unixMs: number;
}

/** One sentence for each remedy of a plan. Each ends with its command. */
export async function adviceFor({ kind, remedies = [] }: Plan, start: Start): Promise<string[]> {
  if (remedies.length === 0) return [];
  const { options, layout, disk, restorer, startedUnixMs: unixMs } = start;
  const { name, advertisePeerUrls, initialMembers, backupUrl = '', dataDir } = options;
  const situation = {
    hasLog: kind === 'found' || (await walExists(disk, layout.walFolder)),
    unixMs,
  };
  // The same founders give the same cluster id, by which peers, backup and standbys know it.
  const { founders, isExisting } = start.flags;
  const isOneOfSeveral =
    remedies.includes('replace') && !isExisting && founders.length > 1 && founders.includes(name);
  const members = isOneOfSeveral ? initialMembers : [{ name, peerUrls: advertisePeerUrls }];
  const whole = isOneOfSeveral
    ? 'the cluster (stop all founders, and run it on each, with its name and URLs)'
    : 'a cluster of one';
  // With that folder, the member does not start empty if the restore fails.
  const guard = shellLine('mkdir', '-p', join(dataDir, UNFINISHED_MEMBER));
  const restore = (source: string, cluster = members): string =>
    [
      setAside(options, situation),
      guard,
      `etcdutl ${source} ${memberFlags(options, cluster)}`,
    ].join(' && ');
  const key = options.backupKeyFile
    ? ` ${shellLine(`--backup-encryption-key-file=${options.backupKeyFile}`)}`
    : '';
  const backup = (...words: readonly string[]): string =>
    `backup restore ${shellLine(...words)}${key}`;
  const salvaged = shellLine(`${asidePath(dataDir, unixMs)}.db`);
  const salvage = `etcdutl snapshot salvage ${salvaged} ${folderFlags(options)}`;
  const saved = backupUrl ? backup(backupUrl) : `snapshot restore FILE ${RAISE_REVISIONS}`;
  const texts: Record<Remedy, string> = {
    promote:
      'with the URL of the backup that it follows: ' +
      `kvorum backup promote URL${key} ${memberFlags(options, initialMembers)}`,
    replace: `if other members have a quorum, ${replaceAdvice(options, situation)}`,
    salvage:
      `if no other copy is left, save what can be read here: ${salvage}; ` +
      `if you accept what that says is missing, ${whole} goes on with: ` +
      restore(`snapshot restore ${salvaged} ${RAISE_REVISIONS}`),
    restore: `${whole} is restored with: ${restore(saved)}`,
    force:
      'if the quorum is lost for good, restart a member that has data, and then start it with ' +
      '--force-new-cluster-once set to the "occasion" in its log',
    'begin-empty':
      'to begin empty without the others, start the founders with a new --initial-cluster-token, ' +
      'and without --auto-replace and the --initial-restore flags',
    'restore-all':
      'to go on with the backup if no member has data, stop all founders, and on each run: ' +
      restore(backup(...(restorer?.commandArguments ?? [backupUrl])), initialMembers),
  };
  const advice = remedies.map((remedy) => texts[remedy]);
  // It would go on writing to the files that were moved.
  return kind === 'refuse' ? advice : ['stop this member before you move its files', ...advice];
}

/** Clients may have seen writes that are lost. */
const RAISE_REVISIONS = '--bump-revision=1000000000 --mark-compacted';

const asidePath = (dataDir: string, unixMs: number): string =>
  join(dataDir, `${DAMAGED_MEMBER}${Math.floor(unixMs / 1000)}`);

const isWithin = (path: string, folder: string): boolean =>
  `${resolve(path)}${sep}`.startsWith(`${resolve(folder)}${sep}`);

/** Within the data directory, which may be the only place that can be written. */
function setAside({ dataDir, walDir }: AdviceOptions, { hasLog, unixMs }: Situation): string {
  const member = layoutOf(dataDir).memberFolder;
  const aside = shellLine(asidePath(dataDir, unixMs));
  const move = `mv ${shellLine(member)} ${aside}`;
  if (walDir === '' || isWithin(walDir, member)) return move;
  // A restore needs the folder empty.
  const unmark = `rm -f ${shellLine(syncMarkPath(walDir))}`;
  if (!hasLog) return `${move} && ${unmark}`;
  if (dirname(resolve(walDir)) === resolve(dataDir))
    return `${move} && mv ${shellLine(walDir)} ${aside}`;
  // Elsewhere, the log's folder may be a mount point.
  return `${move} && mv ${shellLine(walDir)}/*.wal ${aside} && ${unmark}`;
}

function folderFlags({ dataDir, walDir }: AdviceOptions): string {
  const flags = [`--data-dir=${dataDir}`, ...(walDir === '' ? [] : [`--wal-dir=${walDir}`])];
  return shellLine(...flags);
}

function memberFlags(options: ServerOptions, members: readonly InitialMember[]): string {
  const cluster = members.flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`));
  const flags = [
    `--name=${options.name}`,
    `--initial-cluster=${cluster.join()}`,
    `--initial-cluster-token=${options.initialClusterToken}`,
    `--initial-advertise-peer-urls=${options.advertisePeerUrls.join()}`,
  ];
  return `${folderFlags(options)} ${shellLine(...flags)}`;
}

/** For a member of a larger cluster, which gets a new id, since its votes and acknowledgements are lost. */
export function replaceAdvice(options: AdviceOptions, situation: Situation): string {
  const { autoReplace, initialMembers } = options;
  // With flags that name nobody else, it might found an empty cluster.
  if (autoReplace === true && initialMembers.length > 1)
    return `replace this member and start it again: ${setAside(options, situation)}`;
  return joinAdvice('replace', options, `${setAside(options, situation)} && `);
}

/** For a member that has been removed, and still has its data. */
export function returnAdvice(options: AdviceOptions, unixMs: number): string {
  return joinAdvice('add', options, `${setAside(options, { hasLog: true, unixMs })} && `);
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
    // Without an endpoint, etcdctl would ask this member. A flag would clash with the variable.
    `that this prints: ${before}ETCDCTL_ENDPOINTS=URL etcdctl member ${shellLine(verb, name, ...flags)}`
  );
}
