import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { gunzipSync } from 'node:zlib';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { AlarmMember } from '../../../src/proto/generated/etcdserverpb.js';
import { checkRestoreTargets } from '../../../src/recovery/directory/new-member.js';
import { restoreSnapshot } from '../../../src/recovery/restore/index.js';
import { DatabaseSnapshot } from '../../../src/server/snapshots/database-snapshot.js';
import { AlarmType } from '../../../src/server/state/alarms.js';
import { initialClusterOf } from '../../../src/server/state/initial-cluster.js';
import { Backend, Bucket } from '../../../src/storage/backend/index.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { writeBlocks } from '../../../src/storage/write-blocks.js';
import { temporaryDirectory } from '../../support/directories.js';
import { repositoryRoot } from '../../support/repository.js';

const SNAPSHOT = join(repositoryRoot, 'test/data/etcd-data/3.7.1/snapshot.db.gz');

test('a restore that fails leaves alone what a server has begun there meanwhile', async (t) => {
  const directory = temporaryDirectory(t);
  const snapshotPath = join(directory, 'snapshot.db');
  writeFileSync(snapshotPath, gunzipSync(readFileSync(SNAPSHOT)));
  const dataDir = join(directory, 'data');
  const startServer = (): void => {
    mkdirSync(join(dataDir, 'member'), { recursive: true });
    writeFileSync(join(dataDir, 'member', 'log'), 'acknowledged');
  };
  const options = {
    snapshotPath,
    dataDir,
    walDir: '',
    name: 'a',
    skipHashCheck: false,
    revisionBump: 0,
    initialMembers: [{ name: 'a', peerUrls: ['http://localhost:2380'] }],
    initialClusterToken: 'restored',
  };
  const dependencies = { clock: systemClock, logger: silentLogger, onProgress: startServer };
  await assert.rejects(restoreSnapshot(options, dependencies));
  assert.deepEqual(readdirSync(dataDir), ['member']);
  assert.equal(readFileSync(join(dataDir, 'member', 'log'), 'utf8'), 'acknowledged');
});

test('who runs an interrupted restore again is told what to do with its log', async (t) => {
  const directory = temporaryDirectory(t);
  const [dataDir, walDir] = [join(directory, 'data'), join(directory, 'log')];
  mkdirSync(walDir);
  writeFileSync(join(walDir, '0000000000000000-0000000000000000.wal'), '');
  const check = () => checkRestoreTargets(dataDir, walDir, nodeDisk);
  await assert.rejects(check(), /wal-dir ".*" exists$/);
  mkdirSync(join(dataDir, 'member.part'), { recursive: true });
  await assert.rejects(check(), /exists; if it is from the interrupted restore, empty it first$/);
});

test('a restored cluster does not wait for members of the old one to have free space again', async (t) => {
  const directory = temporaryDirectory(t);
  const tools = { disk: nodeDisk, clock: systemClock, logger: silentLogger };
  const alarmKeys = async (path: string, alarms: readonly bigint[] = []): Promise<bigint[]> => {
    const backend = await Backend.open({ path }, tools);
    for (const memberId of alarms) {
      const key = AlarmMember.encode({ memberId, alarm: AlarmType.noSpace });
      backend.put(Bucket.alarm, key, Buffer.alloc(0));
    }
    if (alarms.length > 0) {
      backend.closeEntry(5, 1);
      const database = await DatabaseSnapshot.open(backend);
      const file = await nodeDisk.open(join(directory, 'snapshot.db'), 'create');
      await writeBlocks(file, database.blocks());
      await file.close();
      await database.close();
    }
    const found: bigint[] = [];
    for await (const batch of backend.scan(Bucket.alarm)) {
      for (const [key] of batch) found.push(AlarmMember.decode(key).memberId);
    }
    await backend.close();
    return found;
  };
  const initialMembers = [{ name: 'a', peerUrls: ['http://localhost:2380'] }];
  const bootstrap = { name: 'a', initialMembers, initialClusterToken: 'restored' };
  const { memberId } = initialClusterOf(bootstrap);
  assert.equal((await alarmKeys(join(directory, 'old'), [7n, memberId])).length, 2);
  const dataDir = join(directory, 'data');
  const snapshotPath = join(directory, 'snapshot.db');
  const options = { ...bootstrap, snapshotPath, dataDir, walDir: '', revisionBump: 0 };
  await restoreSnapshot({ ...options, skipHashCheck: true }, tools);
  assert.deepEqual(await alarmKeys(join(dataDir, 'member', 'backend')), [memberId]);
});
