/** What quotas know of the store: the used bytes of a prefix, and the rules. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AuthState } from '../../src/auth/index.js';
import { silentLogger } from '../../src/base/logger.js';
import { Semaphore } from '../../src/base/semaphore.js';
import type { MvccStore } from '../../src/mvcc/index.js';
import { PutRequest, TxnRequest } from '../../src/proto/generated/etcdserverpb.js';
import { NOBODY } from '../../src/proto/internal-request.js';
import { TenantQuotas } from '../../src/server/services/tenant-quotas/index.js';
import { TenantQuota } from '../../src/server/services/tenant-quotas/tenant-quota.js';
import { MemoryStore } from '../mvcc/memory-store.js';
import { finish, openStore, put, remove } from '../mvcc/support.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns, until } from '../support/wait.js';

const clientPut = (key: string, bytes = 0): PutRequest =>
  PutRequest.decode(PutRequest.encode({ key: Buffer.from(key), value: Buffer.alloc(bytes) }));

/** Quotas on a store whose disk can fail. `counted` is called between the first count and the watch. */
function openQuotas(store: MvccStore, counted = (): void => {}) {
  const clock = new ManualClock();
  const disk = { isBroken: false };
  let isFirst = true;
  const quotas = new TenantQuotas({
    store: {
      inspector: {
        async usage(...request) {
          const usage = await store.inspector.usage(...request);
          if (isFirst) counted();
          isFirst = false;
          return usage;
        },
      },
      openWatchStream: (sink) => store.openWatchStream(sink),
      openCursor(...range) {
        if (disk.isBroken) throw new Error('input/output error');
        return store.openCursor(...range);
      },
      valueLength: (key) => store.valueLength(key),
      sizeAt: (key, revision) => store.sizeAt(key, revision),
      countKeys: (start, end) => store.countKeys(start, end),
      get revision() {
        return store.revision;
      },
      get isReadable() {
        return store.isReadable;
      },
    },
    auth: new AuthState({ clusterId: 1n }, { records: { put() {}, delete() {} } }),
    scope: clock.scope,
    logger: silentLogger,
  });
  return { quotas, clock, disk };
}

test('a deletion that is compacted while the keys are counted leaves no used bytes', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'kvorum/quotas//a/', '{"bytes":1000}');
  put(store, '/a/1', 'x'.repeat(900));
  // The watch begins with a deletion whose old value is gone.
  const { quotas, clock } = openQuotas(store, () => void store.compact(remove(store, '/a/1')));
  quotas.start();
  const used = (): number | undefined => quotas.all.get('/a/')?.usedBytes;
  await until(() => {
    clock.advance(1000);
    return used() === 0;
  });
  clock.scope.close();
});

test('writes count once after a compaction has overtaken both watches of a role', async () => {
  const store = await openStore(new MemoryStore(), { sliceWork: 16 });
  const clock = new ManualClock();
  let counts = 0;
  const usage: MvccStore['inspector']['usage'] = async (...request) => {
    const result = await store.inspector.usage(...request);
    if (++counts === 1) for (let count = 0; count < 500; count++) put(store, 'other', '1');
    return result;
  };
  const quota = new TenantQuota(
    ['x', 'y'].map((name) => ({ start: `${name}/`, end: `${name}0` })),
    { maxBytes: 1000, writesPerSecond: 1000 },
    {
      store: {
        inspector: { usage },
        openWatchStream: (sink) => store.openWatchStream(sink),
        sizeAt: (key, revision) => store.sizeAt(key, revision),
      },
      scope: clock.scope,
      turns: new Semaphore(1),
    },
  );
  await until(() => store.watcherCounts.unsynced === 2);
  await turns(3);
  await store.compact(store.revision);
  await until(() => store.watcherCounts.total === 0);
  clock.advance(1000);
  await turns(20);
  const revision = put(store, 'x/1', 'value');
  assert.equal(quota.usedBytes, store.sizeAt('x/1', revision));
  assert.deepEqual(store.watcherCounts, { total: 2, unsynced: 0, streams: 1 });
  clock.scope.close();
});

