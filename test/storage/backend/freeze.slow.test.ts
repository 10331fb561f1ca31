/** A frozen state read out of LevelDB's tables, against a scan of the same state, with work going on. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, readlinkSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { BUCKET_PREFIXES } from '../../../src/storage/backend/buckets.js';
import {
  Backend,
  BackendClosedError,
  BackendCorruptError,
  BackendReplacedError,
  BUCKET_NAMES,
  type BucketName,
  type FrozenState,
} from '../../../src/storage/backend/index.js';
import { BEYOND_LAST_KEY, FIRST_KEY, openLevel } from '../../../src/storage/backend/level-store.js';
import { ManifestReader } from '../../../src/storage/backend/leveldb/index.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import fc from '../../support/fast-check.js';
import { sized } from '../../support/size.js';
import { revisionKey } from './entries.js';

type Content = Map<BucketName, [string, string][]>;

function openAt(path: string, disk: Disk = nodeDisk): Promise<Backend> {
  return Backend.open({ path }, { clock: systemClock, logger: silentLogger, disk });
}

/** A disk with that much free space, or as much as there is. */
class DiskWithSpace {
  readonly disk: Disk;
  #stateTaken = (): void => {};

  constructor(freeBytes?: number) {
    this.disk = {
      ...nodeDisk,
      freeBytes: (path) =>
        freeBytes === undefined ? nodeDisk.freeBytes(path) : Promise.resolve(freeBytes),
      makeDirectory: (path) => {
        if (path.includes('frozen-')) this.#stateTaken();
        return nodeDisk.makeDirectory(path);
      },
    };
  }

  /** Freezes a state, and resolves when that is determined: later writes are not included. */
  async freeze(backend: Backend): Promise<{ freezing: Promise<FrozenState> }> {
    const isTaken = new Promise<void>((resolve) => {
      this.#stateTaken = resolve;
    });
    const freezing = backend.freeze();
    await isTaken;
    return { freezing };
  }
}

async function openNew(test: TestContext): Promise<Backend> {
  const backend = await openAt(join(temporaryDirectory(test), 'backend'));
  test.after(() => backend.close());
  return backend;
}

const countSteps = async (steps: AsyncIterable<void>): Promise<number> => {
  let count = 0;
  for await (const _ of steps) count++;
  return count;
};

/** What a frozen state shows of every bucket. */
async function frozenContent(frozen: FrozenState): Promise<Content> {
  const content: Content = new Map();
  for (const bucket of BUCKET_NAMES) {
    const records: [string, string][] = [];
    const walk = frozen.visit(bucket, (key, source, start, end) => {
      records.push([key.toString('hex'), source.toString('hex', start, end)]);
    });
    for await (const _ of walk);
    content.set(bucket, records);
  }
  return content;
}

/** The same through LevelDB. */
async function scannedContent(backend: Backend): Promise<Content> {
  const content: Content = new Map();
  const view = await backend.view();
  for (const bucket of BUCKET_NAMES) {
    const records: [string, string][] = [];
    for await (const batch of view.scan(bucket)) {
      for (const [key, value] of batch) records.push([key.toString('hex'), value.toString('hex')]);
    }
    content.set(bucket, records);
  }
  await view.close();
  return content;
}

/** Puts revisions of 300 bytes, an entry each. */
async function fill(backend: Backend, from: number, below: number): Promise<void> {
  for (let number = from; number < below; number++) {
    backend.put('key', revisionKey(number, 0), Buffer.alloc(300, `value ${number} `));
    backend.closeEntry(number + 1, 1);
    if (backend.isFull) await backend.whenNotFull();
  }
}

