import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type BoltRecords,
  measureBoltFile,
  writeBoltFile,
} from '../../../src/storage/bolt/index.js';

test('the blocks of a file share a few buffers, and no page has bytes of an earlier one', async () => {
  const value = Buffer.alloc(6000, 'VALUE!');
  const bucket: BoltRecords = {
    name: 'key',
    async *visit(visit) {
      for (let at = 0; at < 1000; at++) yield visit(Buffer.from(`${1000 + at}`), value, 0, 6 * at);
    },
  };
  const buffers = new Set<ArrayBufferLike>();
  let file = '';
  for await (const block of writeBoltFile([bucket], await measureBoltFile([bucket]))) {
    buffers.add(block.buffer);
    file += block.toString('latin1');
  }
  assert.ok(buffers.size <= 3, `${buffers.size} buffers`);
  assert.equal(file.match(/VALUE!/g)?.length, (999 * 1000) / 2);
});
