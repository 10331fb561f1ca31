import assert from 'node:assert/strict';
import test from 'node:test';
import { parse } from 'yaml';
import { type DocumentOptions, toDocument } from '../../src/kubernetes/index.js';
import { messageNames, messageType } from '../../src/kubernetes/message-types.js';
import { toYaml, type Value } from '../../src/kubernetes/yaml.js';
import fc from '../support/fast-check.js';
import { readKnown } from './known-objects.js';

const EVERYTHING: DocumentOptions = { showsSecrets: true, showsManagedFields: true };
const USUAL: DocumentOptions = { showsSecrets: false, showsManagedFields: false };

const made = readKnown('made-up.jsonl.br');

test('every kind looks as Kubernetes itself writes it, with all fields and with none', () => {
  const seen = new Set<string>();
  for (const { value, yaml } of made) {
    const { text, notes } = toDocument(Buffer.from(value, 'base64'), EVERYTHING);
    assert.equal(text, yaml);
    assert.deepEqual(notes, []);
    const [, version, kind] = /^apiVersion: (?:.*\/)?(.*)\n(?:.*\n)*?kind: (.*)$/m.exec(text) ?? [];
    seen.add(`${version}.${kind}`);
  }
  const unseen = messageNames().filter((name) => {
    const fields = [...(messageType(name)?.values() ?? [])];
    const isObject = fields.some(({ type }) => type === 'meta.v1.ObjectMeta');
    return isObject && !seen.has(name.replace(/^\w+\./, ''));
  });
  // They stand in other objects alone.
  assert.deepEqual(
    unseen.filter((name) => !/Template(Spec)?$/.test(name)),
    [],
  );
});

test('the objects that an API server has stored look as Kubernetes itself writes them', () => {
  for (const { value, yaml } of readKnown('recorded.jsonl.br')) {
    assert.equal(toDocument(Buffer.from(value, 'base64'), EVERYTHING).text, yaml);
  }
});

test('a Secret shows its names and sizes; its data only to who asks for it', () => {
  const secret = Buffer.from(
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: {
        name: 'door',
        annotations: { 'kubectl.kubernetes.io/last-applied-configuration': '{"code":"c2VzYW1l"}' },
      },
      data: { code: 'c2VzYW1l' },
    }),
  );
  const masked = toDocument(secret, USUAL);
  assert.equal(masked.isMasked, true);
  assert.doesNotMatch(masked.text, /c2VzYW1l/);
  assert.match(masked.text, /^ {2}code: \(masked, 6 bytes\)$/m);
  const shown = toDocument(secret, { ...USUAL, showsSecrets: true });
  assert.match(shown.text, /^ {2}code: c2VzYW1l$/m);
});

test('the data of a Secret does not show in other places, nor in what is left of it', () => {
  const inJson = { apiVersion: 'v1', kind: 'Secret', stringData: { code: 'sesame' } };
  const deep = { ...inJson, spec: JSON.parse('['.repeat(300) + ']'.repeat(300)) };
  // core.v1.Secret with `data` alone.
  const data = Buffer.from('\x12\x0e\x0a\x04code\x12\x06sesame', 'latin1');
  const name = Buffer.from('\x0a\x0c\x0a\x02v1\x12\x06Secret', 'latin1');
  const inProtobuf = Buffer.concat([Buffer.from('k8s\0'), name, Buffer.from([0x12, 0x10]), data]);
  const values = [
    ...[inJson, deep].map((secret) => Buffer.from(JSON.stringify(secret))),
    ...Array.from(inProtobuf, (_, end) => inProtobuf.subarray(0, end + 1)).slice(4),
    Buffer.concat([inProtobuf, Buffer.from([0])]),
  ];
  for (const value of values) {
    assert.doesNotMatch(toDocument(value, USUAL).text, /sesame|!!binary/);
    assert.equal(toDocument(value, { ...USUAL, showsSecrets: true }).isMasked, false);
  }
});

test('what the API server has encrypted is called so', () => {
  const value = Buffer.from('k8s:enc:aescbc:v1:key1:\x01\x02\xff', 'latin1');
  const { notes, text } = toDocument(value, USUAL);
  assert.deepEqual(notes, [
    'Encrypted by the API server (aescbc:v1:key1), which alone can read it: 26 bytes.',
  ]);
  assert.equal(text, 'null\n');
});

test('values that are no objects are shown as what they are', () => {
  const shown = (value: string) => toDocument(Buffer.from(value, 'latin1'), USUAL).text;
  assert.equal(shown('hello'), 'hello\n');
  assert.equal(shown('5'), '"5"\n');
  assert.equal(shown(''), '""\n');
  assert.equal(shown('two\nlines\n'), '|\n  two\n  lines\n');
  assert.equal(shown('\n\ttab'), '"\\n\\ttab"\n');
  assert.equal(shown(' two\n '), '" two\\n "\n');
  assert.equal(
    shown('{"port":1,"big":12345678901234567890}'),
    'big: 12345678901234567890\nport: 1\n',
  );
  assert.equal(shown('{"broken'), "'{\"broken'\n");
  assert.equal(shown('\xff\x00'), '!!binary /wA=\n');
});

