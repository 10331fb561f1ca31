import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KeyRanges } from '../../src/auth/key-ranges.js';
import fc from '../support/fast-check.js';

const range = (key: string, rangeEnd = '') => ({
  key: Buffer.from(key),
  rangeEnd: Buffer.from(rangeEnd),
});

test('ranges that touch are one, and all of a request must be inside', () => {
  const ranges = new KeyRanges([range('b', 'c'), range('a', 'b'), range('k'), range('x', '\0')]);
  assert.ok(ranges.covers('a', 'c'));
  assert.ok(ranges.covers('b', ''));
  assert.ok(ranges.covers('k', 'k\0'));
  assert.ok(ranges.covers('y', '\0'));
  assert.ok(!ranges.covers('c', ''));
  assert.ok(!ranges.covers('a', 'd'));
  assert.ok(!ranges.covers('k', 'l'));
  assert.ok(!ranges.covers('a', '\0'));
});

test('a request is covered when each of its keys is in one of the ranges', async () => {
  // Keys of one letter and, behind each, the one that follows it at once.
  const letters = [...'abcdefgh'];
  const keys = letters.flatMap((letter) => [letter, `${letter}\0`]);
  const contains = ([start, end]: readonly [string, string], key: string): boolean =>
    end === '' ? key === start : key >= start && (end === '\0' || key < end);
  const anyRange = fc
    .tuple(fc.constantFrom(...letters), fc.constantFrom('', '\0', ...letters))
    .filter(([start, end]) => end === '' || end === '\0' || start < end);
  await fc.assert(
    fc.property(fc.array(anyRange, { maxLength: 6 }), anyRange, (given, asked) => {
      const isCovered =
        keys
          .filter((key) => contains(asked, key))
          .every((key) => given.some((one) => contains(one, key))) &&
        (asked[1] !== '\0' || given.some(([, end]) => end === '\0'));
      const ranges = new KeyRanges(given.map((one) => range(...one)));
      assert.equal(ranges.covers(...asked), isCovered);
      for (const key of keys) {
        assert.equal(ranges.coversKey(Buffer.from(key)), ranges.covers(key, ''), key);
      }
    }),
  );
});

test('a range that ends before it starts is covered when etcd 3.7.1 finds that', () => {
  // Each word is a key and, if it has a second letter, the end of a range.
  const rangesOf = (words: string) =>
    words.split(' ').map((word): [string, string] => [word.charAt(0), word.charAt(1)]);
  const given = rangesOf('de bd f hj jk l no ac c eg').map((one) => range(...one));
  const ranges = new KeyRanges(given);
  const keys = [...'abcdefghijklmno'];
  const inverted = keys.flatMap((key) =>
    keys.filter((end) => end < key && 'abcdegik'.includes(end)).map((end) => key + end),
  );
  const found = rangesOf(inverted.join(' ')).filter((one) => ranges.covers(...one));
  assert.equal(
    found.map((one) => one.join('')).join(' '),
    'ba ca cb da db dc fe he hg ie ig ji li lk',
  );
});
