/** What a developer does on Windows in a project that has the package. main.ts makes it, and runs this there. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { before, type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { examplesOf } from '../../docs/examples.js';
import { assertPrinted, readmeCommands } from '../../docs/readme.js';
import { RunningCommand, runCommand } from '../../support/command.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { type Member, type MemberOptions, preloading, startMember } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { programAt } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';
import { waitUntil } from '../../support/wait.js';

const NPM = join(dirname(process.execPath), 'node_modules/npm/bin/npm-cli.js');
/** Wine is slow with thousands of small files. */
const TIMEOUT_MS = 300_000;

const project = process.cwd();
const installed = join(project, 'node_modules', 'kvorum');
/** ASCII, unlike the project's path: only there does LevelDB open its `LOG`. */
const TEMP = join(dirname(project), 'temporary files');
const environment = { TEMP, ETCDCTL_DIAL_TIMEOUT: '60s', ETCDCTL_COMMAND_TIMEOUT: '60s' };

/** Resolves to the output of a command that must succeed. */
async function run(command: string, args: readonly string[], cwd = project) {
  const result = await runCommand(command, args, { cwd, environment, timeoutMs: TIMEOUT_MS });
  assert.equal(result.exitCode, 0, `${args.join(' ')}\n${result.stdout}${result.stderr}`);
  return result;
}

const kvorum = async (...args: string[]) =>
  (await run('node', [join(installed, 'bin/kvorum'), ...args])).stdout;
const ask = (member: Member, line: string) =>
  kvorum(...line.split(' '), `--endpoints=${member.clientUrl}`);

const start = (t: TestContext, name: string, options: MemberOptions = {}) =>
  startMember(t, {
    program: programAt(join(installed, 'bin/etcd')),
    name,
    dataDirectory: join(project, name),
    keptOutputLines: 10_000,
    ...options,
  });

async function fill(member: Member, count: number, valueBytes: number): Promise<void> {
  const client = new EtcdClient(member.clientAddress);
  for (let index = 0; index < count; index++) await client.put('filler', 'x'.repeat(valueBytes));
  client.close();
}

