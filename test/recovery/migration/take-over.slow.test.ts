/** The data of an etcd becomes a member's own: interrupted, damaged, incomplete. */
import assert from 'node:assert/strict';
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { layoutOf } from '../../../src/base/layout.js';
import { silentLogger } from '../../../src/base/logger.js';
import { systemRandom } from '../../../src/base/random.js';
import { readDatabasePosition } from '../../../src/recovery/migration/etcd-database.js';
import { retireEtcdDatabase } from '../../../src/recovery/migration/retire.js';
import { type TakeOverStep, takeOverEtcdData } from '../../../src/recovery/migration/take-over.js';
import { isMarker } from '../../../src/server/member-marker.js';
import { Backend, BackendLockedError } from '../../../src/storage/backend/index.js';
import {
  PAGE_HEADER_BYTES,
  PAGE_SIZE_BYTES,
  readUint64,
} from '../../../src/storage/bolt/format.js';
import { writeMeta } from '../../../src/storage/bolt/meta.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import { Snapshotter } from '../../../src/storage/snap/index.js';
import { closeMember, foundMember, openMember } from '../../server/snapshots/support.js';
import { temporaryDirectory } from '../../support/directories.js';
import { type Expected, filesOf, type Recorded, replaceIn, unpackRecorded } from './support.js';

interface Unpacked {
  readonly dataDir: string;
  /** etcd's database in it. */
  readonly database: string;
  readonly expected: Expected;
}

function unpack(test: TestContext, release: Recorded = '3.7.1'): Unpacked {
  const dataDir = join(temporaryDirectory(test), 'data');
  const expected = unpackRecorded(release, dataDir);
  return { dataDir, database: join(dataDir, 'member', 'snap', 'db'), expected };
}

function takeOver(
  dataDir: string,
  step: (name: TakeOverStep) => void,
  disk: Disk = nodeDisk,
): Promise<void> {
  const member = join(dataDir, 'member');
  const snapshotter = new Snapshotter(
    { directory: join(member, 'snap') },
    { disk, logger: silentLogger },
  );
  return takeOverEtcdData(
    {
      etcdDatabase: join(member, 'snap', 'db'),
      walDirectory: join(member, 'wal'),
      backendPath: join(member, 'backend'),
    },
    { disk, clock: systemClock, logger: silentLogger, random: systemRandom, snapshotter, step },
  );
}

async function retire(dataDir: string, disk: Disk): Promise<void> {
  const layout = layoutOf(dataDir);
  const seen = await readDatabasePosition(disk, join(layout.snapDirectory, 'db'));
  await retireEtcdDatabase(layout, seen, { disk, logger: silentLogger });
}

async function assertHoldsAll(dataDir: string, expected: Expected): Promise<void> {
  const data = await openMember(dataDir);
  const { state, log } = data;
  const { hash } = await state.store.hashByRevision(0);
  assert.equal(hash, expected.hashKV[0]?.hash);
  assert.equal(state.lessor.size, expected.leases.length);
  assert.equal(log.memberId, BigInt(expected.memberId));
  await closeMember(data);
}