describe('a frozen state', () => {
  it('shows what was put before the call, whatever is put and deleted after it', async (test) => {
    const operation = fc.record({
      bucket: fc.constantFrom<BucketName>('meta', 'lease', 'members'),
      key: fc.nat(12),
      valueBytes: fc.oneof(
        { weight: 10, arbitrary: fc.nat(300) },
        { weight: 1, arbitrary: fc.nat(600_000) },
      ),
      isDelete: fc.boolean(),
      rewrites: fc.nat(15).map((pick) => pick === 0),
    });
    const directory = temporaryDirectory(test);
    let runs = 0;
    const property = fc.property(
      fc.array(fc.array(operation, { maxLength: 25 }), { minLength: 2, maxLength: 5 }),
      async (phases) => {
        const freeSpace = new DiskWithSpace();
        const backend = await openAt(join(directory, String(runs++)), freeSpace.disk);
        const taken: { frozen: FrozenState; expected: Content }[] = [];
        for (const [phase, operations] of phases.entries()) {
          for (const { bucket, key, valueBytes, isDelete, rewrites } of operations) {
            const name = Buffer.from(`key ${key}`);
            if (isDelete) backend.delete(bucket, name);
            else backend.put(bucket, name, Buffer.alloc(valueBytes, `${phase} `));
            if (rewrites) await backend.defragment();
          }
          backend.closeEntry(phase + 1, 1);
          const expected = scannedContent(backend);
          const { freezing } = await freeSpace.freeze(backend);
          // While the state is still on its way into tables.
          backend.put('meta', Buffer.from('key 1'), Buffer.from(`after ${phase}`));
          backend.delete('lease', Buffer.from('key 2'));
          taken.push({ frozen: await freezing, expected: await expected });
        }
        await backend.defragment();
        for (const [phase, { frozen, expected }] of taken.entries()) {
          assert.equal(frozen.consistentIndex, phase + 1);
          assert.deepEqual(await frozenContent(frozen), expected);
          await frozen.close();
        }
        await backend.close();
      },
    );
    await fc.assert(property, { numRuns: sized({ quick: 8, full: 40 }) });
  });

  it('stays the same while LevelDB merges tables under it and writes go on', async (test) => {
    const backend = await openNew(test);
    await fill(backend, 0, 20_000);
    const expected = await scannedContent(backend);
    const frozen = await backend.freeze();
    for (let number = 0; number < 20_000; number += 2)
      backend.delete('key', revisionKey(number, 0));
    const busy = { goesOn: true };
    const writing = (async () => {
      for (let from = 20_000; busy.goesOn; from += 2000) {
        await fill(backend, from, from + 2000);
        await backend.defragment();
      }
    })();
    for (let time = 0; time < 3; time++) assert.deepEqual(await frozenContent(frozen), expected);
    busy.goesOn = false;
    await writing;
    assert.equal(frozen.consistentIndex, 20_000);
    assert.equal(frozen.term, 1);
    await frozen.close();
    assert.equal(backend.openViewCount, 0);
  });

  it('may be taken several times at once, and in each run of a store', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    for (let life = 0; life < 3; life++) {
      const freeSpace = new DiskWithSpace();
      const backend = await openAt(path, freeSpace.disk);
      const freezing: Promise<FrozenState>[] = [];
      for (let time = 1; time <= 4; time++) {
        await fill(backend, life * 4 + time - 1, life * 4 + time);
        freezing.push((await freeSpace.freeze(backend)).freezing);
      }
      for (const [time, frozen] of (await Promise.all(freezing)).entries()) {
        const index = life * 4 + time + 1;
        assert.equal(frozen.consistentIndex, index);
        assert.equal((await frozenContent(frozen)).get('key')?.length, index);
        await frozen.close();
      }
      await backend.close();
    }
  });

  it('of an empty store has nothing in it', async (test) => {
    const frozen = await (await openNew(test)).freeze();
    assert.equal(frozen.consistentIndex, 0);
    for (const records of (await frozenContent(frozen)).values()) assert.deepEqual(records, []);
  });

  it('holds no file open after its walks, left early or not', async (test) => {
    const backend = await openNew(test);
    await fill(backend, 0, 10_000);
    const frozen = await backend.freeze();
    const openTables = (): number =>
      readdirSync('/proc/self/fd').filter((name) => linkOf(name).endsWith('.ldb')).length;
    const before = openTables();
    for await (const _ of frozen.visit('key', () => {})) break;
    await frozenContent(frozen);
    assert.equal(openTables(), before);
  });
});

