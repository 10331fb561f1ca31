// `npm run build`: generates src/proto/generated, compiles and bundles. It does nothing if neither
// the sources nor dist/ have changed, because `npm ci`, `npm start`, `npm test` and `npm pack` all call it.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { commitOf } from './commit.mjs';

const root = resolve(import.meta.dirname, '..');
process.chdir(root);

const SOURCES = ['proto', 'src', 'ui', 'test', 'bench', 'bin', 'scripts'];
const SETTINGS = ['package.json', 'package-lock.json', 'tsconfig.json'];
/** `--package` leaves out the tests, which take longer to compile than the product. */
const PROJECT = process.argv[2] === '--package' ? 'scripts/tsconfig.package.json' : 'tsconfig.json';
/** Such a step takes seconds, also on a busy machine. */
const MAX_OPTIONAL_STEP_MS = 120_000;
const STAMP = join('dist', '.built');
const COMPILER_STATE = join('dist', '.tsbuildinfo');
const GIT_SHA = commitOf(root)?.slice(0, 7) ?? 'unknown';

function* filesIn(directory) {
  if (!existsSync(directory) || directory === join('test', 'data')) return;
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) yield* filesIn(path);
    else if (entry.isFile()) yield path;
  }
}

function digestOfSources() {
  // V8's compiled code fits only the Node.js that has made it.
  const hash = createHash('sha256').update(`${process.version} ${process.arch} ${PROJECT}`);
  hash.update(GIT_SHA);
  const files = [...SETTINGS.filter(existsSync), ...SOURCES.flatMap((name) => [...filesIn(name)])];
  for (const path of files) hash.update(`\0${path}\0`).update(readFileSync(path));
  return hash.digest('hex');
}

/** Changes when a file is deleted, or written by something else, such as `tsc` alone. */
function digestOfOutput() {
  const hash = createHash('sha256');
  for (const path of filesIn('dist')) {
    const { size, mtimeMs } = statSync(path);
    if (path !== STAMP) hash.update(`${path}\0${size}\0${mtimeMs}\0`);
  }
  return hash.digest('hex');
}

/** Standard output belongs to the caller: `npm pack` prints the name of the package there. */
function run(script, ...args) {
  const { status } = spawnSync(process.execPath, [script, ...args], { stdio: ['ignore', 2, 2] });
  if (status === 0) return;
  // tsc would repeat errors that a missing package has caused, even after it is installed.
  rmSync(COMPILER_STATE, { force: true });
  process.exit(status ?? 1);
}

/** A step that only makes the programs faster. Its failure costs that speed, and never the build. */
function tryStep(script, loss) {
  const limit = { timeout: MAX_OPTIONAL_STEP_MS, killSignal: 'SIGKILL' };
  const { status, error, stderr } = spawnSync(process.execPath, [script], {
    ...limit,
    encoding: 'utf8',
  });
  if (status === 0) return;
  // An exception, or a line of the server's log.
  const reason = error?.message ?? /^(?:\w*Error\b|\{").*/m.exec(stderr)?.[0];
  console.error(`${script} failed, so ${loss}. The build goes on.${reason ? `\n  ${reason}` : ''}`);
}

function writeCommit() {
  const path = join('dist', 'src', 'base', 'version.js');
  writeFileSync(path, readFileSync(path, 'utf8').replace(/(?<=GIT_SHA = ')\w+/, GIT_SHA));
}

function build() {
  console.error('Building kvorum; the first time takes half a minute.');
  rmSync(STAMP, { force: true });
  run('scripts/generate-proto.mjs');
  // The digest includes the generated code, so the next build notices if that is deleted or edited.
  const sources = digestOfSources();
  const compiler = createRequire(import.meta.url).resolve('typescript/package.json');
  run(join(dirname(compiler), 'bin', 'tsc'), '-p', PROJECT);
  writeCommit();
  run('scripts/remove-stale-output.mjs');
  tryStep('scripts/copy-crc-library.mjs', 'checksums are computed more slowly');
  run('scripts/bundle-programs.mjs');
  tryStep('scripts/warm-client.mjs', 'commands start more slowly');
  tryStep('scripts/warm-server.mjs', 'the server starts more slowly');
  run('scripts/bundle-page.mjs');
  writeFileSync(STAMP, `${sources} ${digestOfOutput()}`);
}

const [builtSources, builtOutput] = existsSync(STAMP) ? readFileSync(STAMP, 'utf8').split(' ') : [];
if (builtSources !== digestOfSources() || builtOutput !== digestOfOutput()) {
  if (!existsSync('node_modules/typescript')) {
    console.error('kvorum cannot be built without its development tools: npm ci --include=dev');
    process.exit(1);
  }
  build();
}
