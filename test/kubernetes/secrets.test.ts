import assert from 'node:assert/strict';
import test from 'node:test';
import { encode } from 'cborg';
import { shortDifference, showValue } from '../../src/cli/etcdctl/value-text.js';
import { toDocument } from '../../src/kubernetes/index.js';

const USUAL = { showsSecrets: false, showsManagedFields: true };
const KEY = '/registry/secrets/shop/db';
const LEAK = /sesame|c2VzYW1l|!!binary/;

const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
const cbor = (value: unknown): Buffer =>
  Buffer.concat([Buffer.from('d9d9f7', 'hex'), encode(value)]);
const secret = (fields: object) => ({ apiVersion: 'v1', kind: 'Secret', ...fields });
const full = secret({ stringData: { code: 'sesame' } });
const text = JSON.stringify(full);

function field(number: number, ...parts: (string | Buffer)[]): Buffer {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.from([(number << 3) | 2, content.length]), content]);
}
const entry = (number: number, name: string) => field(number, field(1, name), field(2, 'sesame'));
const protobuf = Buffer.concat([
  Buffer.from('k8s\0'),
  field(1, field(1, 'v1'), field(2, 'Secret')),
  field(2, field(1, field(1, 'db'), entry(11, 'a'), entry(12, 'b')), entry(2, 'c'), field(3, 'T')),
]);

function assertMasked(value: Buffer, key = '/copy'): void {
  const document = toDocument(value, { ...USUAL, key });
  const name = Buffer.from(key);
  const shown = [showValue(value, name), ...shortDifference(undefined, value, name)];
  assert.doesNotMatch([...document.notes, document.text, ...shown].join('\n'), LEAK);
  // Otherwise the web UI offers the bytes.
  assert.equal(document.isMasked, true);
}

for (const [where, value] of Object.entries({
  'an annotation': secret({ metadata: { annotations: { 'kapp.k14s.io/original': 'sesame' } } }),
  'a label': secret({ metadata: { labels: { code: 'sesame' } } }),
  'an unknown field': secret({ spec: { sesame: 1 }, metadata: { note: 'sesame' } }),
  'a field named like a method': secret({ constructor: 'sesame', data: { a: { toString: 1 } } }),
  'a known field of the wrong type': secret({ type: { a: 'sesame' }, metadata: ['sesame'] }),
  'an owner': secret({ metadata: { ownerReferences: [{ name: 'a', note: 'sesame' }] } }),
  'managed fields': secret({ metadata: { managedFields: [{ fieldsV1: { 'v:"sesame"': {} } }] } }),
  'a Secret without a version': { kind: 'Secret', stringData: { code: 'sesame' } },
  'a SecretList': { apiVersion: 'v1', kind: 'SecretList', items: [{ data: { a: 'c2VzYW1l' } }] },
  'a List': { apiVersion: 'v1', kind: 'List', items: [full] },
  'an array': [full],
  'another object': { apiVersion: 'a.io/v1', kind: 'Object', spec: { manifest: full } },
  'a text in another object': { apiVersion: 'v1', kind: 'ConfigMap', data: { copy: text } },
}))
  test(`data in ${where} is masked, in JSON and CBOR`, () => {
    for (const bytes of [json(value), cbor(value)]) assertMasked(bytes);
    assert.match(toDocument(json(value), { ...USUAL, showsSecrets: true }).text, LEAK);
  });

for (const [what, value] of Object.entries({
  'JSON that is cut off': text.slice(0, -1),
  'JSON with a second kind': `${text.slice(0, -1)},"kind":"ConfigMap"}`,
  'JSON with its data twice': `${text.slice(0, -1)},"stringData":{}}`,
  'JSON with a name twice beside it': `{"a":${text},"a":1}`,
  'JSON with escaped letters': text.replace('kind', 'k\\u0069nd').replace('Secr', 'S\\u0065cr'),
  'JSON that is nested deeply': `${'['.repeat(300)}${text}${']'.repeat(300)}`,
  YAML: 'apiVersion: v1\nkind: Secret\nstringData:\n  code: sesame\n',
}))
  test(`a Secret in ${what} is masked`, () => assertMasked(Buffer.from(value)));

