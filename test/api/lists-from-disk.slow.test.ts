import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { type TestContext, test } from 'node:test';
import { Level } from 'level';
import { GrpcCode } from '../../src/base/errors.js';
import { startServer } from '../../src/library/index.js';
import { MvccStore } from '../../src/mvcc/index.js';
import {
  KV,
  Maintenance,
  RangeRequest,
  RangeResponse,
  RangeRequest_SortTarget as SortTarget,
} from '../../src/proto/generated/etcdserverpb.js';
import { Backend } from '../../src/storage/backend/index.js';
import { EtcdClient } from '../support/etcd-client.js';
import { GrpcClient } from '../support/grpc.js';
import { waitUntil } from '../support/wait.js';

const ALL = { key: Buffer.from('k'), rangeEnd: Buffer.from('l') };
const VALUES = Array.from({ length: 600 }, (_, at) => randomBytes(at === 300 ? 1e6 : at * 30 + 1));
const { range, rangeStream, txn } = KV.methods;
const valuesOf = (response?: RangeResponse) => response?.kvs.map(({ value }) => value) ?? [];

/** A member whose records are only on disk, and the ways to list them. */
async function setUp(t: TestContext, transport = 'native') {
  const opened = t.mock.method(MvccStore, 'open');
  const server = await startServer({
    flags: { 'backend-cache-bytes': 1000, 'experimental-grpc-transport': transport },
  });
  const store = (await opened.mock.calls.at(-1)?.result) ?? assert.fail();
  const url = server.url;
  const { host } = new URL(url);
  const client = new EtcdClient(host);
  const compressing = new GrpcClient(host, { 'grpc.default_compression_algorithm': 2 });
  t.after(() => {
    for (const open of [client, compressing]) open.close();
    return server.stop();
  });
  await Promise.all(
    VALUES.map((value, at) =>
      client.call(KV.methods.put, { key: Buffer.from(`k${1000 + at}`), value }),
    ),
  );
  await client.call(Maintenance.methods.defragment, {});
  const by =
    (grpc: GrpcClient) =>
    async (limit = 0, timeoutMs = 30_000) => {
      const request = RangeRequest.encode({ ...ALL, limit });
      return valuesOf(RangeResponse.decode(await grpc.unary(range.path, request, { timeoutMs })));
    };
  const json = async (limit = 0, timeoutMs = 30_000) => {
    const body = JSON.stringify({ key: btoa('k'), range_end: btoa('l'), limit });
    const signal = AbortSignal.timeout(timeoutMs);
    const response = await fetch(`${url}/v3/kv/range`, { method: 'POST', body, signal });
    const { kvs } = (await response.json()) as { kvs: { value: string }[] };
    return kvs.map(({ value }) => Buffer.from(value, 'base64'));
  };
  const released = () =>
    waitUntil('all lists are released', () => store.readCounts.openStreams === 0);
  return { url, client, released, lists: { plain: by(client.grpc), gzip: by(compressing), json } };
}

