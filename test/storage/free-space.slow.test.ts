/** The free space that a process is told, against what it can write on real file systems. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemSpaceSource } from '../../src/storage/disk.js';
import { runCommand } from '../support/command.js';
import { makeTemporaryDirectory, removeDirectory } from '../support/directories.js';

const MIB = 2 ** 20;
const NOBODY = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'];
const WITHOUT_CAPABILITIES = ['setpriv', '--bounding-set=-sys_resource'];
const IN_USER_NAMESPACE = ['unshare', '--map-root-user'];

const run = (command: string, ...args: string[]) => execFileSync(command, args, { stdio: 'pipe' });

/** An ext4 with a reserve of 100 MiB, and 10 MiB free beside it; undefined after the test was skipped. */
function nearlyFullExt4(context: TestContext, options: string): string | undefined {
  const parent = makeTemporaryDirectory();
  const [image, directory] = [join(parent, 'image'), join(parent, 'mounted')];
  try {
    chmodSync(parent, 0o755);
    mkdirSync(directory);
    run('truncate', '--size=1000M', image);
    run('mkfs.ext4', '-q', '-m10', '-b4096', image);
    run('mount', '-o', `loop,${options}`, image, directory);
  } catch (error) {
    removeDirectory(parent);
    context.skip(`mounting an ext4 is not permitted here: ${String(error).split('\n')[0]}`);
    return undefined;
  }
  context.after(() => {
    run('umount', directory);
    removeDirectory(parent);
  });
  chmodSync(directory, 0o777);
  const { bavail, bsize } = statfsSync(directory);
  run('fallocate', `--length=${bavail * bsize - 10 * MIB}`, join(directory, 'log'));
  return directory;
}

const moduleUrl = (name: string): string =>
  JSON.stringify(new URL(`../../src/storage/${name}.js`, import.meta.url));

/** Prints the free space, and then how much of it there really was. */
const MEASURE_AND_FILL = `
  import { openSync, writeSync } from 'node:fs';
  import { nodeDisk } from ${moduleUrl('disk')};
  import { spaceIn } from ${moduleUrl('free-bytes')};
  const { freeBytes } = await spaceIn(nodeDisk, process.argv[1]);
  const [file, block] = [openSync(process.argv[1] + '/filler', 'w'), Buffer.alloc(1 << 16)];
  let writtenBytes = 0;
  try {
    for (;;) writtenBytes += writeSync(file, block);
  } catch (error) {
    if (error.code !== 'ENOSPC') throw error;
  }
  console.log(freeBytes, writtenBytes);`;

/** The other users must be able to read this build and Node.js, wherever they are. */
const MAY_READ = ['--inh-caps=+dac_read_search', '--ambient-caps=+dac_read_search'];

const CASES: [who: string, wrapper: string[], options: string, freeMib: number][] = [
  ['root', [], 'rw', 110],
  ['root in a container', WITHOUT_CAPABILITIES, 'rw', 110],
  ['root in a user namespace of its own', IN_USER_NAMESPACE, 'rw', 110],
  ['root in a container', WITHOUT_CAPABILITIES, 'resuid=1000', 10],
  ['root in a user namespace of its own', IN_USER_NAMESPACE, 'resuid=1000', 10],
  ['a user', [...NOBODY, ...MAY_READ], 'rw', 10],
  ['a user', [...NOBODY, ...MAY_READ], 'resuid=65534', 110],
  ['a user', [...NOBODY, ...MAY_READ], 'resgid=65534', 110],
];

for (const [who, wrapper, options, freeMib] of CASES) {
  test(`${who} is told the ${freeMib} MiB that it can write on an ext4 mounted with ${options}`, async (context) => {
    const directory = nearlyFullExt4(context, options);
    if (directory === undefined) return;
    const node = [process.execPath, '--input-type=module', '-e', MEASURE_AND_FILL, directory];
    const { stdout, stderr } = await runCommand('env', [...wrapper, ...node]);
    const sizesMib = stdout.split(' ').map((bytes) => Math.round(Number(bytes) / MIB));
    assert.deepEqual(sizesMib, [freeMib, freeMib], stderr);
  });
}

test('the system tells frsize', async () => {
  const frsize = execFileSync('stat', ['-f', '-c', '%S', '/proc'], { encoding: 'utf8' });
  assert.equal((await systemSpaceSource.statfs('/proc')).frsize, Number(frsize));
});
