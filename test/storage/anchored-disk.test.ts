/** Another program exchanges the directories under a member's disk. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { layoutOf } from '../../src/base/layout.js';
import { AnchoredDisk } from '../../src/storage/anchored-disk.js';
import { anchorsOf } from '../../src/storage/anchors.js';
import { openLevel } from '../../src/storage/backend/level-store.js';
import { nodeDisk } from '../../src/storage/disk.js';
import { makeDurableDirectory } from '../../src/storage/make-directory.js';
import { writeSmallFile } from '../../src/storage/write-blocks.js';
import { type LogLine, recordingLogger } from '../peer/support/test-member.js';
import { temporaryDirectory } from '../support/directories.js';
import { ManualClock } from '../support/manual-clock.js';
import { needsLinux, needsPosix } from '../support/platforms.js';

const ALIASES = needsLinux('paths through /proc/self/fd');
const MOVES = needsPosix('moving directories that are open');
const SEGMENT = '0000000000000000-0000000000000000.wal';
const GONE = { code: 'ENOENT' };

function fill(dataDir: string): void {
  const { backendPath, snapDirectory, walDirectory } = layoutOf(dataDir);
  for (const path of [backendPath, snapDirectory, walDirectory])
    fs.mkdirSync(path, { recursive: true });
  for (const path of [join(walDirectory, SEGMENT), join(snapDirectory, 'db')])
    fs.writeFileSync(path, 'data');
}

const namesIn = (directory: string): string[] =>
  fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();

async function setUp(t: TestContext, platform = process.platform) {
  const root = temporaryDirectory(t);
  const dataDir = join(root, 'data');
  const layout = layoutOf(dataDir);
  const lines: LogLine[] = [];
  const clock = new ManualClock();
  fill(dataDir);
  const disk = await AnchoredDisk.open(
    { dataDir, walDir: '' },
    { disk: nodeDisk, takeAnchor: anchorsOf(platform), clock, logger: recordingLogger(lines) },
  );
  t.after(() => disk.close());
  await (await disk.open(join(layout.walDirectory, SEGMENT), 'write')).close();
  const old = join(root, 'old');
  const exchange = (): void => {
    fs.renameSync(layout.memberDirectory, old);
    fill(dataDir);
  };
  const db = join(layout.snapDirectory, 'db');
  const changes = [
    () => writeSmallFile(disk, layout.timelineFile, 'text'),
    () => disk.makeDirectory(layout.scratchDirectory),
    () => disk.link(db, `${db}.link`),
    () => disk.rename(db, `${db}.moved`),
    () => disk.remove(join(layout.walDirectory, SEGMENT)),
  ];
  return { ...layout, dataDir, old, disk, clock, lines, exchange, changes };
}

test('every change goes to the moved directory, with one warning', ALIASES, async (t) => {
  const { disk, dataDir, old, lines, clock, exchange, changes, backendPath } = await setUp(t);
  exchange();
  const names = namesIn(dataDir);
  for (const change of changes) {
    await change();
    clock.advance(50);
  }
  await disk.removeTree(backendPath);
  assert.deepEqual(namesIn(dataDir), names);
  const expected = 'scratch snap snap/db.link snap/db.moved timeline wal';
  assert.equal(namesIn(old).join(' '), expected);
  assert.equal(lines.length, 1);
});

test('without aliases, the files of a moved directory count as deleted', MOVES, async (t) => {
  const { disk, dataDir, exchange, changes, backendPath } = await setUp(t, 'darwin');
  exchange();
  const names = namesIn(dataDir);
  for (const change of changes) await assert.rejects(change(), GONE);
  await disk.removeTree(backendPath);
  assert.equal(await disk.exists(backendPath), false);
  assert.deepEqual(namesIn(dataDir), names);
});

test('directories that stay and get other files are left alone', MOVES, async (t) => {
  const { disk, dataDir, clock, changes, walDirectory } = await setUp(t);
  const segment = join(walDirectory, SEGMENT);
  // As rsync does it.
  fs.writeFileSync(`${segment}.new`, 'restored');
  fs.renameSync(`${segment}.new`, segment);
  const names = namesIn(dataDir);
  clock.advance(100);
  await assert.rejects(disk.open(segment, 'read'), GONE);
  for (const change of changes) await assert.rejects(change(), /another program has/);
  assert.deepEqual(namesIn(dataDir), names);
  assert.equal(await disk.findReplaced(), segment);
});

test('a moved or deleted directory is not created again', MOVES, async (t) => {
  const { disk, dataDir, memberDirectory, snapDirectory } = await setUp(t);
  fs.rmSync(memberDirectory, { recursive: true });
  await assert.rejects(makeDurableDirectory(snapDirectory, disk), GONE);
  assert.deepEqual(namesIn(dataDir), []);
});

test('the directory that has replaced its own is not set aside', MOVES, async (t) => {
  const { disk, exchange, memberDirectory, replacedMember } = await setUp(t);
  exchange();
  await assert.rejects(disk.rename(memberDirectory, replacedMember), /another program has/);
  assert.equal(await disk.findReplaced(), memberDirectory);
});

test('what the member itself replaces is its own', async (t) => {
  const { disk, lines, clock, ...layout } = await setUp(t);
  const staged = `${layout.backendPath}-1`;
  await disk.makeDirectory(staged);
  await disk.rename(layout.backendPath, layout.damagedBackend);
  await disk.rename(staged, layout.backendPath);
  await disk.rename(layout.memberDirectory, layout.replacedMember);
  clock.advance(100);
  await makeDurableDirectory(layout.snapDirectory, disk);
  clock.advance(100);
  await writeSmallFile(disk, layout.timelineFile, 'text');
  assert.deepEqual(namesIn(layout.memberDirectory), ['snap', 'timeline']);
  assert.deepEqual([await disk.findReplaced(), lines], [undefined, []]);
});

test('a store that was deleted can be built again', async (t) => {
  const { disk, backendPath } = await setUp(t);
  fs.rmSync(backendPath, { recursive: true });
  await disk.makeDirectory(backendPath);
  await writeSmallFile(disk, join(backendPath, 'file'), 'text');
  assert.equal(await disk.findReplaced(), undefined);
});

test("LevelDB's own threads follow the directory", ALIASES, async (t) => {
  const { disk, dataDir, old, exchange, backendPath: path } = await setUp(t);
  const store = await openLevel({ path, cacheSizeBytes: 0, memtableBytes: 64 << 10 }, { disk });
  exchange();
  const names = namesIn(dataDir);
  for (let count = 0; count < 20; count++) await store.put(Buffer.of(1), Buffer.alloc(70_000));
  await store.close();
  assert.deepEqual(namesIn(dataDir), names);
  assert.ok(namesIn(old).some((name) => name.endsWith('.ldb')));
});

test('errors name the paths that the operator knows', async (t) => {
  const { disk, backendPath: path, sizeFile, timelineFile } = await setUp(t);
  const names = (file: string) => (error: Error) =>
    error.message.includes(file) && !`${error.stack}`.includes('/proc/');
  await assert.rejects(disk.open(sizeFile, 'read'), { path: sizeFile });
  await assert.rejects(disk.rename(sizeFile, timelineFile), names(timelineFile));
  const opening = openLevel({ path, cacheSizeBytes: 0 }, { mustExist: true, disk });
  await assert.rejects(opening, names(`${path}: does not exist`));
});

test('a closed disk holds nothing, and changes nothing', ALIASES, async (t) => {
  const before = fs.readdirSync('/proc/self/fd').length;
  const { disk, changes } = await setUp(t);
  await disk.close();
  assert.equal(fs.readdirSync('/proc/self/fd').length, before);
  for (const change of changes) await assert.rejects(change(), GONE);
});
