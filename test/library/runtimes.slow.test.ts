/** What Jest, Yarn, Bun and Deno do to the package, imitated. package/runtimes.full.test.ts runs the real ones. */
import assert from 'node:assert/strict';
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { repositoryRoot } from '../support/repository.js';

/** The output of a program that must end cleanly. `preload` runs first, also in its threads and children. */
async function run(t: TestContext, program: string, preload = ''): Promise<string> {
  const [cwd, temporary] = [temporaryDirectory(t), temporaryDirectory(t)];
  mkdirSync(join(cwd, 'node_modules'));
  // On Windows, only junctions need no privilege. Other platforms ignore the type.
  symlinkSync(repositoryRoot, join(cwd, 'node_modules', 'kvorum'), 'junction');
  writeFileSync(join(cwd, 'preload.cjs'), preload);
  writeFileSync(join(cwd, 'main.cjs'), `(async () => {${program}})();`);
  const environment = { TMPDIR: temporary, NODE_OPTIONS: '--require=./preload.cjs' };
  const { stdout, ...end } = await runCommand(process.execPath, ['main.cjs'], { cwd, environment });
  assert.deepEqual(end, { exitCode: 0, stderr: '' });
  assert.deepEqual(readdirSync(temporary), []);
  return stdout.trim();
}

/** Declares `sandboxed`, a `require` like Jest's: a context of its own, without ES modules or `import()`. */
const SANDBOX = `
  const [vm, fs, Module] = ['vm', 'fs', 'module'].map(require);
  const parsingContext = vm.createContext();
  const requireFrom = (parent) => (name) => {
    if (name === 'node:module') return class extends Module { static createRequire = requireFrom; };
    if (Module.isBuiltin(name)) return require(name);
    const file = Module.createRequire(parent).resolve(name);
    const module = { exports: {} };
    const scope = { module, exports: module.exports, require: requireFrom(file), __filename: file };
    vm.compileFunction(fs.readFileSync(file, 'utf8'), Object.keys(scope), { parsingContext })(...Object.values(scope));
    return module.exports;
  };
  const sandboxed = requireFrom(__filename);
`;

test('a server starts from a sandbox, and its directory goes with the process', async (t) => {
  const program = `${SANDBOX}
    const { startServer, defaultConfig } = sandboxed('kvorum');
    await (await startServer({ log: 'error' })).reset();
    console.log(defaultConfig().name);
  `;
  assert.equal(await run(t, program), 'default');
});

test('each path has the exports that its types declare, however it is loaded', async (t) => {
  const { exports } = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8'));
  const paths = Object.keys(exports).filter((path) => exports[path].types);
  assert.ok(paths.includes('./embed'));
  const program = `${SANDBOX}
    const { deepEqual } = require('node:assert/strict');
    const root = require('node:url').pathToFileURL(require.resolve('kvorum/package.json'));
    for (const path of ${JSON.stringify(paths)}) {
      const entry = require('kvorum/package.json').exports[path];
      const names = Object.keys(await import(new URL(entry.types.replace('.d.ts', '.js'), root)));
      const imported = { ...(await import('kvorum' + path.slice(1))) };
      deepEqual(Object.keys(imported), names);
      for (const load of [require, sandboxed]) {
        deepEqual(load(require('node:url').fileURLToPath(new URL(entry.require, root))), imported);
      }
    }
  `;
  await run(t, program);
});

test('data, snapshots and certificates are written without FileHandle.sync()', async (t) => {
  const preload = `
    const { promises } = require('node:fs');
    const { open } = promises;
    promises.open = async (...args) => Object.assign(await open(...args), { sync: null, datasync: null });
  `;
  const program = `
    const execFile = require('node:util').promisify(require('node:child_process').execFile);
    const kvorum = (...args) => execFile(process.execPath, [require.resolve('kvorum/bin/kvorum'), ...args]);
    const etcd = await require('kvorum').startServer({ dataDir: 'data' });
    await kvorum('snapshot', 'save', 'saved.db', '--dial-timeout=1m', '--endpoints=' + etcd.url);
    await etcd.stop();
    await kvorum('certs', 'create', 'm1=127.0.0.1');
  `;
  await run(t, program, preload);
});

