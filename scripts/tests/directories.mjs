// Gives each test file a TMPDIR of its own. It is in memory, because a sync on a busy disk can take
// longer than an election timeout.
import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The disk is the subject of these: what it keeps, its syncs, its blocks and its mounts. */
export const ON_DISK = [
  'durability',
  'storage',
  'cluster/hung-disk',
  'cluster/slow-disk',
  'cluster/space',
  'recovery/restore/mount-point',
  'server/recovery/crash-points',
  'server/snapshots/crash',
];

const MEMORY = '/dev/shm';
/** Each member preallocates WAL segments of 64 MB. A container's /dev/shm has 64 MB by default. */
const MIN_FREE_GIB = 4;

/** Why the tests cannot use `MEMORY`; undefined if they can. */
export function whyNotInMemory() {
  if (process.env.KVORUM_TEST_ON_DISK === '1') return 'KVORUM_TEST_ON_DISK is set';
  if (process.platform !== 'linux') return `only Linux has ${MEMORY}`;
  let directory;
  try {
    removeLeftovers();
    const { bavail, bsize } = statfsSync(MEMORY);
    if (bavail * bsize < MIN_FREE_GIB * 2 ** 30) {
      return `${MEMORY} has less than ${MIN_FREE_GIB} GiB free`;
    }
    directory = makeDirectory({ isInMemory: true });
    const program = join(directory, 'program');
    writeFileSync(program, '#!/bin/sh\n', { mode: 0o755 });
    return spawnSync(program).status === 0 ? undefined : `${MEMORY} is mounted with noexec`;
  } catch (error) {
    return error.message;
  } finally {
    if (directory !== undefined) removeDirectory(directory);
  }
}

/** A runner that was killed has left its directories, and they would hold memory until a reboot. */
function removeLeftovers() {
  for (const name of readdirSync(MEMORY)) {
    const [, pid] = /^kvorum-(\d+)-\w{6}$/.exec(name) ?? [];
    if (pid !== undefined && !existsSync(`/proc/${pid}`)) removeDirectory(join(MEMORY, name));
  }
}

export function makeDirectory({ isInMemory }) {
  const directory = mkdtempSync(join(isInMemory ? MEMORY : tmpdir(), `kvorum-${process.pid}-`));
  // As /tmp: some tests run programs as another user.
  chmodSync(directory, 0o1777);
  return directory;
}

export function removeDirectory(directory) {
  try {
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  } catch (error) {
    console.error(`${directory} is left behind: ${error.message}`);
  }
}
