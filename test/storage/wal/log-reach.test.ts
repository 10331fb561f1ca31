import assert from 'node:assert/strict';
import { join } from 'node:path';
import test from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { nodeDisk, promised } from '../../../src/storage/disk.js';
import { createWal, readLogReach, simpleConfState } from '../../../src/storage/wal/index.js';
import { temporaryDirectory } from '../../support/directories.js';

/** Records are `index/term`, with `s` before a snapshot. Then the reach, and the terms from there on. */
const LOGS = {
  'with snapshots of its own': ['1/1 2/2 s2/2 3/2 4/3 s3/2', 0, [0, 1, 2, 2, 3]],
  'with replaced entries': ['1/1 2/2 3/2 2/3', 0, [0, 1, 3]],
  'that a restore has written': ['1/1 2/1 s2/1 3/2 s3/2', 2, [1, 2]],
  "with a leader's snapshot beyond its end": ['1/1 2/2 s5/2 6/3', 5, [2, 3]],
  "with a leader's snapshot in the place of entries": ['1/1 2/2 3/2 4/2 s3/3', 3, [3]],
} as const;

for (const [name, [records, reachIndex, terms]] of Object.entries(LOGS)) {
  test(`the reach of a log ${name}`, async (context) => {
    const directory = join(temporaryDirectory(context), 'wal');
    const tools = { disk: nodeDisk, clock: systemClock, logger: silentLogger };
    const wal = await createWal({ directory }, tools, Buffer.alloc(4));
    for (const record of records.split(' ')) {
      const [index = 0, term = 0] = record.replace('s', '').split('/').map(Number);
      const entry = { type: 0 as const, index, term, data: Buffer.alloc(1) };
      await promised((done) =>
        record.startsWith('s')
          ? wal.saveSnapshot({ index, term, confState: simpleConfState([1n]) }, done)
          : wal.append({ term, vote: 0n, commit: 0 }, [entry], done),
      );
    }
    await wal.close();
    const reach = await readLogReach(nodeDisk, directory);
    assert.equal(reach.index, reachIndex);
    const wanted = [...terms, undefined];
    assert.deepEqual(
      wanted.map((_, step) => reach.termOf(reachIndex + step)),
      wanted,
    );
  });
}
