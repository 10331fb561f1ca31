/**
 * Compacted records stay on disk for a while, and nothing that reads the store may see them. These stores are too
 * small for a checkpoint, so each start reads all records.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { type Random, seededRandom } from '../../src/base/random.js';
import type { MvccOptions, MvccStore } from '../../src/mvcc/index.js';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { Backend, packFiles, recordsOf, unpackFiles } from '../../src/storage/backend/index.js';
import { decodeNumber, encodeNumber } from '../../src/storage/backend/numbers.js';
import { prefixedRange } from '../../src/storage/backend/scan.js';
import { StoreRemains } from '../../src/storage/backend/store-remains.js';
import { nodeDisk } from '../../src/storage/disk.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { missingProgramNotice, oracleServer } from '../support/programs.js';
import { sized } from '../support/size.js';
import { until } from '../support/wait.js';
import { bucketOf, keyBucket, transact } from './history.js';
import { Model, type ModelOperation } from './model.js';
import { openStore, put } from './support.js';

const dependencies = { clock: systemClock, logger: silentLogger, disk: nodeDisk };
const openBackend = (path: string) => Backend.open({ path }, dependencies);

/** A store on LevelDB, its twin, and the entries that a restart applies again. */
class Subject {
  readonly model = new Model();
  readonly #directory: string;
  readonly #options: MvccOptions;
  readonly #log: ((store: MvccStore) => unknown)[] = [];
  #paths = 0;
  path: string;
  backend!: Backend;
  store!: MvccStore;

  constructor(context: TestContext, options: MvccOptions) {
    this.#directory = temporaryDirectory(context);
    this.#options = options;
    this.path = this.newPath();
  }

