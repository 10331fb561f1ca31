/** A restored directory takes the place of a member's own, while its process still runs. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { layoutOf } from '../../src/base/layout.js';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { SyncMark, syncMarkPath } from '../../src/storage/wal/sync-mark.js';
import { connect, etcdutl } from '../backup/saved.js';
import { CleanupList } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, startMember } from '../support/member.js';
import { waitUntil } from '../support/wait.js';
import { memberOn } from './support/members.js';
import { refusalOf, startOutcome } from './support/start-outcome.js';

const NOTICED = "another program has moved, deleted or replaced this member's files";
const MEGABYTE = 'x'.repeat(1 << 20);

const suite = new CleanupList();
after(() => suite.run());
/** A data directory that has been restored from a snapshot in which `key` is `saved`. */
const RESTORED = join(temporaryDirectory(suite), 'data');

before(async () => {
  const member = await startMember(suite);
  const client = connect(suite, member);
  await client.put('key', 'saved');
  const parts = await client.collect(Maintenance.methods.snapshot, {});
  await member.kill();
  fs.writeFileSync(`${RESTORED}.db`, Buffer.concat(parts.map(({ blob }) => blob)));
  const result = await etcdutl('snapshot', 'restore', `${RESTORED}.db`, `--data-dir=${RESTORED}`);
  assert.equal(result.exitCode, 0, result.stderr);
});

/** A running member in `live`, and a restored one in `restored`. Both have `data`, and perhaps `wal`. */
async function setUp(t: TestContext, { hasWalDir = false } = {}) {
  const root = temporaryDirectory(t);
  const at = (...names: string[]): string => join(root, ...names);
  const walFlags = hasWalDir ? [`--wal-dir=${at('live', 'wal')}`] : [];
  const member = await startMember(t, {
    dataDirectory: at('live', 'data'),
    flags: ['--snapshot-count=10', '--max-wals=1', ...walFlags],
    keptOutputLines: 10_000,
  });
  const client = connect(t, member);
  await client.put('key', 'a mistake');
  fs.cpSync(RESTORED, at('restored', 'data'), { recursive: true });
  if (hasWalDir) fs.renameSync(at('restored', 'data/member/wal'), at('restored', 'wal'));
  return { member, client, at };
}

/** Every name below a directory, with the hash of each file. */
function contentOf(directory: string): string[] {
  const names = fs.readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.sort().map((name) => {
    const path = join(directory, name);
    if (fs.statSync(path).isDirectory()) return name;
    return `${name} ${createHash('md5').update(fs.readFileSync(path)).digest('hex')}`;
  });
}

/** Makes the member write snapshots, tables, checkpoints and links; with 64 MB, it also cuts and purges its WAL. */
async function work(client: EtcdClient, megabytes: number): Promise<void> {
  for (let count = 0; count < megabytes; count++) await client.put(`large${count % 4}`, MEGABYTE);
  for (let count = 0; count < 25; count++) await client.put('key', 'late');
  await client.call(KV.methods.compact, {
    revision: await client.put('key', 'last'),
    physical: true,
  });
  await client.call(Maintenance.methods.defragment, {});
  await client.collect(Maintenance.methods.snapshot, {});
}

async function servedValue(member: Member): Promise<string | undefined> {
  await member.start();
  const client = new EtcdClient(member.clientAddress);
  return (await client.get('key').finally(() => client.close()))?.value.toString();
}

for (const [name, parts, megabytes] of [
  ['member', ['data/member'], 70],
  ['the data directory', ['data'], 10],
  ['member and --wal-dir', ['wal', 'data/member'], 10],
] as const) {
  test(`after a rename of ${name}, the old process goes on in its own files`, async (t) => {
    const hasWalDir = parts.length > 1;
    const { member, client, at } = await setUp(t, { hasWalDir });
    const restored = contentOf(at('restored'));
    for (const part of parts) {
      fs.mkdirSync(dirname(at('old', part)), { recursive: true });
      fs.renameSync(at('live', part), at('old', part));
      fs.renameSync(at('restored', part), at('live', part));
    }
    // Roots with an alias are compared at most once in 100 ms.
    await delay(110);
    await work(client, megabytes);
    await member.stop();
    assert.doesNotMatch(member.output, /"level":"(?:error|fatal)"/);
    assert.deepEqual(contentOf(at('live')), restored);
    assert.equal(member.output.split(NOTICED).length, 2, member.output);
    assert.equal(await servedValue(member), 'saved');
    const flags = hasWalDir ? [`--wal-dir=${at('old', 'wal')}`] : [];
    assert.equal(await servedValue(await memberOn(t, at('old', 'data'), flags)), 'last');
  });
}

