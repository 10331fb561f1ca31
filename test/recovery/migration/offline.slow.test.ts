/** What `etcdutl migrate` does with the recorded directories, without an etcd. */
import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { formatId } from '../../../src/membership/index.js';
import { readDatabaseFacts } from '../../../src/recovery/migration/etcd-database.js';
import { checkMigration, forgetEtcd, returnToEtcd } from '../../../src/recovery/migration/index.js';
import { isMarker } from '../../../src/server/member-marker.js';
import { decodeMetadata, encodeMetadata } from '../../../src/server/replication/log-metadata.js';
import { BackendLockedError } from '../../../src/storage/backend/index.js';
import { nodeDisk, promised } from '../../../src/storage/disk.js';
import { createWal, readLog, startingSnapshot } from '../../../src/storage/wal/index.js';
import { closeMember, openMember } from '../../server/snapshots/support.js';
import { temporaryDirectory } from '../../support/directories.js';
import { type Expected, filesOf, replaceIn, unpackRecorded } from './support.js';

const TOOLS = { disk: nodeDisk, clock: systemClock, logger: silentLogger };

const forget = (dataDir: string) => forgetEtcd(dataDir, nodeDisk);

function goBack(dataDir: string, outputDir: string, targetVersion?: string) {
  return returnToEtcd({ dataDir, walDir: '', outputDir, targetVersion }, TOOLS);
}

/** A recorded directory that this member has taken over, and ended. */
async function takenOver(test: TestContext): Promise<{ dataDir: string; expected: Expected }> {
  const dataDir = join(temporaryDirectory(test), 'data');
  const expected = unpackRecorded('3.7.1', dataDir);
  await closeMember(await openMember(dataDir));
  return { dataDir, expected };
}

async function assertHoldsAll(dataDir: string, expected: Expected): Promise<void> {
  const data = await openMember(dataDir);
  const { hash } = await data.state.store.hashByRevision(0);
  assert.equal(hash, expected.hashKV[0]?.hash);
  assert.equal(data.state.lessor.size, expected.leases.length);
  assert.equal(data.log.memberId, BigInt(expected.memberId));
  await closeMember(data);
}

describe('a rehearsal', () => {
  it('tells what a start would find, and changes nothing', async (test) => {
    const dataDir = join(temporaryDirectory(test), 'data');
    const expected = unpackRecorded('3.7.1', dataDir);
    const before = filesOf(dataDir);
    const found = await checkMigration({ dataDir, walDir: '' }, TOOLS);
    assert.deepEqual(
      [found.clusterVersion, found.members, found.keys, found.hash],
      [
        '3.7.0',
        expected.members.map(({ name }) => name),
        expected.keys.length,
        {
          hash: expected.hashKV[0]?.hash,
          hashRevision: expected.revision,
          compactRevision: expected.hashKV[0]?.compactRevision,
        },
      ],
    );
    assert.deepEqual(filesOf(dataDir), before);
    const snapshotPath = join(dataDir, 'member', 'snap', 'db');
    assert.deepEqual((await checkMigration({ snapshotPath }, TOOLS)).hash, found.hash);
  });

  it('passes on a disk that reports no free space, but takes writes', async (test) => {
    const dataDir = join(temporaryDirectory(test), 'data');
    unpackRecorded('3.7.1', dataDir);
    const before = filesOf(dataDir);
    const disk = { ...TOOLS.disk, freeBytes: async () => 0, reservedBytes: async () => 0 };
    await checkMigration({ dataDir, walDir: '' }, { ...TOOLS, disk });
    assert.deepEqual(filesOf(dataDir), before);
  });

  it('tells why kvorum would not start, and changes nothing', async (test) => {
    const dataDir = join(temporaryDirectory(test), 'data');
    unpackRecorded('3.7.1', dataDir);
    const snap = join(dataDir, 'member', 'snap');
    for (const name of readdirSync(snap)) {
      if (name.endsWith('.snap')) writeFileSync(join(snap, name), 'damaged');
    }
    renameSync(join(dataDir, 'member', 'wal'), join(dataDir, 'log'));
    const before = filesOf(dataDir);
    await assert.rejects(checkMigration({ dataDir, walDir: '' }, TOOLS), /set --wal-dir/);
    await checkMigration({ dataDir, walDir: join(dataDir, 'log') }, TOOLS);
    assert.deepEqual(filesOf(dataDir), before);
    const { dataDir: own } = await takenOver(test);
    await assert.rejects(
      checkMigration({ dataDir: own, walDir: '' }, TOOLS),
      /has already converted/,
    );
  });
});