describe('while a view is open, LevelDB keeps no deleted record in a table of its own', () => {
  // It would be back as soon as LevelDB moves the deletion alone to the next level.
  const views = {
    'frozen state': (backend: Backend) => backend.freeze(),
    'view that is not read yet': (backend: Backend) => backend.view(),
    'scan that has begun': async (backend: Backend) => {
      const scan = backend.scan('key');
      await scan.next();
      return { close: () => scan.return(undefined) };
    },
  };
  for (const [name, open] of Object.entries(views)) {
    it(`a ${name}`, async (test) => {
      const path = join(temporaryDirectory(test), 'backend');
      const backend = await openAt(path);
      test.after(() => backend.close());
      const revisions = Array.from({ length: 6000 }, (_, number) => revisionKey(number, 0));
      // Of this size, a record fills a block together with the deletion of the next one. Tables end with a block.
      for (const key of revisions) backend.put('key', key, Buffer.alloc(RECORD_BYTES));
      await backend.defragment();
      const view = await open(backend);
      for (const key of revisions) backend.delete('key', key);
      await backend.defragment();
      assert.deepEqual(await keysInTwoTables(path), []);
      await view.close();
    });
  }
});

const RECORD_BYTES = 4045;

it('on a full disk, tables of interrupted merges are removed before LevelDB writes anything', async (test) => {
  const path = join(temporaryDirectory(test), 'backend');
  const first = await openAt(path);
  await fill(first, 0, 5000);
  await first.writeTables();
  await first.close();
  const garbage = join(path, '999999.ldb');
  writeFileSync(garbage, 'a table that is not complete');
  const removed: string[] = [];
  const { disk } = new DiskWithSpace(1 << 20);
  const remove = (name: string): Promise<void> => {
    removed.push(name);
    return nodeDisk.remove(name);
  };
  const backend = await openAt(path, { ...disk, remove });
  test.after(() => backend.close());
  assert.deepEqual(removed, [garbage]);
  assert.equal((await scannedContent(backend)).get('key')?.length, 5000);
});

it('an old store with such records keeps them deleted', async (test) => {
  const path = join(temporaryDirectory(test), 'backend');
  const store = await openLevel({ path, cacheSizeBytes: 1 << 20 });
  const keys = Array.from({ length: 6000 }, (_, number) =>
    Buffer.concat([Buffer.from([BUCKET_PREFIXES.key]), revisionKey(number, 0)]),
  );
  const write = async (change: (batch: ReturnType<typeof store.batch>) => void): Promise<void> => {
    const batch = store.batch();
    change(batch);
    await batch.write();
    await store.compactRange(FIRST_KEY, BEYOND_LAST_KEY);
  };
  await write((batch) => {
    for (const key of keys) batch.put(key, Buffer.alloc(RECORD_BYTES));
  });
  const snapshot = store.snapshot();
  await write((batch) => {
    for (const key of keys) batch.del(key);
  });
  await snapshot.close();
  await store.close();
  const split = await keysInTwoTables(path);
  assert.ok(split.length > 0);
  const backend = await openAt(path);
  test.after(() => backend.close());
  for await (const batch of backend.scan('key')) assert.deepEqual(batch, []);
});

/** The keys at which one table ends and the next one of its level begins. */
async function keysInTwoTables(path: string): Promise<string[]> {
  const { levels = [] } = (await new ManifestReader(nodeDisk, path).read()) ?? {};
  const userKey = (key: Uint8Array): string => Buffer.from(key).toString('hex', 0, key.length - 8);
  return levels.slice(1).flatMap((tables) => {
    const ends = new Set(tables.map(({ lastKey }) => userKey(lastKey)));
    const starts = tables.filter(({ firstKey, lastKey }) => userKey(firstKey) !== userKey(lastKey));
    return starts.map(({ firstKey }) => userKey(firstKey)).filter((key) => ends.has(key));
  });
}

describe('on a disk that is almost full a frozen state', () => {
  it('writes nothing, and shows the same', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    const backend = await openAt(path, new DiskWithSpace(15 << 20).disk);
    test.after(() => backend.close());
    await fill(backend, 0, 5000);
    await backend.writeTables();
    await fill(backend, 5000, 10_000);
    const expected = await scannedContent(backend);
    const before = filesOf(path);
    const frozen = await backend.freeze();
    assert.deepEqual(filesOf(path), before);
    await fill(backend, 10_000, 12_000);
    backend.delete('key', revisionKey(1, 0));
    assert.deepEqual(await frozenContent(frozen), expected);
    assert.equal(frozen.consistentIndex, 10_000);
    assert.equal(frozen.term, 1);
    await frozen.close();
    assert.equal(backend.openViewCount, 0);
  });

  it('ends with the store', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    const backend = await openAt(path, new DiskWithSpace(4096).disk);
    await fill(backend, 0, 10_000);
    const frozen = await backend.freeze();
    const walk = frozen.visit('key', () => {});
    await walk.next();
    await backend.close();
    await assert.rejects(async () => {
      for await (const _ of walk);
    }, BackendClosedError);
  });

  const unknownSpace = { ...nodeDisk, freeBytes: () => Promise.reject(new Error('ENOSYS')) };
  const withTables = {
    'once there is space for them': new DiskWithSpace(16 << 20).disk,
    'where the system does not tell the free space': unknownSpace,
  };
  for (const [where, disk] of Object.entries(withTables)) {
    it(`is read from tables ${where}`, async (test) => {
      const path = join(temporaryDirectory(test), 'backend');
      const backend = await openAt(path, disk);
      test.after(() => backend.close());
      await fill(backend, 0, 5000);
      const before = filesOf(path);
      const frozen = await backend.freeze();
      assert.notDeepEqual(filesOf(path), before);
      await frozen.close();
    });
  }
});