test('a member that runs on after terminate() does not warn of its deleted files', async (t) => {
  const preload = `
    require('node:worker_threads').Worker.prototype.terminate = async function () { this.emit('exit', 1); };
  `;
  const program = `
    const flags = { 'warning-apply-duration': '1m', 'warning-unary-request-duration': '1m' };
    const cluster = await require('kvorum').startCluster({ members: 1, log: 'warn', flags });
    await cluster.stop();
    // A snapshot opens files, so the member must notice.
    await (await fetch(cluster.urls[0] + '/v3/maintenance/snapshot', { method: 'POST', body: '{}' })).text();
    console.log((await fetch(cluster.urls[0] + '/version')).status);
  `;
  assert.equal(await run(t, program, preload), '200');
});

test('an installed library is known by its own path, which coverage reports leave out', async (t) => {
  const installed = join(realpathSync(temporaryDirectory(t)), 'node_modules', 'kvorum');
  for (const part of ['package.json', 'bin', 'dist/programs']) {
    cpSync(join(repositoryRoot, part), join(installed, part), { recursive: true });
  }
  const program = `
    const { fromBundle } = require(${JSON.stringify(join(installed, 'bin/library.cjs'))});
    await fromBundle('index').startServer({ datadir: '' }).catch(({ stack }) => console.log(stack));
  `;
  const stack = await run(t, program);
  assert.ok(stack.includes(join(installed, 'dist/programs/kvorum.cjs')), stack);
});

test('the clock works without eventLoopUtilization()', async (t) => {
  const program = `console.log((await import('kvorum/clock')).systemClock.idleMs());`;
  assert.equal(await run(t, program, 'performance.eventLoopUtilization = undefined;'), '0');
});

test('the thread for passwords does not keep the process alive', async (t) => {
  const program = `
    let isRunning = false;
    process.on('worker', (thread) => {
      isRunning = true;
      thread.on('exit', () => { isRunning = false; });
    });
    const { url } = await require('kvorum').startServer();
    await fetch(url + '/v3/auth/user/add', { method: 'POST', body: '{"name":"ann","password":"secret"}' });
    process.once('beforeExit', () => console.log(isRunning));
  `;
  assert.equal(await run(t, program), 'true');
});

test('a member of a cluster that crashes is reported, also without a log', async (t) => {
  const preload = `
    require('node:worker_threads').parentPort?.on('message', ({ order }) => {
      if (order === 'stop') throw new Error('planted');
    });
  `;
  const program = `
    process.removeAllListeners('warning').on('warning', ({ message }) => console.log(message));
    const { members } = await require('kvorum').startCluster({ members: 1 });
    await members[0].stop();
  `;
  assert.equal(await run(t, program, preload), "kvorum's member1 has failed: planted");
});

test("a member's last answer counts, also if its thread has ended since", async (t) => {
  const preload = `process.on('exit', () => require('node:fs').writeFileSync('exiting', ''));`;
  const program = `
    const { members: [member] } = await require('kvorum').startCluster({ members: 1 });
    const calls = [member.pause(), member.stop()];
    const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    while (!require('node:fs').existsSync('exiting')) block(10);
    block(500);
    await Promise.all(calls);
    console.log('answered');
  `;
  assert.equal(await run(t, program, preload), 'answered');
});

test('a directory that cannot be removed at the exit is reported, and the others go', async (t) => {
  const program = `
    const fs = require('node:fs');
    const { rmSync } = fs;
    let calls = 0;
    fs.rmSync = (...args) => {
      rmSync(...args);
      if (++calls === 1) throw new Error('planted');
    };
    const { makeTemporaryDirectory } = await import(${JSON.stringify(import.meta.resolve('../../src/library/temporary-directory.js'))});
    for (let count = 0; count < 3; count++) makeTemporaryDirectory();
    try { process.exit(); } catch ({ message }) { console.log(message); process.exit(); }
  `;
  assert.equal(await run(t, program), 'planted');
});

