// Runs compiled tests with node's test runner, each file in a process of its own.
//
//   run-tests.mjs            the fast tier: x.test.js
//   run-tests.mjs --slow     the slow tier: x.slow.test.js, and the compat tests over grpc-js
//   run-tests.mjs --all      both
//   run-tests.mjs PATH...    these files and folders, whatever their tier
//
// A skip fails the fast tier. With CI set it fails every run, unless test/allowed-skips.json has it.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { availableParallelism, devNull } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { parseArgs } from 'node:util';
import { FailedTests } from './failed-tests.mjs';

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

/** What talks to a whole server from outside, and must not be able to tell its carriers apart. */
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
const FILES_AT_ONCE = Number(
  process.env.KVORUM_TEST_FILES_AT_ONCE ?? Math.max(4, availableParallelism() + 2),
);

/**
 * A file that takes longer hangs, and fails. On two busy cores the slowest take up to ten minutes.
 * In long mode some take hours.
 */
const MAX_FILE_MINUTES = process.env.KVORUM_TEST_LONG === undefined ? 40 : Infinity;

/** These run before the other slow tests, one kind after the other. */
const PHASES = [
  // They only compute, each on a processor of its own.
  { files: ['sim/seeds'], filesAtOnce: FILES_AT_ONCE },
  // It measures times.
  { files: ['load/others-wait'], filesAtOnce: 1 },
  // Each builds and installs the package several times.
  { files: ['package/git-url', 'package/install'], filesAtOnce: Math.min(2, FILES_AT_ONCE) },
];

/**
 * These take longest. They begin first, so that none of them runs alone at the end; those that
 * mostly compute are beside some that mostly wait.
 */
const LONG_TESTS = [
  'compat/differential/',
  'cluster/agreement',
  'sim/',
  'durability/data-directory',
  'cluster/heavy-requests',
  'cli/etcdctl-long-work',
  'server/apply/throws',
  'kubernetes/',
  'helm/',
  'cluster/hung-disk',
  'proxy/same-answers',
  'docs/',
  'load/',
  'cli/kubeadm',
  'durability/',
  'compat/apiserver-trace',
  'server/recovery/',
  'proxy/',
  'cli/etcd',
  'cluster/',
].map((name) => join(TESTS, name));

const ALLOWED_SKIPS = JSON.parse(
  readFileSync(join(import.meta.dirname, '..', 'test', 'allowed-skips.json'), 'utf8'),
);

const failures = new FailedTests();

const isSlow = (file) => file.endsWith('.slow.test.js');

/** Node 20's own search would also run the helper modules. */
function testFiles(path) {
  if (statSync(path).isFile()) return [path];
  return readdirSync(path, { recursive: true })
    .filter((name) => name.endsWith('.test.js'))
    .map((name) => join(path, name))
    .sort();
}

function longestFirst(files) {
  const rank = (file) => {
    const found = LONG_TESTS.findIndex((name) => file.startsWith(name));
    return found < 0 ? LONG_TESTS.length : found;
  };
  return files.toSorted((one, other) => rank(one) - rank(other));
}

/** Lists the skipped tests; returns whether all of them may be skipped. */
function reportSkips(skips) {
  if (skips.length > 0) console.log('\nSkipped:');
  let areAllowed = true;
  for (const { file, name, reason } of skips) {
    const isListed = ALLOWED_SKIPS.some(
      (allowed) => file.includes(allowed.file) && reason.includes(allowed.notice),
    );
    const isAllowed = isSlow(file) && (isListed || !isCi);
    areAllowed &&= isAllowed;
    if (!isAllowed) failures.add(file, name, `It may not be skipped: ${reason}`);
    console.log(`  ${isAllowed ? '' : 'NOT ALLOWED: '}${file}: ${name}: ${reason}`);
  }
  return areAllowed;
}

/** Resolves to whether all tests of the files passed. */
async function allPass(files, filesAtOnce = FILES_AT_ONCE) {
  const results = run({
    files: longestFirst(files).map((file) => resolve(file)),
    concurrency: filesAtOnce,
    timeout: MAX_FILE_MINUTES * 60_000,
  });
  let hasFailed = false;
  const skips = [];
  // With source maps, an event names the source of its file.
  const fileOf = (path = '') => relative(TESTS, path).replace(/^(\.\.[\\/])+test[\\/]/, '');
  failures.listenTo(results, fileOf);
  results.on('test:fail', () => {
    hasFailed = true;
  });
  results.on('test:pass', ({ file, name, skip, todo }) => {
    const reason = skip ?? todo ?? false;
    if (reason === false) return;
    skips.push({ file: fileOf(file).replace(/\.ts$/, '.js'), name, reason: String(reason) });
  });
  for await (const text of results.compose(new spec())) process.stdout.write(text);
  return reportSkips(skips) && !hasFailed;
}

/**
 * Runs the compat tests over the reference carrier, one file at a time and in a process of its own,
 * whose output is kept; resolves to a function that shows it and tells whether all passed.
 */
async function runOverReferenceCarrier() {
  const env = {
    ...process.env,
    KVORUM_TEST_TRANSPORT: 'grpc-js',
    KVORUM_TEST_FILES_AT_ONCE: '1',
  };
  const args = [...process.execArgv, import.meta.filename, ...COMPAT_TESTS];
  const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'inherit', 'ipc'] });
  const output = [];
  child.stdout.on('data', (bytes) => output.push(bytes));
  let failed = [];
  child.on('message', (list) => {
    failed = list;
  });
  const [code, signal] = await once(child, 'close');
  for (const [title, ...lines] of failed) failures.list.push([`${title} (over grpc-js)`, ...lines]);
  if (code !== 0 && failed.length === 0) {
    failures.add('compat', 'the run over grpc-js', `its process ended with ${signal ?? code}`);
  }
  return () => {
    console.log('\nAnd again over the reference carrier (KVORUM_TEST_TRANSPORT=grpc-js):');
    process.stdout.write(Buffer.concat(output));
    return code === 0;
  };
}

async function runSlowTier(files) {
  const outcomes = [];
  let others = files;
  for (const phase of PHASES) {
    const belongs = (file) => phase.files.some((name) => file.startsWith(join(TESTS, name)));
    outcomes.push(await allPass(others.filter(belongs), phase.filesAtOnce));
    others = others.filter((file) => !belongs(file));
  }
  if (process.env.KVORUM_TEST_TRANSPORT !== undefined) {
    outcomes.push(await allPass(others));
  } else {
    const again = runOverReferenceCarrier();
    outcomes.push(await allPass(others, Math.max(1, FILES_AT_ONCE - 1)));
    outcomes.push((await again)());
  }
  return outcomes.every(Boolean);
}

const { values: tiers, positionals: paths } = parseArgs({
  options: { slow: { type: 'boolean' }, all: { type: 'boolean' } },
  allowPositionals: true,
});
const files = (paths.length > 0 ? paths : [TESTS]).flatMap(testFiles);
if (files.length === 0) {
  console.error('no test files found: run npm run build first');
  process.exit(1);
}
const outcomes = [];
if (paths.length > 0) outcomes.push(await allPass(files));
else {
  if (!tiers.slow) outcomes.push(await allPass(files.filter((file) => !isSlow(file))));
  if (tiers.slow || tiers.all) outcomes.push(await runSlowTier(files.filter(isSlow)));
}
// The run over the reference carrier leaves its failures to the run that has started it.
if (process.send === undefined) failures.print();
else process.send(failures.list);
process.exitCode = outcomes.every(Boolean) ? 0 : 1;
