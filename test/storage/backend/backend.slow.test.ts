/** The store: visibility, atomic groups, scans, sizes, the lock, failures. */
import assert from 'node:assert/strict';
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { Level } from 'level';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import type { BackendOptions } from '../../../src/storage/backend/backend.js';
import { BUCKET_PREFIXES, FORMAT_KEY } from '../../../src/storage/backend/buckets.js';
import { DATA_FORMAT, FIRST_VERSION } from '../../../src/storage/backend/format.js';
import type { BucketName } from '../../../src/storage/backend/index.js';
import {
  Backend,
  BackendClosedError,
  BackendLockedError,
  BUCKET_NAMES,
} from '../../../src/storage/backend/index.js';
import { openLevel } from '../../../src/storage/backend/level-store.js';
import { decodeNumber, encodeNumber } from '../../../src/storage/backend/numbers.js';
import { BackendView } from '../../../src/storage/backend/scan.js';
import { WriteQueue } from '../../../src/storage/backend/write-queue.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import fc from '../../support/fast-check.js';
import { sized } from '../../support/size.js';
import { applyEntry, findInconsistency, revisionKey } from './entries.js';

const dependencies = { clock: systemClock, logger: silentLogger };
const bytes = (text: string): Buffer => Buffer.from(text);

function openAt(path: string, options: Partial<BackendOptions> = {}): Promise<Backend> {
  return Backend.open({ path, ...options }, dependencies);
}

async function openStore(
  test: TestContext,
  options: Partial<BackendOptions> = {},
): Promise<{ path: string; backend: Backend }> {
  const path = join(temporaryDirectory(test), 'backend');
  const backend = await openAt(path, options);
  test.after(() => backend.close());
  return { path, backend };
}

async function contentOf(backend: Backend, bucket: BucketName, range = {}): Promise<string[]> {
  const pairs: string[] = [];
  for await (const batch of backend.scan(bucket, range)) {
    for (const [key, value] of batch) pairs.push(`${key}=${value}`);
  }
  return pairs;
}

