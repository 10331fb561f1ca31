/** The second promise: what an earlier commit has stored opens whole. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Timeline } from '../../src/base/timeline.js';
import { processTerminal, runEtcdctl } from '../../src/cli/etcdctl.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { type Member, startMember } from '../support/member.js';
import { repositoryRoot, testDataPath } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { COMMITS } from './project.js';
import { readStoreState, STORED_STATES, statesOf } from './store-state.js';

/** What the commit that wrote the data has answered: see test/data/promises/make.mjs. */
interface Recorded {
  readonly login: readonly string[];
  readonly compacted: number;
  readonly revision: number;
  readonly answers: Readonly<Record<string, unknown>>;
}

/** They name the member, or change with time. */
const VARYING = ['header', 'cluster_id', 'member_id', 'revision', 'raft_term', 'ttl'];

/** On a busy machine, a login takes longer than etcdctl waits by default. */
const PATIENCE = { ETCDCTL_DIAL_TIMEOUT: '60s', ETCDCTL_COMMAND_TIMEOUT: '60s' };

/** What etcdctl prints, errors included. It runs in this process: there are hundreds of calls. */
async function etcdctl(member: Member, login: readonly string[], line: string): Promise<string> {
  let output = '';
  const write = (text: string | Uint8Array): void => {
    output += Buffer.from(text).toString();
  };
  const terminal = Object.create(processTerminal(), {
    write: { value: write },
    writeError: { value: write },
    environment: { value: { ETCDCTL_ENDPOINTS: member.clientUrl, ...PATIENCE } },
  });
  await runEtcdctl([...login, ...line.split(' ')], terminal);
  return output;
}

async function assertAnswers(member: Member, { login, answers, compacted }: Recorded) {
  for (const [question, expected] of Object.entries(answers)) {
    const answer = JSON.parse(await etcdctl(member, login, `${question} -w json`));
    for (const name of VARYING) delete answer[name];
    assert.deepEqual(answer, expected, question);
  }
  assert.match(await etcdctl(member, login, `get / --rev=${compacted - 1}`), /has been compacted/);
  if (login.length === 0) return;
  const reader = ['--user=reader:letmein'];
  assert.equal(await etcdctl(member, reader, 'get /range/a'), '/range/a\nagain\n');
  assert.match(await etcdctl(member, reader, 'get /history'), /permission denied/);
}

/** Undefined if the directory is of a commit without timeline ids. */
function storedTimeline(dataDirectory: string): Timeline | undefined {
  const path = join(dataDirectory, 'member/timeline');
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')).timeline : undefined;
}

function timelineOf({ peerUrl }: Member): Promise<Timeline> {
  return waitUntil('a timeline id', async () => {
    const response = await fetch(`${peerUrl}/kvorum/standing`);
    const { timeline } = (await response.json()) as { timeline?: Timeline | null };
    return timeline?.id ? timeline : undefined;
  });
}

/** All answers are the same, also after a write and a restart. */
async function assertWhole(
  t: TestContext,
  dataDirectory: string,
  recorded: Recorded,
): Promise<void> {
  assert.ok(existsSync(join(dataDirectory, 'member')));
  const isOld = !existsSync(join(dataDirectory, 'member/backend/metadata'));
  const member = await startMember(t, { dataDirectory });
  await assertAnswers(member, recorded);
  assert.equal(member.output.includes('migrating the store'), isOld, member.output);
  const { header } = JSON.parse(await etcdctl(member, recorded.login, 'put new yes -w json'));
  assert.equal(header.revision, recorded.revision + 1);
  await member.stop();
  await member.start();
  await assertAnswers(member, recorded);
  assert.equal(await etcdctl(member, recorded.login, 'get new'), 'new\nyes\n');
}

/** Stored peer URLs are sockets in the working directory. */
function workIn(t: TestContext, dir: string): void {
  const before = process.cwd();
  process.chdir(dir);
  t.after(() => process.chdir(before));
}

/** The stored witness lets `a` serve alone; then `b` gets the write that it has missed. */
async function assertPair(t: TestContext, dir: string, recorded: Recorded): Promise<void> {
  workIn(t, dir);
  for (const name of ['a', 'b']) {
    const flags = [
      `--listen-peer-urls=unix://${name}:1`,
      `--witness-url=${pathToFileURL(join(dir, 'witness'))}`,
    ];
    const member = await startMember(t, { name, dataDirectory: join(dir, name), flags });
    assert.equal(await etcdctl(member, recorded.login, 'get alone'), 'alone\nyes\n');
    await assertAnswers(member, recorded);
  }
}

