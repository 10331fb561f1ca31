/** What other programs, and scripts that were written for etcd, find at `member/snap/db`. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { checkMigration } from '../../../src/recovery/migration/index.js';
import { isMarker } from '../../../src/server/member-marker.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { refusesLock } from '../../../src/storage/file-locks.js';
import { listSegments } from '../../../src/storage/wal/index.js';
import { etcdutl } from '../../backup/saved.js';
import { closeMember, openMember } from '../../server/snapshots/support.js';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { startMember } from '../../support/member.js';
import { oracleServer } from '../../support/programs.js';
import { filesOf, unpackRecorded } from './support.js';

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

test('once a member is open, neither that database nor a copy of the file is taken for its data', async (t) => {
  const dataDir = newPath(t);
  unpackRecorded('3.7.1', dataDir);
  const path = databaseIn(dataDir);
  const aside = `${path}.etcd`;
  const before = readFileSync(path);
  assert.equal((await etcdutl('snapshot', 'status', path)).exitCode, 0);
  const salvaged = await etcdutl('snapshot', 'salvage', newPath(t), `--data-dir=${dataDir}`);
  assert.match(salvaged.stdout, /holds all of revision \d\d+\n$/);
  await closeMember(await openMember(dataDir));
  assert.ok(readFileSync(aside).equals(before));
  const [copy, target] = [newPath(t), newPath(t)];
  cpSync(path, copy);
  assert.match((await restore(copy, target)).stderr, /only marks a member of kvorum/);
  for (const refused of [await restore(aside, target), await etcdutl('hashkv', aside)]) {
    assert.equal(refused.exitCode, 1);
    assert.match(refused.stderr, /lacks what kvorum has written since/);
  }
  // The message says how to get the state before the switch on purpose.
  cpSync(aside, copy);
  assert.equal((await restore(copy, target)).exitCode, 0);
  assert.ok(await isMarker(databaseIn(target), nodeDisk));
});

test('no etcd starts beside a member that has taken its data over', async (t) => {
  const program = oracleServer() ?? assert.fail('etcd is not on PATH (package etcd-server)');
  const first = await startMember(t, { program });
  const { dataDirectory } = first;
  await first.stop();
  await startMember(t, { dataDirectory });
  await assert.rejects(startMember(t, { program, dataDirectory }), /invalid database/);
});

test('a running etcd is found without the list of locks', async (t) => {
  const program = oracleServer() ?? assert.fail('etcd is not on PATH (package etcd-server)');
  const etcd = await startMember(t, { program });
  const [segment] = await listSegments(nodeDisk, join(etcd.dataDirectory, 'member', 'wal'));
  const path = segment?.path ?? '';
  assert.equal(await refusesLock(path), true);
  await etcd.stop();
  const before = filesOf(etcd.dataDirectory);
  assert.equal(await refusesLock(path), false);
  assert.deepEqual(filesOf(etcd.dataDirectory), before);
  await etcd.start();
});