describe('the store', () => {
  it('shows what was put at once, and keeps it over a restart', async (test) => {
    const { path, backend } = await openStore(test);
    backend.put('members', bytes('a'), bytes('1'));
    backend.put('cluster', bytes('a'), bytes('2'));
    assert.equal(backend.getSync('members', bytes('a'))?.toString(), '1');
    backend.put('members', bytes('a'), bytes('3'));
    assert.equal(backend.getSync('members', bytes('a'))?.toString(), '3');
    backend.delete('cluster', bytes('a'));
    assert.equal(backend.getSync('cluster', bytes('a')), undefined);
    backend.put('alarm', bytes('empty'), bytes(''));
    backend.closeEntry(2 ** 40 + 7, 3);
    assert.equal(
      backend.getSync('meta', bytes('consistent_index'))?.toString('hex'),
      '0000010000000007',
    );
    await backend.close();

    const again = await openAt(path);
    assert.deepEqual([again.consistentIndex, again.consistentTerm], [2 ** 40 + 7, 3]);
    assert.equal(again.getSync('members', bytes('a'))?.toString(), '3');
    assert.equal(again.getSync('cluster', bytes('a')), undefined);
    assert.equal(again.getSync('alarm', bytes('empty'))?.length, 0);
    assert.deepEqual(await contentOf(again, 'members'), ['a=3']);
    await again.close();
  });

  it('keeps the ten buckets apart, in the order of bbolt', async (test) => {
    const { backend } = await openStore(test);
    assert.deepEqual([...BUCKET_NAMES].sort(), BUCKET_NAMES);
    for (const bucket of BUCKET_NAMES) {
      backend.put(bucket, Buffer.from([0]), bytes(`${bucket} first`));
      backend.put(bucket, Buffer.from([0xff, 0xff]), bytes(`${bucket} last`));
    }
    for (const bucket of BUCKET_NAMES) {
      const content = await contentOf(backend, bucket);
      assert.deepEqual(
        content.map((pair) => pair.split('=')[1]),
        [`${bucket} first`, `${bucket} last`],
      );
    }
  });

  it('scans a range as it is when the iteration begins, in batches', async (test) => {
    const { backend } = await openStore(test, { batchIntervalMs: 1 });
    for (let main = 1; main <= 3500; main++)
      backend.put('key', revisionKey(main, 0), bytes(`${main}`));
    const scan = backend.scan('key', { gte: revisionKey(1000, 0), lt: revisionKey(3201, 0) });
    const first = await scan.next();
    for (let main = 1; main <= 3500; main++) backend.delete('key', revisionKey(main, 0));
    backend.put('key', revisionKey(1500, 1), bytes('new'));
    await backend.flush();
    assert.ok(first.done !== true);
    const values = first.value.map(([, value]) => value.toString());
    assert.ok(values.length <= 1000);
    for await (const batch of scan) values.push(...batch.map(([, value]) => value.toString()));
    assert.deepEqual(
      values,
      Array.from({ length: 2201 }, (_, position) => String(1000 + position)),
    );
    assert.deepEqual((await contentOf(backend, 'key')).length, 1);
  });

  it('takes a snapshot at a known entry while others are applied', async (test) => {
    const { backend } = await openStore(test, { batchIntervalMs: 1, batchLimit: 10 });
    let index = 0;
    const snapshots = [];
    for (let round = 0; round < 20; round++) {
      for (let count = 0; count < 50; count++) applyEntry(backend, ++index);
      const taken = backend.view();
      for (let count = 0; count < 7; count++) applyEntry(backend, ++index);
      snapshots.push(await taken);
    }
    for (const snapshot of snapshots) {
      let last = 0;
      for await (const batch of snapshot.scan('key')) {
        last = batch.at(-1)?.[0].readUInt32BE(4) ?? last;
      }
      assert.equal(last, snapshot.consistentIndex);
      for await (const [pair] of snapshot.scan('cluster')) {
        assert.equal(pair?.[1].toString(), String(last));
      }
      await snapshot.close();
    }
    assert.equal(await findInconsistency(backend), undefined);
  });

  it('behaves as a map for any program of puts, deletes, flushes and restarts', async (test) => {
    const directory = temporaryDirectory(test);
    const keys = fc.constantFrom('a', 'b', 'c', 'd');
    const step = fc.oneof(
      fc.record({ kind: fc.constant('put'), key: keys, value: fc.string({ maxLength: 5 }) }),
      fc.record({ kind: fc.constant('delete'), key: keys, value: fc.constant('') }),
      fc.record({
        kind: fc.constantFrom('entry', 'flush', 'sync', 'turn', 'reopen'),
        key: keys,
        value: fc.constant(''),
      }),
    );
    let run = 0;
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
        const path = join(directory, String(run++));
        let backend = await openAt(path, { batchIntervalMs: 1, batchLimit: 3 });
        const model = new Map<string, string>();
        let index = 0;
        for (const { kind, key, value } of steps) {
          if (kind === 'put') {
            backend.put('lease', bytes(key), bytes(value));
            model.set(key, value);
          } else if (kind === 'delete') {
            backend.delete('lease', bytes(key));
            model.delete(key);
          } else if (kind === 'entry') backend.closeEntry(++index, 1);
          else if (kind === 'flush') await backend.flush();
          else if (kind === 'sync') await backend.sync();
          else if (kind === 'turn') await new Promise((resolve) => setImmediate(resolve));
          else {
            await backend.close();
            backend = await openAt(path, { batchIntervalMs: 1, batchLimit: 3 });
          }
          for (const name of ['a', 'b', 'c', 'd']) {
            assert.equal(backend.getSync('lease', bytes(name))?.toString(), model.get(name));
          }
        }
        assert.deepEqual(
          await contentOf(backend, 'lease'),
          [...model].map(([key, value]) => `${key}=${value}`).sort(),
        );
        assert.equal(backend.consistentIndex, index);
        await backend.close();
      }),
      { numRuns: sized({ quick: 6, full: 30 }) },
    );
  });
});

describe('groups', () => {
  it('are whole in LevelDB at every moment, however batches are cut', async (test) => {
    const { backend } = await openStore(test, { batchIntervalMs: 1, batchLimit: 100 });
    let index = 0;
    for (let round = 0; round < 200; round++) {
      for (let count = 0; count < 1 + (round % 60); count++) applyEntry(backend, ++index);
      if (round % 10 === 0) assert.equal(await viewProblem(backend), undefined);
      await new Promise((resolve) => setImmediate(resolve));
    }
    assert.equal(await findInconsistency(backend), undefined);
  });

  it('larger than any slice stay one batch', async (test) => {
    const { path, backend } = await openStore(test);
    for (let sub = 0; sub < 7001; sub++) backend.put('key', revisionKey(1, sub), bytes('v'));
    backend.closeEntry(1, 1);
    const flushed = backend.flush();
    // While it is on its way it can be read, and the next group gathers.
    await new Promise((resolve) => setImmediate(resolve));
    backend.put('key', revisionKey(2, 0), bytes('w'));
    backend.closeEntry(2, 1);
    assert.equal(backend.getSync('key', revisionKey(1, 7000))?.toString(), 'v');
    await flushed;
    await backend.close();
    const again = await openAt(path);
    assert.equal((await contentOf(again, 'key')).length, 7002);
    await again.close();
  });
});

