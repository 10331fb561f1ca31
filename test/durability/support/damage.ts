/** Damage to the files of a real store. */
import assert from 'node:assert/strict';
import {
  closeSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { nodeDisk, promised } from '../../../src/storage/disk.js';
import {
  createWal,
  newestSnapshotEntry,
  readLog,
  removeWal,
} from '../../../src/storage/wal/index.js';
import type { EtcdClient } from '../../support/etcd-client.js';

export const BALANCE = `balance=1000;${'x'.repeat(200)}`;
/** Little is in memory, and the log does not reach back to the first entry. */
export const FLAGS = ['--backend-cache-bytes=1000000', '--snapshot-count=10'];

export const backendOf = (dataDir: string): string => join(dataDir, 'member', 'backend');

/** Writes the key `account`, and so much after it that it is in a table and nowhere else. */
export async function fillBank(client: EtcdClient, megabytes = 20): Promise<void> {
  await client.put('account', BALANCE);
  const value = Buffer.alloc(500_000, 1);
  for (let count = 0; count < 2 * megabytes; count++) {
    await client.call(KV.methods.put, { key: Buffer.from('filler'), value });
  }
}

export function tablesWithBalance(dataDir: string): string[] {
  const tables = readdirSync(backendOf(dataDir)).filter((name) => name.endsWith('.ldb'));
  const paths = tables.map((name) => join(backendOf(dataDir), name));
  // LevelDB may remove one meanwhile.
  return paths.filter(
    (path) => statSync(path, { throwIfNoEntry: false }) && readFileSync(path).includes(BALANCE),
  );
}

function overwrite(path: string, bytes: Buffer, offset: number): void {
  const file = openSync(path, 'r+');
  writeSync(file, bytes, 0, bytes.length, offset);
  closeSync(file);
}

const inTables = (damage: (path: string, offset: number) => void) => (dataDir: string) => {
  const paths = tablesWithBalance(dataDir);
  assert.notDeepEqual(paths, []);
  for (const path of paths) damage(path, readFileSync(path).indexOf(BALANCE));
};

function inFile(name: RegExp, damage: (path: string) => void) {
  return (dataDir: string) => {
    const found = readdirSync(backendOf(dataDir)).find((each) => name.test(each));
    assert.ok(found !== undefined);
    damage(join(backendOf(dataDir), found));
  };
}

export const DAMAGES = {
  'a changed byte': inTables((path, offset) => overwrite(path, Buffer.from('9'), offset + 8)),
  'a zeroed page': inTables((path, offset) =>
    overwrite(path, Buffer.alloc(4096), offset - (offset % 4096)),
  ),
  'a cut table': inTables((path, offset) => truncateSync(path, offset)),
  'a missing table': inTables((path) => rmSync(path)),
  'a damaged manifest': inFile(/^MANIFEST/, (path) => overwrite(path, Buffer.alloc(20, 7), 10)),
  'a missing CURRENT': inFile(/^CURRENT$/, (path) => rmSync(path)),
  'missing metadata': (dataDir: string) =>
    rmSync(join(backendOf(dataDir), 'metadata'), { recursive: true }),
  'a missing store': (dataDir: string) => rmSync(backendOf(dataDir), { recursive: true }),
};

export async function metricOf(clientAddress: string, name: string): Promise<number> {
  const url = `http://${clientAddress}/metrics`;
  // A member that is being repaired closes its connections.
  const text = await fetch(url, {
    headers: { connection: 'close' },
    signal: AbortSignal.timeout(5000),
  })
    .then((response) => response.text())
    .catch(() => '');
  return Number(new RegExp(`^${name} (.*)`, 'm').exec(text)?.[1]);
}

/** Lets the log of a stopped member begin at its newest snapshot, as after hundreds of megabytes of writes. */
export async function dropOldLog(dataDirectory: string): Promise<void> {
  const directory = join(dataDirectory, 'member', 'wal');
  const snapshot = await newestSnapshotEntry(nodeDisk, directory);
  const { metadata, hardState, entries } = await readLog(nodeDisk, directory, snapshot);
  await removeWal(nodeDisk, directory);
  const wal = await createWal(
    { directory },
    { disk: nodeDisk, clock: systemClock, logger: silentLogger },
    metadata,
  );
  await promised((done) => wal.saveSnapshot(snapshot, done));
  await promised((done) => wal.append(hardState, entries, done));
  await wal.close();
}
