// Runs compiled tests with node's test runner, each file in a process of its own.
//
//   run-tests.mjs            the fast tier: x.test.js
//   run-tests.mjs --slow     the slow tier: x.slow.test.js; with KVORUM_TEST_FULL=1 also x.full.test.js
//   run-tests.mjs --all      both, at full size
//   run-tests.mjs --quick    the slow files that a change needs (tests/quick.mjs); --since COMMIT says where it begins
//   run-tests.mjs PATH...    these files and directories, whatever their tier, with all their output
//   --seconds N              with --quick: the time within which touched tests must end; 540 by default
//   --list                   prints which files would run, and runs none
//   --record                 stores what the files cost, by which later runs choose and order them
//
// A skip fails the fast tier. With CI set it fails every run, unless test/allowed-skips.json has it.
// Windows and macOS may also skip what they lack (test/support/platforms.ts).
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { availableParallelism, devNull } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { findChange } from './tests/change.mjs';
import { costOf, storeCosts } from './tests/costs.mjs';
import { ON_DISK, whyNotInMemory } from './tests/directories.mjs';
import { isAmong, nameOf, TESTS, tierOf } from './tests/names.mjs';
import { planQuickRun } from './tests/quick.mjs';
import { runFile } from './tests/run-file.mjs';
import { MAX_CLUSTERS, runAll } from './tests/schedule.mjs';
import { printSummary } from './tests/summary.mjs';

function readArguments() {
  const switches = ['slow', 'all', 'quick', 'list', 'record'];
  const options = Object.fromEntries(switches.map((name) => [name, { type: 'boolean' }]));
  try {
    return parseArgs({
      options: { ...options, since: { type: 'string' }, seconds: { type: 'string' } },
      allowPositionals: true,
    });
  } catch (error) {
    refuse(`${error.message}\nThe first lines of scripts/run-tests.mjs list the flags.`);
  }
}

const { values: flags, positionals: paths } = readArguments();
if (flags.quick && (flags.slow || flags.all || flags.record || paths.length > 0)) {
  refuse('--quick chooses its files itself: leave out --slow, --all, --record and paths.');
}
if ((flags.since ?? flags.seconds) !== undefined && !flags.quick)
  refuse('--since and --seconds need --quick.');
const quickSeconds = Number(flags.seconds ?? 540);
if (!Number.isFinite(quickSeconds)) refuse('--seconds must be a number.');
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

/** These also run with small limits, which reach LevelDB, sockets and the transport as the simulation cannot. */
const SMALL_LIMITS_TESTS = [
  'compat/differential/differential',
  'compat/apiserver-trace',
  'cluster/random',
  'cluster/snapshot',
  'cluster/kill',
].map((name) => join(TESTS, `${name}.slow.test.js`));

/** One file for each processor, and the clusters: those mostly wait, for an election or the end of a lease. */
const FILES_AT_ONCE = Number(
  process.env.KVORUM_TEST_FILES_AT_ONCE ?? availableParallelism() + MAX_CLUSTERS,
);
if (!Number.isInteger(FILES_AT_ONCE) || FILES_AT_ONCE < 1) {
  refuse('KVORUM_TEST_FILES_AT_ONCE must be a whole number, at least 1.');
}

const SKIPS_PATH = new URL('../test/allowed-skips.json', import.meta.url);
const ALLOWED_SKIPS = JSON.parse(readFileSync(SKIPS_PATH, 'utf8'));
if (flags.record && isFull) refuse('--record stores the costs at quick size only.');
if (flags.record && process.platform !== 'linux') refuse('--record needs Linux.');
const notInMemory = whyNotInMemory();

function jobOf(file) {
  const name = nameOf(file);
  return { file, name, title: name, cost: costOf(name) };
}

/** A file that takes longer hangs. A busy machine must stay far below this. */
function limitSecondsOf({ name, cost }) {
  if (isLong) return 24 * 3600;
  if (isFull || tierOf(name) === 'full') return 40 * 60;
  return Math.max(3 * 60, 10 * cost.seconds);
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
  if (files.length === 0) refuse(`There are no test files in ${path}. Has npm run build been run?`);
  return files.map(jobOf);
}

function refuse(message) {
  console.error(message);
  process.exit(1);
}