async function viewProblem(backend: Backend): Promise<string | undefined> {
  const view = await backend.view();
  let last = 0;
  for await (const batch of view.scan('key')) last = batch.at(-1)?.[0].readUInt32BE(4) ?? last;
  await view.close();
  return last === view.consistentIndex ? undefined : `${last} at ${view.consistentIndex}`;
}

describe('back-pressure', () => {
  it('tells when too much is unflushed and when there is space again', async (test) => {
    const { backend } = await openStore(test, { maxUnflushedBytes: 10_000 });
    assert.equal(backend.isFull, false);
    await backend.whenNotFull();
    for (let main = 1; !backend.isFull; main++) {
      backend.put('key', revisionKey(main, 0), Buffer.alloc(500));
      backend.closeEntry(main, 1);
    }
    assert.ok(backend.unflushedBytes >= 10_000 && backend.unflushedBytes < 11_000);
    await backend.whenNotFull();
    assert.equal(backend.isFull, false);
  });
});

describe('sizes', () => {
  it('are measured although LevelDB removes a log meanwhile', async (test) => {
    const removed: string[] = [];
    const readDirectory = async (path: string): Promise<string[]> => [
      ...(await nodeDisk.readDirectory(path)),
      ...removed,
    ];
    const path = join(temporaryDirectory(test), 'backend');
    const disk = { ...nodeDisk, readDirectory };
    const backend = await Backend.open({ path }, { ...dependencies, disk });
    test.after(() => backend.close());
    backend.put('key', revisionKey(1, 0), bytes('1'));
    removed.push('000001.log');
    await backend.defragment();
    assert.ok(backend.sizeBytes() > 0);
  });

  it('follow what is stored, and shrink after deletion and compaction', async (test) => {
    const { path, backend } = await openStore(test);
    assert.ok(backend.sizeBytes() > 0 && backend.sizeBytes() % 4096 === 0);
    assert.equal(backend.sizeInUseBytes(), 0);
    for (let main = 1; main <= 5000; main++) {
      backend.put('key', revisionKey(main, 0), Buffer.alloc(2000, main));
      backend.closeEntry(main, 1);
      if (backend.isFull) await backend.whenNotFull();
    }
    assert.ok(backend.sizeBytes() >= 10_000_000, 'puts count at once');
    await backend.flush();
    const full = backend.sizeBytes();
    assert.equal(backend.sizeInUseBytes(), 5000 * 2017);
    assert.equal(await backend.deleteRange('key', { lt: revisionKey(4001, 0) }), 4000);
    assert.equal(backend.sizeInUseBytes(), 1000 * 2017);
    await backend.defragment();
    const defragmented = backend.sizeBytes();
    assert.ok(defragmented < full / 3, `${defragmented} of ${full}`);
    assert.ok(defragmented >= backend.sizeInUseBytes());
    await backend.close();
    const again = await openAt(path);
    assert.equal(again.sizeInUseBytes(), 1000 * 2017);
    assert.ok(again.sizeBytes() < full / 3);
    again.delete('key', revisionKey(4500, 0));
    assert.equal(again.sizeInUseBytes(), 999 * 2017, 'the mean stands in for an unknown size');
    await again.close();
  });

  it('are kept apart from the revisions, so that no table is merged', async (test) => {
    const { path, backend } = await openStore(test, { maxUnflushedBytes: 1 << 20 });
    const merges = (): number => readFileSync(join(path, 'LOG'), 'utf8').split('Compacting').length;
    const mergesBefore = merges();
    for (let main = 1; main <= 800; main++) {
      backend.put('key', revisionKey(main, 0), Buffer.alloc(100_000, main));
      backend.put('cluster', bytes('below'), bytes(`${main}`));
      backend.put('lease', bytes('above'), bytes(`${main}`));
      backend.closeEntry(main, 1);
      if (backend.isFull) await backend.whenNotFull();
    }
    await backend.close();
    assert.equal(merges(), mergesBefore);

    const again = await openAt(path);
    assert.equal(again.sizeInUseBytes(), 800 * 100_017);
    await again.close();
  });

  it('a store can be filled on a disk that reports no free space', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    const disk = { ...nodeDisk, freeBytes: async () => 0 };
    const backend = await Backend.open({ path }, { ...dependencies, disk });
    test.after(() => backend.close());
    backend.put('key', revisionKey(1, 0), bytes('1'));
    backend.closeEntry(1, 1);
    await backend.sync();
    assert.equal(backend.sizeInUseBytes(), 18);
  });

  it('compaction goes on beside reads and writes', async (test) => {
    const { backend } = await openStore(test);
    for (let index = 1; index <= 3000; index++) applyEntry(backend, index);
    const compacted = backend.defragment();
    for (let index = 3001; index <= 3500; index++) applyEntry(backend, index);
    assert.equal(await findInconsistency(backend), undefined);
    await compacted;
    assert.equal(await findInconsistency(backend), undefined);
  });
});

