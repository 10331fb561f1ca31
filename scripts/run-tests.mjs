// Runs every compiled *.test.js below dist/test (or below the folders given) with node's test runner.
// Node 20's own directory search would also run the helper modules, hence this list. A run of everything
// begins with the simulations, and has the compat tests run once more over the reference carrier.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, resolve } from 'node:path';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';

// Where it is set, every start of Node reads and parses all certificates in that file, which takes longer than the rest
// of the start. Tests start a thousand processes, and talk to this machine alone.
delete process.env.NODE_EXTRA_CA_CERTS;

function* testFiles(path) {
  if (statSync(path).isFile()) {
    yield path;
    return;
  }
  for (const name of readdirSync(path).sort()) {
    const child = join(path, name);
    if (statSync(child).isDirectory()) yield* testFiles(child);
    else if (name.endsWith('.test.js')) yield child;
  }
}

const roots = process.argv.slice(2);
const files = (roots.length > 0 ? roots : ['dist/test']).flatMap((root) => [...testFiles(root)]);
if (files.length === 0) {
  console.error('no test files found: run npm run build first');
  process.exit(1);
}
/** What talks to a whole server from outside, and must not be able to tell its two carriers apart. */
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
].map((name) => join('dist', 'test', 'compat', `${name}.slow.test.js`));

/** More than there are processors: many tests wait, for an election or the end of a lease. */
const FILES_AT_ONCE = Number(
  process.env.KVORUM_TEST_FILES_AT_ONCE ?? Math.max(4, availableParallelism() + 2),
);

/** A file that takes longer hangs, and fails; the longest takes two. In long mode some take hours. */
const MAX_FILE_MINUTES = process.env.KVORUM_TEST_LONG === undefined ? 15 : Infinity;

/** They only compute, each on a processor of its own: whatever ran beside them would make them take longer. */
const SIMULATIONS = join('dist', 'test', 'sim', 'seeds');

/**
 * These take longest. They begin first, so that none of them runs alone at the end; those that mostly compute are
 * beside some that mostly wait.
 */
const LONG_TESTS = [
  'compat/differential/',
  'load/others-wait',
  'cluster/agreement',
  'sim/',
  'durability/data-directory',
  'cluster/heavy-requests',
  'cli/etcdctl-long-work',
  'package/',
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
].map((name) => join('dist', 'test', name));

function longestFirst(files) {
  const rank = (file) => {
    const found = LONG_TESTS.findIndex((name) => file.startsWith(name));
    return found < 0 ? LONG_TESTS.length : found;
  };
  return files.toSorted((one, other) => rank(one) - rank(other));
}

/** Runs files, each in a process of its own; resolves to whether all passed. */
async function allPass(files, filesAtOnce = FILES_AT_ONCE) {
  const results = run({
    files: longestFirst(files).map((file) => resolve(file)),
    concurrency: filesAtOnce,
    timeout: MAX_FILE_MINUTES * 60_000,
  });
  let hasFailed = false;
  results.on('test:fail', ({ todo }) => {
    // A test that is still to be made to pass may fail.
    if (todo === undefined || todo === false) hasFailed = true;
  });
  for await (const text of results.compose(new spec())) process.stdout.write(text);
  return !hasFailed;
}

/**
 * Runs the compat tests over the reference carrier, one file at a time and in a process of its own, whose output is
 * kept; resolves to a function that shows it and tells whether all passed.
 */
async function runOverReferenceCarrier() {
  const env = {
    ...process.env,
    KVORUM_TEST_TRANSPORT: 'grpc-js',
    KVORUM_TEST_FILES_AT_ONCE: '1',
  };
  const args = [...process.execArgv, import.meta.filename, ...COMPAT_TESTS];
  const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'inherit'] });
  const output = [];
  child.stdout.on('data', (bytes) => output.push(bytes));
  const [code] = await once(child, 'close');
  return () => {
    console.log('\nAnd again over the reference carrier (KVORUM_TEST_TRANSPORT=grpc-js):');
    process.stdout.write(Buffer.concat(output));
    return code === 0;
  };
}

async function runEverything() {
  const isSimulation = (file) => file.startsWith(SIMULATIONS);
  const outcomes = [await allPass(files.filter(isSimulation))];
  const others = files.filter((file) => !isSimulation(file));
  if (process.env.KVORUM_TEST_TRANSPORT !== undefined) {
    outcomes.push(await allPass(others));
  } else {
    const again = runOverReferenceCarrier();
    outcomes.push(await allPass(others, Math.max(1, FILES_AT_ONCE - 1)));
    outcomes.push((await again)());
  }
  return outcomes.every(Boolean);
}

const isGood = roots.length === 0 ? await runEverything() : await allPass(files);
process.exitCode = isGood ? 0 : 1;
