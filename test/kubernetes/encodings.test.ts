import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { EtcdError, GrpcCode } from '../../src/base/errors.js';
import { CallError } from '../../src/cli/etcdctl/connection.js';
import type { KeyRange } from '../../src/cli/etcdctl/ranges.js';
import { ObjectChecks } from '../../src/cli/transfer/object-checks.js';
import type { State, Wanted } from '../../src/cli/transfer/state.js';
import { storedFormOf } from '../../src/kubernetes/stored-form.js';
import { KeyValue } from '../../src/proto/generated/mvccpb.js';
import { testDataPath } from '../support/repository.js';

type Values = Record<string, string>;

const bytes = (text: string) => Buffer.from(text, 'latin1');
const FORMS = JSON.parse(readFileSync(testDataPath('kubernetes', 'stored-forms.json'), 'utf8'));
const recorded = (name: string) => atob(FORMS[name]);
const kms = (key: string) => recorded(`kms ${key}`);
const definition = (names: string[], stored = names.at(-1)) =>
  recorded(`definition of ${names}, storing ${stored}`);
const CBOR = recorded('Cart in CBOR');
const [KEY1, KEY2] = [recorded('aescbc 1'), recorded('aescbc 2')];
const [GCM1, GCM2] = [recorded('aesgcm 1'), recorded('aesgcm 2')];
const [PLAIN, PLAIN_POD] = [recorded('Secret'), recorded('Pod')];
const [V1, V2] = [recorded('Cart v1'), recorded('Cart v2')];
const [OLD_CIDR, CIDR] = [recorded('ServiceCIDR of 1.33'), recorded('ServiceCIDR')];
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
  const all = Object.entries({ [NAMESPACE]: recorded('Namespace'), ...values }).map(
    ([key, value]) => ({
      ...KeyValue.decode(Buffer.alloc(0)),
      key: bytes(key),
      value: bytes(value),
      modRevision: 10,
    }),
  );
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
  const encodings = new ObjectChecks(stateOf(present), {});
  const current = present[key] === undefined ? undefined : entry(key, present[key]);
  const isWritten = await encodings.admits({ ...entry(key, value), ...more }, current);
  return `${isWritten ? 'written' : 'kept out'} ${encodings.describe().split('\n')[0]}`.trim();
}