describe('the format of the data', () => {
  const numberIn = async (path: string, record?: Buffer | null): Promise<number> => {
    const store = await openLevel({ path, cacheSizeBytes: 1 << 20 });
    if (record === null) await store.batch().del(FORMAT_KEY).write();
    else if (record !== undefined) await store.batch().put(FORMAT_KEY, record).write();
    const stored = await store.get(FORMAT_KEY);
    await store.close();
    return decodeNumber(stored?.subarray(0, 8));
  };

  it('is stored when a version opens new data, or that of an earlier one', async (test) => {
    const { path, backend } = await openStore(test);
    await backend.close();
    assert.equal(await numberIn(path), DATA_FORMAT);
    assert.equal(await numberIn(path, null), 0);
    await (await openAt(path)).close();
    assert.equal(await numberIn(path), DATA_FORMAT);
  });

  it('names the first version that reads it, which a refusal asks for', async (test) => {
    const { path, backend } = await openStore(test);
    await backend.close();
    const store = await openLevel({ path, cacheSizeBytes: 1 << 20 });
    const stored = await store.get(FORMAT_KEY);
    await store.close();
    assert.equal(stored?.toString('utf8', 8), FIRST_VERSION);
  });

  it('of a later version is refused, and stays', async (test) => {
    const { path, backend } = await openStore(test);
    await backend.close();
    const later = DATA_FORMAT + 1;
    await numberIn(path, Buffer.concat([encodeNumber(later), bytes('7.8.9')]));
    const refusal = { name: 'BackendFormatError', message: /needs kvorum 7\.8\.9 or later/ };
    await assert.rejects(openAt(path), refusal);
    await assert.rejects(openAt(path), refusal);
    assert.equal(await numberIn(path), later);
  });
});

describe('errors', () => {
  it('a store that is open is refused to others, and unharmed', async (test) => {
    const { path, backend } = await openStore(test);
    for (let index = 1; index <= 100; index++) applyEntry(backend, index);
    await assert.rejects(openAt(path), BackendLockedError);
    await backend.flush();
    await assert.rejects(openAt(path), BackendLockedError);
    assert.equal(await findInconsistency(backend), undefined);
  });

  it('a file system without locks is not taken for another process', async (test) => {
    const message = 'IO error: lock /mnt/LOCK: No locks available';
    const cause = Object.assign(new Error(message), { code: 'LEVEL_LOCKED' });
    test.mock.method(Level.prototype, 'open', async () => {
      throw new Error('Database failed to open', { cause });
    });
    await assert.rejects(openLevel({ path: temporaryDirectory(test), cacheSizeBytes: 0 }), {
      name: 'BackendLockedError',
      message: /cannot lock files.*No locks available/,
    });
  });

  it('a closed store takes and gives nothing', async (test) => {
    const { backend } = await openStore(test);
    await backend.close();
    await backend.close();
    assert.throws(() => backend.put('key', bytes('a'), bytes('b')), BackendClosedError);
    assert.throws(() => backend.getSync('key', bytes('a')), BackendClosedError);
    await assert.rejects(backend.flush(), BackendClosedError);
    await assert.rejects(backend.view(), BackendClosedError);
  });

  it('a failed write ends the queue: told once, all who wait are answered', async (test) => {
    const path = join(temporaryDirectory(test), 'queue');
    const database = await openLevel({ path, cacheSizeBytes: 1 << 20 });
    const failure = new Error('the store failed');
    let failures = 0;
    const queue = new WriteQueue(
      { batchIntervalMs: 10_000, batchLimit: 10, maxUnflushedBytes: 100 },
      {
        database,
        clock: systemClock,
        onFailure: () => {
          failures++;
          return failure;
        },
        onFlushed: () => {},
      },
    );
    await database.close();
    queue.add(6, revisionKey(1, 0), Buffer.alloc(200));
    const answers: (Error | null)[] = [];
    queue.whenFlushed((error) => answers.push(error));
    queue.whenFlushed((error) => answers.push(error));
    await queue.whenNotFull();
    queue.whenFlushed((error) => answers.push(error));
    assert.deepEqual(answers, [failure, failure, failure]);
    assert.equal(failures, 1);
  });
});

