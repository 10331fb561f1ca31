/** Finds the paths that the sandbox of a systemd service blocks, and the settings that allow them (systemd.exec(5)). */

import { readFileSync, readlinkSync } from 'node:fs';
import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { causesOf } from '../base/errors.js';
import type { Config, Environment } from '../config/index.js';

/** A path that the member reads, or for which it writes to `directory`. */
interface Use {
  readonly path: string;
  readonly directory?: string;
}

export interface Obstacle {
  readonly path: string;
  readonly advice: string;
  /** The member could store data there, and would not find it after a stop. */
  readonly losesData: boolean;
}

/** Linux's own limit, which ends a loop of links. */
const MAX_LINKS = 40;
const STREAMS = ['stdout', 'stderr', 'systemd/journal'];

/** It reads the mounts of this process, not the unit file, so it works with any unit and its drop-ins. */
export class Sandbox {
  /** The deepest first; of several at one point, the one on top. */
  readonly #mounts: readonly { root: string; point: string; isReadOnly: boolean }[];
  readonly #unit: string;

  /** Takes the texts of these files in /proc/self. */
  constructor(mountinfo: string, cgroup: string) {
    this.#unit = /([^/\n]+)\.service$/m.exec(cgroup)?.[1] ?? 'etcd';
    this.#mounts = [...mountinfo.matchAll(/^\S+ \S+ \S+ (\S+) (\S+) (r[ow])/gm)]
      .map(([, root = '', point = '', mode]) => ({
        root,
        point: point.replaceAll('\\040', ' '),
        isReadOnly: mode === 'ro',
      }))
      .reverse()
      .sort((a, b) => b.point.length - a.point.length);
  }

  /** Undefined unless systemd has started this process. */
  static ofProcess(environment: Environment): Sandbox | undefined {
    if (!environment.INVOCATION_ID) return undefined;
    const read = (name: string): string => readFileSync(`/proc/self/${name}`, 'utf8');
    try {
      return new Sandbox(read('mountinfo'), read('cgroup'));
    } catch {
      // A start does not depend on advice.
      return undefined;
    }
  }

  obstacles(config: Config): Obstacle[] {
    return usesOf(config).flatMap((use) => this.#obstacle(use) ?? []);
  }

  /** Advice for a failed start, if the error is about a path that the sandbox keeps from the member. */
  adviceFor(error: unknown, config: Config | undefined): string | undefined {
    const failed = causesOf(error).flatMap(refusedPaths);
    if (failed.length === 0) return undefined;
    const known = (config === undefined ? [] : this.obstacles(config)).find(({ path }) =>
      failed.some((each) => each.includes(path) || isWithin(path, each)),
    );
    // Certificates, keys and the configuration file are not among the known paths.
    const others = failed.filter(isAbsolute).flatMap((path) => this.#obstacle({ path }) ?? []);
    return (known ?? others[0])?.advice;
  }

  #obstacle({ path, directory }: Use): Obstacle | undefined {
    const real = followLinks(resolve(path));
    const mount = this.#mounts.find(({ point }) => isWithin(real, point));
    if (mount === undefined) return undefined;
    const advise = (state: string, ...settings: string[]): Obstacle => {
      const opening =
        directory === undefined ? [] : [writeSetting(followLinks(resolve(directory)))];
      const lines = ['[Service]', ...settings, ...opening].map((line) => `\`${line}\``).join(', ');
      const create = directory === undefined ? '' : `create ${directory} for the service's user, `;
      const steps = `${create}add the lines ${lines} with \`systemctl edit ${this.#unit}\`, and restart`;
      // A service works in /, and to open that would end the sandbox.
      const remedy =
        isAbsolute(path) && directory !== '/' ? steps : 'give a path below /var/lib/etcd';
      return { path, advice: `${real} is ${state}: ${remedy}`, losesData: false };
    };
    if (mount.root.includes('/systemd-private-')) {
      const state = 'private to this service, and emptied at each stop';
      return { ...advise(state, 'PrivateTmp=false'), losesData: directory === path };
    }
    if (mount.root.includes('/inaccessible/')) {
      const isHome = /\/(home|root|run\/user)$/.test(mount.point);
      return isHome ? advise('hidden from this service', 'ProtectHome=read-only') : undefined;
    }
    if (!mount.isReadOnly || directory === undefined) return undefined;
    return advise('read-only, by its mount or only for this service');
  }
}

/** The paths that an error of the operating system reports as read-only, forbidden or missing. */
function refusedPaths(error: NodeJS.ErrnoException & { address?: string }): string[] {
  const { code = '', path = error.address, message } = error;
  if (['EROFS', 'EACCES', 'ENOENT'].includes(code)) return path === undefined ? [] : [path];
  // LevelDB reports the cause and the path only in its text.
  const isRefused =
    code.startsWith('LEVEL_') && /read-only|permission denied|no such file/i.test(message);
  return (isRefused && message.match(/(?<=\s)\/[^\s:]+/g)) || [];
}

function writeSetting(directory: string): string {
  const escaped = (path: string): string =>
    (/[\s'"\\]/.test(path) ? JSON.stringify(path) : path).replaceAll('%', '%%');
  // /run is empty after a boot, so systemd has to create the directory. It also takes it over and
  // removes it, so it must not be another program's.
  if (directory === '/run/etcd') return 'RuntimeDirectory=etcd';
  // With the dash, a missing share does not keep the member from starting.
  return `ReadWritePaths=${escaped(`-${directory}`)}`;
}

const isWithin = (path: string, directory: string): boolean =>
  `${path}/`.startsWith(join(directory, '/'));

/** Unlike `realpath`, this also works where the end is missing or hidden. */
function followLinks(path: string, budget = { links: MAX_LINKS }): string {
  if (path === dirname(path)) return path;
  const parent = followLinks(dirname(path), budget);
  const own = join(parent, basename(path));
  try {
    const target = resolve(parent, readlinkSync(own));
    return budget.links-- > 0 ? followLinks(target, budget) : own;
  } catch {
    return own;
  }
}

function usesOf(config: Config): Use[] {
  const { dataDir, walDir, backup, witnessUrl, logging, auditLog, clientTls, peerTls } = config;
  const sockets = [
    ...config.listenClientUrls,
    ...config.listenClientHttpUrls,
    ...config.listenPeerUrls,
    ...config.listenMetricsUrls,
    ...config.listenUiUrls,
  ].flatMap((url) => (url.kind === 'unix' ? url.path : []));
  const logs = [...logging.outputs, auditLog].filter((output) => !STREAMS.includes(output));
  const directories = [dataDir, walDir, pathOf(backup.url), pathOf(witnessUrl)];
  // A start may go on without these.
  const read = [
    pathOf(config.initialRestore?.url),
    ...[clientTls, peerTls].flatMap((tls) => [tls.revocationListFile, tls.trustedCaFile]),
  ];
  return [
    ...directories.map((path) => ({ path, directory: path })),
    ...[...logs, ...sockets].map((path) => ({ path, directory: dirname(path) })),
    ...read.map((path) => ({ path })),
  ].filter(({ path }) => path !== '');
}

/** Empty unless the URL names a file. */
function pathOf(url = ''): string {
  try {
    return fileURLToPath(url);
  } catch {
    return '';
  }
}