/** Makes the log that of another member, with the same entries. */
async function giveLogTo(memberId: bigint, dataDir: string, appliedIndex: number): Promise<void> {
  const directory = join(dataDir, 'member', 'wal');
  const start = await startingSnapshot(nodeDisk, directory, appliedIndex);
  const { metadata, hardState, entries } = await readLog(nodeDisk, directory, start);
  rmSync(directory, { recursive: true });
  const { clusterId } = decodeMetadata(metadata);
  const wal = await createWal({ directory }, TOOLS, encodeMetadata(memberId, clusterId));
  await promised((done) => wal.saveSnapshot(start, done));
  await promised((done) => wal.append(hardState, entries, done));
  await wal.close();
}

describe('a member that was removed from its cluster', () => {
  it('starts nowhere, which is said beforehand', async (test) => {
    const dataDir = join(temporaryDirectory(test), 'data');
    unpackRecorded('3.7.1', dataDir);
    const database = join(dataDir, 'member', 'snap', 'db');
    const { index, removedIds } = await readDatabaseFacts(nodeDisk, database);
    await giveLogTo(removedIds[0] ?? 0n, dataDir, index);
    const reason = /this member was removed from its cluster, .* add it again/;
    await assert.rejects(checkMigration({ dataDir, walDir: '' }, TOOLS), reason);
    await assert.rejects(openMember(dataDir), /permanently removed from the cluster/);
    const output = join(temporaryDirectory(test), 'output');
    await assert.rejects(goBack(dataDir, output), reason);
    assert.ok(!existsSync(output));
  });

  it('and is back after a restore by etcd 3.4, which keeps the removed ids, starts', async (test) => {
    const dataDir = join(temporaryDirectory(test), 'data');
    const { memberId } = unpackRecorded('3.4.23', dataDir);
    const database = join(dataDir, 'member', 'snap', 'db');
    const { removedIds } = await readDatabaseFacts(nodeDisk, database);
    const own = Buffer.from(formatId(BigInt(memberId)));
    for (const id of removedIds) replaceIn(database, Buffer.from(formatId(id)), own);
    await checkMigration({ dataDir, walDir: '' }, TOOLS);
    const data = await openMember(dataDir);
    assert.deepEqual(data.state.cluster.removedIds(), []);
    await closeMember(data);
    await goBack(dataDir, join(temporaryDirectory(test), 'output'));
  });
});

