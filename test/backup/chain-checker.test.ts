import assert from 'node:assert/strict';
import test from 'node:test';
import { expiredFiles } from '../../src/backup/expired.js';
import { writeHash } from '../../src/backup/hash-record.js';
import {
  type BackupStorage,
  planRestore,
  readCatalog,
  readFullBackup,
  readNewestHash,
  readSegment,
} from '../../src/backup/index.js';
import { systemClock } from '../../src/base/clock.js';
import { findingsOf } from '../findings/backup-findings.js';
import { HOUR_MS, saveBase } from './saved-hours.js';
import { live, MemoryStorage, SavedMember, SharedLog } from './saved-member.js';

/** Reads all that a restore of the newest state reads; returns its last entry. */
async function restoredIndex(storage: BackupStorage): Promise<number | undefined> {
  const plan = await planRestore(storage, await readCatalog(storage, systemClock), {});
  for await (const _ of readFullBackup(storage, plan.full));
  for (const segment of plan.segments) await readSegment(storage, segment);
  return plan.last?.index;
}

/** A member that has saved 70 writes, and is idle. */
async function savedMember() {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 7000, () => log.write());
  await live([member], 3000);
  return { storage, log, member };
}

const nameOf = ({ files }: MemoryStorage, part: string, position: number): string =>
  [...files.keys()].filter((name) => name.includes(part)).at(position) ?? assert.fail(part);

const HARMS: Record<string, (storage: MemoryStorage) => unknown> = {
  'an emptied directory': ({ files }) => files.clear(),
  'a deleted base': (storage) => storage.files.delete(nameOf(storage, '/snapshot-', -1)),
  'a damaged base': (storage) =>
    storage.files.get(nameOf(storage, '/snapshot-', -1))?.fill(0, 3, 4),
  'a deleted segment': (storage) => storage.files.delete(nameOf(storage, '/log-', -2)),
  'a deleted last segment': (storage) => storage.files.delete(nameOf(storage, '/log-', -1)),
  'a damaged segment': (storage) => storage.files.get(nameOf(storage, '/log-', -2))?.fill(0, 20),
};

for (const [name, harm] of Object.entries(HARMS)) {
  test(`${name} is reported until a new full backup replaces it`, async () => {
    const { storage, member } = await savedMember();
    harm(storage);
    storage.takesBases = false;
    await live([member], 15_000);
    assert.match(member.backup.damage ?? '', /is (missing|damaged)/);
    assert.equal(member.backup.restorableUnixMs, undefined);
    assert.ok(member.backup.behindMs > 0);
    storage.takesBases = true;
    await live([member], 15_000);
    const { damage, damageCount, behindMs, restorableUnixMs = 0 } = member.backup;
    assert.deepEqual([damage, damageCount, behindMs], [undefined, 1, 0]);
    assert.ok(member.clock.unixMs() - restorableUnixMs < 11_000);
    assert.equal(await restoredIndex(storage), 70);
  });
}

test('a damaged full backup is replaced although nothing was written after it', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  log.write(3);
  const member = new SavedMember(storage, log);
  await live([member], 3000);
  HARMS['a damaged base']?.(storage);
  await live([member], 20_000);
  assert.deepEqual([member.fullBackups, await restoredIndex(storage)], [2, 3]);
});

test('a member that does not write reports a loss, too, and leaves the full backup to the writer', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const members = [0, 1].map((rank) => new SavedMember(storage, log, rank, false));
  await live(members, 7000, () => log.write());
  await live(members, 5000);
  storage.files.clear();
  storage.takesBases = false;
  await live(members, 12_000);
  for (const { backup } of members) assert.match(backup.damage ?? '', /is missing/);
  for (const { backup } of members) assert.ok(findingsOf(backup).includes('backup_damaged'));
  storage.takesBases = true;
  await live(members, 35_000);
  for (const { backup } of members) assert.equal(backup.damage, undefined);
  for (const { backup } of members) assert.deepEqual(findingsOf(backup), []);
  assert.deepEqual([members[1]?.fullBackups, await restoredIndex(storage)], [0, 70]);
});

test('an idle member notices that its storage is away, and takes that for no damage', async () => {
  const { storage, member } = await savedMember();
  storage.isAway = true;
  const awayMs = member.clock.unixMs();
  await live([member], 15_000);
  assert.match(member.backup.failure ?? '', /away/);
  assert.ok((member.backup.restorableUnixMs ?? Infinity) <= awayMs);
  storage.isAway = false;
  await live([member], 15_000);
  assert.deepEqual([member.backup.failure, member.fullBackups], [undefined, 1]);
});

test('a storage that damages every full backup gets them ever more rarely', async () => {
  const { storage, member } = await savedMember();
  await live([member], 100_000, () => HARMS['a damaged base']?.(storage));
  assert.equal(member.fullBackups, 5);
  assert.match(member.backup.damage ?? '', /is damaged/);
});

test('the hash of the store is recorded again after it has changed', async () => {
  const { storage, log, member } = await savedMember();
  await live([member], 40_000);
  const { full } = await planRestore(storage, await readCatalog(storage, systemClock), {});
  assert.equal((await readNewestHash(storage, full, 70))?.hashRevision, log.revision);
  assert.ok(((await readNewestHash(storage, full, 69))?.hashRevision ?? Infinity) < log.revision);
  assert.equal([...storage.files.keys()].filter((name) => name.includes('/hash-')).length, 2);
});

test('hashes expire with their full backups', async () => {
  const storage = new MemoryStorage();
  const hash = { hash: 1, hashRevision: 1, compactRevision: -1 };
  for (const index of [0, 60, 120, 180]) {
    await writeHash(storage, await saveBase(storage, index), { ...hash, index });
  }
  const options = { baseIntervalMs: HOUR_MS, retentionMs: HOUR_MS };
  for await (const names of expiredFiles(storage, 'c1', systemClock, options)) {
    await storage.remove(names);
  }
  const left = [...storage.files.keys()].map((name) =>
    /\/(\w+)-0*(\d+)/.exec(name)?.slice(1).join(' '),
  );
  assert.equal(left.join(), 'snapshot 60,hash 60,snapshot 120,hash 120,snapshot 180,hash 180');
});