describe('the data of an etcd', () => {
  it('is whole for both after a crash at any step, and etcd’s files are untouched', async (test) => {
    const { dataDir, expected } = unpack(test);
    const dir = temporaryDirectory(test);
    const before = filesOf(dataDir);
    const steps: TakeOverStep[] = [];
    // What the files hold at a moment is what a process leaves that is killed then.
    const step = (name: TakeOverStep): void => {
      cpSync(dataDir, join(dir, name), { recursive: true });
      steps.push(name);
    };
    await takeOver(dataDir, step);
    const ofEtcd = filesOf(dataDir).filter((file) => !file.includes('/backend/'));
    assert.deepEqual(ofEtcd, before);
    assert.deepEqual(steps, ['data checked', 'backend written', 'backend in place']);
    for (const name of steps) {
      await assertHoldsAll(join(dir, name), expected);
      assert.deepEqual(readdirSync(join(dir, name, 'member')), [
        'backend',
        'snap',
        'timeline',
        'wal',
      ]);
    }
  });

  it('is taken over by one process at a time', async (test) => {
    const { dataDir, expected } = unpack(test);
    const path = join(dataDir, 'member', 'from-etcd-0123');
    const other = await Backend.open({ path }, { clock: systemClock, logger: silentLogger });
    await assert.rejects(openMember(dataDir), BackendLockedError);
    await other.close();
    await assertHoldsAll(dataDir, expected);
  });

  it('is refused if an etcd wrote while it was read, and nothing changes', async (test) => {
    const { dataDir, database } = unpack(test);
    const step = (name: TakeOverStep): void => {
      if (name === 'data checked') commitTransaction(database);
    };
    await assert.rejects(takeOver(dataDir, step), /snap\/db was changed by etcd in the meantime/);
    assert.deepEqual(readdirSync(join(dataDir, 'member')), ['snap', 'wal']);
  });

  it('is left as it was if the disk is full, which the member says', async (test) => {
    const { dataDir } = unpack(test);
    const before = filesOf(dataDir);
    const step = (name: TakeOverStep): void => {
      if (name === 'backend written') throw new Error('No space left on device');
    };
    const disk = { ...nodeDisk, freeBytes: async () => 1000 };
    const reason =
      /snap\/db could not be converted: the disk has 1 MB left, .* Nothing was changed: .*No space left/;
    await assert.rejects(takeOver(dataDir, step, disk), reason);
    assert.deepEqual(filesOf(dataDir), before);
  });

  it('does not replace the store of another log', async (test) => {
    const { database } = unpack(test);
    const dataDir = join(temporaryDirectory(test), 'own');
    await foundMember(dataDir);
    const hashOf = async (): Promise<number> => {
      const data = await openMember(dataDir);
      const { hash } = await data.state.store.hashByRevision(0);
      await closeMember(data);
      return hash;
    };
    const before = await hashOf();
    const path = join(dataDir, 'member', 'snap', 'db');
    cpSync(database, path);
    assert.equal(await hashOf(), before);
    assert.ok(await isMarker(path, nodeDisk));
  });

  it('is at its place until one rename puts the marker there', async (test) => {
    const { dataDir, database, expected } = unpack(test);
    const dir = temporaryDirectory(test);
    const before = readFileSync(database);
    await takeOver(dataDir, () => {});
    const found: string[] = [];
    const killed = async (done: Promise<void>): Promise<void> => {
      await done;
      cpSync(dataDir, join(dir, `${found.length}`), { recursive: true });
      const isOfEtcd = readFileSync(database).equals(before);
      found.push(isOfEtcd ? 'database' : `marker: ${await isMarker(database, nodeDisk)}`);
    };
    await retire(dataDir, {
      ...nodeDisk,
      link: (from, to) => killed(nodeDisk.link(from, to)),
      rename: (from, to) => killed(nodeDisk.rename(from, to)),
    });
    assert.deepEqual(found, ['database', 'marker: true']);
    for (const at of found.keys()) await assertHoldsAll(join(dir, `${at}`), expected);
  });

  it('is set aside on a file system without links', async (test) => {
    const { dataDir, database, expected } = unpack(test);
    const before = readFileSync(database);
    await takeOver(dataDir, () => {});
    await retire(dataDir, { ...nodeDisk, link: () => Promise.reject(new Error('EPERM')) });
    await assertHoldsAll(dataDir, expected);
    assert.ok(await isMarker(database, nodeDisk));
    assert.ok(readFileSync(`${database}.etcd`).equals(before));
  });

  it('stays at its place if an etcd has started since the WAL was read', async (test) => {
    const { dataDir, database } = unpack(test);
    await takeOver(dataDir, () => {});
    const link = (from: string, to: string): Promise<void> => {
      commitTransaction(database);
      return nodeDisk.link(from, to);
    };
    for (const change of [{ link }, { isLocked: async () => true }]) {
      await assert.rejects(retire(dataDir, { ...nodeDisk, ...change }), /an etcd has started on/);
      assert.ok(await readDatabasePosition(nodeDisk, database));
    }
  });

  const REFUSED: { what: string; spoil: (data: Unpacked) => void; reason: RegExp }[] = [
    {
      what: 'whose pages are damaged',
      // The tag in front of a key, of which nothing but the record's own form tells.
      spoil: ({ database }) =>
        replaceIn(database, Buffer.from('\n\x1a/registry'), Buffer.from('\0')),
      reason: /snap\/db is damaged: .*Nothing was changed: .*etcdctl snapshot save/,
    },
    {
      what: 'that is no database',
      spoil: ({ database }) => writeFileSync(database, Buffer.alloc(32768, 7)),
      reason: /snap\/db is damaged: bbolt: both meta pages are invalid/,
    },
    {
      what: 'of a later release',
      spoil: ({ database }) => replaceIn(database, Buffer.from('3.7.0'), Buffer.from('3.9.0')),
      reason:
        /at version 3\.9\.0, but this kvorum supports versions up to 3\.8: .*etcdctl downgrade enable/,
    },
    {
      what: 'of a release before 3.4',
      spoil: ({ database }) => replaceIn(database, Buffer.from('3.7.0'), Buffer.from('3.3.0')),
      reason: /at version 3\.3\.0: upgrade it to etcd 3\.4/,
    },
    {
      what: 'without its log',
      spoil: ({ dataDir }) => rmSync(join(dataDir, 'member', 'wal'), { recursive: true }),
      reason: /its WAL is not in .*member\/wal: set --wal-dir/,
    },
  ];
  for (const { what, spoil, reason } of REFUSED) {
    it(`is refused if it is a database ${what}, and nothing changes`, async (test) => {
      const unpacked = unpack(test);
      spoil(unpacked);
      const before = filesOf(unpacked.dataDir);
      await assert.rejects(openMember(unpacked.dataDir), reason);
      assert.deepEqual(filesOf(unpacked.dataDir), before);
    });
  }
});

/** As bbolt does it: the older of the two meta pages becomes the newer one. */
function commitTransaction(path: string): void {
  const bytes = readFileSync(path);
  const metaAt = (page: number): number => page * PAGE_SIZE_BYTES + PAGE_HEADER_BYTES;
  const transactionOf = (page: number): number => readUint64(bytes, metaAt(page) + 48);
  const newer = transactionOf(0) > transactionOf(1) ? 0 : 1;
  writeMeta(bytes, metaAt(1 - newer), {
    pageSizeBytes: PAGE_SIZE_BYTES,
    rootPage: readUint64(bytes, metaAt(newer) + 16),
    freelistPage: undefined,
    pageCount: readUint64(bytes, metaAt(newer) + 40),
    transactionId: transactionOf(newer) + 1,
  });
  writeFileSync(path, bytes);
}
