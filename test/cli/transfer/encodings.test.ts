import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { EtcdError, GrpcCode } from '../../../src/base/errors.js';
import { CallError } from '../../../src/cli/etcdctl/connection.js';
import type { KeyRange } from '../../../src/cli/etcdctl/ranges.js';
import { Encodings } from '../../../src/cli/transfer/encodings.js';
import type { State, Wanted } from '../../../src/cli/transfer/state.js';
import { KeyValue } from '../../../src/proto/generated/mvccpb.js';
import { repositoryRoot } from '../../support/repository.js';

type Values = Record<string, string>;

const bytes = (text: string) => Buffer.from(text, 'latin1');
const json = (apiVersion: string, more: object = {}) =>
  JSON.stringify({ apiVersion, kind: 'Thing', ...more });
const sealed = (how: string) => `k8s:enc:${how}:\x01\x02`;
const kms = (keyId: string) =>
  `k8s:enc:kms:v2:vault:\x0a\x01x\x12${String.fromCharCode(keyId.length)}${keyId}`;
const definition = (names: string[], storedVersions = names) =>
  json('apiextensions.k8s.io/v1', {
    kind: 'CustomResourceDefinition',
    spec: { versions: names.map((name) => ({ name })) },
    status: { storedVersions },
  });
const fixture = join(repositoryRoot, 'test/data/kubernetes/cbor-object.json');
const CBOR = atob(JSON.parse(readFileSync(fixture, 'utf8')).cbor);
const [KEY1, KEY2] = [sealed('aescbc:v1:key1'), sealed('aescbc:v1:key2')];
const SECRET = '/registry/secrets/shop/db';
const OTHER = '/registry/secrets/other/db';
const POD = '/registry/pods/shop/a';
const MAP = '/registry/configmaps/other/a';
const NAMESPACE = '/registry/namespaces/default';
const CART = '/registry/example.com/carts/shop/a';
const OTHER_CART = '/registry/example.com/carts/other/a';
const CARTS = '/registry/apiextensions.k8s.io/customresourcedefinitions/carts.example.com';

const DEFINED = { [CARTS]: definition(['v1']) };

/** A cluster with namespaces, whose keys were all written at revision 10. */
function stateOf(values: Values, onRead = (_range: KeyRange): unknown => undefined): State {
  const all = Object.entries({ [NAMESPACE]: json('v1'), ...values }).map(([key, value]) => ({
    ...KeyValue.decode(Buffer.alloc(0)),
    ...{ key: bytes(key), value: bytes(value), modRevision: 10 },
  }));
  const within = (range: KeyRange) => {
    onRead(range);
    return all.filter(({ key }) => key.compare(range.key) >= 0 && key.compare(range.rangeEnd) < 0);
  };
  return {
    revision: 10,
    probe: async (range) => ({ first: within(range)[0]?.key, count: 1 }),
    async *read(range) {
      yield within(range);
    },
  };
}

const entry = (key: string, value: string) => ({ key: bytes(key), value: bytes(value), lease: 0n });

/** Whether the value is written, and the first line of the report. */
async function verdict(key: string, value: string, present: Values, more: Partial<Wanted> = {}) {
  const encodings = new Encodings(stateOf(present), false);
  const current = present[key] === undefined ? undefined : entry(key, present[key]);
  const isWritten = await encodings.admits({ ...entry(key, value), ...more }, current);
  return `${isWritten ? 'written' : 'kept out'} ${encodings.describe().split('\n')[0]}`.trim();
}

