import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deflateRawSync } from 'node:zlib';
import { shortDifference, showValue } from '../../src/cli/etcdctl/value-text.js';
import { inflatedSizeOf, toDocument, uncompressed } from '../../src/kubernetes/index.js';
import { EditedObject } from '../../src/kubernetes/restore/edited-object.js';
import { objectOf } from '../../src/kubernetes/restore/objects.js';
import { asUpdate, isAsWanted, withOwners } from '../../src/kubernetes/restore/update.js';
import { storedFormOf } from '../../src/kubernetes/stored-form.js';
import { deflated, frame, recorded } from './support/frames.js';
import { field, inEnvelope, varint } from './support/wire.js';

const USUAL = { showsSecrets: false, showsManagedFields: false };
const LIMIT_BYTES = 1_507_328;

const object = (kind: string, fields: object) =>
  Buffer.from(JSON.stringify({ apiVersion: 'v1', kind, ...fields }));
const secret = (code: string) => object('Secret', { stringData: { code } });
const ofSize = (sizeBytes: number) => secret('x'.repeat(sizeBytes - secret('').length));

function assertOpaque(value: Buffer, reason: RegExp): void {
  const { notes, text } = toDocument(value, USUAL);
  assert.match(notes.join(), reason);
  assert.equal(text, `(masked, ${value.length} bytes)\n`);
  assert.equal(showValue(value), text);
  assert.equal(objectOf({ value }), 'opaque');
  assert.equal(storedFormOf(value), undefined);
}

for (const name of ['Pod', 'Secret', 'JSON', 'CBOR', 'incompressible'])
  test(`what Kubernetes has compressed is read like the plain object: ${name}`, () => {
    const { plain, stored } = recorded(name);
    assert.ok(plain.equals(uncompressed(stored)));
    for (const options of [USUAL, { showsSecrets: true, showsManagedFields: true }])
      assert.deepEqual(toDocument(stored, options), toDocument(plain, options));
    assert.equal(showValue(stored), showValue(plain));
    assert.deepEqual(objectOf({ value: stored }), objectOf({ value: plain }));
    assert.deepEqual(storedFormOf(stored), { ...storedFormOf(plain), compression: 'framed' });
    assert.equal(inflatedSizeOf(stored), Math.max(plain.length, stored.length));
  });

test('encryption hides that an object is compressed', () => {
  const { stored } = recorded('encrypted');
  assert.equal(objectOf({ value: stored }), 'opaque');
  assert.equal(storedFormOf(stored)?.encryption, 'aescbc:v1:key1');
});

test('a frame with any damaged byte, or cut off anywhere, is masked under any key', () => {
  for (const stored of [recorded('Secret').stored, frame(0, secret('sesame'))])
    for (let at = 0; at < stored.length; at++) {
      assertOpaque(Buffer.from(stored).fill(stored.readUInt8(at) ^ 1, at, at + 1), /checksum/);
      if (at >= 4) assertOpaque(stored.subarray(0, at), /checksum/);
    }
});

const plain = secret('sesame');
const [size, stream] = [Buffer.from(varint(plain.length)), deflateRawSync(plain)];
// biome-ignore format: a table
for (const [what, value, reason] of [
  ['an unknown algorithm', frame(2, plain), /algorithm 2/],
  ['no size', frame(1), /invalid/],
  ['a size without an end', frame(1, Buffer.alloc(200, 0xff)), /invalid/],
  ['a padded size', frame(1, Buffer.of(plain.length + 128, 0), stream), /invalid/],
  ['less data than its size', deflated(plain, { sizeBytes: plain.length + 1 }), /invalid/],
  ['a byte more than its size', deflated(plain, { sizeBytes: plain.length - 1 }), /invalid/],
  ['far more than its size', deflated(ofSize(5e6), { sizeBytes: 100 }), /invalid/],
  ['a stream without an end', frame(1, size, stream.subarray(0, -1)), /invalid/],
  ['bytes after the stream', frame(1, size, stream, size), /invalid/],
  ['a size above the limit', deflated(ofSize(LIMIT_BYTES + 1)), /more than 1507328 bytes/],
  ['a size of terabytes', deflated(plain, { sizeBytes: 2 ** 42 }), /more than/],
  ['another frame in it', deflated(deflated(plain)), /not an object/],
  ['broken JSON in it', deflated(plain.subarray(0, -1)), /not an object/],
] as const)
  test(`a frame with ${what} is masked, and cannot be read`, () => assertOpaque(value, reason));

test('the largest frame that Kubernetes writes is read', () => {
  assert.equal(toDocument(deflated(ofSize(LIMIT_BYTES)), USUAL).is, 'object');
});

test('a broken Secret in an intact frame is masked', () => {
  for (const broken of [
    recorded('Secret').plain.subarray(0, -9),
    Buffer.from(`${plain.subarray(0, -1)},"kind":"ConfigMap"}`),
  ])
    assert.match(toDocument(deflated(broken), USUAL).text, /^\(masked, \d+ bytes\)\n$/);
});

test('values that only resemble a frame are not taken for one', () => {
  for (const text of ['/k8s/cluster/a', '\0k8', '\0k9s\0 and more', ''])
    assert.equal(toDocument(Buffer.from(text), USUAL).is, 'text');
});

test('a diff compares what is in the frames', () => {
  const other = secret('barley');
  assert.deepEqual(shortDifference(deflated(plain), other), shortDifference(plain, other));
  assert.deepEqual(shortDifference(plain, deflated(plain)), ['(only the compression differs)']);
});

/** With a field of a newer Kubernetes at each level that an undo edits. */
const deployment = (generation: number, replicas: number, owner = 'old') =>
  inEnvelope('apps/v1', 'Deployment', [
    field(1, field(5, 'u'), Buffer.of(56, generation), field(13, field(4, owner)), field(99, 'a')),
    field(2, Buffer.of(8, replicas), field(99, 'b')),
    field(3, field(99, 'c')),
    field(99, 'd'),
  ]);

test('an edited object stays compressed or plain, and keeps unknown fields', () => {
  const edited = asUpdate(deflated(deployment(1, 1)), deployment(2, 5), true);
  const adopted = withOwners(edited, new Map([['old', 'new']]));
  assert.equal(storedFormOf(adopted)?.compression, 'framed');
  assert.ok(deployment(3, 1, 'new').equals(uncompressed(adopted)));
  assert.deepEqual(asUpdate(deployment(1, 1), deflated(deployment(2, 5)), true), deployment(3, 1));
});

test('an object that outgrows the limit of a frame is written plain', () => {
  const edited = new EditedObject(deflated(ofSize(LIMIT_BYTES)));
  edited.set(['metadata', 'generation'], 1);
  assert.equal(JSON.parse(edited.toBytes().toString()).metadata.generation, 1);
});

test('versions that differ only in their compression need no write', () => {
  for (const value of [plain, deployment(1, 1)]) {
    const forms = [value, frame(0, value), deflated(value), deflated(value, { level: 0 })];
    for (const wanted of forms)
      for (const current of forms) {
        assert.equal(asUpdate(wanted, current, true), current);
        assert.ok(isAsWanted(wanted, current, true));
      }
  }
});