// biome-ignore format: a table
const CASES: [string, Parameters<typeof verdict>, RegExp][] = [
  ['a key that is in use', [SECRET, KEY1, { [OTHER]: KEY1 }], /^written$/],
  ['a key that only a later object still has', [SECRET, KEY1, { [OTHER]: KEY2, [`${OTHER}2`]: KEY1 }], /^written$/],
  ['a rotated key', [SECRET, KEY1, { [OTHER]: KEY2 }], /^kept out .*with aescbc:\S+T09:10:00Z, while .* with aescbc:\S+T09:40:00Z now/],
  ['a key that the object itself has left', [SECRET, KEY1, { [SECRET]: KEY2 }], /^kept out/],
  ['a key after encryption was switched off', [SECRET, KEY1, { [OTHER]: PLAIN }], /^kept out .*not encrypted now/],
  ['no key after encryption was switched on', [SECRET, PLAIN, { [OTHER]: KEY2 }], /^written warning: .*provider identity/],
  ['a key that is newer than all other objects', [SECRET, KEY2, { [OTHER]: KEY1 }, { ownRevision: 11 }], /^written warning/],
  ['a key without anything to compare', [SECRET, KEY1, {}], /^written warning: .*whose encryption/],
  ['a plain Secret without anything to compare', [SECRET, PLAIN, {}], /^written warning: 1 key not encrypted, with no other Secret/],
  ["a KMS's key that is in use", [SECRET, kms('1'), { [OTHER]: kms('1') }], /^written$/],
  ["a KMS's rotated key", [SECRET, kms('1'), { [OTHER]: kms('2') }], /^written warning: .*KMS's key 1,/],
  ['a KMS that was given up', [SECRET, kms('1'), { [OTHER]: KEY1 }], /^kept out .*kms:v2:vault, while/],
  ['a rotated key of aesgcm', [SECRET, GCM1, { [OTHER]: GCM2 }], /^kept out/],
  ['a nonce that looks like a part of the name', [SECRET, GCM1.replace(/10:../s, '10:a:'), { [OTHER]: GCM1 }], /^written warning/],
  ['an IV that does', [SECRET, KEY1.replace(/Z:../s, 'Z:a:'), { [OTHER]: KEY1 }], /^written$/],
  ['a key that is bound to another name', [SECRET, kms('1'), { [OTHER]: kms('1') }, { formerKey: bytes('/old/secrets/shop/db') }], /^kept out .*for another key/],
  ['a key that is bound to no name', [SECRET, KEY1, { [OTHER]: KEY1 }, { formerKey: bytes('/old/secrets/shop/db') }], /^written$/],
  ['a copy in another namespace', [POD, PLAIN_POD, {}, { formerKey: bytes('/registry/pods/bank/a') }], /^kept out .*old name/],
  ['a copy of what no API server reads', ['/files/pods/shop/a', V1, {}, { formerKey: bytes('/a') }], /^written$/],
  ['a version that no API server reads', ['/files/prod/a', V1, { '/files/prod/b': V2 }], /^written$/],
  ['a version beside other kinds', ['/registry/prod/a', OLD_CIDR, { '/registry/prod/b': PLAIN }], /^written warning/],
  ['a key that the namespaces have left', [POD, KEY1, { [NAMESPACE]: KEY2 }], /^kept out .*while namespaces are encrypted with aescbc:\S+T09:40:00Z/],
  ['no key, where all is encrypted now', [POD, PLAIN_POD, { [NAMESPACE]: KEY2 }], /^written warning/],
  ['no key, where only Secrets are encrypted', [POD, PLAIN_POD, { [OTHER]: KEY2, [MAP]: KEY2 }], /^written$/],
  ['a key, where not even Secrets are encrypted', [POD, KEY1, { [OTHER]: PLAIN }], /^kept out .*while secrets are not/],
  ['a key that ConfigMaps have left', [SECRET, KEY1, { [MAP]: KEY2 }], /^kept out .*while configmaps/],
  ['a key, where ConfigMaps are not encrypted', [SECRET, KEY1, { [MAP]: recorded('ConfigMap') }], /^written warning/],
  ['a key that one of several resources has', [POD, KEY1, { [OTHER]: KEY2, [MAP]: KEY1 }], /^written warning/],
  ['a rotated key below another prefix', ['/a/b/secrets/x/y', KEY1, { '/a/b/namespaces/x': '', '/a/b/secrets/z/y': KEY2 }], /^kept out/],
  ['a rotated key in a cluster for events', ['/k/events/x/y', KEY1, { '/k/events/z/y': KEY2 }], /^kept out/],
  ['a version that was replaced', ['/registry/servicecidrs/a', OLD_CIDR, { '/registry/servicecidrs/b': CIDR }], /^kept out .*v1beta1/],
  ['the only definition', [CARTS, definition(['v1']), {}], /^written$/],
  ['a stable version', [POD, PLAIN_POD, {}], /^written$/],
  ['a version that the definition has', [CART, V1, { [CARTS]: definition(['v1', 'v2']), [OTHER_CART]: V2 }], /^written$/],
  ['a version that the definition lacks', [CART, V1, { [CARTS]: definition(['v2']) }], /^kept out .*version v1/],
  ['a definition without a stored version', [CARTS, definition(['v1']), { [CARTS]: definition(['v1', 'v2']) }], /^kept out .*lacks the version v2/],
  ['a definition with all stored versions', [CARTS, definition(['v1']), { [CARTS]: definition(['v1', 'v2'], 'v1') }], /^written$/],
  ['CBOR beside CBOR', [CART, CBOR, { ...DEFINED, [OTHER_CART]: CBOR }], /^written$/],
  ['CBOR beside newer JSON', [CART, CBOR, { ...DEFINED, [OTHER_CART]: V1 }], /^written warning: .*stored as cbor/],
  ['JSON beside CBOR', [CART, V1, { ...DEFINED, [OTHER_CART]: CBOR }], /^written$/],
  ['CBOR without anything to compare', [CART, CBOR, DEFINED], /^written warning: .*stored as cbor/],
  ['a beta version without anything to compare', ['/registry/servicecidrs/a', OLD_CIDR, {}], /^written warning: .*v1beta1/],
  ['a custom object without its definition', [CART, V1, {}], /^written warning: .*without their CustomResourceDefinition/],
  ['the same under a rotated key', [CART, KEY1, { [NAMESPACE]: KEY2 }], /^kept out/],
  ['an unknown encoding', [CART, '\x28\xb5\x2f\xfd', {}], /^written warning: .*unknown encoding/],
  ['a broken object', [SECRET, 'k8s\0\xff', {}], /^written warning: .*unknown encoding/],
  ['a key of the API server that is not an object', ['/registry/health', 'x', {}], /^written$/],
  ['a key that shows no control characters', [SECRET, kms('2'), { [OTHER]: kms('1') }], /2\\x1b/],
];

for (const [name, given, expected] of CASES)
  test(name, async () => assert.match(await verdict(...given), expected));

test('when asked, it writes with the same warning, and says what to restart', async () => {
  const encodings = new ObjectChecks(stateOf({ [OTHER]: KEY2 }), { allowsOtherEncodings: true });
  assert.ok(await encodings.admits(entry(SECRET, KEY1), undefined));
  assert.match(
    encodings.describe(),
    /^warning: 1 key encrypted with.*restart every kube-apiserver\.\n$/s,
  );
});

test('a definition that comes back counts for its objects', async () => {
  const encodings = new ObjectChecks(stateOf({}), {});
  assert.ok(await encodings.admits(entry(CARTS, definition(['v2'])), undefined));
  assert.ok(await encodings.admits(entry(CART, V2), undefined));
  assert.equal(encodings.describe(), '');
});

test('a resource is read once, and other data causes no reads', async () => {
  const reads: string[] = [];
  const encodings = new ObjectChecks(
    stateOf({ [OTHER]: KEY2 }, ({ key }) => reads.push(`${key}`)),
    {},
  );
  for (let at = 0; at < 100; at++) await encodings.admits(entry(`/app/${at}/a/b`, '{}'), undefined);
  assert.equal(reads.length, 0);
  for (let at = 0; at < 100; at++)
    await encodings.admits(entry(SECRET + at, KEY1.replace('aescbckey', `${at}`)), undefined);
  assert.deepEqual(reads, ['/namespaces/', '/registry/namespaces/', '/registry/secrets/']);
  assert.match(encodings.describe(), /80 keys left out, in further encodings/);
});

test('the only Secret of a cluster without encryption brings no call to change the API server', async () => {
  const encodings = new ObjectChecks(stateOf({}), {});
  await encodings.admits(entry(SECRET, PLAIN), undefined);
  assert.match(encodings.describe(), /are fine unless the API server encrypts Secrets/);
  assert.doesNotMatch(encodings.describe(), /restart|cannot decode/);
});

test('a user who may not read the others gets a warning', async () => {
  const refuse = () => {
    throw new CallError(GrpcCode.permissionDenied, new EtcdError('PermissionDenied').message);
  };
  const encodings = new ObjectChecks(stateOf({ [OTHER]: KEY2 }, refuse), {});
  assert.ok(await encodings.admits(entry(SECRET, KEY1), undefined));
  assert.match(encodings.describe(), /whose encryption/);
});

test("a key's name is read whole", () => {
  assert.deepEqual(
    [KEY1, GCM1, recorded('secretbox'), kms('1')].map(
      (value) => storedFormOf(bytes(value))?.encryption,
    ),
    [
      'aescbc:v1:aescbckey-2026-12-17T09:10:00Z',
      'aesgcm:v1:clé de 09:10',
      'secretbox:v1:arn:keys::1/a+b',
      'kms:v2:vault',
    ],
  );
});
