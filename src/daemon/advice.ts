import { resolve, sep } from 'node:path';
import { causesOf, isNoSpace, isOverDiskQuota } from '../base/errors.js';
import type { Config, ListenUrl, TlsConfig } from '../config/index.js';

/** `df` may show space although no file can be created. */
const DISK_FULL = 'the disk is full, or has no inodes left (df -i): free space';

/**
 * Advice for a failed start: the flag or directory that causes the failure, and the next step. Undefined if
 * the error explains itself or the cause is unknown.
 */
export function adviceFor(error: unknown, config: Config): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code, syscall, path } = error as NodeJS.ErrnoException;
  if (syscall === 'listen') return adviceForAddress(error, config);
  if (isOverDiskQuota(error)) return 'the disk quota is used up: free space, or raise the quota';
  const directory = path === undefined ? undefined : directoryWith(config, path);
  if (directory !== undefined) return adviceForDirectory(code, directory);
  // The errors of a write name no file.
  if (isNoSpace(error)) return DISK_FULL;
  const flag = fileFlag(config, error);
  return flag === undefined ? undefined : `check the file that ${flag} names`;
}

interface ListenError extends NodeJS.ErrnoException {
  /** An IP address, or the path of a Unix socket. */
  readonly address?: string;
  readonly port?: number;
}

function adviceForAddress(error: ListenError, config: Config): string | undefined {
  const claims = claimsOn(error, config);
  const failed = claims.find(({ address }) => address === error.address) ?? claims[0];
  const flag = failed?.flag ?? '--listen-client-urls';
  switch (error.code) {
    case 'EADDRINUSE':
      return (
        (config.socketReusePort ? undefined : overlapOf(claims)) ??
        `another program is using this address: stop it, or choose another address with ${flag}`
      );
    case 'EACCES':
      return adviceForRefusal(error, flag);
    case 'EADDRNOTAVAIL':
      return `this machine has no such address: give ${flag} one of its own, or 0.0.0.0 for all`;
    default:
      return undefined;
  }
}

function adviceForRefusal({ address, port = 0 }: ListenError, flag: string): string {
  // Node.js reports a Unix socket with the port -1.
  if (port < 0)
    return `this user may not create the socket ${address}: choose a writable directory with ${flag}`;
  if (port < 1024) return `only root can use ports below 1024: choose a higher one with ${flag}`;
  return `the system reserves or forbids this port: choose another one with ${flag}`;
}

/** A URL on which the member wants to listen. */
interface Claim {
  readonly flag: string;
  readonly text: string;
  readonly address: string;
}

/** The member's URLs with the port or the socket file that has failed. */
function claimsOn({ address, port }: ListenError, config: Config): Claim[] {
  const urlsByFlag: Record<string, readonly ListenUrl[]> = {
    '--listen-peer-urls': config.listenPeerUrls,
    '--listen-client-urls': config.listenClientUrls,
    '--listen-client-http-urls': config.listenClientHttpUrls,
    '--listen-metrics-urls': config.listenMetricsUrls,
    '--listen-ui-urls': config.listenUiUrls,
  };
  return Object.entries(urlsByFlag).flatMap(([flag, urls]) =>
    urls
      .filter((url) => (url.kind === 'tcp' ? url.port === port : url.path === address))
      .map((url) => ({
        flag,
        text: url.text,
        address: url.kind === 'tcp' ? url.address : url.path,
      })),
  );
}

function overlapOf(claims: readonly Claim[]): string | undefined {
  for (const first of claims) {
    const takesAll = first.address === '0.0.0.0' || first.address === '::';
    // The URLs of one flag share the socket of their address.
    const second = claims.find(({ flag, address }) =>
      address === first.address ? flag !== first.flag : takesAll,
    );
    if (second === undefined) continue;
    const both = `${first.flag} ${first.text} and ${second.flag} ${second.text}`;
    const why = takesAll ? `, because ${first.address} means all addresses` : '';
    return `${both} overlap${why}: remove or change one of them`;
  }
  return undefined;
}

interface Directory {
  readonly flag: string;
  readonly path: string;
}

function directoryWith({ dataDir, walDir }: Config, path: string): Directory | undefined {
  const directories = [
    { flag: '--wal-dir', path: walDir },
    { flag: '--data-dir', path: dataDir },
  ];
  const file = resolve(path);
  return directories.find(
    (directory) =>
      directory.path !== '' && `${file}${sep}`.startsWith(`${resolve(directory.path)}${sep}`),
  );
}

function adviceForDirectory(
  code: string | undefined,
  { flag, path }: Directory,
): string | undefined {
  const other = `choose another directory with ${flag}`;
  switch (code) {
    case 'EACCES':
    case 'EPERM':
      // Show the numeric id: users in containers often have no name.
      return `user ${process.getuid?.()} has no write permission: change the owner of ${path}, or ${other}`;
    case 'EROFS':
      return `that file system is read-only: ${other}`;
    case 'ENOTDIR':
    case 'EEXIST':
      return `${path} is, or lies in, a file: ${other}`;
    case 'ENOSPC':
      return `${DISK_FULL}, or ${other}`;
    default:
      return undefined;
  }
}

/** `TlsError` has this field. Its class is part of the server, which is loaded late. */
interface FileError extends Error {
  readonly files?: readonly string[];
}

/** The flag that names the certificate or key that cannot be used. */
function fileFlag({ clientTls, peerTls }: Config, error: Error): string | undefined {
  const failed = causesOf(error).flatMap((cause: FileError) => cause.files ?? []);
  const filesOf = (tls: TlsConfig, prefix: string): [string, string][] => [
    [tls.certFile, `--${prefix}cert-file`],
    [tls.keyFile, `--${prefix}key-file`],
    [tls.trustedCaFile, `--${prefix}trusted-ca-file`],
  ];
  const files = [...filesOf(clientTls, ''), ...filesOf(peerTls, 'peer-')];
  return files.find(([path]) => failed.includes(path))?.[1];
}
