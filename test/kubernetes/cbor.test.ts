import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { encode } from 'cborg';
import { showValue } from '../../src/cli/etcdctl/value-text.js';
import { lifecycleOf, toDocument } from '../../src/kubernetes/index.js';
import { readStoredValue } from '../../src/kubernetes/stored-value.js';
import fc from '../support/fast-check.js';
import { testDataPath } from '../support/repository.js';

const EVERYTHING = { showsSecrets: true, showsManagedFields: true };
const file = testDataPath('kubernetes', 'cbor-object.json');
const recorded: { cbor: string; json: string } = JSON.parse(readFileSync(file, 'utf8'));
const [cbor, json] = [Buffer.from(recorded.cbor, 'base64'), Buffer.from(recorded.json)];

const tagged = (hex: string): Buffer => Buffer.from(`d9d9f7${hex}`, 'hex');
const hexOf = (value: unknown): string => Buffer.from(encode(value)).toString('hex');
/** An object with a third field `x`, whose value is given in hex. */
const objectWith = (hex: string): Buffer =>
  tagged(`a3${['apiVersion', 'a/v1', 'kind', 'A', 'x'].map(hexOf).join('')}${hex}`);

test('an object that an API server has stored as CBOR is read like its JSON', () => {
  assert.deepEqual(toDocument(cbor, EVERYTHING), toDocument(json, EVERYTHING));
  assert.equal(showValue(cbor), showValue(json));
  const lifecycle = lifecycleOf(cbor);
  assert.deepEqual(lifecycle, lifecycleOf(json));
  assert.deepEqual(typeof lifecycle === 'object' && lifecycle.finalizers, ['example.com/cleanup']);
});

test('bytes that are marked for base64 are shown so, and lists need no length', () => {
  assert.match(toDocument(objectWith('d642ff00'), EVERYTHING).text, /^x: \/wA=$/m);
  assert.match(toDocument(objectWith('9f0102ff'), EVERYTHING).text, /^x:\n- 1\n- 2$/m);
});

test('every beginning of an object is unreadable', () => {
  for (let end = 3; end < cbor.length; end++)
    assert.equal(readStoredValue(cbor.subarray(0, end)).is, 'unreadable', `${end} bytes`);
});

for (const [what, hex] of Object.entries({
  'more bytes after its end': '0101',
  'a list that claims 2^52 items': '9b0010000000000000',
  'a string that claims 2^64 bytes': '5bffffffffffffffff',
  'a million nested lists': `${'81'.repeat(1_000_000)}01`,
  'a million nested tags': `${'d9d9f7'.repeat(1_000_000)}01`,
  'an end where a value should be': 'bf6161ff',
  'a number as a name': 'a10101',
  'an unknown tag': 'c101',
  'an infinite number': 'f97c00',
}))
  test(`an object with ${what} is unreadable`, () => {
    assert.equal(readStoredValue(objectWith(hex)).is, 'unreadable');
  });

test('the CBOR of another program is shown as bytes', () => {
  const options = { showsSecrets: false, showsManagedFields: false };
  assert.equal(toDocument(tagged('a10102'), options).text, '!!binary 2dn3oQEC\n');
});

test('no damage to an object makes reading it fail', async () => {
  await fc.assert(
    fc.property(fc.nat(cbor.length - 1), fc.uint8Array({ maxLength: 9 }), (at, bytes) => {
      const harmed = Buffer.from(cbor);
      Buffer.from(bytes).copy(harmed, at);
      assert.ok(toDocument(harmed, EVERYTHING).text.length > 0);
      lifecycleOf(harmed);
    }),
    { numRuns: 1000 },
  );
});
