import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import {
  crc32c,
  crc32cByTables,
  LOAD_AFTER_BYTES,
  MIN_NATIVE_BYTES,
} from '../../src/base/crc32c.js';
import { makeTemporaryDirectory, temporaryDirectory } from '../support/directories.js';
import fc from '../support/fast-check.js';
import { isWindows } from '../support/platforms.js';
import { repositoryRoot } from '../support/repository.js';

/** The definition, bit by bit. */
function crc32cBitwise(bytes: Uint8Array, crc: number): number {
  let state = ~crc >>> 0;
  for (const byte of bytes) {
    state ^= byte;
    for (let bit = 0; bit < 8; bit++) state = state & 1 ? (state >>> 1) ^ 0x82f63b78 : state >>> 1;
  }
  return ~state >>> 0;
}

describe('crc32c', () => {
  it('has the check value of the algorithm', () => {
    assert.equal(crc32c(Buffer.from('123456789')), 0xe3069283);
    assert.equal(crc32c(Buffer.alloc(0), 77), 77);
  });

  it('is what the definition says for any length, start and checksum so far', async () => {
    const bytes = fc.uint8Array({ maxLength: 300 });
    await fc.assert(
      fc.property(bytes, fc.nat(20), fc.nat(20), fc.nat(), (all, before, after, crc) => {
        const end = Math.max(before, all.length - after);
        const part = all.subarray(before, end);
        assert.equal(crc32c(all, crc, before, before + part.length), crc32cBitwise(part, crc));
        assert.equal(crc32c(part, crc), crc32cBitwise(part, crc));
      }),
    );
  });

  it('goes on where an earlier part ended', () => {
    const bytes = Buffer.from(
      'some bytes, and some more of them behind a place to cut them'.repeat(5),
    );
    for (const cut of [0, 1, 15, 16, 64, 100, bytes.length]) {
      const first = crc32c(bytes.subarray(0, cut));
      assert.equal(crc32c(bytes.subarray(cut), first), crc32c(bytes));
    }
  });
});

describe('the library for CRC-32C', () => {
  const LIBRARY = 'programs/crc32';

  /** A fresh module, in a directory that has only these other parts of the build. */
  async function install(context: TestContext, parts: string[]) {
    // Windows cannot delete a library that is loaded. The runner removes it after this process.
    const directory = isWindows ? makeTemporaryDirectory() : temporaryDirectory(context);
    const path = join(directory, 'src/base/crc32c.mjs');
    cpSync(join(repositoryRoot, 'dist/src/base/crc32c.js'), path);
    for (const part of parts) {
      cpSync(join(repositoryRoot, 'dist', part), join(directory, part), { recursive: true });
    }
    const copy: { crc32c: typeof crc32c } = await import(pathToFileURL(path).href);
    return { directory, checksum: copy.crc32c };
  }

  it('gets long inputs only, and only after many of them', async (context) => {
    const { directory, checksum } = await install(context, [LIBRARY]);
    const library: { crc32c(): number } = createRequire(import.meta.url)(
      join(directory, LIBRARY, 'index.cjs'),
    );
    const { mock } = context.mock.method(library, 'crc32c');
    const callsAfter = (sizeBytes: number): number => {
      checksum(Buffer.alloc(sizeBytes));
      return mock.callCount();
    };
    const sizes = [LOAD_AFTER_BYTES - 1, MIN_NATIVE_BYTES, MIN_NATIVE_BYTES - 1, MIN_NATIVE_BYTES];
    assert.deepEqual(sizes.map(callsAfter), [0, 1, 1, 2]);
  });

  const BUILDS = { present: [LIBRARY], 'without a binary': [`${LIBRARY}/index.cjs`], missing: [] };
  for (const [state, parts] of Object.entries(BUILDS)) {
    it(`changes no checksum when it is ${state}`, async (context) => {
      const { checksum } = await install(context, parts);
      checksum(Buffer.alloc(LOAD_AFTER_BYTES));
      const pattern = fc.uint8Array({ minLength: 1 });
      const crcs = fc.integer({ min: 0, max: 2 ** 32 - 1 });
      await fc.assert(
        fc.property(pattern, fc.nat(20), fc.nat(40_000), crcs, (fill, start, sizeBytes, crc) => {
          const end = start + sizeBytes;
          const bytes = Buffer.alloc(end + 10, fill).subarray(3);
          assert.equal(checksum(bytes, crc, start, end), crc32cByTables(bytes, crc, start, end));
        }),
      );
    });
  }
});
