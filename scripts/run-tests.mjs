// Runs compiled tests with node's test runner, each file in a process of its own.
//
//   run-tests.mjs            the fast tier: x.test.js
//   run-tests.mjs --slow     the slow tier: x.slow.test.js; with KVORUM_TEST_FULL=1 also x.full.test.js
//   run-tests.mjs --all      both, at full size
//   run-tests.mjs PATH...    these files and directories, whatever their tier, with all their output
//   --record                 stores the files' times, by which later runs start the longest first
//
// A skip fails the fast tier. With CI set it fails every run, unless test/allowed-skips.json has it.
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { availableParallelism, devNull } from 'node:os';
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { runFile } from './tests/run-file.mjs';
import { printSummary } from './tests/summary.mjs';

const { values: flags, positionals: paths } = parseArgs({
  options: { slow: { type: 'boolean' }, all: { type: 'boolean' }, record: { type: 'boolean' } },
  allowPositionals: true,
});
if (flags.all) process.env.KVORUM_TEST_FULL = '1';

// Where it is set, every start of Node parses all certificates in that file, which takes longer
// than the rest of the start. Tests that call a package registry get it back under this name.
if (process.env.NODE_EXTRA_CA_CERTS !== undefined) {
  process.env.KVORUM_TEST_EXTRA_CA_CERTS = process.env.NODE_EXTRA_CA_CERTS;
  delete process.env.NODE_EXTRA_CA_CERTS;
}
process.env.KVORUM_COSTLY_CHECKS = '1';
// No test may use the AWS account of whoever runs it, or ask a cloud's metadata service for one.
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
process.env.AWS_EC2_METADATA_DISABLED = 'true';
process.env.AWS_CONFIG_FILE = devNull;
process.env.AWS_SHARED_CREDENTIALS_FILE = devNull;

const TESTS = join('dist', 'test');
const isCi = !['', 'false', '0'].includes(process.env.CI ?? '');
const isLong = process.env.KVORUM_TEST_LONG === '1';
const isFull = isLong || process.env.KVORUM_TEST_FULL === '1';

/**
 * These test a whole server from outside, and must pass with both transports. The slow tier repeats the first
 * over grpc-js, and at full size all of them.
 */
const COMPAT_TESTS = [
  'apiserver-trace',
  'bad-input',
  'clients',
  'differential/differential',
  'etcd3-client',
  'etcdctl',
  'gateway',
  'golden-http',
  'lock-and-election',
  'shutdown',
  'web-socket',
].map((name) => join(TESTS, 'compat', `${name}.slow.test.js`));

/** More than there are processors: many tests wait, for an election or the end of a lease. */
const FILES_AT_ONCE = Number(process.env.KVORUM_TEST_FILES_AT_ONCE ?? availableParallelism() + 3);
if (!Number.isInteger(FILES_AT_ONCE) || FILES_AT_ONCE < 1) {
  console.error('KVORUM_TEST_FILES_AT_ONCE must be a whole number, at least 1.');
  process.exit(1);
}

const SECONDS_PATH = new URL('../test/data/file-seconds.json', import.meta.url);
const SKIPS_PATH = new URL('../test/allowed-skips.json', import.meta.url);
const STORED_SECONDS = JSON.parse(readFileSync(SECONDS_PATH, 'utf8'));
const ALLOWED_SKIPS = JSON.parse(readFileSync(SKIPS_PATH, 'utf8'));
/** The order of shorter files does not matter, so their times are not stored. */
const SHORT_SECONDS = 10;

const tierOf = (file) => /\.(slow|full)\.test\.js$/.exec(file)?.[1] ?? 'fast';
const nameOf = (file) => relative(TESTS, file).replace(/\.test\.js$/, '');
const usualSeconds = (file) => STORED_SECONDS[nameOf(file)] ?? 0;

/** A file that takes longer hangs. A busy machine must stay far below this. */
function limitSecondsOf(file) {
  if (isLong) return 24 * 3600;
  if (isFull || tierOf(file) === 'full') return 40 * 60;
  return Math.max(3 * 60, 6 * usualSeconds(file));
}

function testFiles(path) {
  if (!existsSync(path)) return [];
  if (statSync(path).isFile()) return [path];
  return readdirSync(path, { recursive: true })
    .filter((name) => name.endsWith('.test.js'))
    .map((name) => join(path, name))
    .sort();
}

function jobsIn(path) {
  const files = testFiles(path);
  if (files.length > 0) return files.map((file) => ({ file, title: nameOf(file) }));
  console.error(`There are no test files in ${path}. Has npm run build been run?`);
  process.exit(1);
}

function chooseJobs() {
  if (paths.length > 0) return paths.flatMap(jobsIn);
  const slow = flags.slow || flags.all;
  const tiers = { fast: flags.all || !flags.slow, slow, full: slow && isFull };
  const jobs = jobsIn(TESTS).filter(({ file }) => tiers[tierOf(file)]);
  if (!slow || process.env.KVORUM_TEST_TRANSPORT !== undefined) return jobs;
  const repeats = (isFull ? COMPAT_TESTS : COMPAT_TESTS.slice(0, 1)).map((file) => ({
    file,
    title: `${nameOf(file)} over grpc-js`,
    environment: { KVORUM_TEST_TRANSPORT: 'grpc-js' },
  }));
  return [...jobs, ...repeats];
}

/** Turns a skip that is not allowed into a failure. */
function judge(file, result) {
  if (result.outcome !== 'skipped') return result;
  const isListed = ALLOWED_SKIPS.some(
    (allowed) => file.includes(allowed.file) && result.text.includes(allowed.notice),
  );
  if (tierOf(file) !== 'fast' && (isListed || !isCi)) return result;
  return { ...result, outcome: 'failed', text: `It may not be skipped: ${result.text}` };
}

async function runJob({ file, title, environment }) {
  const run = await runFile(file, { environment, limitSeconds: limitSecondsOf(file) });
  const results = run.results.map((result) => ({ ...judge(file, result), file: title }));
  const hasFailed = results.some(({ outcome }) => outcome === 'failed');
  if (hasFailed || paths.length > 0) process.stdout.write(run.output);
  console.log(`${hasFailed ? '✖' : '✔'} ${run.seconds.toFixed(1).padStart(6)} s  ${title}`);
  return { title, results, hasFailed, seconds: run.seconds };
}

function recordSeconds(runs) {
  const measured = Object.fromEntries(runs.map((run) => [run.title, Math.round(run.seconds)]));
  const names = testFiles(TESTS).map(nameOf);
  const rows = names.map((name) => [name, measured[name] ?? STORED_SECONDS[name] ?? 0]);
  const kept = Object.fromEntries(rows.filter(([, seconds]) => seconds >= SHORT_SECONDS));
  writeFileSync(SECONDS_PATH, `${JSON.stringify(kept, null, 2)}\n`);
}

// The longest begin first, so that none of them runs alone at the end.
const waiting = chooseJobs().sort(
  (one, other) => usualSeconds(other.file) - usualSeconds(one.file),
);
console.log(`Test files: ${waiting.length}, on Node.js ${process.version}`);
const runs = [];
await Promise.all(
  Array.from({ length: FILES_AT_ONCE }, async () => {
    while (waiting.length > 0) runs.push(await runJob(waiting.shift()));
  }),
);
if (flags.record) recordSeconds(runs);
printSummary(runs.flatMap(({ results }) => results));
process.exitCode = runs.some(({ hasFailed }) => hasFailed) ? 1 : 0;
