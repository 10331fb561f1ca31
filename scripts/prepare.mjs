// Runs after `npm ci`, before `npm pack`, and when the project is
// installed from a git URL. It builds, so that no package is without its programs.
import { spawnSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { basename, resolve } from 'node:path';

process.chdir(resolve(import.meta.dirname, '..'));
const { env } = process;

const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
/** The user installs the dependencies of a clone, and has chosen which ones to omit. */
const isOwnInstall =
  ['ci', 'install'].includes(env.npm_command) &&
  !isGlobal &&
  resolve(env.npm_config_local_prefix ?? '.') === process.cwd();

/** npm has cloned a git URL, and deletes the clone when it has packed it. */
const isTemporary = basename(process.cwd()).startsWith('git-clone');

function run(program, args, options) {
  const { status } = spawnSync(program, args, { stdio: ['ignore', 2, 2], ...options });
  if (status !== 0) process.exit(status ?? 1);
}

/** Installs the packages of the lock file in this directory, whatever flags the calling npm has. */
function installTools() {
  const here = ['--no-global', '--location=project', '--prefix=.', '--no-dry-run'];
  const args = ['ci', '--include=dev', '--ignore-scripts', ...here];
  run('npm', args, { shell: process.platform === 'win32' });
}

/**
 * `npm install --global <git URL>` hands `--global` on to the npm that prepares its clone. That one
 * puts a link to the clone where the package is about to be unpacked, so the package would be
 * deleted with the clone. This puts the empty directory back.
 */
function undoLinkToClone() {
  const modules = process.platform === 'win32' ? 'node_modules' : 'lib/node_modules';
  const place = resolve(env.npm_config_global_prefix ?? '', modules, 'kvorum');
  const isLink = existsSync(place) && lstatSync(place).isSymbolicLink();
  if (!isLink || realpathSync(place) !== realpathSync('.')) return;
  unlinkSync(place);
  mkdirSync(place);
}

if (!existsSync('node_modules/typescript') && (!isOwnInstall || isTemporary)) installTools();
if (existsSync('node_modules/typescript')) {
  run(process.execPath, ['scripts/build.mjs', ...(isTemporary ? ['--package'] : [])]);
} else if (!existsSync('dist/programs')) {
  console.error('kvorum is not built, because its development tools were omitted. To build it:');
  console.error('npm ci && npm prune --omit=dev');
}
if (isTemporary && isGlobal) undoLinkToClone();