function assertUntroubled({ output, dataDirectory }: Member): void {
  assert.doesNotMatch(output, /"level":"(?:error|fatal)"|"warn".*"backend:|EBUSY|EPERM|EACCES/);
  const paths = readdirSync(dataDirectory, { recursive: true }).join('\n');
  assert.doesNotMatch(paths, /frozen-|held-logs|\.replaced/);
}

const untilNothingIsLeft = () =>
  waitUntil('the removal of the temporary directories', () =>
    readdirSync(TEMP).every((name) => !name.startsWith('kvorum-')),
  );

before(() => {
  assert.equal(process.platform, 'win32');
  mkdirSync(TEMP, { recursive: true });
  // There is no registry here, so the examples get the client of this repository.
  const client = join(project, 'node_modules', 'etcd3');
  const source = JSON.stringify(join(repositoryRoot, 'node_modules', 'etcd3'));
  mkdirSync(client);
  writeFileSync(join(client, 'index.js'), `exports.Etcd3 = require(${source}).Etcd3;`);
});

test("the README's commands, with the programs built", async (t) => {
  // An end of npm would not take the server along, so the server ends with its input.
  const ending = preloading(
    `if (process.argv[1].endsWith('kvorum')) process.stdin.resume().on('end', process.exit)`,
  );
  const server = new RunningCommand('node', [NPM, 'start', '--ignore-scripts'], ending, installed);
  t.after(() => server.write('', true));
  await server.waitForError('ready to serve client requests', TIMEOUT_MS);
  for (const step of readmeCommands().steps) {
    assertPrinted(step, (await run('node', step.command.split(' '), installed)).stdout);
  }
  assert.ok(existsSync(join(installed, 'default.etcd', 'member')));
});

test("npm's commands start without a POSIX shell", async () => {
  await run('node', [NPM, 'rebuild', 'kvorum', '--offline', '--ignore-scripts']);
  const bin = join(project, 'node_modules', '.bin');
  for (const [name, word] of Object.entries({
    kvorum: 'version',
    etcd: '--version',
    etcdutl: 'version',
  })) {
    // Wine's cmd stops at the jump with which npm avoids a question at Ctrl-C.
    const script = join(bin, `${name}.cmd`);
    writeFileSync(script, readFileSync(script, 'utf8').replace(/^endLocal .*%COMSPEC% & /m, ''));
    const { stdout } = await run('cmd', ['/c', `${name}.cmd`, word], bin);
    assert.match(stdout, new RegExp(`^${name} (?:version: )?\\d`, 'i'));
  }
});

test("the library's examples, which leave nothing behind", async (t) => {
  const examples = examplesOf(readFileSync(join(repositoryRoot, 'docs/library.md'), 'utf8'));
  for (const { file } of examples) if (file) writeFileSync(join(project, file.name), file.text);
  const steps = examples
    .flatMap(({ steps }) => steps)
    .filter(({ command }) => command.startsWith('node '));
  assert.ok(steps.length >= 3);
  for (const step of steps) {
    const args = step.command.split(' ').slice(1);
    if (args.at(-1) === '&') {
      const running = new RunningCommand('node', args.slice(0, -1), environment, project);
      t.after(() => running.signal('SIGKILL'));
      await running.waitForOutput('\n');
      assertPrinted(step, running.output);
    } else assertPrinted(step, (await run('node', args)).stdout);
  }
  await untilNothingIsLeft();
});

const PROGRAMS = {
  'a server that is stopped and started again': `
    // LevelDB writes its LOG only for the relative path, which is ASCII.
    for (const dataDir of ['kept', 'kept', process.cwd() + '/kept']) {
      await (await startServer({ dataDir, log: 'warn' })).stop();
    }`,
  'servers that end with process.exit()': `
    await (await startServer()).stop();
    await startServer();
    await startCluster({ members: 1 });
    process.exit();`,
  'a server that is stopped beside a child process': `
    const etcd = await startServer();
    const child = (await import('node:child_process')).spawn(process.execPath);
    await etcd.stop();
    child.stdin.end();`,
  'a cluster that fails over': `
    const cluster = await startCluster();
    await (await cluster.leader()).stop();
    await cluster.leader();
    await cluster.reset();
    await cluster.stop();`,
};
for (const [title, text] of Object.entries(PROGRAMS)) {
  test(`the library: ${title}`, async () => {
    const program = `import { startCluster, startServer } from 'kvorum'; ${text}`;
    writeFileSync(join(project, 'program.mjs'), program);
    assert.doesNotMatch((await run('node', ['program.mjs'])).stderr, /backend|error/i);
    await untilNothingIsLeft();
  });
}

test('a member keeps its data through a new WAL file, a kill and a second start beside it', async (t) => {
  const member = await start(t, 'killed', { flags: ['--snapshot-count=20', '--max-wals=1'] });
  await ask(member, 'put greeting hello');
  await fill(member, 80, 1e6);
  await assert.rejects(start(t, 'killed'), /in use|another process/);
  await member.kill();
  await member.start();
  assert.equal(await ask(member, 'get greeting'), 'greeting\nhello\n');
  assert.match(await ask(member, 'get filler --keys-only -w fields'), /"Version" : 80\n/);
  assertUntroubled(member);
});

test('a snapshot, a backup and an export are restored, and keep no space', async (t) => {
  const backup = pathToFileURL(join(project, 'backup'));
  mkdirSync(backup);
  const member = await start(t, 'saved', { flags: [`--backup-url=${backup}`] });
  await ask(member, 'put greeting hello');
  await fill(member, 3, 1e6);
  // The second one replaces a file.
  for (const _ of [1, 2]) await ask(member, 'snapshot save saved.db');
  for (const line of ['del filler', 'compaction --physical 6', 'defrag']) await ask(member, line);
  writeFileSync(join(project, 'saved.jsonl'), await ask(member, 'export --prefix g'));
  await waitUntil('the backup', async () =>
    (await kvorum('backup', 'verify', backup.href, '--restore')).includes('restored revision 6'),
  );
  await member.kill();
  assertUntroubled(member);

  await kvorum('defrag', '--data-dir=saved');
  await kvorum('snapshot', 'restore', 'saved.db', '--data-dir=of-snapshot');
  await kvorum('backup', 'restore', backup.href, '--data-dir=of-backup');
  for (const name of ['saved', 'of-snapshot', 'of-backup', 'of-export']) {
    const restored = await start(t, name);
    if (name === 'of-export') await ask(restored, 'import saved.jsonl');
    assert.equal(await ask(restored, 'get greeting'), 'greeting\nhello\n', name);
    await restored.kill();
    assertUntroubled(restored);
  }
  await untilNothingIsLeft();
});

test("a new member replaces its store with the leader's snapshot", async (t) => {
  const leader = await start(t, 'leader', {
    flags: ['--snapshot-count=10', '--snapshot-catchup-entries=5'],
  });
  await ask(leader, 'put greeting hello');
  await fill(leader, 50, 100);
  const [peerPort = 0] = await freePorts(1);
  const peerUrl = `http://127.0.0.1:${peerPort}`;
  await ask(leader, `member add joiner --learner --peer-urls=${peerUrl}`);
  const flags = [
    `--initial-cluster=leader=${leader.peerUrl},joiner=${peerUrl}`,
    '--initial-cluster-state=existing',
  ];
  const joiner = await start(t, 'joiner', { peerPort, flags });
  assert.equal(await ask(joiner, 'get greeting --consistency=s'), 'greeting\nhello\n');
  assert.match(joiner.output, /applied snapshot/);
  for (const member of [leader, joiner]) assertUntroubled(member);
});