const remove = (path: string): void => fs.rmSync(path, { recursive: true });
const entriesOf = (directory: string): string[] =>
  fs.readdirSync(directory).map((name) => join(directory, name));

/** Ways to make space in `live` for a copy. All but the first keep some directories. */
const CLEARINGS: Record<string, (live: string, old: string) => void> = {
  'deleting the directories': (live) => entriesOf(live).forEach(remove),
  'emptying member and --wal-dir': (live) =>
    [...entriesOf(join(live, 'wal')), ...entriesOf(join(live, 'data/member'))].forEach(remove),
  'moving the content of member and --wal-dir'(live, old) {
    fs.mkdirSync(old);
    const paths = [...entriesOf(join(live, 'wal')), ...entriesOf(join(live, 'data/member'))];
    for (const [number, path] of paths.entries()) fs.renameSync(path, join(old, String(number)));
  },
};

for (const [name, clear] of Object.entries(CLEARINGS)) {
  for (const isIdle of [false, true]) {
    const which = isIdle ? 'an idle' : 'a busy';
    test(`after ${name}, ${which} old process leaves a copy alone`, async (t) => {
      const { member, client, at } = await setUp(t, { hasWalDir: true });
      member.signal('SIGSTOP');
      clear(at('live'), at('old'));
      fs.cpSync(at('restored'), at('live'), { recursive: true });
      member.signal('SIGCONT');
      if (!isIdle) await assert.rejects(work(client, 10));
      await member.stop();
      assert.deepEqual(contentOf(at('live')), contentOf(at('restored')));
      assert.doesNotMatch(member.output, /\/proc\/self/);
      assert.equal(await servedValue(member), 'saved');
    });
  }
}

test('a member that finds damage in its moved store does not repair the restored one', async (t) => {
  const { member, client, at } = await setUp(t);
  await client.put('large', MEGABYTE);
  await client.call(Maintenance.methods.defragment, {});
  const restored = contentOf(at('restored'));
  fs.renameSync(at('live'), at('old'));
  fs.renameSync(at('restored'), at('live'));
  const tables = entriesOf(layoutOf(at('old', 'data')).backendPath).filter((path) =>
    path.endsWith('.ldb'),
  );
  for (const table of tables) fs.writeFileSync(table, 'damage', { flag: 'r+' });
  await assert.rejects(client.call(Maintenance.methods.defragment, {}));
  await waitUntil('the end of the member', () => !member.isRunning);
  assert.match(await refusalOf(member), /another program has replaced .*live/);
  assert.deepEqual(contentOf(at('live')), restored);
});

test('a sync mark that the replaced member has written into a restored directory is removed', async (t) => {
  const dataDir = join(temporaryDirectory(t), 'data');
  fs.cpSync(RESTORED, dataDir, { recursive: true });
  fs.writeFileSync(syncMarkPath(layoutOf(dataDir).walDirectory), new SyncMark(3, 4096).encode());
  const member = await memberOn(t, dataDir);
  assert.equal(await servedValue(member), 'saved');
  assert.match(member.output, /removed the sync mark of another WAL/);
});

test('a member that has run since its restore keeps its sync mark', async (t) => {
  const dataDir = join(temporaryDirectory(t), 'data');
  fs.cpSync(RESTORED, dataDir, { recursive: true });
  const member = await memberOn(t, dataDir);
  await member.start();
  await member.kill();
  // The WAL loses exactly what this start has added.
  fs.cpSync(layoutOf(RESTORED).walDirectory, layoutOf(dataDir).walDirectory, { recursive: true });
  assert.match(JSON.stringify(await startOutcome(member)), /the end of the WAL is missing/);
});