test('a key that changes twice in one revision counts once', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'kvorum/quotas//a/', '{"bytes":1000}');
  const { clock, quotas } = openQuotas(store);
  quotas.start();
  const used = (): number | undefined => quotas.all.get('/a/')?.usedBytes;
  await until(() => used() === 0);
  // Nested transactions can do this, as in etcd.
  const transaction = store.begin();
  for (const value of ['first', 'second']) transaction.put('/a/1', Buffer.from(value), 0n);
  const revision = finish(store, transaction);
  assert.equal(used(), store.sizeAt('/a/1', revision));
  clock.scope.close();
});

test('what is deleted is not read for the quota', async () => {
  const records = new MemoryStore();
  const store = await openStore(records, { cacheSizeBytes: 0 });
  put(store, 'kvorum/quotas//a/', '{"bytes":1000}');
  for (let key = 0; key < 5; key++) put(store, `/a/${key}`, 'x'.repeat(100));
  const { clock, quotas } = openQuotas(store);
  quotas.start();
  const used = (): number | undefined => quotas.all.get('/a/')?.usedBytes;
  await until(() => used() !== undefined);
  const readsBefore = records.reads;
  remove(store, '/a/', '/a0');
  await until(() => used() === 0);
  assert.equal(records.reads, readsBefore);
  clock.scope.close();
});

test('rules that are too large are never read, and the others apply', async () => {
  const records = new MemoryStore();
  const store = await openStore(records, { cacheSizeBytes: 0 });
  const large = ' '.repeat(1 << 20);
  put(store, 'kvorum/quotas//a/', `{"bytes":1}${large}`);
  put(store, 'kvorum/quotas//b/', '{"bytes":1}');
  put(store, `kvorum/quotas/${large}`, '{"bytes":1}');
  const { quotas, clock } = openQuotas(store);
  const readsBefore = records.reads;
  quotas.start();
  assert.deepEqual([...quotas.all.keys()], ['/b/']);
  assert.equal(records.reads, readsBefore + 1);
  // A rule is read again only when it has changed.
  put(store, 'elsewhere', '1');
  clock.advance(1000);
  assert.equal(records.reads, readsBefore + 1);
  put(store, 'kvorum/quotas//b/', large);
  clock.advance(1000);
  assert.deepEqual([...quotas.all.keys()], []);
  assert.equal(records.reads, readsBefore + 1);
  clock.scope.close();
});

test('while the disk fails, the quotas stay as they are, and then new ones apply', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'kvorum/quotas//a/', '{"writesPerSecond":0}');
  const { quotas, clock, disk } = openQuotas(store);
  quotas.start();
  put(store, 'kvorum/quotas//b/', '{"writesPerSecond":0}');
  remove(store, 'kvorum/quotas//a/');
  disk.isBroken = true;
  clock.advance(1000);
  assert.deepEqual([...quotas.all.keys()], ['/a/']);
  disk.isBroken = false;
  clock.advance(1000);
  assert.deepEqual([...quotas.all.keys()], ['/b/']);
  clock.scope.close();
});

test('hundreds of quotas are counted one after the other, and users can count meanwhile', async () => {
  const store = await openStore(new MemoryStore());
  for (let tenant = 0; tenant < 200; tenant++) {
    put(store, `kvorum/quotas//${tenant}/`, '{"bytes":10}');
    put(store, `/${tenant}/1`, 'value');
  }
  const { quotas } = openQuotas(store);
  quotas.start();
  // The clock stands still, so none of them may need a second attempt.
  await until(() => [...quotas.all.values()].every(({ usedBytes }) => usedBytes !== undefined));
  assert.equal(quotas.all.size, 200);
});

