// Makes the archive for this machine's processor: the package, the running Node.js, and a launcher
// for each program. It is kept only if it has served a put and a get without a `node` on the PATH.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { tryFirstUse } from './first-use.mjs';
import { copyNode } from './node-runtime.mjs';
import { withDirectory } from './programs.mjs';
import { OWN_ARCHITECTURE, read, tarFlags } from './release.mjs';

const FOR_READERS = ['README.md', 'CHANGELOG.md', 'SECURITY.md', 'LICENSE', 'docs', 'deploy'];

/** The shell script with which bin/etcdctl begins, inside a comment of JavaScript. */
const SHELL_PART = /^\/\*'\n(.+?)\n\*\/$/ms;

/** A program's launcher starts Node.js as the program itself does. */
function launcherOf(name, text) {
  const start = (SHELL_PART.exec(text)?.[1] ?? 'exec node "$0" "$@"')
    .replaceAll('exec node ', 'exec "$lib/node/bin/node" ')
    .replaceAll('"$0"', `"$lib/kvorum/bin/${name}"`);
  return `${read('scripts/release/launcher.sh')}${start}\n`;
}

function fill(top, packageFile, programs) {
  const own = join(top, 'lib', 'kvorum');
  mkdirSync(own, { recursive: true });
  programs.run(['tar', '-xzf', packageFile, '-C', own, '--strip-components=1']);
  for (const name of FOR_READERS) renameSync(join(own, name), join(top, name));
  copyNode(join(top, 'lib', 'node'), programs);
  for (const [name, path] of Object.entries(JSON.parse(read('package.json')).bin)) {
    const launcher = launcherOf(name, readFileSync(join(own, path), 'utf8'));
    writeFileSync(join(top, name), launcher, { mode: 0o755 });
  }
}

async function tryOut(top, cwd, release, programs) {
  const url = `unix://${join(cwd, 'socket')}`;
  const options = { cwd, env: { PATH: cwd, ETCDCTL_ENDPOINTS: url } };
  const flags = [
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    '--listen-peer-urls=http://127.0.0.1:0',
    '--log-level=error',
  ];
  const member = spawn(join(top, 'etcd'), flags, { ...options, stdio: 'inherit' });
  const ended = once(member, 'exit');
  try {
    await tryFirstUse(release, (name, ...args) =>
      programs.run([join(top, name), ...args], options),
    );
  } finally {
    member.kill('SIGKILL');
    await ended;
  }
}

export async function makeArchive(release, programs) {
  if (process.platform !== 'linux') throw new Error('an archive can be made only on Linux');
  const packageFile = release.packageFile('kvorum');
  if (!existsSync(packageFile)) throw new Error(`${packageFile} is missing: run the step packages`);
  const file = release.archiveFile(OWN_ARCHITECTURE);
  const name = basename(file, '.tar.gz');
  rmSync(file, { force: true });
  await withDirectory(async (directory) => {
    fill(join(directory, name), packageFile, programs);
    await tryOut(join(directory, name), directory, release, programs);
    programs.run(['tar', ...tarFlags(release), '-cf', `${file}.part`, '-C', directory, name]);
    renameSync(`${file}.part`, file);
  });
}