describe('a view', () => {
  /** A view of some records that tells where it was asked to continue. */
  function createView(count: number, batchSize: number) {
    const records = Array.from({ length: count }, (_, at): [Buffer, Buffer] => [
      Buffer.concat([Buffer.from([BUCKET_PREFIXES.key]), revisionKey(at + 1000, 0)]),
      bytes(`${at}`),
    ]);
    const sought: Buffer[] = [];
    let position = 0;
    const view = new BackendView(
      {
        view: () => ({
          seek(key) {
            sought.push(key);
            position = records.findIndex(([one]) => one.compare(key) >= 0);
            if (position < 0) position = count;
          },
          nextv: async () => {
            const batch = records.slice(position, position + batchSize);
            position += batchSize;
            return batch.map(([key, value]) => [key, value]);
          },
          close: async () => {},
        }),
      },
      new Map([['key', {}]]),
      { consistentIndex: 1, term: 1 },
      () => {},
    );
    const isRecord = (key: Buffer): boolean => records.some(([one]) => one.equals(key));
    return { view, sought, isRecord };
  }

  const read = async (view: BackendView, isChecked: boolean): Promise<string[]> => {
    const values: string[] = [];
    for await (const batch of view.scan('key', { isChecked }))
      for (const [, value] of batch) values.push(value.toString());
    return values;
  };

  for (const [count, batchSize] of [
    [0, 3],
    [1, 1],
    [6, 1],
    [6, 3],
    [7, 3],
  ] as const) {
    it(`of ${count} records, ${batchSize} at a time, is read again and again, also if it is checked`, async () => {
      const { view } = createView(count, batchSize);
      const expected = Array.from({ length: count }, (_, at) => `${at}`);
      for (const isChecked of [false, true, true, false])
        assert.deepEqual(await read(view, isChecked), expected);
    });
  }

  it('continues only at records that exist, because LevelDB passes deleted ones in this thread', async () => {
    const { view, sought, isRecord } = createView(7, 3);
    await read(view, false);
    await read(view, false);
    assert.equal(sought.length, 1);
    await read(view, true);
    const isAtEnd = (key: Buffer): boolean => key[key.length - 1] === 0xff;
    assert.deepEqual(
      sought.filter((key) => !isRecord(key) && !isAtEnd(key)),
      [],
    );
  });
});

it('does not pass over a table that cannot be read, if a scan is checked', async (test) => {
  const { path, backend } = await openStore(test);
  const value = Buffer.alloc(1 << 19);
  for (let main = 1; main <= 12; main++) {
    backend.put('key', revisionKey(main, 0), value);
    backend.closeGroup();
    if (main % 4 === 0) await backend.writeTables();
  }
  await backend.close();
  const again = await openAt(path);
  test.after(() => assert.rejects(again.close(), /reports damage/));
  const tables = readdirSync(path).filter((name) => name.endsWith('.ldb'));
  assert.equal(tables.length, 4, 'the format, and three of revisions');
  const file = openSync(join(path, tables[2] ?? ''), 'r+');
  writeSync(file, Buffer.alloc(1 << 20, 0xff), 0, 1 << 20, 0);
  closeSync(file);
  const found: string[] = [];
  const reading = async (): Promise<void> => {
    for await (const batch of again.scan('key', { isChecked: true })) {
      for (const [key] of batch) found.push(key.toString('hex'));
    }
  };
  await assert.rejects(reading(), /bad block/);
  const firstTable = [1, 2, 3, 4].map((main) => revisionKey(main, 0).toString('hex'));
  assert.deepEqual(found, firstTable.slice(0, found.length));
});
