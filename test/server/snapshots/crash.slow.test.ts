/** A member that is killed while it takes a snapshot, at each of the points that this passes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import type { MemberData } from '../../../src/server/member-data.js';
import { openMemberData } from '../../../src/start/open-member.js';
import { Backend, BackendLockedError } from '../../../src/storage/backend/index.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import {
  makeTemporaryDirectory,
  removeDirectory,
  temporaryDirectory,
} from '../../support/directories.js';
import { sampled } from '../../support/size.js';
import {
  type CrashStep,
  closeMember,
  dataDirectoryIn,
  etcdDatabase,
  foundMember,
  leftoversOf,
  memberDependencies,
  memberOptions,
  OLD_INDEX,
  OLD_KEY,
  openMember,
} from './support.js';

const CHILD = fileURLToPath(new URL('./install-child.js', import.meta.url));
const database = etcdDatabase('3.7.1');

const BEFORE_THE_RECORD: CrashStep[] = [
  'body stored',
  'backend written',
  'backend staged',
  'snap file saved',
  'record without commit index',
];
const AFTER_THE_RECORD: CrashStep[] = [
  'log record durable',
  'old store set aside',
  'new store in place',
  'replacement durable',
  'state reloaded',
];

async function runUntilKilled(dataDir: string, step = ''): Promise<void> {
  const child = spawn(process.execPath, ['--enable-source-maps', CHILD, dataDir, step], {
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  const [code, signal] = await once(child, 'exit');
  assert.deepEqual({ code, signal }, { code: null, signal: 'SIGKILL' });
}

function assertOldState({ state, log }: MemberData): void {
  assert.equal(state.backend.consistentIndex, OLD_INDEX);
  assert.equal(log.snapshotIndex, 0);
  assert.equal(log.storage.lastIndex(), OLD_INDEX);
  assert.equal(state.store.range({ start: OLD_KEY, end: '' }).count, 1);
  assert.equal(state.store.revision, 2);
}

async function assertNewState({ state, log }: MemberData): Promise<void> {
  assert.equal(state.backend.consistentIndex, database.index);
  assert.equal(log.snapshotIndex, database.index);
  assert.equal(log.storage.lastIndex(), database.index);
  assert.equal(state.store.range({ start: OLD_KEY, end: '' }).count, 0);
  assert.equal(state.store.revision, database.revision);
  for (const { revision, hash } of database.hashes) {
    assert.equal((await state.store.hashByRevision(revision)).hash, hash);
  }
}

describe('a member that is killed while it takes a snapshot', () => {
  const founded = makeTemporaryDirectory();
  before(() => foundMember(dataDirectoryIn(founded)));
  after(() => removeDirectory(founded));

  for (const step of sampled(BEFORE_THE_RECORD, 4)) {
    it(`has its old state after "${step}", and can take the snapshot again`, async (test) => {
      const dataDir = dataDirectoryIn(temporaryDirectory(test));
      cpSync(dataDirectoryIn(founded), dataDir, { recursive: true });
      await runUntilKilled(dataDir, step);
      const data = await openMember(dataDir);
      assertOldState(data);
      const { member, snap } = await leftoversOf(dataDir);
      // It has had no leader, so it has no timeline to keep in a file.
      assert.deepEqual(member, ['backend', 'snap', 'wal']);
      assert.ok(snap.every((name) => name === 'db' || name.endsWith('.snap')));
      await closeMember(data);
      await runUntilKilled(dataDir);
      const again = await openMember(dataDir);
      await assertNewState(again);
      await closeMember(again);
    });
  }

  for (const step of sampled(AFTER_THE_RECORD, 3)) {
    it(`has the new state after "${step}"`, async (test) => {
      const dataDir = dataDirectoryIn(temporaryDirectory(test));
      cpSync(dataDirectoryIn(founded), dataDir, { recursive: true });
      await runUntilKilled(dataDir, step);
      const data = await openMember(dataDir);
      await assertNewState(data);
      assert.deepEqual((await leftoversOf(dataDir)).member, ['backend', 'snap', 'timeline', 'wal']);
      await closeMember(data);
    });
  }

  it('removes what it had received before it opens its store: it may have filled the disk', async (test) => {
    const dataDir = dataDirectoryIn(temporaryDirectory(test));
    cpSync(dataDirectoryIn(founded), dataDir, { recursive: true });
    const received = join(dataDir, 'member', 'snap', 'tmp-0000000000000100.snap.db');
    writeFileSync(received, 'a part');
    const disk: Disk = {
      ...nodeDisk,
      makeDirectory(path) {
        if (existsSync(path) || !existsSync(received)) return nodeDisk.makeDirectory(path);
        throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
      },
    };
    await closeMember(
      await openMemberData(memberOptions(dataDir), { ...memberDependencies(), disk }),
    );
  });

  it('is left alone by a second process on its data directory', async (test) => {
    const dataDir = dataDirectoryIn(temporaryDirectory(test));
    cpSync(dataDirectoryIn(founded), dataDir, { recursive: true });
    const running = await openMember(dataDir);
    const staging = ['backend-00000000000000ff', 'backend-0000000000000100.part'];
    for (const name of staging) mkdirSync(join(dataDir, 'member', name));
    await assert.rejects(openMember(dataDir), BackendLockedError);
    const { member } = await leftoversOf(dataDir);
    assert.deepEqual(member, ['backend', ...staging, 'snap', 'wal']);
    await closeMember(running);
  });

  it('does not start on a backend that belongs to another log', async (test) => {
    const dataDir = dataDirectoryIn(temporaryDirectory(test));
    cpSync(dataDirectoryIn(founded), dataDir, { recursive: true });
    const path = join(dataDir, 'member', 'backend');
    const backend = await Backend.open({ path }, { clock: systemClock, logger: silentLogger });
    backend.closeEntry(OLD_INDEX, 7);
    await backend.close();
    await assert.rejects(openMember(dataDir), /member\/wal has this entry with term 1, not 7/);
  });

  it('starts from a database that lies in the snap directory, as etcd leaves it', async (test) => {
    const dataDir = dataDirectoryIn(temporaryDirectory(test));
    cpSync(dataDirectoryIn(founded), dataDir, { recursive: true });
    await runUntilKilled(dataDir, 'log record durable');
    const staged = `backend-${database.index.toString(16).padStart(16, '0')}`;
    removeDirectory(join(dataDir, 'member', staged));
    const data = openMember(dataDir);
    await assert.rejects(data, /a part of the data is missing.*etcdutl snapshot restore/);
    // An etcd may have gone on with the log, and have it: but this one is of another cluster.
    const etcdDatabase = join(dataDir, 'member', 'snap', 'db');
    writeFileSync(etcdDatabase, database.bytes);
    await assert.rejects(
      openMember(dataDir),
      /a part of the data is missing.*etcdutl snapshot restore/,
    );
    rmSync(etcdDatabase);
    const name = `${database.index.toString(16).padStart(16, '0')}.snap.db`;
    writeFileSync(join(dataDir, 'member', 'snap', name), database.bytes);
    const recovered = await openMember(dataDir);
    await assertNewState(recovered);
    await closeMember(recovered);
  });
});
