/** The packed set of deleted keys, against a plain one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DeletedKeys, type KeyChange } from '../../../src/storage/backend/deleted-keys.js';
import fc from '../../support/fast-check.js';

const bytesOf = (key: string): Buffer => Buffer.from(key, 'latin1');
const listed = (keys: Iterable<Buffer>): string[] => [...keys].map((key) => key.toString('latin1'));
/** Long, so that a few hundred fill many chunks. Some begin with others, as a deletion's key does. */
const keyOf = (number: number): string =>
  `${String(number >> 1).padStart(60, '\0')}${number % 2 === 0 ? '' : '\xff'}`;
const ALL = Array.from({ length: 1000 }, (_, number) => keyOf(number)).sort();

test('a set has what was added and not removed, and earlier sets stay as they were', async () => {
  const run = fc.record({
    first: fc.nat(ALL.length),
    length: fc.nat(600),
    step: fc.constantFrom(1, 2, 97),
    isDeleted: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(run, { maxLength: 12 }), fc.constantFrom(...ALL), (runs, from) => {
      const states: [DeletedKeys, Set<string>][] = [[DeletedKeys.NONE, new Set()]];
      for (const { first, length, step, isDeleted } of runs) {
        const [before, twin] = states.at(-1) ?? assert.fail();
        const keys = ALL.slice(first, first + length).filter((_, at) => at % step === 0);
        const next = new Set(twin);
        for (const key of keys) next[isDeleted ? 'add' : 'delete'](key);
        states.push([before.changed(keys.map((key) => [key, isDeleted])), next]);
      }
      for (const [set, twin] of states) {
        const expected = [...twin].sort();
        const isDeleted = set.ascending();
        assert.deepEqual(
          ALL.filter((key) => set.has(bytesOf(key))),
          expected,
        );
        assert.deepEqual(
          ALL.filter((key) => isDeleted(bytesOf(key))),
          expected,
        );
        assert.deepEqual(
          listed(set.from(bytesOf(from))),
          expected.filter((key) => key >= from),
        );
        assert.equal(set.isEmpty, twin.size === 0);
        const sizeOf = (keys: string[]) => keys.reduce((sum, key) => sum + 2 + key.length, 0);
        assert.equal(set.sizeBytes, sizeOf(expected));
        for (const end of ALL.filter((_, at) => at % 111 === 0)) {
          assert.equal(
            set.sizeBytesBetween(bytesOf(from), bytesOf(end)),
            sizeOf(expected.filter((key) => key >= from && key < end)),
          );
        }
      }
    }),
    { numRuns: 30 },
  );
});

test('a change replaces only the chunk of its key', () => {
  const before = DeletedKeys.NONE.changed(ALL.map((key): KeyChange => [key, true]));
  const after = before.changed([[ALL[500] as string, false]]);
  assert.ok(before.chunks.length > 10);
  assert.equal(after.chunks.filter((chunk) => !before.chunks.includes(chunk)).length, 1);
});
