/** The target of a command is a new volume: it has `lost+found`, and nothing around it is writable. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { openStorage, readCatalog } from '../../../src/backup/index.js';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { restoreBackup } from '../../../src/recovery/backup/index.js';
import { returnToEtcd } from '../../../src/recovery/migration/return-to-etcd.js';
import { restoreSnapshot } from '../../../src/recovery/restore/index.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import { createWal, readLog } from '../../../src/storage/wal/index.js';
import { etcdutl, untilSaved } from '../../backup/saved.js';
import { ObservedDisk } from '../../storage/support/observed-disk.js';
import { type Cleanup, CleanupList } from '../../support/cleanup.js';
import { RunningCommand, runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { startMember } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { oracleServer } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';

const LOST = 'lost+found';
const BOOTSTRAP = {
  name: 'default',
  initialClusterToken: 'restored',
  revisionBump: 0,
  initialMembers: [{ name: 'default', peerUrls: ['http://localhost:2380'] }],
};

const shared = new CleanupList();
const sources = temporaryDirectory(shared);
const stoppedMember = join(sources, 'data');
const snapshotPath = join(sources, 'snapshot.db');
const backupUrl = pathToFileURL(join(sources, 'backup')).href;

const toolsWith = (disk: Disk) => ({ disk, clock: systemClock, logger: silentLogger });

type Command = (dataDir: string, disk: Disk, walDir?: string) => Promise<unknown>;

const fromSnapshot: Command = (dataDir, disk, walDir = '') =>
  restoreSnapshot(
    { ...BOOTSTRAP, snapshotPath, dataDir, walDir, skipHashCheck: false },
    toolsWith(disk),
  );

const fromBackup: Command = async (dataDir, disk, walDir = '') => {
  const place = await openStorage(backupUrl, {});
  const timelines = await readCatalog(place, systemClock);
  const wanted = { timelines, moment: { revision: 2 }, newestRevision: 2 };
  return restoreBackup(place, { ...BOOTSTRAP, ...wanted, dataDir, walDir }, toolsWith(disk));
};

/** All tests convert the same member, so its mark must not stay. */
const forEtcd: Command = (outputDir, disk) =>
  returnToEtcd(
    { dataDir: stoppedMember, walDir: '', outputDir, targetVersion: undefined },
    toolsWith(disk),
  ).finally(() => rmSync(join(stoppedMember, 'member', 'returned'), { force: true }));

async function makeSources(): Promise<void> {
  mkdirSync(join(sources, 'backup'));
  const flags = [`--backup-url=${backupUrl}`];
  const member = await startMember(shared, { dataDirectory: stoppedMember, flags });
  const client = new EtcdClient(member.clientAddress);
  await untilSaved(backupUrl, await client.put('key', 'saved'));
  client.close();
  const save = [`--endpoints=${member.clientUrl}`, 'snapshot', 'save', snapshotPath];
  assert.equal((await runCommand(join(repositoryRoot, 'bin', 'etcdctl'), save)).exitCode, 0);
  await member.stop();
}

function newVolume(cleanup: Cleanup): string {
  const volume = join(temporaryDirectory(cleanup), 'volume');
  mkdirSync(join(volume, LOST), { recursive: true });
  return volume;
}

/** A disk on which only the content of `volumes` can change. `beforeChange` sees each step. */
function readOnlyAround(volumes: readonly string[], beforeChange = (): void => {}): Disk {
  return new ObservedDisk((operation) => {
    const [verb, path = ''] = operation.split(/ (?=\/)/);
    if (path.startsWith(sources)) return;
    const isInside = volumes.some((volume) => path.startsWith(`${volume}/`));
    const isThere = volumes.some((volume) => `${volume}/`.startsWith(`${path}/`));
    if (isInside) beforeChange();
    else if (verb !== 'sync' && !(verb === 'make' && isThere)) {
      throw Object.assign(new Error(`EROFS: ${operation}`), { code: 'EROFS' });
    }
  });
}

async function savedValue(cleanup: Cleanup, dataDirectory: string, ...flags: string[]) {
  const member = await startMember(cleanup, { dataDirectory, flags });
  const get = [`--endpoints=${member.clientUrl}`, 'get', 'key', '--print-value-only'];
  return (await runCommand(join(repositoryRoot, 'bin', 'etcdctl'), get)).stdout;
}

before(makeSources);
after(() => shared.run());

