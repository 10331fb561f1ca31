/** The commands with which a person replaces data that the member cannot repair. */
import { dirname, join, resolve, sep } from 'node:path';
import { DAMAGED_MEMBER } from '../../base/layout.js';
import { syncMarkPath } from '../../storage/wal/index.js';
import type { ServerOptions } from '../options.js';

const quoted = (text: string): string =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

export type AdviceOptions = Pick<
  ServerOptions,
  'dataDir' | 'walDir' | 'name' | 'advertisePeerUrls' | 'backupUrl' | 'autoReplace'
>;

/** What the commands depend on besides the options. */
export interface Situation {
  readonly hasLog: boolean;
  /** Names the folder for the damaged files, since that of an earlier damage may still exist. */
  readonly unixMs: number;
}

const isWithin = (path: string, folder: string): boolean =>
  `${resolve(path)}${sep}`.startsWith(`${resolve(folder)}${sep}`);

/** Within the data directory, which may be the only place that can be written. */
function setAside({ dataDir, walDir }: AdviceOptions, { hasLog, unixMs }: Situation): string {
  const member = join(dataDir, 'member');
  const aside = quoted(join(dataDir, `${DAMAGED_MEMBER}${Math.floor(unixMs / 1000)}`));
  const move = `mv ${quoted(member)} ${aside}`;
  if (walDir === '' || isWithin(walDir, member)) return move;
  // A restore needs the folder empty.
  const unmark = `rm -f ${quoted(syncMarkPath(walDir))}`;
  if (!hasLog) return `${move} && ${unmark}`;
  if (dirname(resolve(walDir)) === resolve(dataDir))
    return `${move} && mv ${quoted(walDir)} ${aside}`;
  // Elsewhere, the log's folder may be a mount point.
  return `${move} && mv ${quoted(walDir)}/*.wal ${aside} && ${unmark}`;
}

/** For a cluster of one. */
export function restoreAdvice(options: AdviceOptions, situation: Situation): string {
  const { backupUrl = '', dataDir, walDir, name, advertisePeerUrls } = options;
  const source = backupUrl === '' ? 'snapshot restore FILE' : `backup restore ${quoted(backupUrl)}`;
  const flags = [
    ...[
      `--data-dir=${dataDir}`,
      ...(walDir === '' ? [] : [`--wal-dir=${walDir}`]),
      `--name=${name}`,
    ],
    `--initial-cluster=${advertisePeerUrls.map((url) => `${name}=${url}`).join(',')}`,
    `--initial-advertise-peer-urls=${advertisePeerUrls.join(',')}`,
  ];
  return `a cluster of one is restored with: ${setAside(options, situation)} && etcdutl ${source} ${flags.map(quoted).join(' ')}`;
}

/** For a member of a larger cluster, which gets a new id, since its votes and acknowledgements are lost. */
export function replaceAdvice(options: AdviceOptions, situation: Situation): string {
  const { autoReplace, name, advertisePeerUrls } = options;
  if (autoReplace === true)
    return `replace this member and start it again: ${setAside(options, situation)}`;
  const urls = quoted(`--peer-urls=${advertisePeerUrls.join(',')}`);
  return (
    // Without an endpoint, etcdctl would ask this member. A flag would clash with the variable.
    'replace this member (URL: a client URL of another one), and start it with the settings ' +
    'that this prints: ' +
    `${setAside(options, situation)} && ETCDCTL_ENDPOINTS=URL etcdctl member replace ${quoted(name)} ${urls}`
  );
}