describe('the way back to etcd', () => {
  it('leads to a directory of the same member with the same data', async (test) => {
    const { dataDir, expected } = await takenOver(test);
    const output = join(temporaryDirectory(test), 'output');
    // What an attempt leaves that was killed.
    cpSync(join(dataDir, 'member', 'snap'), join(output, 'member.part', 'snap'), {
      recursive: true,
    });
    const { memberId, clusterVersion } = await goBack(dataDir, output);
    assert.deepEqual([memberId, clusterVersion], [BigInt(expected.memberId), '3.7.0']);
    assert.deepEqual(readdirSync(output), ['member']);
    assert.deepEqual(readdirSync(join(output, 'member')), ['snap', 'wal']);
    await assertHoldsAll(output, expected);
  });

  it('ends the old directory once the new one is used or moved, until the advice is followed', async (test) => {
    for (const isMoved of [false, true]) {
      const { dataDir, expected } = await takenOver(test);
      const output = join(temporaryDirectory(test), 'output');
      await goBack(dataDir, output);
      if (isMoved) renameSync(output, `${output}-moved`);
      else await assertHoldsAll(output, expected);
      const reason = /has moved this member to .*output, which has been used or is out of reach/;
      const refusal = await openMember(dataDir).then(closeMember, String);
      assert.match(`${refusal}`, reason);
      await assert.rejects(goBack(dataDir, `${output}-second`), reason);
      execSync(/run: (.*)/.exec(`${refusal}`)?.[1] ?? 'false');
      await assertHoldsAll(dataDir, expected);
    }
  });

  it('is withdrawn if the old directory is used first, and can be taken again', async (test) => {
    const { dataDir, expected } = await takenOver(test);
    const output = join(temporaryDirectory(test), 'output');
    await goBack(dataDir, output);
    await assertHoldsAll(dataDir, expected);
    assert.deepEqual(readdirSync(output), ['member.part', 'proxy']);
    await assert.rejects(openMember(output), /interrupted/);
    await goBack(dataDir, output);
    await assertHoldsAll(output, expected);
  });

  it('leads to an earlier release if that is asked for', async (test) => {
    const { dataDir, expected } = await takenOver(test);
    const output = join(temporaryDirectory(test), 'output');
    const { clusterVersion } = await goBack(dataDir, output, '3.5');
    assert.equal(clusterVersion, '3.5.0');
    // The steps for kubeadm pass the tag of its image.
    assert.equal((await goBack(dataDir, output, '3.6.4-0')).clusterVersion, '3.6.0');
    await assertHoldsAll(output, expected);
  });

  it('is refused with the reason, and writes nothing', async (test) => {
    const { dataDir } = await takenOver(test);
    const output = join(temporaryDirectory(test), 'output');
    await assert.rejects(goBack(dataDir, output, '3.3'), /version 3\.3 is not one of 3\.4 to 3\./);
    await assert.rejects(goBack(dataDir, output, 'new'), /"new" is not a version like "3\.6"/);
    await assert.rejects(goBack(output, output), /contains no data of kvorum/);
    await assert.rejects(goBack(dataDir, dataDir), /is not empty: choose another --output-dir/);
    const running = await openMember(dataDir);
    await assert.rejects(goBack(dataDir, output), BackendLockedError);
    await closeMember(running);
    renameSync(join(dataDir, 'member', 'wal'), join(dataDir, 'log'));
    await assert.rejects(goBack(dataDir, output), /set --wal-dir/);
    assert.ok(!existsSync(output));
  });
});

describe('with the log in another directory, which --wal-dir names', () => {
  /** The member's own log is elsewhere, and a log of another member, or an old copy, is in its place. */
  async function withOtherLog(test: TestContext): Promise<string> {
    const { dataDir } = await takenOver(test);
    const own = join(dataDir, 'member', 'wal');
    renameSync(own, join(dataDir, 'log'));
    const wal = await createWal({ directory: own }, TOOLS, encodeMetadata(7n, 1n));
    await wal.close();
    return dataDir;
  }

  it('nothing is made of another log', async (test) => {
    const dataDir = await withOtherLog(test);
    const output = join(temporaryDirectory(test), 'output');
    await assert.rejects(goBack(dataDir, output), /ends at entry 0: .* Set --wal-dir/);
    assert.ok(!existsSync(output));
    await assert.rejects(openMember(dataDir), /ends at entry 0: .* set --wal-dir/);
  });

  it('a start without it makes no new log', async (test) => {
    const { dataDir } = await takenOver(test);
    renameSync(join(dataDir, 'member', 'wal'), join(dataDir, 'log'));
    await assert.rejects(openMember(dataDir), /its WAL is missing: .* set --wal-dir/);
    assert.ok(!existsSync(join(dataDir, 'member', 'wal')));
  });
});

describe('the database that an etcd has left', () => {
  it('can be forgotten once it is taken over', async (test) => {
    const { dataDir, expected } = await takenOver(test);
    const mayReturn = async (): Promise<boolean> => {
      const data = await openMember(dataDir);
      await closeMember(data);
      return data.etcdIndex !== undefined;
    };
    assert.equal(await mayReturn(), true);
    const { path } = await forget(dataDir);
    assert.ok(!existsSync(path));
    assert.ok(await isMarker(join(dataDir, 'member', 'snap', 'db'), nodeDisk));
    assert.equal(await mayReturn(), false);
    await assertHoldsAll(dataDir, expected);
    await assert.rejects(forget(dataDir), /there is no database of etcd in .*snap/);
  });

  it('is kept while it is needed', async (test) => {
    const dataDir = join(temporaryDirectory(test), 'data');
    const expected = unpackRecorded('3.7.1', dataDir);
    await assert.rejects(forget(dataDir), /the only data of this member: start kvorum first/);
    await assertHoldsAll(dataDir, expected);
    rmSync(join(dataDir, 'member', 'backend'), { recursive: true });
    await assert.rejects(forget(dataDir), /is outdated, but the only database of this member/);
  });
});
