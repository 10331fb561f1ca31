/** The commands with which a person replaces data that the member cannot repair. */
import { join, resolve } from 'node:path';
import type { ServerOptions } from '../options.js';

const quoted = (text: string): string =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/** Beside the data directory, which a restore wants empty. */
function setAside({ dataDir, walDir }: ServerOptions): string {
  const [member, aside] = [join(dataDir, 'member'), `${resolve(dataDir)}.damaged`].map(quoted);
  // The log's folder may be a mount point.
  const log = walDir === '' ? '' : ` && mv ${quoted(walDir)}/*.wal ${aside}`;
  return `mv ${member} ${aside}${log}`;
}

/** For a cluster of one. */
export function restoreAdvice(options: ServerOptions): string {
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
  return `a cluster of one is restored with: ${setAside(options)} && etcdutl ${source} ${flags.map(quoted).join(' ')}`;
}

/** For a member of a larger cluster, which gets a new id, since its votes and acknowledgements are lost. */
export function replaceAdvice(options: ServerOptions): string {
  const { autoReplace, name, advertisePeerUrls } = options;
  if (autoReplace === true) return `replace this member and start it again: ${setAside(options)}`;
  const urls = quoted(`--peer-urls=${advertisePeerUrls.join(',')}`);
  return (
    'replace this member, and start it with the settings that this prints: ' +
    `${setAside(options)} && etcdctl member replace ${quoted(name)} ${urls}`
  );
}