test('leader() rejects with the error of asking a running member', async (t) => {
  const program = `
    const cluster = await require('kvorum').startCluster({ members: 1 });
    require('node:worker_threads').Worker.prototype.postMessage = () => { throw new Error('planted'); };
    await cluster.leader().catch(({ message }) => console.log(message));
    await cluster.stop();
  `;
  assert.equal(await run(t, program), 'planted');
});

for (const [load, beforeMocks] of [
  ['require', 'await (await startServer()).stop();'],
  ['await import', "await import('node:crypto');"],
  ['sandboxed', ''],
]) {
  test(`later mocks of Node's modules do not reach a server from ${load}()`, async (t) => {
    const program = `${SANDBOX}
      const { startServer } = ${load}('kvorum');
      ${beforeMocks}
      const mock = () => { throw new Error('mocked'); };
      Object.assign(fs.promises, { mkdir: mock, readdir: mock, open: mock, rm: mock });
      fs.mkdtempSync = fs.write = require('node:os').tmpdir = require('node:crypto').createHash = mock;
      const etcd = await startServer({ log: 'error' });
      await etcd.reset();
      await etcd.stop();
      console.log('stopped');
    `;
    assert.equal(await run(t, program), 'stopped');
  });
}

test('a mock that ends before the first start is not kept', async (t) => {
  const program = `
    const { mock } = require('node:test');
    mock.method(require('node:fs').promises, 'mkdir', async () => {});
    const { startServer } = require('kvorum');
    mock.restoreAll();
    await (await startServer()).stop();
    console.log('stopped');
  `;
  assert.equal(await run(t, program), 'stopped');
});

test('a hand-written stub that ends between require() and the first start is not kept', async (t) => {
  const program = `
    const fs = require('node:fs');
    const modules = ['crypto', 'fs/promises', 'net', 'os', 'worker_threads'].map(require);
    const real = modules.map((module) => Object.getOwnPropertyDescriptors(module));
    const { mkdtempSync } = fs;
    fs.mkdtempSync = function mkdtempSync() {};
    for (const [index, module] of modules.entries())
      for (const name in real[index]) if (typeof real[index][name].value === 'function') module[name] = () => {};
    const { startServer, startCluster } = require('kvorum');
    fs.mkdtempSync = mkdtempSync;
    for (const [index, module] of modules.entries()) Object.defineProperties(module, real[index]);
    await (await startServer()).stop();
    await (await startCluster({ members: 1 })).stop();
    console.log('stopped');
  `;
  assert.equal(await run(t, program), 'stopped');
});

test('modules that are replaced for require() do not reach the server', async (t) => {
  const program = `
    const { startServer } = require('kvorum');
    // As testdouble and mock-require do.
    const Module = require('node:module');
    const { _load } = Module;
    Module._load = (name, ...rest) => (name.startsWith('node:') ? {} : _load(name, ...rest));
    await (await startServer()).stop();
    console.log('stopped');
  `;
  assert.equal(await run(t, program), 'stopped');
});

test('a stub of os.tmpdir() before the first start places the data', async (t) => {
  const program = `
    const { startServer } = require('kvorum');
    require('node:os').tmpdir = () => process.cwd();
    await startServer();
    console.log(require('node:fs').readdirSync('.').join());
  `;
  assert.match(await run(t, program), /kvorum-/);
});

test("the user's own stubs reach the user's later imports", async (t) => {
  const program = `
    const stub = async (name, method) => {
      require(name)[method] = () => console.log(method);
      (await import(name))[method]();
    };
    await import('kvorum/clock');
    await stub('node:fs', 'watch');
    const { startServer } = await import('kvorum');
    await stub('node:https', 'get');
    await startServer();
    await stub('node:child_process', 'execSync');
  `;
  assert.equal(await run(t, program), 'watch\nget\nexecSync');
});

test('require() loads no module that would keep fake timers', async (t) => {
  const program = `
    const before = process.moduleLoadList.length;
    require('kvorum');
    const loaded = process.moduleLoadList.slice(before);
    console.log(loaded.filter((name) => / (?:net|http|worker_threads)$/.test(name)));
  `;
  assert.equal(await run(t, program), '[]');
});

