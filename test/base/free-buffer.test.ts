import assert from 'node:assert/strict';
import { test } from 'node:test';
import { freeBuffer, ownCopy } from '../../src/base/free-buffer.js';

test('a copy to be freed shares its memory with nobody, not even a pool', () => {
  for (const sizeBytes of [10, 3000, 4090, 100_000]) {
    const original = Buffer.alloc(sizeBytes, 7);
    const copy = ownCopy(original);
    assert.deepEqual(copy, original);
    assert.equal(copy.buffer.byteLength, sizeBytes);
    freeBuffer(copy);
    assert.equal(original.length, sizeBytes);
    const isFreed = sizeBytes > 10 && 'transfer' in ArrayBuffer.prototype;
    assert.equal(copy.length, isFreed ? 0 : sizeBytes);
  }
});