// biome-ignore format: a table
const CASES: [string, Parameters<typeof verdict>, RegExp][] = [
  ['a key that is in use', [SECRET, KEY1, { [OTHER]: KEY1 }], /^written$/],
  ['a key that only a later object still has', [SECRET, KEY1, { [OTHER]: KEY2, [`${OTHER}2`]: KEY1 }], /^written$/],
  ['a rotated key', [SECRET, KEY1, { [OTHER]: KEY2 }], /^kept out .*with aescbc:v1:key1, while .* with aescbc:v1:key2 now/],
  ['a key that the object itself has left', [SECRET, KEY1, { [SECRET]: KEY2 }], /^kept out/],
  ['a key after encryption was switched off', [SECRET, KEY1, { [OTHER]: json('v1') }], /^kept out .*not encrypted now/],
  ['no key after encryption was switched on', [SECRET, json('v1'), { [OTHER]: KEY2 }], /^kept out .*left out, not encrypted/],
  ['a key that is newer than all other objects', [SECRET, KEY2, { [OTHER]: KEY1 }, { ownRevision: 11 }], /^written warning/],
  ['a key without anything to compare', [SECRET, KEY1, {}], /^written warning: .*whose encryption/],
  ['a plain Secret without anything to compare', [SECRET, json('v1'), {}], /^written warning: .*whose encryption/],
  ["a KMS's key that is in use", [SECRET, kms('1'), { [OTHER]: kms('1') }], /^written$/],
  ["a KMS's rotated key", [SECRET, kms('1'), { [OTHER]: kms('2') }], /^kept out .*kms:v2:vault:1, .*vault:2 now/],
  ['a key that is bound to another name', [SECRET, kms('1'), { [OTHER]: kms('1') }, { formerKey: bytes('/old/secrets/shop/db') }], /^kept out .*for another key/],
  ['a key that is bound to no name', [SECRET, KEY1, { [OTHER]: KEY1 }, { formerKey: bytes('/old/secrets/shop/db') }], /^written$/],
  ['a copy in another namespace', [POD, json('v1'), {}, { formerKey: bytes('/registry/pods/bank/a') }], /^kept out .*old name/],
  ['a copy of what no API server reads', ['/files/pods/shop/a', json('v1'), {}, { formerKey: bytes('/a') }], /^written$/],
  ['a version that no API server reads', ['/files/prod/a', json('apps/v2'), { '/files/prod/b': json('apps/v3') }], /^written$/],
  ['a version beside other kinds', ['/registry/prod/a', json('apps/v2'), { '/registry/prod/b': json('v1') }], /^written$/],
  ['a key that the namespaces have left', [POD, KEY1, { [NAMESPACE]: KEY2 }], /^kept out .*while namespaces are encrypted with aescbc:v1:key2/],
  ['no key, where all is encrypted now', [POD, json('v1'), { [NAMESPACE]: KEY2 }], /^kept out/],
  ['no key, where only Secrets are encrypted', [POD, json('v1'), { [OTHER]: KEY2, [MAP]: KEY2 }], /^written$/],
  ['a key, where not even Secrets are encrypted', [POD, KEY1, { [OTHER]: json('v1') }], /^kept out .*while secrets are not/],
  ['a key that ConfigMaps have left', [SECRET, KEY1, { [MAP]: KEY2 }], /^kept out .*while configmaps/],
  ['a key, where ConfigMaps are not encrypted', [SECRET, KEY1, { [MAP]: json('v1') }], /^written warning/],
  ['a key that one of several resources has', [POD, KEY1, { [OTHER]: KEY2, [MAP]: KEY1 }], /^written warning/],
  ['a rotated key below another prefix', ['/a/b/secrets/x/y', KEY1, { '/a/b/namespaces/x': '', '/a/b/secrets/z/y': KEY2 }], /^kept out/],
  ['a rotated key in a cluster for events', ['/k/events/x/y', KEY1, { '/k/events/z/y': KEY2 }], /^kept out/],
  ['a version that was replaced', ['/registry/jobs/a/b', json('batch/v2alpha1'), { '/registry/jobs/c/d': json('batch/v1') }], /^kept out .*batch\/v2alpha1/],
  ['the version v1', ['/registry/jobs/a/b', json('batch/v1'), { '/registry/jobs/c/d': json('batch/v2') }], /^written$/],
  ['a version that the definition has', [CART, json('example.com/v2'), { [CARTS]: definition(['v2', 'v3']), [OTHER_CART]: json('example.com/v3') }], /^written$/],
  ['a version that the definition lacks', [CART, json('example.com/v1'), { [CARTS]: definition(['v2']) }], /^kept out .*version v1/],
  ['a definition without a stored version', [CARTS, definition(['v1']), { [CARTS]: definition(['v1', 'v2']) }], /^kept out .*lacks the version v2/],
  ['a definition with all stored versions', [CARTS, definition(['v1']), { [CARTS]: definition(['v1', 'v2'], ['v1']) }], /^written$/],
  ['CBOR beside CBOR', [CART, CBOR, { ...DEFINED, [OTHER_CART]: CBOR }], /^written$/],
  ['CBOR beside newer JSON', [CART, CBOR, { ...DEFINED, [OTHER_CART]: json('example.com/v1') }], /^kept out .*stored as cbor/],
  ['JSON beside CBOR', [CART, json('example.com/v1'), { ...DEFINED, [OTHER_CART]: CBOR }], /^written$/],
  ['CBOR without anything to compare', [CART, CBOR, DEFINED], /^written warning: .*stored as cbor/],
  ['an alpha version without anything to compare', ['/registry/jobs/a/b', json('batch/v2alpha1'), {}], /^written warning: .*batch\/v2alpha1/],
  ['a custom object without its definition', [CART, json('example.com/v1'), {}], /^written warning: .*without their CustomResourceDefinition/],
  ['the same under a rotated key', [CART, KEY1, { [NAMESPACE]: KEY2 }], /^kept out/],
  ['an unknown encoding', [CART, '\x28\xb5\x2f\xfd', {}], /^written warning: .*unknown encoding/],
  ['a broken object', [SECRET, 'k8s\0\xff', {}], /^written warning: .*unknown encoding/],
  ['a key of the API server that is no object', ['/registry/health', 'x', {}], /^written$/],
  ['a key that shows no control characters', [SECRET, kms('\x1b'), { [OTHER]: kms('2') }], /vault:\\x1b/],
];

