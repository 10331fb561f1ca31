import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EntryReader, firstLine, lastLine, lineOf } from '../../../src/cli/transfer/file-format.js';
import fc from '../../support/fast-check.js';

async function read(file: string | Buffer, chunkBytes = 7, reader = new EntryReader(false)) {
  const bytes = Buffer.from(file);
  async function* chunks() {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
  }
  const entries = [];
  for await (const entry of reader.read(chunks())) entries.push(entry);
  return entries;
}

const ENTRIES = [
  { key: Buffer.from('/a'), value: Buffer.from('grün'), lease: 7587891234567890123n },
  { key: Buffer.from('/b'), value: Buffer.alloc(0), lease: 0n },
];
const EXPORT = firstLine(5) + ENTRIES.map(lineOf).join('') + lastLine(2, { isAscii: false });
const KVS = [
  '{"key":"L2E=","create_revision":2,"mod_revision":2,"version":1,"value":"Z3LDvG4=","lease":7587891234567890123}',
  '{"key":"L2I=","create_revision":3,"mod_revision":3,"version":1}',
];
const responseOf = (...kvs: unknown[]) =>
  `{"header":{"cluster_id":14841639068965178418,"revision":5},"kvs":[${kvs}],"count":${kvs.length}}\n`;

describe('a file of keys', () => {
  it('has readable lines', () => {
    assert.deepEqual(EXPORT.split('\n'), [
      '{"kvorum_export":1,"revision":5,"encoding":"✓ UTF-8"}',
      '{"key_text":"/a","value_text":"grün","lease":"7587891234567890123"}',
      '{"key_text":"/b","value_text":""}',
      '{"exported_keys":2,"ascii":false}',
      '',
    ]);
  });

  it('keeps any bytes, however it is cut into chunks, without controls', async () => {
    const tricky = fc.constantFrom(...'"\\{}[],\n\r\ufeff\u009b\u2028é😀', '"lease":1,');
    const bytes = fc.oneof(
      fc.uint8Array().map((array) => Buffer.from(array)),
      fc.array(tricky).map((parts) => Buffer.from(parts.join(''))),
    );
    const lease = fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n);
    const entry = fc
      .tuple(
        bytes.filter(({ length }) => length > 0),
        bytes,
        lease,
      )
      .map(([key, value, lease]) => ({ key, value, lease }));
    await fc.assert(
      fc.property(fc.array(entry), fc.integer({ min: 1, max: 99 }), async (entries, size) => {
        const file = firstLine(1) + entries.map(lineOf).join('') + lastLine(entries.length);
        assert.deepEqual(await read(file, size), entries);
        assert.doesNotMatch(file, /[^\P{Cc}\n]|\u2028|\ufeff/u);
      }),
    );
  });

  for (const [name, file] of Object.entries({
    'with CRLF and empty lines': EXPORT.replaceAll('\n', '\r\n\r\n'),
    'without its optional fields': EXPORT.replace(/,"(?:encoding|ascii)":[^}]*/g, ''),
    'with escapes': EXPORT.replace('ü', '\\u00fc').replace('✓', '\\u2713'),
    'after a log line': `{"level":"warn","ts":"","msg":"unrecognized variable"}\r\n${EXPORT}`,
    'of one get for each key': responseOf(KVS[0]) + responseOf(KVS[1]),
    'with a byte order mark': `\ufeff${EXPORT}`,
    'in UTF-16': Buffer.from(`\ufeff${EXPORT}`, 'utf16le'),
    'in UTF-16, big-endian': Buffer.from(`\ufeff${EXPORT}`, 'utf16le').swap16(),
    'with numbers as text': EXPORT.replace(/:(\d+)/g, ':"$1"'),
    'after grep': ENTRIES.map(lineOf).join('').trim(),
    'of etcdctl': responseOf(...KVS),
    'of etcdctl, twice': responseOf() + responseOf(...KVS),
    'of del --prev-kv': responseOf(...KVS)
      .replace('kvs', 'prev_kvs')
      .replace('count', 'deleted'),
    'of the gateway': responseOf(...KVS).replace(/:(\d+)/g, ':"$1"'),
    'after jq .': responseOf(...KVS).replace(/[[\]{},:]/g, '\n  $& '),
    'after jq .kvs': `[${KVS}]`,
    'after jq .kvs[]': KVS.join('\n'),
  })) {
    it(`is read ${name}`, async () => assert.deepEqual(await read(file), ENTRIES));
  }

  it('is read after a prompt for the password', async () => {
    assert.deepEqual(await read(`Password: \n${EXPORT}`, 1000), ENTRIES);
  });

  const throughCodePage = (name: string) => (text: string) =>
    new TextDecoder(name).decode(Buffer.from(text));
  for (const [name, convert] of Object.entries({
    'UTF-16 by way of code page 866': (text: string) =>
      Buffer.from(`\ufeff${throughCodePage('ibm866')(text)}`, 'utf16le'),
    'UTF-8 by way of code page 1252': throughCodePage('windows-1252'),
    'UTF-8 by way of code page 936': throughCodePage('gbk'),
    'code page 1252': (text: string) =>
      Buffer.from(text.replace('✓', 'G£ô').replace('ü', '++'), 'latin1'),
    ASCII: (text: string) => text.replace(/[^\0-~]/g, '?'),
  })) {
    it(`is refused after a conversion to ${name}, unless its keys are ASCII`, async () => {
      await assert.rejects(read(convert(EXPORT)), /converted to another code page/);
      const plain = ENTRIES.slice(1);
      assert.deepEqual(await read(convert(firstLine(5) + plain.map(lineOf) + lastLine(1))), plain);
    });
  }

  it('is refused wherever it is cut off', async () => {
    for (const file of [EXPORT.trim(), responseOf(...KVS).trim()].map((text) =>
      Buffer.from(text),
    )) {
      for (let end = 0; end < file.length; end++) {
        await assert.rejects(read(file.subarray(0, end), 1000), /cut off|is empty/);
      }
    }
  });

  for (const [file, message] of [
    ['{"key":"/abc","value":"abcd"}', /line 1: "key" could be text or base64/],
    ['\n\n{"key_text":"a","vaule":"b"}', /line 3: unknown field "vaule"/],
    ['{"key_text":"a"}', /"value_text" or "value_base64" is missing/],
    ['{"key_text":"","value_text":""}', /key is missing or empty/],
    ['{"key_text":"a","value_text":1}', /must be a string/],
    ['{"key_text":"a","key_base64":"YQ=="}', /give either/],
    ['{"key_text":"\\ud800","value_text":""}', /surrogate/],
    ['{"key_text":"a","value_text":"","lease":7.5e18}', /decimal digits/],
    ['{"key_text":"a\n"}', /ends inside quotes/],
    [responseOf(KVS[0], '{"key":"/shop/a"}'), /key 2: "key" is not base64/],
    [KVS[1] ?? '', /--keys-only/],
    [responseOf(KVS[0]) + responseOf(KVS[1], KVS[1]), /line 2: no key has a value/],
    ['/shop/a\n3\n', /in place of a JSON object/],
    [firstLine(1) + EXPORT, /line 2: the export is cut off/],
    ['{"key_text":"a","value_text":hunter2}', /^(?!.*hunter2).*is not valid JSON/],
    ['{"kvorum_export":2}', /newer kvorum/],
    ['['.repeat(100), /nested too deeply/],
    [Buffer.from(EXPORT.replace('✓', '?'), 'latin1'), /not UTF-8/],
  ] as const) {
    it(`is refused with ${message}`, () => assert.rejects(read(file), message));
  }

  it('is read with a note if jq has rounded a lease', async () => {
    const reader = new EntryReader(false);
    await read(JSON.stringify(JSON.parse(responseOf(...KVS))), 7, reader);
    assert.match([...reader.notes].join(), /look rounded/);
  });

  it('is read with a note if it is a part on purpose', async () => {
    const reader = new EntryReader(true);
    await read(
      responseOf(KVS[1]).replace('"count"', '"more":true,$&') + firstLine(1) + lastLine(1),
      7,
      reader,
    );
    assert.match([...reader.notes].join(), /--limit,lines were added or removed/);
  });
});