for (const [name, command] of [
  ['snapshot restore', fromSnapshot],
  ['backup restore', fromBackup],
  ['migrate --to etcd', forEtcd],
] as const) {
  describe(name, () => {
    test('fills a new volume, and a member serves from it', async (t) => {
      const volume = newVolume(t);
      await command(volume, readOnlyAround([volume]));
      assert.deepEqual(readdirSync(volume), [LOST, 'member']);
      const parts = command === forEtcd ? ['snap', 'wal'] : ['backend', 'descent', 'snap', 'wal'];
      assert.deepEqual(readdirSync(join(volume, 'member')), parts);
      assert.equal(await savedValue(t, volume), 'saved\n');
    });

    test('run again after a kill, it keeps members out until its last step', async (t) => {
      const volume = newVolume(t);
      mkdirSync(join(volume, 'member.part', 'backend'), { recursive: true });
      writeFileSync(join(volume, 'member.part', 'backend', 'CURRENT'), 'half');
      const leftByKills = new Set<string>();
      const look = (): void => void leftByKills.add(readdirSync(volume).join());
      await command(volume, readOnlyAround([volume], look));
      const forBoth = [`${LOST},member.part,proxy`, `${LOST},member,member.part`];
      const expected = [`${LOST},member.part`, ...(command === forEtcd ? forBoth : [])];
      assert.deepEqual([...leftByKills], expected);
      assert.equal(await savedValue(t, volume), 'saved\n');
    });

    test('if it fails, the volume is as before: new, or closed to members', async (t) => {
      const closed = ['member.part', ...(command === forEtcd ? ['proxy'] : [])];
      for (const names of [[LOST], [LOST, ...closed]]) {
        const volume = newVolume(t);
        for (const each of names) mkdirSync(join(volume, each), { recursive: true });
        const disk = new ObservedDisk((operation) => {
          if (operation === `rename ${volume}/${closed.at(-1)}`) throw new Error('EIO');
        });
        await assert.rejects(command(volume, disk), /EIO/);
        assert.deepEqual(readdirSync(volume), names);
      }
    });

    if (command === forEtcd) return;

    test('puts the log on a second new volume', async (t) => {
      const [volume, logVolume] = [newVolume(t), newVolume(t)];
      await command(volume, readOnlyAround([volume, logVolume]), logVolume);
      assert.equal(await savedValue(t, volume, `--wal-dir=${logVolume}`), 'saved\n');
      assert.ok(readdirSync(logVolume).includes(LOST));
    });

    test('if it fails, the log goes before members are let in again', async (t) => {
      const [volume, logVolume] = [newVolume(t), newVolume(t)];
      const disk = new ObservedDisk((operation) => {
        if (operation === `rename ${volume}/member.part`) throw new Error('EIO');
        if (operation !== `remove ${volume}/member.part`) return;
        assert.deepEqual(readdirSync(logVolume), [LOST]);
      });
      await assert.rejects(command(volume, disk, logVolume), /EIO/);
      assert.deepEqual([readdirSync(volume), readdirSync(logVolume)], [[LOST], [LOST]]);
    });
  });
}

test('the first log of a member goes on a new volume, whose files stay', async (t) => {
  const directory = newVolume(t);
  writeFileSync(join(directory, 'notes'), 'precious');
  // Left by a kill during an earlier attempt.
  writeFileSync(join(directory, '0.tmp'), 'half');
  const metadata = Buffer.from('metadata');
  const wal = await createWal({ directory }, toolsWith(readOnlyAround([directory])), metadata);
  await wal.close();
  assert.deepEqual(Buffer.from((await readLog(nodeDisk, directory)).metadata), metadata);
  assert.equal(readFileSync(join(directory, 'notes'), 'utf8'), 'precious');
});

test('etcd starts no member on what a killed migrate leaves', async (t) => {
  const { command } = oracleServer() ?? assert.fail('etcd is not on PATH (package etcd-server)');
  const [volume, left] = [newVolume(t), temporaryDirectory(t)];
  const copyOnce = (operation: string): void => {
    if (!/^create .*\/db$/.test(operation)) return;
    cpSync(volume, left, { recursive: true });
  };
  await forEtcd(volume, new ObservedDisk(copyOnce));
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const etcd = new RunningCommand(command, [
    `--data-dir=${left}`,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=default=${peer}`,
  ]);
  t.after(() => etcd.signal('SIGKILL'));
  await etcd.waitForError('proxy');
  assert.ok(!readdirSync(left).includes('member'));
});

test('migrate names --output-dir if it cannot write beside the data', async (t) => {
  // A file in its place stops root as well.
  writeFileSync(join(dirname(stoppedMember), 'data-for-etcd'), '');
  const migrate = ['migrate', '--to=etcd', `--data-dir=${stoppedMember}`];
  const refused = await etcdutl(...migrate);
  assert.equal(refused.exitCode, 1);
  assert.match(
    refused.stderr,
    /data-for-etcd.*: choose another --output-dir, such as .*data\/for-etcd\n/,
  );
  const inside = join(stoppedMember, 'for-etcd');
  assert.equal((await etcdutl(...migrate, `--output-dir=${inside}`)).exitCode, 0);
  assert.equal(await savedValue(t, inside), 'saved\n');
});
