/** Another program works on the files of an open log. */

import assert from 'node:assert/strict';
import {
  cpSync,
  linkSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import { nodeDisk, promised } from '../../../src/storage/disk.js';
import { createWal } from '../../../src/storage/wal/index.js';
import { temporaryDirectory } from '../../support/directories.js';
import { ManualClock } from '../../support/manual-clock.js';
import { needsPosix } from '../../support/platforms.js';

const SEGMENT_BYTES = 256 << 10;
const CHANGES_NAMES = needsPosix('deleting, replacing and moving files that are open');

async function openLog(t: TestContext) {
  const directory = join(temporaryDirectory(t), 'wal');
  const clock = new ManualClock();
  const dependencies = { disk: nodeDisk, clock, logger: silentLogger };
  const wal = await createWal(
    { directory, segmentSizeBytes: SEGMENT_BYTES },
    dependencies,
    Buffer.from('m'),
  );
  let index = 0;
  const put = (sizeBytes = 10) => {
    const entry = { type: 0 as const, term: 1, index: ++index, data: Buffer.alloc(sizeBytes, 1) };
    return promised((done) => wal.append(undefined, [entry], done));
  };
  await put();
  return { wal, clock, put, path: join(directory, '0000000000000000-0000000000000000.wal') };
}

const HARMS: Record<string, (path: string) => void> = {
  deleted: (path) => rmSync(path),
  emptied: (path) => truncateSync(path),
  'deleted with its directory': (path) => rmSync(dirname(path), { recursive: true }),
  'replaced by a copy'(path) {
    cpSync(path, `${path}.copy`);
    renameSync(`${path}.copy`, path);
  },
};

for (const [name, harm] of Object.entries(HARMS)) {
  const options = name === 'emptied' ? {} : CHANGES_NAMES;
  test(`a log whose file was ${name} confirms no more writes`, options, async (t) => {
    const { wal, clock, put, path } = await openLog(t);
    harm(path);
    clock.advance(100);
    await assert.rejects(put(), /another program has/);
    await assert.rejects(wal.close(), /another program has/);
  });
}

test('a new segment does not hide the loss of the one before', CHANGES_NAMES, async (t) => {
  const { wal, put, path } = await openLog(t);
  rmSync(path);
  await assert.rejects(
    put(SEGMENT_BYTES).then(() => put()),
    /another program has/,
  );
  await assert.rejects(wal.close());
});

test(
  'a copy, a hard link, and a move that leaves a symbolic link do no harm',
  CHANGES_NAMES,
  async (t) => {
    const { wal, clock, put, path } = await openLog(t);
    cpSync(path, `${path}.copy`);
    linkSync(path, `${path}.link`);
    renameSync(dirname(path), `${dirname(path)}.new`);
    symlinkSync(`${dirname(path)}.new`, dirname(path));
    for (const sizeBytes of [10, SEGMENT_BYTES, 10]) {
      clock.advance(100);
      await put(sizeBytes);
    }
    await wal.close();
  },
);

test(
  'a moved log keeps its writes, so its member is not sent to a start without data',
  CHANGES_NAMES,
  async (t) => {
    const { wal, clock, put, path } = await openLog(t);
    renameSync(dirname(path), `${dirname(path)}.old`);
    clock.advance(100);
    await put(1000);
    renameSync(`${dirname(path)}.old`, dirname(path));
    await wal.close();
    assert.ok(readFileSync(path).includes(Buffer.alloc(1000, 1)));
  },
);
