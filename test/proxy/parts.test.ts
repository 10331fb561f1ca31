import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import {
  KV,
  Lease,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { FindingsResponse, Inspect } from '../../src/proto/generated/kvorumpb.js';
import type { Event } from '../../src/proto/generated/mvccpb.js';
import { discoverEndpoints } from '../../src/proxy/endpoints.js';
import { Namespace } from '../../src/proxy/grpc/namespace.js';
import { orderedMethods } from '../../src/proxy/grpc/ordering.js';
import { relay } from '../../src/proxy/grpc/relay.js';
import { callerHeaders } from '../../src/proxy/grpc/upstream.js';
import { EventBatch, FragmentJoiner } from '../../src/proxy/grpc/watch/event-batch.js';
import { RecentEvents } from '../../src/proxy/grpc/watch/recent-events.js';
import { runCommand } from '../support/command.js';

test('findings tell nothing of keys outside a namespace', () => {
  const rewriting = new Namespace('ns/').rewritings().get(Inspect.methods.findings.path);
  const answer = FindingsResponse.encode({
    findings: [{ name: 'tenant_quota_low', detail: '/other/' }],
  });
  const [finding] = FindingsResponse.decode(rewriting?.response?.(answer) ?? answer).findings;
  assert.deepEqual([finding?.name, finding?.detail], ['tenant_quota_low', '']);
});

test('a range without an end ends with its namespace', () => {
  const rangeOf = (namespace: string): RangeRequest => {
    const open = { key: Buffer.from('a'), rangeEnd: Buffer.from([0]) };
    const rewriting = new Namespace(namespace).rewritings().get(KV.methods.range.path);
    const bytes = rewriting?.request?.(RangeRequest.encode(open));
    return RangeRequest.decode(bytes ?? Buffer.alloc(0));
  };
  assert.equal(rangeOf('ns/').key.toString(), 'ns/a');
  assert.equal(rangeOf('ns/').rangeEnd.toString(), 'ns0');
  assert.equal(new Namespace('é').remove(Buffer.from('éa')).toString(), 'a');
});

test('a header that cannot be passed on is still one that members refuse', () => {
  const metadata = (name: string): string | undefined =>
    name === 'token' ? 'b\u00fc\n' : undefined;
  assert.deepEqual(callerHeaders({ metadata }), { token: 'b??' });
});

test('a stream whose requests no member takes holds a bounded part of them', () => {
  const upstream = {
    stream: () => new Promise<never>(() => {}),
    unary: () => new Promise<never>(() => {}),
  };
  const endings: (string | undefined)[] = [];
  const pauses: boolean[] = [];
  const method = relay(Lease.methods.leaseKeepAlive.path, upstream);
  if (method.kind === 'unary') throw new Error('no stream');
  const stream = method.open({
    metadata: () => undefined,
    write: () => true,
    setPaused: (isPaused) => void pauses.push(isPaused),
    end: (error) => void endings.push(error?.message),
  });
  for (let part = 0; part < 2; part++) stream.message(Buffer.alloc(512 * 1024));
  assert.deepEqual([pauses, endings], [[false, true], []]);
});

test('an answer that is older than one before is asked for again', async () => {
  const revisions = [5, 3, 4, 6];
  const upstream = {
    endpoints: [],
    unary: async () => RangeResponse.encode({ header: { revision: revisions.shift() ?? 0 } }),
  };
  const [range] = orderedMethods({ ...upstream, endpoints: new Array(3) }, new Map());
  const ask = (): Promise<number> =>
    new Promise((resolve) => {
      if (range === undefined || range.kind === 'unary') throw new Error('no stream');
      const write = (bytes: unknown): boolean => {
        resolve(RangeResponse.decode(bytes as Buffer).header?.revision ?? 0);
        return true;
      };
      range
        .open({ metadata: () => undefined, write, setPaused() {}, end() {} })
        .message(Buffer.alloc(0));
    });
  assert.deepEqual([await ask(), await ask()], [5, 6]);
});

test('a transaction that writes is sent once, also if the cluster was restored to an older revision', async () => {
  const revisions = [5, 3, 4, 6];
  const unary = async (): Promise<Buffer> =>
    TxnResponse.encode({ header: { revision: revisions.shift() ?? 0 } });
  const [, txn] = orderedMethods({ endpoints: new Array(3), unary }, new Map());
  const revisionOf = (request: Buffer): Promise<number> =>
    new Promise((resolve) => {
      if (txn === undefined || txn.kind === 'unary') throw new Error('no stream');
      const write = (bytes: unknown): boolean => {
        resolve(TxnResponse.decode(bytes as Buffer).header?.revision ?? 0);
        return true;
      };
      txn.open({ metadata: () => undefined, write, setPaused() {}, end() {} }).message(request);
    });
  const key = Buffer.from('key');
  const writing = TxnRequest.encode({ failure: [{ requestPut: { key } }] });
  assert.deepEqual([await revisionOf(writing), await revisionOf(writing)], [5, 3]);
  const reading = TxnRequest.encode({ success: [{ requestRange: { key } }] });
  assert.equal(await revisionOf(reading), 6);
});

test('the secure servers of a domain are taken, others if that is wanted', async () => {
  const records: Record<string, string> = {
    '_etcd-client-ssl-blue._tcp.example': 'secure.invalid.',
    '_etcd-client-blue._tcp.example': 'plain.invalid',
  };
  const resolver = {
    async resolveSrv(service: string) {
      const name = records[service];
      if (name === undefined) throw new Error(`no ${service}`);
      return [{ name, port: 2379, priority: 1, weight: 2 }];
    },
  };
  const find = async (domain: string, insecure: boolean): Promise<string[]> => {
    const options = { domain, serviceSuffix: 'blue', insecure };
    const found = await discoverEndpoints(options, { logger: silentLogger, resolver });
    return found.map(({ url }) => url);
  };
  assert.deepEqual(await find('', true), []);
  assert.deepEqual(await find('example', true), [
    'https://secure.invalid:2379',
    'http://plain.invalid:2379',
  ]);
  // Nobody is there.
  assert.deepEqual(await find('example', false), []);
  await assert.rejects(find('other', true), /^Error: dns lookup errors: no _etcd-client-ssl-blue/);
});

test('a revision that comes in fragments goes on in one piece', () => {
  const joiner = new FragmentJoiner();
  const revisions = (events: readonly Event[]) => events.map(({ kv }) => kv?.modRevision);
  assert.deepEqual(revisions(joiner.take([at(1), at(2)], true)), [1]);
  assert.deepEqual(revisions(joiner.take([at(2)], true)), []);
  assert.deepEqual(revisions(joiner.take([at(2), at(3)], false)), [2, 2, 2, 3]);
});

test('of all recent events the oldest are forgotten first', () => {
  const forgotten: string[] = [];
  const batches = new Map<string, EventBatch[]>([
    ['a', []],
    ['b', []],
  ]);
  const recent = new RecentEvents(2 * batch(1).sizeBytes);
  const add = (name: string, revision: number): void => {
    const own = batches.get(name) ?? [];
    const added = batch(revision);
    own.push(added);
    const forgetOldest = (): void => {
      const oldest = own.shift();
      if (oldest === undefined) return;
      forgotten.push(`${name}${oldest.lastRevision}`);
      recent.remove(oldest);
    };
    recent.add({ forgetOldest }, added);
  };
  add('a', 1);
  add('b', 2);
  add('a', 3);
  add('a', 4);
  assert.deepEqual(forgotten, ['a1', 'b2']);
});

test('small events count with the memory that they take: 40 MB of them fit a heap of 64', async () => {
  const program = `
    import { EventBatch } from '${new URL('../../src/proxy/grpc/watch/event-batch.js', import.meta.url)}';
    const at = ${at};
    const batches = [];
    for (let countedBytes = 0; countedBytes < 40e6; countedBytes += batches.at(-1).sizeBytes) {
      batches.push(new EventBatch(Buffer.alloc(0), [at(batches.length)]));
    }
  `;
  const flags = ['--max-old-space-size=64', '--input-type=module', '--eval'];
  const { exitCode, stderr } = await runCommand(process.execPath, [...flags, program]);
  assert.equal(exitCode, 0, stderr);
});

const at = (modRevision: number): Event => {
  const numbers = { createRevision: 1, modRevision, version: 1, lease: 0n };
  const kv = { key: Buffer.from('k'), value: Buffer.alloc(0), ...numbers };
  return { type: 0, kv, prevKv: undefined };
};

const batch = (revision: number): EventBatch => new EventBatch(Buffer.alloc(0), [at(revision)]);
