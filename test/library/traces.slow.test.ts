/** What servers leave behind in the process that started them, and in the file system: nothing. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { startServer } from '../../src/embed/index.js';
import { FREE_URL, settingsOf } from '../../src/library/settings.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { repositoryRoot } from '../support/repository.js';
import { sized } from '../support/size.js';

const LIBRARY = pathToFileURL(join(repositoryRoot, 'dist/programs/library/index.js')).href;
const CENSUS = new URL('../support/census.js', import.meta.url);
/** Of five servers each. */
const ROUNDS = sized({ quick: 1, full: 7 });

interface Run {
  /** What the program wrote, as JSON. */
  readonly output: unknown;
  /** What is in the directory for temporary files after it. */
  readonly files: readonly string[];
}

/** Runs a program that has `startServer` and `startCluster`, until it ends by itself. */
async function run(t: TestContext, program: string, flags: readonly string[] = []): Promise<Run> {
  const directory = temporaryDirectory(t);
  const text = `import { startCluster, startServer } from '${LIBRARY}';\n${program}`;
  const { exitCode, stdout, stderr } = await runCommand(
    process.execPath,
    [...flags, '--input-type=module', '--eval', text],
    { environment: { TMPDIR: directory }, timeoutMs: 60_000 },
  );
  assert.deepEqual({ exitCode, stderr }, { exitCode: 0, stderr: '' });
  return { output: stdout === '' ? undefined : JSON.parse(stdout), files: readdirSync(directory) };
}

test('servers that nobody stops do not keep the process, and go with it', async (t) => {
  const program = `
    const [etcd] = await Promise.all([startServer(), startServer()]);
    await startCluster({ members: 1 });
    // A client that says nothing, and one that waits.
    const { connect } = await import('node:net');
    connect(new URL(etcd.url).port, '127.0.0.1').unref();
    // And one that speaks gRPC, but calls nothing: a preface and empty SETTINGS.
    const idle = connect(new URL(etcd.url).port, '127.0.0.1');
    idle.write('PRI * HTTP/2.0\\r\\n\\r\\nSM\\r\\n\\r\\n' + '\\0\\0\\0\\x04\\0\\0\\0\\0\\0');
    await new Promise((resolve) => idle.once('data', resolve));
    idle.unref();
    await fetch(etcd.url + '/metrics').then((response) => response.text());
    console.log(JSON.stringify('done'));
  `;
  assert.deepEqual(await run(t, program), { output: 'done', files: [] });
});

test('no timer of the start outlives a stop, and keeps the store in memory', async (t) => {
  const timers = new Set<Error>();
  const tracked = (kind: 'setTimeout' | 'setInterval') => (callback: () => void, ms: number) => {
    const timer = new Error(`${kind} of ${ms} ms`);
    timers.add(timer);
    const cancel = systemClock[kind](() => {
      if (kind === 'setTimeout') timers.delete(timer);
      callback();
    }, ms);
    return () => {
      timers.delete(timer);
      cancel();
    };
  };
  const clock = {
    ...systemClock,
    setTimeout: tracked('setTimeout'),
    setInterval: tracked('setInterval'),
  };
  const flags = {
    'data-dir': temporaryDirectory(t),
    'listen-client-urls': FREE_URL,
    'listen-peer-urls': FREE_URL,
    'unsafe-no-fsync': true,
  };
  const { config, settle } = await settingsOf(flags, {});
  // The timers of a start are short: they show only if the stop comes soon enough.
  for (let round = 0; round < 5; round++) {
    const server = await startServer(config, { clock, logger: silentLogger, settle });
    assert.ok(timers.size > 0);
    await server.stop();
    assert.deepEqual(
      Array.from(timers, ({ stack }) => stack),
      [],
    );
  }
});

/** How a process stands, as far as servers could have a part in it. */
interface State {
  readonly openFiles: number;
  readonly resources: readonly string[];
  readonly listeners: number;
  readonly objects: number;
}

test('of servers that were started and stopped nothing is left', async (t) => {
  const program = `
    import { readdirSync } from 'node:fs';
    import { takeCensus } from '${CENSUS}';
    import { request } from 'node:http';
    const ask = (url, body) => new Promise((resolve, reject) => {
      request(url, { agent: false, method: body ? 'POST' : 'GET' }, (response) => {
        response.resume().on('end', resolve);
      }).on('error', reject).end(body);
    });
    const use = async () => {
      const etcd = await startServer();
      await ask(etcd.url + '/v3/kv/put', '{"key":"YQ==","value":"YQ=="}');
      await ask(etcd.url + '/metrics');
      await etcd.reset();
      await etcd.stop();
    };
    const fiveTimes = async (rounds) => {
      for (let round = 0; round < rounds; round++) await Promise.all(Array.from({ length: 5 }, use));
      // What is closed lets go of its memory a few turns later.
      for (let turn = 0; turn < 10; turn++) await new Promise((resolve) => setImmediate(resolve));
      return {
        openFiles: readdirSync('/proc/self/fd').length,
        resources: process.getActiveResourcesInfo().sort(),
        listeners: process.eventNames().reduce((sum, name) => sum + process.listenerCount(name), 0),
        objects: takeCensus().objects,
      };
    };
    console.log(JSON.stringify([await fiveTimes(1), await fiveTimes(${ROUNDS})]));
  `;
  const { output, files } = await run(t, program, ['--disable-warning=ExperimentalWarning']);
  const [early, late] = output as [State, State];
  assert.deepEqual({ ...late, objects: 0 }, { ...early, objects: 0 });
  // A server has thousands.
  const left = (late.objects - early.objects) / (5 * ROUNDS);
  t.diagnostic(`${left} objects a server`);
  assert.ok(left < 20, `each server left ${left} objects`);
  assert.deepEqual(files, []);
});