/** Both start with the flags of their move, which is not made again. Then they move once more. */
async function assertMoved(t: TestContext, dir: string, recorded: Recorded): Promise<void> {
  workIn(t, dir);
  for (const port of [2, 3]) {
    const start = (name: string): Promise<Member> => {
      const flags = [
        `--listen-peer-urls=unix://${name}:${port}`,
        `--initial-advertise-peer-urls=unix://${name}:${port}`,
        '--initial-cluster=a=unix://a:1,b=unix://b:1',
        `--new-addresses=a=unix://a:${port},b=unix://b:${port}`,
      ];
      return startMember(t, { name, dataDirectory: join(dir, name), flags });
    };
    const members = await Promise.all(['a', 'b'].map(start));
    for (const member of members) {
      assert.equal(member.output.includes('"plan":"move"'), port === 3, member.output);
      assert.equal(await etcdctl(member, recorded.login, 'get moved'), 'moved\nyes\n');
      await assertAnswers(member, recorded);
    }
    await Promise.all(members.map((member) => member.kill()));
  }
}

/** `a` refuses each start until its operator runs the command in the message. Then both serve their own data. */
async function assertYielded(t: TestContext, dir: string, recorded: Recorded): Promise<void> {
  workIn(t, dir);
  const start = (name: string): Promise<Member> => {
    const flags = [`--listen-peer-urls=unix://${name}:1`];
    return startMember(t, { name, dataDirectory: join(dir, name), flags });
  };
  const mark = join(dir, 'a/member/removed');
  const reason = readFileSync(mark, 'utf8').trim();
  assert.match(reason, /restore/);
  for (let count = 0; count < 2; count++) {
    await assert.rejects(start('a'), ({ message }: Error) =>
      ['ended with code 1', reason, `rm ${mark}`].every((words) => message.includes(words)),
    );
  }
  execFileSync('rm', [mark]);
  for (const member of await Promise.all(['a', 'b'].map(start))) {
    assert.equal(await etcdctl(member, recorded.login, 'get yielded'), 'yielded\nyes\n');
    await assertAnswers(member, recorded);
  }
}

/** A new cluster gets the keys and values; their revisions and leases are its own. */
async function assertImported(t: TestContext, file: string, { answers }: Recorded): Promise<void> {
  const member = await startMember(t);
  const args = ['import', file, '--ended-leases=permanent', `--endpoints=${member.clientUrl}`];
  const { exitCode, stderr } = await runCommand(join(repositoryRoot, 'bin', 'kvorum'), args);
  assert.equal(exitCode, 0, stderr);
  const pairsOf = (answer: unknown): string[][] =>
    (answer as { kvs: { key: string; value: string }[] }).kvs.map(({ key, value }) => [key, value]);
  const imported = JSON.parse(await etcdctl(member, [], 'get / --prefix -w json'));
  assert.deepEqual(pairsOf(imported), pairsOf(answers['get / --prefix']));
}

/** The directory is whole as it is, in a salvage, and when a defragmentation has done the work that was left. */
async function assertFinished(t: TestContext, dir: string, recorded: Recorded): Promise<void> {
  await etcdutl('snapshot', 'salvage', `${dir}.db`, `--data-dir=${join(dir, 'member/backend')}`);
  await etcdutl('snapshot', 'restore', `${dir}.db`, `--data-dir=${dir}-salvaged`);
  await assertAnswers(await startMember(t, { dataDirectory: `${dir}-salvaged` }), recorded);
  const member = await startMember(t, { dataDirectory: dir });
  await assertAnswers(member, recorded);
  assert.doesNotMatch(member.output, /migrating the store/);
  assert.match(await etcdctl(member, recorded.login, 'defrag'), /^Finished defragmenting/);
  await waitUntil(
    () => `the end of the defragmentation:\n${member.output}`,
    () => member.output.includes('finished defragment'),
  );
  await member.stop();
  const { hasOldMetadata, hasFiller } = await readStoreState(t, dir);
  assert.deepEqual({ hasOldMetadata, hasFiller }, { hasOldMetadata: false, hasFiller: false });
  await assertWhole(t, dir, recorded);
}

async function etcdutl(...args: string[]): Promise<void> {
  const { exitCode, stderr } = await runCommand(join(repositoryRoot, 'bin', 'etcdutl'), args);
  assert.equal(exitCode, 0, stderr);
}

