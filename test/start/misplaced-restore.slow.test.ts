/** Restores that miss the directories of their member. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { findUnusedRestores } from '../../src/recovery/directory/neighbours.js';
import { nodeDisk } from '../../src/storage/disk.js';
import { runCommand, untilPrinted } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { type Member, startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';

const KVORUM = join(repositoryRoot, 'bin', 'kvorum');
const WARNING = /^warning: (.*) is a member's data directory/gm;

/** A member on `etcd/default` with the key `later`, and a snapshot without it. */
async function saved(context: TestContext, flagsOf = (_root: string): string[] => []) {
  const root = temporaryDirectory(context);
  const dataDirectory = join(root, 'etcd', 'default');
  const member = await startMember(context, { dataDirectory, flags: flagsOf(root) });
  const file = join(root, 'saved.db');
  const ask = (...words: string[]) =>
    runCommand(KVORUM, [`--endpoints=${member.clientUrl}`, ...words]);
  await ask('put', 'saved', '1');
  await ask('snapshot', 'save', file);
  await ask('put', 'later', '1');
  const restore = async (dataDir: string, flags = flagsFor(member.name, member.peerUrl)) => {
    const words = ['snapshot', 'restore', file, `--data-dir=${dataDir}`, ...flags];
    const result = await runCommand(join(repositoryRoot, 'bin', 'etcdutl'), words);
    return { ...result, warned: [...result.stderr.matchAll(WARNING)].map(([, path]) => path) };
  };
  const keys = async () => (await ask('get', '', '--prefix', '--keys-only')).stdout.trim();
  return { root, parent: join(root, 'etcd'), member, ask, restore, keys };
}

const flagsFor = (name: string, url: string): string[] => [
  `--name=${name}`,
  `--initial-cluster=${name}=${url}`,
  `--initial-advertise-peer-urls=${url}`,
];

const unusedFor = ({ dataDirectory: dataDir, name, peerUrl }: Member, isRestored = false) =>
  findUnusedRestores(
    { dataDir, name, isRestored, peerUrls: [peerUrl], otherPeerUrls: ['http://127.0.0.1:1'] },
    nodeDisk,
  );

test('the command and the member notice a restore in or beside the data directory', async (context) => {
  const { parent, member, ask, restore } = await saved(context);
  const { dataDirectory } = member;
  const misplaced = [
    [join(dataDirectory, 'default'), []],
    [join(parent, 'default.etcd'), []],
    [join(parent, 'restored'), undefined],
  ] as const;
  for (const [path, flags] of misplaced) {
    const { exitCode, warned } = await restore(path, flags && [...flags]);
    assert.deepEqual([exitCode, warned], [0, [dataDirectory]], path);
  }
  const paths = misplaced.map(([path]) => path);
  assert.deepEqual(await unusedFor(member), paths);
  await member.stop();
  await member.start();
  await untilPrinted(/restore_unused/, () => ask('status'));

  await member.stop();
  renameSync(join(dataDirectory, 'member'), join(dataDirectory, 'member.damaged-1'));
  mkdirSync(join(dataDirectory, 'member.part'));
  assert.equal((await restore(dataDirectory)).exitCode, 0);
  assert.deepEqual(await unusedFor(member, true), [], 'a later restore has found its place');
});

test('a member does not start empty below a restore, and the printed command lets it serve that', async (context) => {
  const { root, parent, member, restore, keys } = await saved(context);
  await member.stop();
  renameSync(join(member.dataDirectory, 'member'), join(member.dataDirectory, 'member.old'));
  const refused = await restore(parent);
  assert.deepEqual([refused.exitCode, refused.warned], [1, [member.dataDirectory]]);
  renameSync(member.dataDirectory, join(root, 'old'));
  assert.equal((await restore(parent)).exitCode, 0);
  await assert.rejects(member.start(), /etcd was restored for it/);
  const command = /or run: (mv [^;]*)/.exec(member.output)?.[1] ?? assert.fail();
  assert.equal((await runCommand('sh', ['-c', command])).exitCode, 0);
  await member.start();
  assert.equal(await keys(), 'saved');
});

test('the directories of other members cause no alarm', async (context) => {
  const { parent, member, restore } = await saved(context);
  for (const [name, port] of [
    ['fellow', 1],
    ['stranger', 2],
  ] as const) {
    const path = join(parent, `${name}.etcd`);
    assert.deepEqual((await restore(path, flagsFor(name, `http://127.0.0.1:${port}`))).warned, []);
  }
  const copy = join(parent, 'default.etcd');
  await restore(copy, []);
  await startMember(context, { dataDirectory: copy });
  assert.deepEqual(await unusedFor(member), []);
});

test('a restore in the place of data that was moved aside causes no warning', async (context) => {
  const { parent, member, restore } = await saved(context);
  const { dataDirectory } = member;
  await member.stop();
  renameSync(dataDirectory, `${dataDirectory}.bak`);
  assert.deepEqual((await restore(dataDirectory)).warned, []);

  renameSync(`${dataDirectory}.bak`, join(parent, 'before-1'));
  renameSync(join(dataDirectory, 'member'), join(dataDirectory, 'member.damaged-1'));
  assert.deepEqual((await restore(dataDirectory)).warned, []);
});

test('a member that serves the copy of a restore does not report the original', async (context) => {
  const { parent, member, ask, restore } = await saved(context, () => ['--snapshot-count=1']);
  const { dataDirectory } = member;
  const [original, later] = [join(parent, 'original'), join(parent, 'later')];
  await member.stop();
  rmSync(dataDirectory, { recursive: true });
  await restore(original);
  assert.equal((await runCommand('cp', ['-Rp', original, dataDirectory])).exitCode, 0);
  assert.deepEqual(await unusedFor(member, true), []);

  // A member keeps only its last few `.snap` files.
  const snap = join(dataDirectory, 'member', 'snap');
  const first = readdirSync(snap).find((name) => name.endsWith('.snap')) ?? assert.fail();
  await member.start();
  await ask('put', 'again', '1');
  await member.stop();
  rmSync(join(snap, first), { force: true });
  await setTimeout(1000);
  await restore(later);
  await member.start();
  await untilPrinted(/restore_unused/, () => ask('status'));
  assert.equal(/it is in (.*), but this member/.exec((await ask('status')).stdout)?.[1], later);
});

test('beside an old --wal-dir, the printed command lets the restored member start', async (context) => {
  const { member, restore, keys } = await saved(context, (root) => [
    `--wal-dir=${join(root, 'my log')}`,
  ]);
  await member.stop();
  rmSync(member.dataDirectory, { recursive: true });
  await restore(member.dataDirectory);
  await assert.rejects(member.start(), /the WAL of the restore is in \S+member\/wal/);
  const command = /start again: (mkdir [^;]*)/.exec(member.output)?.[1] ?? assert.fail();
  assert.equal((await runCommand('sh', ['-c', command])).exitCode, 0);
  await member.start();
  assert.equal(await keys(), 'saved');
});
