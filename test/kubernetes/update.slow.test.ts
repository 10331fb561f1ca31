import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { EditedObject, toJson } from '../../src/kubernetes/restore/edited-object.js';
import { asUpdate, isAsWanted } from '../../src/kubernetes/restore/update.js';
import { readStoredValue } from '../../src/kubernetes/stored-value.js';
import { testDataPath } from '../support/repository.js';
import { readKnown } from './known-objects.js';

const { cbor, json } = JSON.parse(
  readFileSync(testDataPath('kubernetes', 'cbor-object.json'), 'utf8'),
);

function decoded(value: Buffer) {
  const stored = readStoredValue(value);
  return stored.is === 'object' ? JSON.parse(toJson(stored.object)) : undefined;
}

const OBJECTS = ['recorded.jsonl.br', 'made-up.jsonl.br']
  .flatMap(readKnown)
  .concat({ value: cbor, yaml: '' })
  .map(({ value }) => Buffer.from(value, 'base64'))
  .filter((value) => decoded(value)?.metadata?.uid);

function edited(value: Buffer, generation: number, label: string, hasStatus: boolean): Buffer {
  const object = new EditedObject(value);
  object.set(['metadata', 'generation'], generation);
  object.set(['metadata', 'labels', 'is'], label);
  if (!hasStatus) object.delete(['status']);
  return object.toBytes();
}

test('every kind gets its old fields, its present status, and a higher generation', () => {
  assert.ok(OBJECTS.length > 50);
  for (const value of OBJECTS) {
    const wanted = edited(value, 1, 'good', false);
    const result = asUpdate(wanted, edited(value, 127, 'bad', true), true);
    const expected = decoded(value);
    const { labels, annotations = {} } = expected.metadata;
    Object.assign(expected.metadata, { generation: 128, labels: { ...labels, is: 'good' } });
    const counter = 'deprecated.daemonset.template.generation';
    if (counter in annotations) annotations[counter] = `${Number(annotations[counter]) + 1}`;
    assert.deepEqual(decoded(result), expected);
    assert.equal(asUpdate(wanted, result, true), result, 'a second undo changes nothing');
  }
});

test('the status goes back when that is asked for', () => {
  for (const value of OBJECTS) {
    const result = asUpdate(edited(value, 1, 'a', true), edited(value, 2, 'b', false), false);
    assert.deepEqual(decoded(result).status, decoded(value).status);
  }
});

test('an object is as wanted whatever controllers report, but not with another label or UID', () => {
  for (const value of OBJECTS) {
    const [wanted, reported] = [edited(value, 1, 'good', false), edited(value, 2, 'good', true)];
    assert.ok(isAsWanted(wanted, reported, true));
    assert.equal(isAsWanted(wanted, reported, false), decoded(value).status === undefined);
    assert.ok(!isAsWanted(wanted, edited(value, 2, 'bad', true), true));
    const other = new EditedObject(reported);
    other.delete(['metadata', 'uid']);
    assert.ok(!isAsWanted(wanted, other.toBytes(), true));
  }
});

test('protobuf keeps its bytes where nothing changes', () => {
  for (const value of OBJECTS.filter((each) => each.indexOf('k8s') === 0)) {
    const object = new EditedObject(value);
    for (const path of [['status'], ['metadata', 'uid']]) {
      object.delete(path);
      object.copy(path, new EditedObject(value));
    }
    assert.deepEqual(object.toBytes(), value);
  }
});

test('CBOR becomes the JSON that the API server serves, and numbers keep their digits', () => {
  const textOf = (value: Buffer) => `${new EditedObject(value).toBytes()}`;
  assert.deepEqual(JSON.parse(textOf(Buffer.from(cbor, 'base64'))), JSON.parse(json));
  const more = '{"__proto__":[9223372036854775807,1.50],';
  assert.ok(textOf(Buffer.from(json.replace('{', more))).startsWith(more));
});