for (const commit of COMMITS) {
  test(`what ${commit} has stored opens whole`, async (t) => {
    const dir = temporaryDirectory(t);
    const at = (name: string): string => join(dir, name);
    execFileSync('tar', ['-xzf', testDataPath('promises', commit, 'data.tar.gz'), '-C', dir]);
    const recorded: Recorded = JSON.parse(readFileSync(at('answers.json'), 'utf8'));
    assert.ok(Object.keys(recorded.answers).length > 15);
    // The starts below change these files.
    const timelineId = storedTimeline(at('stopped'))?.id;
    const restoredHash = storedTimeline(at('pair/a'))?.restoredHash;
    const hasPurgeMark = existsSync(at('defragmented/member/backend/PURGES'));

    await t.test('the store of a member without its log', async (t) => {
      await etcdutl(
        'snapshot',
        'salvage',
        at('salvaged.db'),
        `--data-dir=${at('stopped/member/backend')}`,
      );
      await etcdutl('snapshot', 'restore', at('salvaged.db'), `--data-dir=${at('salvaged')}`);
      await assertWhole(t, at('salvaged'), recorded);
    });
    for (const name of ['stopped', 'killed']) {
      await t.test(`the directory of a ${name} member`, (t) => assertWhole(t, at(name), recorded));
    }
    await t.test('the snapshot', async (t) => {
      await etcdutl('snapshot', 'restore', at('snapshot.db'), `--data-dir=${at('of-snapshot')}`);
      await assertWhole(t, at('of-snapshot'), recorded);
    });
    // The first commit has no continuous backups.
    if (commit === COMMITS[0]) return;
    await t.test('the encrypted backup', async (t) => {
      await etcdutl(
        'backup',
        'restore',
        pathToFileURL(at('backup')).href,
        '--bump-revision=0',
        `--backup-encryption-key-file=${at('backup.key')}`,
        `--data-dir=${at('of-backup')}`,
      );
      await assertWhole(t, at('of-backup'), recorded);
    });
    // The second has neither standbys nor witnesses.
    if (commit === COMMITS[1]) return;
    await t.test('the directory of a standby, which catches up and is promoted', async (t) => {
      await etcdutl(
        'backup',
        'promote',
        pathToFileURL(at('backup')).href,
        '--bump-revision=0',
        `--backup-encryption-key-file=${at('backup.key')}`,
        `--data-dir=${at('standby')}`,
      );
      await assertWhole(t, at('standby'), recorded);
    });
    await t.test('two members and their witness', (t) => assertPair(t, at('pair'), recorded));
    // The third has neither moves nor export files.
    if (commit === COMMITS[2]) return;
    await t.test('two members that have moved', (t) => assertMoved(t, at('moved'), recorded));
    await t.test('the export file', (t) => assertImported(t, at('export.jsonl'), recorded));
    // The fourth has data format 2, which leaves no work for later.
    if (commit === COMMITS[3]) return;
    for (const name of statesOf(commit)) {
      const { title, state } = STORED_STATES[name];
      await t.test(title, async (t) => {
        assert.deepEqual(await readStoreState(t, at(name)), state);
        await assertFinished(t, at(name), JSON.parse(readFileSync(at(`${name}.json`), 'utf8')));
      });
    }
    // The fifth has neither timeline ids nor traces of purges.
    if (commit === COMMITS[4]) return;
    assert.ok(timelineId && hasPurgeMark);
    await t.test('a member keeps its timeline, and a restore descends from it', async (t) => {
      const timelineIn = async (name: string): Promise<Timeline> => {
        const member = await startMember(t, { dataDirectory: at(name) });
        return timelineOf(member).finally(() => member.kill());
      };
      for (const name of ['stopped', 'killed']) {
        assert.equal((await timelineIn(name)).id, timelineId, name);
      }
      for (const name of ['of-snapshot', 'of-backup']) {
        assert.deepEqual((await timelineIn(name)).ancestors, [timelineId], name);
      }
    });
    // After the sixth, nobody yields to a restore, and a restore records a hash.
    if (commit === 'cf445dfd') {
      await t.test('a member that has yielded to a restore stays stopped', (t) =>
        assertYielded(t, at('yielded'), recorded),
      );
    } else {
      assert.ok(restoredHash);
      assert.equal(storedTimeline(at('pair/a'))?.restoredHash, restoredHash);
    }
  });
}