test('long numbers keep their digits, whatever stands beside them', () => {
  const shown = (json: string) => toDocument(Buffer.from(json), USUAL).text;
  const number = '12345678901234567890';
  assert.equal(shown(`["\\udfff1", ${number}]`), `- "\\udfff1"\n- ${number}\n`);
  // At this length, quadratic work would not end within the runner's limit.
  const long = `number ${'#'.repeat(1_000_000)}`;
  assert.equal(shown(`["${long}", ${number}]`), `- '${long}'\n- ${number}\n`);
});

test('a string without an end is read once, whatever else it contains', () => {
  // A search from each of these quotes would take hours, and the runner would end the file.
  const value = Buffer.from(`{"${'\\"'.repeat(2_000_000)}${'1'.repeat(16)}`);
  assert.equal(toDocument(value, USUAL).is, 'text');
});

test('no value can end its comment and go on as YAML, or control the terminal', () => {
  const field = (number: number, content: Buffer): Buffer =>
    Buffer.concat([Buffer.from([(number << 3) | 2, content.length]), content]);
  const apiVersion = field(1, Buffer.from('v1\nkind: Pod'));
  const kind = field(2, Buffer.from('Pod\u2028\x1b[2J\x85'));
  const names = field(1, Buffer.concat([apiVersion, kind]));
  const { notes } = toDocument(Buffer.concat([Buffer.from('k8s\0'), names]), USUAL);
  assert.deepEqual(notes, [
    'Not readable as v1\\u000akind: Pod Pod\\u2028\\u001b[2J\\u0085: the fields of this kind are unknown.',
  ]);
  // Readers of YAML 1.1 see a new line here, and then another document.
  const { text } = toDocument(Buffer.from('text\u2028---\u2028{"kind":"Pod"}'), USUAL);
  assert.equal(text, '"text\\u2028---\\u2028{\\"kind\\":\\"Pod\\"}"\n');
});

test('bytes that are no object get a label and never fail', async () => {
  const start = Buffer.from('k8s\0');
  const { notes } = toDocument(Buffer.concat([start, Buffer.from('0aff7f', 'hex')]), USUAL);
  assert.match(notes[0] ?? '', /^Not readable as an object: 16383 bytes are missing/);
  const values = made.map(({ value }) => Buffer.from(value, 'base64'));
  await fc.assert(
    fc.property(
      fc.constantFrom(...values),
      fc.nat(),
      fc.nat(255),
      fc.boolean(),
      (value, at, byte, cut) => {
        const harmed = Buffer.from(cut ? value.subarray(0, at % value.length) : value);
        if (!cut) harmed[at % value.length] = byte;
        const { text } = toDocument(harmed, USUAL);
        assert.ok(text.length > 0);
      },
    ),
    { numRuns: 2000 },
  );
});

test('any text and any value come back from their YAML', async () => {
  const text = fc.string({ unit: 'grapheme' });
  const tricky = fc.stringMatching(/^[-?:,[\]{}#&*!|>'"%@` \n\t0-9a-fexonyN~.+_=<]{0,12}$/);
  await fc.assert(
    fc.property(fc.oneof(text, tricky, fc.json()), (value) => {
      const document = toYaml({ a: [value, { [value]: value }] });
      assert.deepEqual(parse(document), { a: [value, { [value]: value }] }, document);
      assert.equal(parse(toYaml(value)), value);
    }),
    { numRuns: 2000 },
  );
});

test('a value that is too deep, or too long once it is indented, is refused', () => {
  const nested = (depth: number, value: Value): Value =>
    depth === 0 ? value : [nested(depth - 1, value)];
  assert.equal(toYaml(nested(200, 1)), `${'- '.repeat(200)}1\n`);
  assert.throws(() => toYaml(nested(201, 1)), /nested too deeply/);
  for (const long of [Array(20_000).fill(1), 'a\n'.repeat(20_000)]) {
    assert.throws(() => toYaml(nested(190, long)), /too long/);
    assert.deepEqual(parse(toYaml(nested(60, long))), nested(60, long));
  }
  const chain = JSON.parse(`${'{"a":'.repeat(48)}1${'}'.repeat(48)}`);
  assert.throws(() => toYaml(nested(150, Array(500).fill(chain))), /too long/);
  assert.throws(() => toYaml(nested(9, 'a\n'.repeat(2_000_000))), /too long/);
});

test('texts that older readers take for something else stand in quotes', () => {
  const texts = ['yes', 'off', '0755', '1_000', '1:30', '2026-12-21', '1e3', '.5', '~', ''];
  assert.deepEqual(parse(toYaml(texts), { version: '1.1' }), texts);
});