function chooseQuickly() {
  let change;
  try {
    change = findChange(flags.since);
  } catch (error) {
    refuse(error.message);
  }
  const hasTransport = change.paths.some((path) => path.startsWith('src/transport/'));
  const all = [...jobsIn(TESTS), ...(hasTransport ? repeatsOverGrpcJs() : [])];
  const { jobs, notes } = planQuickRun(all, change.paths);
  const head = `Files changed since ${change.commit.slice(0, 8)}: ${change.paths.length}`;
  return { jobs, notes: [head, ...notes] };
}

function chooseJobs() {
  if (paths.length > 0) return paths.flatMap(jobsIn);
  const slow = flags.slow || flags.all;
  const tiers = { fast: flags.all || !flags.slow, slow, full: slow && isFull };
  const jobs = jobsIn(TESTS).filter(({ name }) => tiers[tierOf(name)]);
  if (!slow || process.env.KVORUM_TEST_TRANSPORT !== undefined) return jobs;
  return [...jobs, ...repeatsOverGrpcJs(), ...repeatsWithSmallLimits()];
}

const repeatsOverGrpcJs = () =>
  (isFull ? COMPAT_TESTS : COMPAT_TESTS.slice(0, 1)).map((file) => ({
    ...jobOf(file),
    title: `${nameOf(file)} over grpc-js`,
    environment: { KVORUM_TEST_TRANSPORT: 'grpc-js' },
  }));

const repeatsWithSmallLimits = () =>
  SMALL_LIMITS_TESTS.map((file) => ({
    ...jobOf(file),
    title: `${nameOf(file)} with small limits`,
    environment: { KVORUM_TEST_LIMITS: 'small' },
  }));

/** Turns a skip that is not allowed into a failure. */
function judge({ name }, result) {
  if (result.outcome !== 'skipped' || isExcused(result.text)) return result;
  const isListed = ALLOWED_SKIPS.some(
    (allowed) => name.includes(allowed.file) && result.text.includes(allowed.notice),
  );
  if (tierOf(name) !== 'fast' && (isListed || !isCi)) return result;
  return { ...result, outcome: 'failed', text: `It may not be skipped: ${result.text}` };
}

async function runJob(job) {
  const { file, name, title, environment } = job;
  const run = await runFile(file, {
    environment,
    limitSeconds: limitSecondsOf(job),
    isInMemory: notInMemory === undefined && !isAmong(ON_DISK, name),
    countsMembers: flags.record,
  });
  const results = run.results.map((result) => ({ ...judge(job, result), file: title }));
  const hasFailed = results.some(({ outcome }) => outcome === 'failed');
  if (hasFailed || paths.length > 0) process.stdout.write(run.output);
  console.log(`${hasFailed ? '✖' : '✔'} ${timesOf(run.cost)}  ${title}`);
  return { title, results, hasFailed, cost: run.cost };
}

const timesOf = ({ seconds, cpuSeconds }) =>
  `${seconds.toFixed(1).padStart(6)} s ${cpuSeconds.toFixed(1).padStart(6)} s of CPU`;

const startMs = performance.now();
const { jobs, notes = [] } = flags.quick ? chooseQuickly() : { jobs: chooseJobs() };
for (const note of notes) console.log(note);
if (flags.list) {
  for (const { title, cost } of jobs) console.log(`  ${timesOf(cost)}  ${title}`);
  process.exit(0);
}
// Only now, so that a missing build has been reported above.
await import('../dist/test/support/clear-variables.js');
const { isExcused } = await import('../dist/test/support/platforms.js');
console.log(`Test files: ${jobs.length}, on Node.js ${process.version}`);
if (notInMemory !== undefined) console.log(`All test directories are on disk: ${notInMemory}`);
const elapsedSeconds = () => (performance.now() - startMs) / 1000;
const limits = { filesAtOnce: FILES_AT_ONCE, secondsLeft: () => quickSeconds - elapsedSeconds() };
const { results: runs, leftOut } = await runAll(jobs, limits, runJob);
const cpuSeconds = runs.reduce((sum, { cost }) => sum + cost.cpuSeconds, 0);
console.log(`  ${timesOf({ seconds: elapsedSeconds(), cpuSeconds })}  in all`);
if (flags.record) {
  const passed = runs.filter(({ hasFailed }) => !hasFailed);
  storeCosts(new Map(passed.map(({ title, cost }) => [title, cost])), testFiles(TESTS).map(nameOf));
}
printSummary(
  runs.flatMap(({ results }) => results),
  leftOut.map(({ name }) => name),
);
process.exitCode = runs.some(({ hasFailed }) => hasFailed) ? 1 : 0;
