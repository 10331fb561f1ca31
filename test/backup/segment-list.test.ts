import assert from 'node:assert/strict';
import test from 'node:test';
import { namedFile, parseFileName } from '../../src/backup/file-names.js';
import { SegmentList } from '../../src/backup/segment-list.js';
import { positionAt } from './saved-hours.js';

test('segments are listed by their first entry, whatever directory they are in, with everything in their names', () => {
  const of = { cluster: 'c1', timeline: '20261217T000000.000Z' };
  const log = (directory: number, first: number, index: number) =>
    namedFile({ ...of, ...positionAt(index), kind: 'segment', directory, first, sizeBytes: 7 });
  const sorted = [log(0, 1, 9), log(0, 10, 15), log(9, 10, 19), log(0, 16, 30), log(9, 20, 21)];
  const list = new SegmentList(of);
  for (const place of [0, 1, 3, 2, 4]) list.add(sorted[place] ?? assert.fail());
  const names = [...list].map(({ name }) => name);
  assert.deepEqual(
    names,
    sorted.map(({ name }) => name),
  );
  assert.deepEqual(
    [...list].map((found) => ({ ...found, name: found.name })),
    names.map(parseFileName),
  );
});