for (const [name, given, expected] of CASES)
  test(name, async () => assert.match(await verdict(...given), expected));

test('when asked, it writes with the same warning, and says what to restart', async () => {
  const encodings = new Encodings(stateOf({ [OTHER]: KEY2 }), true);
  assert.ok(await encodings.admits(entry(SECRET, KEY1), undefined));
  assert.match(
    encodings.describe(),
    /^warning: 1 key encrypted with.*restart every kube-apiserver\.\n$/s,
  );
});

test('a definition that comes back counts for its objects', async () => {
  const encodings = new Encodings(stateOf({}), false);
  assert.ok(await encodings.admits(entry(CARTS, definition(['v2'])), undefined));
  assert.ok(await encodings.admits(entry(CART, json('example.com/v2')), undefined));
  assert.equal(encodings.describe(), '');
});

test('a resource is read once, and other data causes no reads', async () => {
  const reads: string[] = [];
  const encodings = new Encodings(
    stateOf({ [OTHER]: KEY2 }, ({ key }) => reads.push(`${key}`)),
    false,
  );
  for (let at = 0; at < 100; at++) await encodings.admits(entry(`/app/${at}/a/b`, '{}'), undefined);
  assert.equal(reads.length, 0);
  for (let at = 0; at < 100; at++)
    await encodings.admits(entry(SECRET + at, sealed(`aescbc:v1:${at}`)), undefined);
  assert.deepEqual(reads, ['/namespaces/', '/registry/namespaces/', '/registry/secrets/']);
  assert.match(encodings.describe(), /80 keys left out, in further encodings/);
});

test('a user who may not read the others gets a warning', async () => {
  const refuse = () => {
    throw new CallError(GrpcCode.permissionDenied, new EtcdError('PermissionDenied').message);
  };
  const encodings = new Encodings(stateOf({ [OTHER]: KEY2 }, refuse), false);
  assert.ok(await encodings.admits(entry(SECRET, KEY1), undefined));
  assert.match(encodings.describe(), /whose encryption/);
});
