/** Records that wait to be written: how they are found among many. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BufferedRecord } from '../../../src/storage/backend/packed-records.js';
import { WriteBuffer } from '../../../src/storage/backend/write-buffer.js';
import { countInsertions } from '../../support/insertions.js';
import { revisionKey } from './entries.js';

const KEY = 1;
const LEASE = 2;

/** As in the group of an entry: revisions in their order, and now and then something else in no order. */
function recordOf(number: number): BufferedRecord {
  if (number % 10 > 0) {
    const value = Buffer.alloc(number % 300, `${number}`);
    return { prefix: KEY, key: revisionKey(7, number), value };
  }
  const key = Buffer.from(`lease-${(number * 7919) % 1000}`);
  return { prefix: LEASE, key, value: number % 20 === 0 ? undefined : Buffer.from(`${number}`) };
}

describe('records that wait to be written', () => {
  it('stay as they were added, and the newest of each key is found', () => {
    const buffer = new WriteBuffer();
    const records = Array.from({ length: 25_000 }, (_, number) => recordOf(number));
    const newest = new Map<string, BufferedRecord>();
    for (const record of records) {
      buffer.add(record.prefix, record.key, record.value);
      newest.set(record.key.toString('latin1'), record);
    }
    assert.equal(buffer.recordCount, records.length);
    for (const [at, record] of records.entries()) assert.deepEqual(buffer.at(at), record);
    for (const record of newest.values()) {
      assert.deepEqual(buffer.find(record.prefix, record.key), record);
      assert.equal(buffer.find(record.prefix + 2, record.key), undefined);
    }
    for (const key of ['', 'lease-', 'lease-10000']) {
      assert.equal(buffer.find(LEASE, Buffer.from(key)), undefined);
    }
  });

  it('are told apart if their keys or hashes are the same, between any additions', () => {
    const buffer = new WriteBuffer();
    // Both words have the same FNV-1a.
    const places = [KEY, LEASE].flatMap((prefix) =>
      ['costarring', 'liquid'].map((word) => ({ prefix, key: Buffer.from(word) })),
    );
    const newest: (BufferedRecord | undefined)[] = places.map(() => undefined);
    for (let number = 0; number < 9000; number++) {
      const at = (number * number + (number >> 2)) % places.length;
      const { prefix, key } = places[at] ?? assert.fail();
      const value = number % 3 === 0 ? undefined : Buffer.from(`${number}`);
      buffer.add(prefix, key, value);
      newest[at] = { prefix, key, value };
      if (number > 20 && number % 89 > 0) continue;
      assert.deepEqual(
        places.map((place) => buffer.find(place.prefix, place.key)),
        newest,
      );
    }
  });

  it('are found among a million without making a table of them all', () => {
    const buffer = new WriteBuffer();
    const value = Buffer.from('value');
    for (let number = 0; number < 1_000_000; number++) {
      buffer.add(KEY, revisionKey(7, number), value);
    }
    const insertions = countInsertions(() => {
      assert.deepEqual(buffer.find(KEY, revisionKey(7, 5))?.value, value);
    });
    assert.ok(insertions < 10_000, `${insertions} records went into a table`);
  });
});