test('a Secret in CBOR that is not an object is masked', () => assertMasked(cbor([full])));

test('below the prefix of Secrets, any value is masked', () => {
  const other = { apiVersion: 'v1', kind: 'Secrat', data: { code: 'sesame' } };
  for (const value of ['sesame', '\0sesame', '{"sesame":1}', '["sesame"]', JSON.stringify(other)])
    assertMasked(Buffer.from(value), KEY);
  assertMasked(Buffer.from('{"apiVersion":"v1","data":{"a":"sesame'), '/own/secrets/shop/db');
});

test('no damaged byte in protobuf shows the data', () => {
  for (let at = 0; at < protobuf.length; at++)
    for (let byte = 0; byte < protobuf.length; byte++) {
      // With this tag, a value is a name, and the Secret is not damaged.
      if (byte === 0x0a) continue;
      const harmed = Buffer.from(protobuf).fill(byte, at, at + 1);
      const { notes, text } = toDocument(harmed, { ...USUAL, key: KEY });
      assert.doesNotMatch(`${notes}${text}`, LEAK, `${byte} at ${at}`);
    }
});

test('what identifies a Secret is shown', () => {
  const metadata = {
    name: 'db',
    creationTimestamp: '2026-01-01T00:00:00Z',
    labels: { 'app.kubernetes.io/name': 'shop' },
    annotations: { 'kubernetes.io/service-account.name': 'web' },
    finalizers: ['a.io/b'],
    ownerReferences: [{ kind: 'A', name: 'a', uid: '1', controller: true }],
    managedFields: [
      { manager: 'helm', fieldsV1: { 'f:metadata': { 'f:finalizers': { 'v:"a.io/b"': {} } } } },
    ],
  };
  const value = json(secret({ type: 'kubernetes.io/tls', immutable: true, metadata }));
  const everything = toDocument(value, { ...USUAL, showsSecrets: true });
  assert.equal(toDocument(value, USUAL).text, everything.text);
});

test('references to Secrets, and the values of other programs, are not masked', () => {
  const spec = { refs: [{ kind: 'Secret', name: 'db' }] };
  const annotations = {
    applied: JSON.stringify({ metadata: { namespace: 'data' }, spec }),
    store: '{"kind":"SecretStore","data":[]}',
  };
  const gateway = json({ apiVersion: 'a.io/v1', kind: 'Gateway', metadata: { annotations }, spec });
  assert.equal(toDocument(gateway, USUAL).isMasked, false);
  for (const key of ['/app/secrets/prod/a', '/docker/registry/secrets/a', `/app${KEY}`]) {
    for (const value of ['on', 'k8s-prod-1', 'apiVersion: 1\nurl: a', '{\n  "apiVersion": 1\n}']) {
      assert.equal(showValue(Buffer.from(value), Buffer.from(key)), value);
      assert.equal(toDocument(Buffer.from(value), { ...USUAL, key }).isMasked, false);
    }
  }
  for (const value of [protobuf, Buffer.from(protobuf).fill(0, 4, 18)])
    assertMasked(value, `/tenant${KEY}`);
});

test('a diff shows which masked value has changed, also if its size has not', () => {
  const version = (note: string) =>
    json(secret({ metadata: { annotations: { note } }, data: { code: 'c2VzYW1l' } }));
  assert.deepEqual(
    shortDifference(version('one'), version('two')).filter((line) => /^[-+]/.test(line)),
    ['-     note: (masked, 3 bytes)', '+     note: (masked, 3 bytes, changed)'],
  );
  assert.deepEqual(shortDifference(Buffer.from('one'), Buffer.from('two'), Buffer.from(KEY)), [
    '- (masked, 3 bytes)',
    '+ (masked, 3 bytes, changed)',
  ]);
});
