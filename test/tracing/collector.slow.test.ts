import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { until } from '../support/wait.js';

/** What the test looks at of OpenTelemetry's messages, with their field numbers. */
const { root } = protobuf.parse(`
  syntax = "proto3";
  message Export { repeated ResourceSpans resources = 1; }
  message ResourceSpans { Resource resource = 1; repeated ScopeSpans scopes = 2; }
  message Resource { repeated KeyValue attributes = 1; }
  message ScopeSpans { repeated Span spans = 2; }
  message Span {
    bytes trace = 1; bytes id = 2; bytes parent = 4; string name = 5; int32 kind = 6;
    fixed64 start = 7; fixed64 end = 8; repeated KeyValue attributes = 9;
  }
  message KeyValue { string key = 1; Value value = 2; }
  message Value { oneof value { string text = 1; bool flag = 2; int64 number = 3; } }
`);

interface Span {
  readonly trace: string;
  readonly id: string;
  readonly parent?: string;
  readonly name: string;
  readonly start: string;
  readonly end: string;
  readonly attributes: readonly KeyValue[];
}
interface KeyValue {
  readonly key: string;
  readonly value: Readonly<Record<string, unknown>>;
}
interface Export {
  readonly resources: readonly {
    readonly resource: { readonly attributes: readonly KeyValue[] };
    readonly scopes: readonly { readonly spans: readonly Span[] }[];
  }[];
}

const valuesOf = (attributes: readonly KeyValue[]): Record<string, unknown> =>
  Object.fromEntries(attributes.map(({ key, value }) => [key, Object.values(value)[0]]));

/** Starts a collector; what it is sent gathers in `exports`. */
async function startCollector(exports: Export[]): Promise<{ server: Server; port: number }> {
  const server = new Server();
  const method = {
    path: '/opentelemetry.proto.collector.trace.v1.TraceService/Export',
    requestStream: false,
    responseStream: false,
    requestSerialize: (bytes: Buffer) => bytes,
    requestDeserialize: (bytes: Buffer) => bytes,
    responseSerialize: (bytes: Buffer) => bytes,
    responseDeserialize: (bytes: Buffer) => bytes,
  };
  server.addService(
    { export: method },
    {
      export(call: { request: Buffer }, reply: (error: null, response: Buffer) => void) {
        const type = root.lookupType('Export');
        const options = { bytes: String, longs: String };
        exports.push(type.toObject(type.decode(call.request), options) as Export);
        reply(null, Buffer.alloc(0));
      },
    },
  );
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return { server, port };
}

test('a call that its client traces becomes a part of that trace', async (context) => {
  const exports: Export[] = [];
  const { server, port } = await startCollector(exports);
  context.after(() => server.forceShutdown());
  const member = await startMember(context, {
    flags: [
      '--enable-distributed-tracing',
      `--experimental-distributed-tracing-address=127.0.0.1:${port}`,
      '--distributed-tracing-instance-id=m1',
    ],
  });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.grpc.close());
  const [traceId, spanId] = ['0af7651916cd43dd8448eb211c80319c', 'b7ad6b7169203331'];
  const range = (key: string, metadata: Record<string, string>) =>
    client.call(KV.methods.range, { key: Buffer.from(key), limit: 7 }, { metadata });
  await range('alone', {});
  await range('left out', { traceparent: `00-${traceId}-${spanId}-00` });
  await range('traced', { traceparent: `00-${traceId}-${spanId}-01` });

  await until(() => exports.length > 0);
  const [{ resource, scopes } = assert.fail()] = exports[0]?.resources ?? [];
  assert.deepEqual(valuesOf(resource.attributes), {
    'service.name': 'etcd',
    'service.instance.id': 'm1',
  });
  const [inner = assert.fail(), outer = assert.fail(), ...more] = scopes[0]?.spans ?? [];
  assert.deepEqual(more, []);
  const hex = (base64 = ''): string => Buffer.from(base64, 'base64').toString('hex');
  assert.deepEqual([hex(outer.trace), hex(outer.parent)], [traceId, spanId]);
  assert.deepEqual([hex(inner.trace), inner.parent], [traceId, outer.id]);
  assert.equal(outer.name, 'etcdserverpb.KV/Range');
  assert.equal(valuesOf(outer.attributes)['rpc.response.status_code'], 'OK');
  assert.equal(inner.name, 'range');
  const { range_begin, limit } = valuesOf(inner.attributes);
  assert.deepEqual([range_begin, limit], ['traced', '7']);
  assert.ok(BigInt(outer.end) > BigInt(outer.start));
});
