import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encode } from 'cborg';
import { shortDifference } from '../../src/cli/etcdctl/value-text.js';
import { objectOf } from '../../src/kubernetes/restore/objects.js';
import { asUpdate, haveSameStatus, withOwners } from '../../src/kubernetes/restore/update.js';
import { storedFormOf } from '../../src/kubernetes/stored-form.js';
import { field, inEnvelope } from './support/wire.js';

/** Around each limit of ours, and far beyond the stack. */
const DEPTHS = [199, 254, 255, 256, 257, 990, 3000, 10_000];

const lists = (depth: number) => `${'['.repeat(depth)}1.10,"]",{}${']'.repeat(depth)}`;
const maps = (depth: number) => `${'{"a":'.repeat(depth)}9007199254740993${'}'.repeat(depth)}`;

const cart = (generation: number, spec: string, status = 'null') =>
  Buffer.from(
    `{"apiVersion":"a.io/v1","kind":"Cart","metadata":{"generation":${generation},"uid":"u"},"spec":${spec},"status":${status}}\n`,
  );

/** All that an undo does with two versions; returns what it writes. */
function undo(wanted: Buffer, current: Buffer): Buffer {
  storedFormOf(wanted);
  assert.notDeepEqual(shortDifference(current, wanted), []);
  return withOwners(asUpdate(wanted, current, true), new Map([['old', 'new']]));
}

test('deep JSON goes back with every digit, and keeps a deep status', () => {
  for (const depth of DEPTHS) {
    const [wanted, current] = [cart(1, lists(depth), maps(depth + 1)), cart(2, '1', maps(depth))];
    assert.ok(undo(wanted, current).equals(cart(3, lists(depth), maps(depth))), `${depth}`);
    assert.equal(haveSameStatus(wanted, current), false);
  }
});

test('deep JSON in the place of a name or a number does not stop an undo', () => {
  const deep = lists(10_000);
  for (const fields of [
    `"kind":"Cart","metadata":{"name":${deep},"generation":${deep}}`,
    `"kind":"Cart","metadata":{"ownerReferences":[{"uid":"old","name":${deep}}]}`,
    `"kind":"Service","spec":{"ports":[{"nodePort":${deep}}]}`,
    `"kind":"CustomResourceDefinition","spec":{"versions":[{"name":${deep}}]}`,
    `"kind":"Secret","data":{"a":${deep}}`,
  ]) {
    const value = Buffer.from(`{"apiVersion":"v1",${fields}}`);
    assert.ok(undo(value, value).includes(deep));
  }
});

test('deep CBOR goes back as an update, or whole if it is too deep to read', () => {
  const head = encode({ apiVersion: 'a.io/v1', kind: 'Cart', metadata: { uid: 'u' }, spec: 'X' });
  for (const depth of DEPTHS) {
    const body = Buffer.from(head)
      .toString('latin1')
      .replace('aX', `${'\x81'.repeat(depth)}\x01`);
    const wanted = Buffer.from(`\xd9\xd9\xf7${body}`, 'latin1');
    const updated = cart(3, `${'['.repeat(depth)}1${']'.repeat(depth)}`);
    assert.ok(undo(wanted, cart(2, '1')).equals(depth < 1000 ? updated : wanted), `${depth}`);
  }
});

test('protobuf with deep JSON in a field goes back as an update', () => {
  const revision = (generation: number, data: string) =>
    inEnvelope('apps/v1', 'ControllerRevision', [
      field(1, field(5, 'u'), Buffer.of(7 * 8, generation)),
      field(2, field(1, data)),
    ]);
  for (const depth of DEPTHS)
    assert.ok(undo(revision(1, maps(depth)), revision(2, '1')).equals(revision(3, maps(depth))));
});

test('deeply nested protobuf messages cannot be read, and go back whole', () => {
  const NOT = 28;
  let schema = field(NOT);
  for (let depth = 0; depth < 3000; depth++) schema = field(NOT, schema);
  const value = inEnvelope('apiextensions.k8s.io/v1', 'CustomResourceDefinition', [
    field(2, field(7, field(4, field(1, schema)))),
  ]);
  assert.equal(objectOf({ value }), 'opaque');
  assert.equal(undo(value, cart(2, '1')), value);
});