test('later mocks do not reach the server through imports that were compiled to CommonJS', async (t) => {
  const program = `
    const promises = require('node:fs/promises');
    // As tsx does.
    require('kvorum/bin/builtins.cjs').useImport('node:fs/promises', { get rm() { return promises.rm; } });
    const etcd = await require('kvorum').startServer();
    promises.rm = () => { throw new Error('mocked'); };
    await etcd.stop();
    console.log('stopped');
  `;
  assert.equal(await run(t, program), 'stopped');
});

test('a spy at the first start lets no later mock through', async (t) => {
  const program = `
    const [{ mock }, promises] = ['node:test', 'node:fs/promises'].map(require);
    mock.method(promises, 'rm');
    const etcd = await require('kvorum').startServer();
    mock.restoreAll();
    promises.rm = () => { throw new Error('mocked'); };
    await etcd.stop();
    console.log('stopped');
  `;
  assert.equal(await run(t, program), 'stopped');
});

test('an ES module can be required while the first server starts', async (t) => {
  const program = `
    const starting = require('kvorum').startServer();
    await null;
    require('kvorum/embed');
    await (await starting).stop();
    console.log('stopped');
  `;
  assert.equal(await run(t, program), 'stopped');
});

test("a sandbox's stub of http does not reach the server", async (t) => {
  const program = `${SANDBOX}
    const { startServer } = sandboxed('kvorum');
    require('node:http').createServer = () => { throw new Error('mocked'); };
    console.log((await fetch((await startServer()).url + '/health')).status);
  `;
  assert.equal(await run(t, program), '200');
});

test('the server follows syncBuiltinESMExports()', async (t) => {
  const program = `
    const [fs, { syncBuiltinESMExports }] = ['fs', 'module'].map(require);
    const { mkdtempSync } = fs;
    fs.mkdtempSync = () => { throw new Error('mocked'); };
    const { startServer } = await import('kvorum');
    fs.mkdtempSync = mkdtempSync;
    syncBuiltinESMExports();
    await (await startServer()).stop();
    console.log('stopped');
  `;
  assert.equal(await run(t, program), 'stopped');
});

for (const load of ['require', 'await import']) {
  test(`mocks of imported modules before ${load}() do not reach the server`, async (t) => {
    const program = `
      const [fs, http] = await Promise.all([import('node:fs'), import('node:http')]);
      fs.default.mkdtempSync = () => { throw new Error('mocked'); };
      require('node:test').mock.method(http.default, 'createServer', () => { throw new Error('mocked'); });
      const etcd = await (${load}('kvorum')).startServer();
      console.log((await fetch(etcd.url + '/health')).status);
      await etcd.stop();
    `;
    assert.equal(await run(t, program), '200');
  });
}

test('a stub that ends before defaultConfig() is not kept', async (t) => {
  const program = `
    const fs = require('node:fs');
    const { fsync, readFileSync } = fs;
    let isOver = false;
    for (const real of [fsync, readFileSync])
      fs[real.name] = (...args) => (isOver ? process.exit(1) : real(...args));
    const { startServer, defaultConfig } = require('kvorum');
    Object.assign(fs, { fsync, readFileSync });
    isOver = true;
    console.log(defaultConfig().name);
    await (await startServer({ dataDir: 'data' })).stop();
  `;
  assert.equal(await run(t, program), 'default');
});

test('fake timers that end before the first start are not kept', async (t) => {
  const program = `
    const real = { setTimeout, setInterval, setImmediate };
    for (const name in real) globalThis[name] = () => ({ unref() {} });
    const { startServer } = require('kvorum');
    Object.assign(globalThis, real);
    await (await startServer()).stop();
    console.log('stopped');
  `;
  assert.equal(await run(t, program), 'stopped');
});

test('the clock works after fake timers have replaced `performance`', async (t) => {
  const program = `
    const { systemClock } = await import('kvorum/clock');
    globalThis.performance = { eventLoopUtilization() {} };
    console.log(typeof systemClock.idleMs());
  `;
  assert.equal(await run(t, program), 'number');
});