test('no quota applies to the quotas themselves, so each can be changed and removed', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'kvorum/quotas/', '{"writesPerSecond":0}');
  put(store, 'kvorum/quotas/k', '{"bytes":0}');
  const { clock, quotas } = openQuotas(store);
  quotas.start();
  assert.throws(() => quotas.checkPut(NOBODY, clientPut('other')), /too many requests/);
  quotas.checkPut(NOBODY, clientPut('kvorum/quotas/', 20));
  quotas.checkDelete(NOBODY, Buffer.from('kvorum/quotas/k'));
  clock.scope.close();
});

/** A store in which each of the prefixes `/0/`, `/1/`, … has a quota and one key. */
async function openTenants(count: number, rule: string) {
  const store = await openStore(new MemoryStore());
  for (let tenant = 0; tenant < count; tenant++) {
    put(store, `kvorum/quotas//${tenant}/`, rule);
    put(store, `/${tenant}/1`, 'value');
  }
  const { quotas } = openQuotas(store);
  quotas.start();
  await until(() => [...quotas.all.values()].every(({ usedBytes }) => usedBytes !== undefined));
  return quotas;
}

test('a put of a transaction is looked at as often with many quotas as with one', async () => {
  /** How often the keys are read, per put, when a transaction replaces the keys of all tenants. */
  const readsPerPut = async (tenants: number): Promise<number> => {
    // They have no space left, so the sizes of the replaced values matter.
    const quotas = await openTenants(tenants, '{"bytes":1}');
    let reads = 0;
    const success = Array.from({ length: tenants }, (_, tenant) => {
      const requestPut = clientPut(`/${tenant}/1`, 5);
      const { key } = requestPut;
      const counted = Object.defineProperty({ ...requestPut }, 'key', {
        get() {
          reads++;
          return key;
        },
      });
      const noOther = {
        requestRange: undefined,
        requestDeleteRange: undefined,
        requestTxn: undefined,
      };
      return { ...noOther, requestPut: counted };
    });
    quotas.checkTxn(NOBODY, { compare: [], success, failure: [] });
    return reads / tenants;
  };
  assert.equal(await readsPerPut(50), await readsPerPut(1));
});

test('without space, a transaction may replace large values, and none of them is read', async () => {
  const records = new MemoryStore();
  const store = await openStore(records, { cacheSizeBytes: 0 });
  put(store, 'kvorum/quotas//a/', '{"bytes":1000}');
  const keys = Array.from({ length: 10 }, (_, number) => `/a/${number}`);
  for (const key of keys) put(store, key, 'x'.repeat(1000), 7n);
  const { clock, quotas } = openQuotas(store);
  quotas.start();
  await until(() => quotas.all.get('/a/')?.usedBytes !== undefined);
  const readsBefore = records.reads;
  const check = (bytes: number, ...more: PutRequest[]): void => {
    const puts = [...keys.map((key) => clientPut(key, bytes)), ...more];
    const success = puts.map((requestPut) => ({ requestPut }));
    quotas.checkTxn(NOBODY, TxnRequest.decode(TxnRequest.encode({ success })));
  };
  check(1000);
  const isFull = /database space exceeded/;
  assert.throws(() => check(1001), isFull);
  assert.throws(() => check(1, clientPut('/a/new', 1)), isFull);
  assert.equal(records.reads, readsBefore);
  clock.scope.close();
});

test('a transaction needs space for the larger of its branches, also within another', async () => {
  const quotas = await openTenants(2, '{"bytes":1000}');
  const puts = (key: string, ...sizes: number[]) =>
    sizes.map((bytes, index) => ({ requestPut: clientPut(`${key}${index}`, bytes) }));
  const nested = { requestTxn: { success: puts('/0/a', 300), failure: puts('/0/b', 400) } };
  const check = (success: object[], failure: object[]): void =>
    quotas.checkTxn(NOBODY, TxnRequest.decode(TxnRequest.encode({ success, failure })));
  check([nested, ...puts('/0/c', 300), ...puts('/1/c', 800)], puts('/0/d', 800));
  const isFull = /database space exceeded/;
  assert.throws(() => check([nested, ...puts('/0/c', 500)], []), isFull);
  assert.throws(() => check(puts('/0/c', 10), [nested, nested, ...puts('/0/c', 100)]), isFull);
});