/** Names and sizes of the files of a store. */
function filesOf(path: string): string[] {
  return readdirSync(path).map((name) => `${name} ${statSync(join(path, name)).size}`);
}

function linkOf(descriptor: string): string {
  try {
    return readlinkSync(`/proc/self/fd/${descriptor}`);
  } catch {
    // The one that read the directory.
    return '';
  }
}

describe('the walk over a frozen state ends', () => {
  it('when the store is replaced, and shows nothing of the new one', async (test) => {
    const directory = temporaryDirectory(test);
    const other = await openAt(join(directory, 'other'));
    await fill(other, 0, 5000);
    await other.sync();
    await other.close();
    const backend = await openAt(join(directory, 'backend'));
    test.after(() => backend.close());
    await fill(backend, 0, 10_000);
    const frozen = await backend.freeze();
    let seen = 0;
    const walk = frozen.visit('key', () => void seen++);
    await walk.next();
    const seenBefore = seen;
    await backend.replace(join(directory, 'other'));
    await assert.rejects(async () => {
      for await (const _ of walk);
    }, BackendReplacedError);
    assert.equal(seen, seenBefore);
    await assert.rejects(frozen.visit('key', () => {}).next(), BackendReplacedError);
    await frozen.close();
  });

  it('when the store is closed', async (test) => {
    const backend = await openNew(test);
    await fill(backend, 0, 10_000);
    const frozen = await backend.freeze();
    const walk = frozen.visit('key', () => {});
    await walk.next();
    await backend.close();
    await assert.rejects(async () => {
      for await (const _ of walk);
    }, BackendClosedError);
    await assert.rejects(backend.freeze(), BackendClosedError);
  });

  it('at a damaged table', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    const backend = await openAt(path);
    await fill(backend, 0, 10_000);
    const frozen = await backend.freeze();
    for (const name of readdirSync(path).filter((file) => file.endsWith('.ldb'))) {
      const table = readFileSync(join(path, name));
      table[table.length >> 1] = (table[table.length >> 1] ?? 0) ^ 1;
      writeFileSync(join(path, name), table);
    }
    await assert.rejects(frozenContent(frozen), BackendCorruptError);
    await assert.rejects(backend.close(), /the store failed/);
  });
});

it('passes over what is deleted when it is read again, so that a receiver does not wait in vain', async (test) => {
  const backend = await openNew(test);
  const value = Buffer.alloc(100_000);
  const dead = (main: number): boolean => (main > 20 && main <= 120) || main > 140;
  for (let main = 1; main <= 240; main++) {
    backend.put('key', revisionKey(main, 0), value);
    if (main % 40 === 0) await backend.writeTables();
  }
  for (let main = 1; main <= 240; main++) {
    if (dead(main)) backend.delete('key', revisionKey(main, 0));
  }
  const frozen = await backend.freeze();
  const read = async () => {
    const keys: string[] = [];
    const steps = await countSteps(frozen.visit('key', (key) => keys.push(key.toString('hex'))));
    return { keys, steps };
  };
  const first = await read();
  const living = Array.from({ length: 240 }, (_, at) => at + 1).filter((main) => !dead(main));
  assert.deepEqual(
    first.keys,
    living.map((main) => revisionKey(main, 0).toString('hex')),
  );
  const second = await read();
  assert.deepEqual(second.keys, first.keys);
  assert.ok(second.steps < first.steps / 2, `${second.steps} of ${first.steps} steps`);
  await frozen.close();
});
