/** What other programs, and scripts that were written for etcd, find at `member/snap/db`. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readFileSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { checkMigration, forgetEtcd } from '../../../src/recovery/migration/index.js';
import { isMarker } from '../../../src/server/member-marker.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { etcdutl } from '../../backup/saved.js';
import { closeMember, openMember } from '../../server/snapshots/support.js';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { startMember } from '../../support/member.js';
import { oracleServer } from '../../support/programs.js';
import { until } from '../../support/wait.js';
import { unpackRecorded } from './support.js';

const TOOLS = { disk: nodeDisk, clock: systemClock, logger: silentLogger };
const databaseIn = (dataDir: string): string => join(dataDir, 'member', 'snap', 'db');
const newPath = (t: TestContext): string => join(temporaryDirectory(t), 'new');
const restore = (file: string, target: string) =>
  etcdutl('snapshot', 'restore', file, '--skip-hash-check', `--data-dir=${target}`);

test('a member has the file, and no etcd starts or restores from it', async (t) => {
  const program = oracleServer() ?? assert.fail('etcd is not on PATH (package etcd-server)');
  const member = await startMember(t);
  const { dataDirectory } = member;
  const path = databaseIn(dataDirectory);
  assert.ok(await isMarker(path, nodeDisk));
  await member.stop();
  await assert.rejects(startMember(t, { program, dataDirectory }), /invalid database/);
  const stock = await runCommand(join(dirname(program.command), 'etcdctl'), [
    'snapshot',
    'restore',
    path,
    '--skip-hash-check',
    `--data-dir=${newPath(t)}`,
  ]);
  assert.notEqual(stock.exitCode, 0);
  const target = newPath(t);
  const copy = newPath(t);
  cpSync(path, copy);
  const own = await restore(copy, target);
  assert.equal(own.exitCode, 1);
  assert.match(own.stderr, /only marks a member of kvorum.*etcdutl snapshot salvage/);
  assert.ok(!existsSync(target));
  const check = checkMigration({ dataDir: dataDirectory, walDir: '' }, TOOLS);
  await assert.rejects(check, /contains no data of etcd/);
  await member.start();
  assert.doesNotMatch(member.output, /database of (an )?etcd/);
});

test('the database of an etcd is refused after a take-over, but a copy is restored', async (t) => {
  const dataDir = newPath(t);
  unpackRecorded('3.7.1', dataDir);
  const path = databaseIn(dataDir);
  assert.equal((await etcdutl('snapshot', 'status', path)).exitCode, 0);
  const salvaged = await etcdutl('snapshot', 'salvage', newPath(t), `--data-dir=${dataDir}`);
  assert.match(salvaged.stdout, /holds all of revision \d\d+\n$/);
  await closeMember(await openMember(dataDir));
  const [copy, target] = [newPath(t), newPath(t)];
  for (const refused of [
    await etcdutl('snapshot', 'status', path),
    await etcdutl('hashkv', path),
  ]) {
    assert.equal(refused.exitCode, 1);
    assert.match(refused.stderr, /lacks what kvorum has written since/);
  }
  cpSync(path, copy);
  assert.equal((await restore(copy, target)).exitCode, 0);
  assert.ok(await isMarker(databaseIn(target), nodeDisk));
});

test('when the WAL is truncated, the marker takes the place of that database', async (t) => {
  const dataDir = newPath(t);
  unpackRecorded('3.7.1', dataDir);
  const path = databaseIn(dataDir);
  const aside = `${path}.etcd`;
  const before = readFileSync(path);
  const member = await startMember(t, { dataDirectory: dataDir, flags: ['--snapshot-count=5'] });
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  for (let count = 0; count < 10; count++) await client.put('key', 'value');
  await until(() => existsSync(aside) && existsSync(path) && /saved snapshot/.test(member.output));
  await member.stop();
  assert.ok(await isMarker(path, nodeDisk));
  // As after a crash before it was set aside.
  renameSync(aside, path);
  await closeMember(await openMember(dataDir));
  assert.ok(await isMarker(path, nodeDisk));
  assert.ok(readFileSync(aside).equals(before));
  assert.equal((await forgetEtcd({ dataDir, walDir: '' }, TOOLS)).path, aside);
  assert.deepEqual([existsSync(aside), existsSync(path)], [false, true]);
});
