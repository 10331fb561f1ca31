import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { findOnPath } from '../../test/support/programs.js';

export interface Requirement {
  readonly title: string;
  isMet(): boolean;
}

function program(name: string, debianPackage: string): Requirement {
  return {
    title: `${name} (Debian package ${debianPackage})`,
    isMet: () => findOnPath(name) !== undefined,
  };
}

function device(path: string): Requirement {
  return { title: `the device ${path}`, isMet: () => existsSync(path) };
}

const COMPILER = program('cc', 'gcc');

export const FOR_ISOLATION: readonly Requirement[] = [
  { title: 'root', isMet: () => process.getuid?.() === 0 },
  program('unshare', 'util-linux'),
  program('setpriv', 'util-linux'),
  program('ip', 'iproute2'),
];

export const FOR_DELAY: readonly Requirement[] = [
  ...FOR_ISOLATION,
  device('/dev/net/tun'),
  COMPILER,
];

export const FOR_DISKS: readonly Requirement[] = [
  ...FOR_ISOLATION,
  COMPILER,
  device('/dev/fuse'),
  device('/dev/loop-control'),
  program('losetup', 'mount'),
  program('mkfs.ext4', 'e2fsprogs'),
  {
    title: 'libfuse 3.12 or newer (Debian packages libfuse3-dev and pkg-config)',
    isMet: () => spawnSync('pkg-config', ['--atleast-version=3.12', 'fuse3']).status === 0,
  },
];

const NFT = program('nft', 'nftables');

export const FOR_SICK_MEMBER: readonly Requirement[] = [...FOR_DISKS, NFT];

export const FOR_SCENES: readonly Requirement[] = [
  ...FOR_ISOLATION,
  NFT,
  program('tc', 'iproute2'),
];

export const FOR_ROWS: readonly Requirement[] = [
  ...new Set([...FOR_DELAY, ...FOR_DISKS]),
  program('openssl', 'openssl'),
  program('ping', 'iputils-ping'),
  program('fio', 'fio'),
];

export const FOR_BURSTS: readonly Requirement[] = [...FOR_DELAY, program('openssl', 'openssl')];

/** A sentence that names all that is missing; undefined if nothing is. */
export function describeMissing(requirements: readonly Requirement[]): string | undefined {
  const missing = requirements.filter((each) => !each.isMet()).map(({ title }) => title);
  return missing.length === 0 ? undefined : `imitated surroundings need ${missing.join(', ')}`;
}
