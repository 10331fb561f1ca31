/** The terminal and the audit log show what is stored: nothing hides, and nothing is rewritten. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { parse } from 'yaml';
import { keyText, quoted } from '../../src/audit/changes.js';
import { showKey } from '../../src/cli/etcdctl/output/columns.js';
import type { Result } from '../../src/cli/etcdctl/output/result.js';
import { differenceOf, showValue } from '../../src/cli/etcdctl/value-text.js';
import type { KeyVersion } from '../../src/proto/generated/kvorumpb.js';
import fc from '../support/fast-check.js';
import { toYaml } from './yaml-text.js';

/** Controls, direction marks, joiners, other spaces, fillers, selectors, tags and private use. */
const HIDDEN = [
  0, 0xd, 0x1b, 0x7f, 0x9b, 0xa0, 0xad, 0x34f, 0x61c, 0x115f, 0x180e, 0x200b, 0x200d, 0x200f,
  0x2028, 0x202e, 0x2060, 0x2066, 0x2800, 0x3000, 0x3164, 0xe000, 0xfe0f, 0xfeff, 0xfffc, 0x1d159,
  0xe0041, 0xe0100,
].map((code) => String.fromCodePoint(code));
const ASCII = /^[\n -~]*$/;

const key = (text: string): string => showKey(Buffer.from(text));
const value = (text: string): string => showValue(Buffer.from(text));
const yaml = (name: string, text: string): string => {
  const kvs = [{ key: Buffer.from(name), value: Buffer.from(text), modRevision: 2 }];
  return toYaml({ kind: 'get', response: { kvs } } as Result);
};
const difference = (before: string, after: string): string => {
  const version = (text: string) => ({ value: Buffer.from(text), version: 2 }) as KeyVersion;
  return differenceOf(version(before), version(after));
};

test('no character hides in a key or a value', () => {
  for (const character of HIDDEN) {
    const text = `a${character}b`;
    const json = JSON.stringify({ [text]: text });
    const outputs = [key(text), value(text), value(json), yaml(text, text), yaml('k', json)];
    for (const output of [...outputs, difference('ab', text), quoted(text)]) {
      assert.match(output, ASCII);
    }
    assert.equal(parse(yaml(text, text)), text);
    assert.deepEqual(parse(yaml('k', json)), { [text]: text });
    assert.equal(JSON.parse(quoted(text)), text);
  }
});

test('text of any language stays as it is', () => {
  for (const text of ['/größe/日本語 שלום/🙂', 'C:\\dir', '"quoted"']) {
    assert.deepEqual([key(text), value(text)], [text, text]);
  }
});

test('spaces and line breaks at the end are seen', () => {
  assert.equal(key('a '), '"a "');
  assert.equal(key(' a'), '" a"');
  assert.equal(value('a \n  b\r\nc'), '"a "\n"  b\\r"\nc');
  assert.equal(difference('a', 'a '), '- a\n+ "a "');
  assert.equal(difference('a', 'a\n'), '  a\n+ (ends with a line break)');
});

test('different keys and values never look the same', () => {
  const texts = ['\0', '\\x00', '"\\x00"', 'a ', '"a "', 'a\n', 'a\n(ends with a line break)'];
  for (const show of [key, value, (text: string) => yaml(text, ''), quoted]) {
    assert.equal(new Set(texts.map(show)).size, texts.length);
  }
  assert.notEqual(keyText(Buffer.from('base64:/w==')), keyText(Buffer.from([255])));
});

test('JSON keeps its numbers, its order and a name that is given twice', async () => {
  assert.equal(
    value('{"b":1.10,"2":1e400,"b":[-0,{ },"\\u0041"],"1":[]}'),
    '{\n  "b": 1.10,\n  "2": 1e400,\n  "b": [\n    -0,\n    {},\n    "\\u0041"\n  ],\n  "1": []\n}',
  );
  assert.equal(difference('[1.1]', '[1.10]'), '  [\n-   1.1\n+   1.10\n  ]');
  await fc.assert(
    fc.property(fc.json({ stringUnit: 'grapheme-ascii' }), (json) => {
      assert.equal(value(`[${json}]`), JSON.stringify([JSON.parse(json)], undefined, 2));
    }),
  );
});

test('JSON that is too deep to be laid out is shown as it is', () => {
  const deep = `${'['.repeat(100_000)}${']'.repeat(100_000)}`;
  assert.equal(value(deep), deep);
});

test('YAML keeps the digits of numbers, and loses no name without a word', () => {
  const numbers = ['1.10', '1e400', '-0', '0.12345678901234567890'];
  assert.equal(yaml('k', `[${numbers}]`), `# k\n${numbers.map((one) => `- ${one}\n`).join('')}`);
  assert.match(yaml('k', '{"a":1,"a":2}'), /given twice.*\n'{"a":1,"a":2}'\n$/);
  const secret = yaml('k', '{"apiVersion":"v1","kind":"Secret","data":{"a":"b25l","a":"dHdv"}}');
  assert.match(secret, /given twice/);
  assert.doesNotMatch(secret, /b25l|dHdv/);
});