for (const transport of ['native', 'grpc-js']) {
  test(`${transport}: each way of listing gives all records`, async (t) => {
    const { client, lists, released } = await setUp(t, transport);
    for (const list of Object.values(lists)) {
      for (const limit of [5, 30, 600]) assert.deepEqual(await list(limit), VALUES.slice(0, limit));
    }
    const chunks = await client.grpc.collect(rangeStream.path, RangeRequest.encode(ALL));
    const parts = chunks.map((chunk) => rangeStream.response.decode(chunk).rangeResponse);
    assert.deepEqual(parts.flatMap(valuesOf), VALUES);
    const { responses } = await client.call(txn, { success: [{ requestRange: ALL }] });
    assert.deepEqual(valuesOf(responses[0]?.responseRange), VALUES);
    await released();
  });

  test(`${transport}: sorts, transactions and deletions give all records`, async (t) => {
    const { url, client, released } = await setUp(t, transport);
    const byValue = { ...ALL, sortTarget: SortTarget.VALUE };
    const sorted = VALUES.toSorted(Buffer.compare);
    assert.deepEqual(valuesOf(await client.call(range, byValue)), sorted);
    const chunks = await client.grpc.collect(rangeStream.path, RangeRequest.encode(byValue));
    const parts = chunks.map((chunk) => rangeStream.response.decode(chunk).rangeResponse);
    assert.deepEqual(parts.flatMap(valuesOf), sorted);
    const all = { key: btoa('k'), range_end: btoa('l') };
    const success = [all, { ...all, limit: 2 }, all].map((request_range) => ({ request_range }));
    const body = JSON.stringify({ success });
    const text = await (await fetch(`${url}/v3/kv/txn`, { method: 'POST', body })).text();
    const values = text
      .split('"value":"')
      .slice(1)
      .map((rest) => Buffer.from(rest.slice(0, rest.indexOf('"')), 'base64'));
    assert.deepEqual(values, [...VALUES, ...VALUES.slice(0, 2), ...VALUES]);
    const firstHalf = { key: ALL.key, rangeEnd: Buffer.from('k1300'), prevKv: true };
    const deletion = { requestTxn: { success: [{ requestDeleteRange: firstHalf }] } };
    const { responses } = await client.call(txn, {
      success: [{ requestRange: ALL }, deletion, { requestRange: ALL }],
    });
    const deleted = responses[1]?.responseTxn?.responses[0]?.responseDeleteRange?.prevKvs;
    assert.deepEqual(valuesOf(responses[0]?.responseRange), VALUES);
    assert.deepEqual(
      deleted?.map(({ value }) => value),
      VALUES.slice(0, 300),
    );
    assert.deepEqual(valuesOf(responses[2]?.responseRange), VALUES.slice(300));
    const { prevKvs } = await client.call(KV.methods.deleteRange, { ...ALL, prevKv: true });
    assert.deepEqual(
      prevKvs.map(({ value }) => value),
      VALUES.slice(300),
    );
    await released();
  });

  test(`${transport}: a read that fails in the middle of a list asks for another try`, async (t) => {
    const { lists, released } = await setUp(t, transport);
    const { mock } = t.mock.method(Backend.prototype, 'getMany');
    for (const [name, list] of Object.entries(lists)) {
      mock.mockImplementationOnce(() => Promise.reject(new Error('EMFILE')), mock.callCount() + 25);
      await assert.rejects(list(), name === 'json' ? /terminated/ : { code: GrpcCode.unavailable });
      assert.deepEqual(await list(), VALUES);
    }
    await released();
  });
}

test('while reads hang, writes are answered but stay out of LevelDB, and lists can be given up', async (t) => {
  const { client, lists, released } = await setUp(t);
  const { getMany } = Level.prototype;
  const disk = new EventTarget();
  const isBack = once(disk, 'back');
  const { mock } = t.mock.method(
    Level.prototype,
    'getMany',
    async function (this: Level, keys: string[]) {
      await isBack;
      return getMany.call(this, keys, {});
    },
  );
  const patient = lists.plain();
  await waitUntil('a read has begun', () => mock.callCount() > 0);
  const countRecords = async () =>
    (await (mock.calls[0]?.this as Level | undefined)?.keys().all())?.length;
  const before = await countRecords();
  await client.put('other', 'v');
  for (const list of Object.values(lists)) await assert.rejects(list(0, 500));
  // The read holds a snapshot, which a write would make that of an earlier state.
  const meanwhile = await countRecords();
  disk.dispatchEvent(new Event('back'));
  assert.equal(meanwhile, before);
  assert.deepEqual(await patient, VALUES);
  await released();
});

test('a client that pauses holds up no compaction, and gets its whole list', async (t) => {
  const { url, client, released } = await setUp(t);
  const session = connect(url);
  const call = session.request({
    ':method': 'POST',
    ':path': range.path,
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  const request = RangeRequest.encode(ALL);
  call.end(Buffer.from([0, 0, 0, 0, request.length, ...request]));
  await once(call, 'response');
  const { header } = await client.call(KV.methods.deleteRange, ALL);
  await client.call(KV.methods.compact, { revision: header?.revision ?? 0, physical: true });
  await client.call(Maintenance.methods.defragment, {});
  const body = Buffer.concat(await call.toArray());
  session.close();
  assert.deepEqual(valuesOf(RangeResponse.decode(body.subarray(5))), VALUES);
  await released();
});
