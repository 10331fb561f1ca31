import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { chainsOf, openStorage, readCatalog, readKey } from '../../src/backup/index.js';
import { systemClock } from '../../src/base/clock.js';
import type { Cleanup } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { waitUntil } from '../support/wait.js';

const readyTimeoutMs = 120_000;

/** Lets a new cluster save these keys. Returns its id, and the time of each write in the backup. */
async function save(t: Cleanup, url: string, keys: readonly string[], keyFile = '') {
  const flags = [`--backup-url=${url}`, `--backup-encryption-key-file=${keyFile}`];
  const member = await startMember(t, { name: `saves-${keys[0]}`, flags, readyTimeoutMs });
  const client = new EtcdClient(member.clientAddress);
  const place = await openStorage(url, {}, keyFile === '' ? undefined : await readKey(keyFile));
  const cluster = (await client.range('')).header?.clusterId.toString(16) ?? '';
  const times: string[] = [];
  for (const key of keys) {
    const revision = await client.put(key, '');
    await waitUntil('the backup', async () => {
      const chains = (await readCatalog(place, systemClock, cluster)).flatMap(chainsOf);
      const saved = chains.find(({ end }) => end.revision >= revision);
      if (saved !== undefined) times.push(new Date(saved.end.unixMs).toISOString());
      return saved !== undefined;
    });
  }
  client.close();
  await member.kill();
  return { cluster, times };
}

/** The keys of a new cluster that is started with these flags. */
async function keysAfter(t: Cleanup, url: string, ...more: readonly string[]): Promise<string[]> {
  const flags = [`--initial-restore-url=${url}`, ...more];
  const member = await startMember(t, { flags, readyTimeoutMs });
  const client = new EtcdClient(member.clientAddress);
  const { kvs } = await client.range('');
  client.close();
  await member.kill();
  return kvs.map(({ key }) => key.toString());
}

test('a first start restores the chosen time and cluster', async (t) => {
  const url = `file://${temporaryDirectory(t)}`;
  const { times } = await save(t, url, ['a', 'b']);
  assert.deepEqual(await keysAfter(t, url), ['a', 'b']);
  assert.deepEqual(await keysAfter(t, url, `--initial-restore-at=${times[0]}`), ['a']);
  const { cluster } = await save(t, url, ['x']);
  await assert.rejects(keysAfter(t, url), /set --initial-restore-cluster to one of/);
  assert.deepEqual(await keysAfter(t, url, `--initial-restore-cluster=${cluster}`), ['x']);
});

test('a backup that cannot be read is not taken for none', async (t) => {
  const directory = temporaryDirectory(t);
  const url = `file://${directory}`;
  const keyFile = join(temporaryDirectory(t), 'key');
  writeFileSync(keyFile, randomBytes(32).toString('hex'));
  await save(t, url, ['a'], keyFile);
  const optional = '--initial-restore-optional';
  await assert.rejects(keysAfter(t, url, optional), /setting of --backup-encryption-key-file/);
  await assert.rejects(keysAfter(t, `${url}/unmounted`, optional), /does not exist/);
});

test('a member that finds no backup says that it begins empty', async (t) => {
  const url = `file://${temporaryDirectory(t)}`;
  const flags = [`--initial-restore-url=${url}`, '--initial-restore-optional'];
  const { output } = await startMember(t, { flags, readyTimeoutMs });
  const warnings = output.split('\n').filter((line) => line.includes('begins empty'));
  assert.equal(warnings.length, 1, output);
  assert.ok(warnings[0]?.includes(url));
});

test('a directory with files that may hold data is not taken for empty', async (t) => {
  const directory = temporaryDirectory(t);
  const start = () => keysAfter(t, `file://${directory}`, '--initial-restore-optional');
  for (const name of ['lost+found', 'daily']) mkdirSync(join(directory, name));
  for (const name of ['lost+found/#12', '.DS_Store']) writeFileSync(join(directory, name), '\0');
  writeFileSync(join(directory, 'README'), 'Backups of etcd.\n');
  writeFileSync(join(directory, 'witness.000000000000001'), '{}');
  const others = { 'daily/etcd.db.gz': gzipSync('etcd'), export: '{"kvorum_export":1}\n' };
  for (const [name, content] of Object.entries(others)) {
    writeFileSync(join(directory, name), content);
    await assert.rejects(start(), new RegExp(`other files, such as ${name}`));
    rmSync(join(directory, name));
  }
  assert.deepEqual(await start(), []);
});