  newPath(): string {
    return join(this.#directory, String(this.#paths++));
  }

  async open(path = this.path): Promise<void> {
    this.path = path;
    this.backend = await openBackend(path);
    this.store = await openStore(this.backend, this.#options);
    while (this.backend.consistentIndex < this.#log.length) await this.#applyNext();
  }

  async apply(entry: (store: MvccStore) => unknown): Promise<void> {
    this.#log.push(entry);
    await this.#applyNext();
  }

  async #applyNext(): Promise<void> {
    const index = this.backend.consistentIndex + 1;
    this.backend.beginEntry();
    const done = this.#log[index - 1]?.(this.store);
    this.backend.closeEntry(index, 1);
    await done;
  }

  async close(): Promise<void> {
    await this.store.close();
    await this.backend.close();
  }

  /** The files as a kill would leave them. */
  async killedCopy(): Promise<string> {
    await this.store.close();
    await (await this.backend.view()).close();
    const copy = this.newPath();
    // LevelDB may still remove the files of its last merge.
    await until(() => tryCopy(this.path, copy));
    await this.backend.close();
    return copy;
  }
}

/** False if the files have changed meanwhile. */
function tryCopy(from: string, to: string): boolean {
  const listing = () =>
    readdirSync(from, { recursive: true })
      .map((name) => `${name} ${statSync(join(from, String(name))).size}`)
      .join();
  rmSync(to, { recursive: true, force: true });
  try {
    const before = listing();
    cpSync(from, to, { recursive: true });
    return listing() === before;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}

/** Each key once, as etcd demands. */
function randomOperations(random: Random): ModelOperation[] {
  const keys = new Set(Array.from({ length: 1 + random.below(3) }, () => `k${random.below(25)}`));
  return [...keys].map((key) =>
    random.below(3) === 0
      ? { kind: 'delete', start: key, end: '' }
      : { kind: 'put', key, value: 'v'.repeat(random.below(300)), lease: 0n },
  );
}

const requestOf = (operation: ModelOperation) =>
  operation.kind === 'delete'
    ? { requestDeleteRange: { key: Buffer.from(operation.start) } }
    : { requestPut: { key: Buffer.from(operation.key), value: Buffer.from(operation.value) } };

/** Each way in which a store is opened again, or becomes another one. */
const RESTARTS: Record<string, (subject: Subject) => Promise<string>> = {
  async 'a stop'(subject) {
    await subject.close();
    return subject.path;
  },
  'a kill': (subject) => subject.killedCopy(),
  async 'a transfer of the tables'(subject) {
    const [path, frozen] = [subject.newPath(), await subject.backend.freeze()];
    mkdirSync(path);
    await unpackFiles(packFiles(frozen.files ?? assert.fail()), path, dependencies);
    await frozen.close();
    await subject.close();
    return path;
  },
  async 'a salvage'(subject) {
    const remains = new StoreRemains(await subject.killedCopy(), false, dependencies);
    const path = subject.newPath();
    const target = await openBackend(path);
    await remains.read(target);
    await target.close();
    assert.ok(remains.isWhole || remains.index === 0);
    return path;
  },
};

async function live(context: TestContext, seed: number, etcd: EtcdClient): Promise<void> {
  const random = seededRandom(seed);
  const subject = new Subject(context, {
    cacheSizeBytes: 0,
    compactionBatchLimit: 50,
  });
  const { model } = subject;
  await subject.open();
  for (let step = 0; step < 60; step++) {
    for (let count = 1 + random.below(12); count > 0; count--) {
      const operations = randomOperations(random);
      model.transact(operations);
      await subject.apply((store) => transact(store, new Model(), operations));
      await etcd.call(KV.methods.txn, { success: operations.map(requestOf) });
    }
    let action = 'writes';
    const oldest = Math.max(model.compacted + 1, 1);
    if (random.below(2) === 0 && oldest <= model.revision) {
      const revision = oldest + random.below(model.revision - oldest + 1);
      const isHashed = random.below(2) === 0;
      subject.store.hashDemand = { areHashesWanted: async () => isHashed };
      const hash = model.compact(revision);
      await subject.apply((store) => store.compact(revision));
      await etcd.call(KV.methods.compact, { revision, physical: true });
      if (isHashed) assert.equal(subject.store.compactionHashes.at(-1)?.hash, hash);
    }
    if (random.below(3) === 0) {
      const first = random.below(model.revision);
      const range = { gte: encodeNumber(first), lt: encodeNumber(first + 1 + random.below(80)) };
      await subject.backend.space.rewrite(prefixedRange('key', range));
    }
    if (random.below(3) === 0) {
      const [name, restart] = Object.entries(RESTARTS)[random.below(4)] ?? assert.fail();
      action = name;
      await subject.open(await restart(subject));
    }
    const { store, backend } = subject;
    const where = `seed ${seed}, step ${step}, after ${action}`;
    assert.deepEqual(await keyBucket(backend), bucketOf(model), where);
    assert.deepEqual(
      store.range({ start: '\0', end: '\0' }).records,
      model.range('\0', '\0', model.revision),
      where,
    );
    const sizes = model.kept.map(({ bucketKey, record }) => bucketKey.length + record.length);
    assert.equal(
      backend.liveBytes,
      sizes.reduce((a, b) => a + b, 0),
      where,
    );
    const { hash } = await store.hashByRevision(0);
    assert.equal(hash, model.hashAt(model.revision), where);
    // Some releases of etcd keep no deletion at the compacted revision, and then hash other records.
    if (model.compacted < model.revision) {
      assert.equal(
        hash,
        (await etcd.call(Maintenance.methods.hashKv, { revision: 0n })).hash,
        where,
      );
    }
    if (step % 10 < 9) continue;
    const frozen = await backend.freeze();
    const keys = (await recordsOf(frozen, 'key')).map(([key]) => key.toString('hex'));
    await frozen.close();
    assert.deepEqual(keys, bucketOf(model), where);
  }
  await subject.close();
}

for (let seed = 1; seed <= sized({ quick: 2, full: 20 }); seed++) {
  test(`compactions, partial freeing and restarts give the twin's state and etcd's hashes (${seed})`, async (context) => {
    const program = oracleServer();
    if (program === undefined) return context.skip(missingProgramNotice('etcd'));
    const member = await startMember(context, { program });
    const etcd = new EtcdClient(member.clientAddress);
    context.after(() => etcd.close());
    await live(context, seed, etcd);
  });
}

async function diskBytesOf({ space }: Backend): Promise<number> {
  const regions = await space.regions();
  return regions.reduce((sum, { diskBytes }) => sum + diskBytes, 0);
}

test('the disk stays below its limit, and only the deadest regions are rewritten for that', async (context) => {
  const subject = new Subject(context, { toleratedDeadBytes: 1 << 20, compactionBatchLimit: 1000 });
  await subject.open();
  context.after(() => subject.close());
  const { store, backend } = subject;
  store.hashDemand = { areHashesWanted: async () => false };
  const rewrite = context.mock.method(backend.space, 'rewrite');
  const write = async (keys: readonly number[]): Promise<void> => {
    for (const key of keys) {
      await subject.apply(() => put(store, `key/${key}`, 'v'.repeat(20_000)));
      if (key % 50 === 0) await (await backend.view()).close();
    }
    await backend.writeTables();
    await subject.apply(() => store.compact(store.revision));
  };
  const keys = Array.from({ length: 2400 }, (_, key) => key);
  await write(keys);
  // A quarter of all is dead, which is within the limit.
  await write(keys.filter((key) => key % 4 === 0));
  // Then three quarters of the first regions are.
  await write(keys.filter((key) => key < 800 && key % 2 === 1));
  await until(() => store.upkeepCounts.reclaimedBytes > 0);
  assert.ok((await diskBytesOf(backend)) <= 1.3 * backend.liveBytes + (1 << 20));
  assert.deepEqual(
    rewrite.mock.calls.filter(({ arguments: [{ gte }] }) => decodeNumber(gte.subarray(1)) > 800),
    [],
  );
});

test('the small tables that snapshots leave are joined', async (context) => {
  const subject = new Subject(context, { toleratedDeadBytes: 1 << 20 });
  await subject.open();
  for (let count = 0; count < 30; count++) {
    await subject.apply((store) => put(store, `key/${count}`, 'value'));
    await (await subject.backend.freeze()).close();
  }
  await subject.close();
  await subject.open();
  context.after(() => subject.close());
  await until(() => readdirSync(subject.path).filter((name) => name.endsWith('.ldb')).length === 2);
});
