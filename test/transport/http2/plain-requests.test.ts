import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { ErrorCode, Flag, FrameType } from '../../../src/transport/http2/protocol.js';
import { createHttp2Transport } from '../../../src/transport/index.js';
import { RawClient, requestWith } from './raw-client.js';
import { listenFor, TRANSPORT_OPTIONS, testMethods, Witness } from './service.js';

const HEALTH = requestWith({ ':method': 'GET', ':path': '/health', 'content-type': undefined });
const WHOLE = Flag.endHeaders | Flag.endStream;

/** Connects to a transport beside a server for plain HTTP, which new connections reach by their first request. */
async function openSorted(context: TestContext): Promise<RawClient> {
  const transport = createHttp2Transport(TRANSPORT_OPTIONS, testMethods(new Witness()));
  const server = createServer((socket) => transport.accept(socket, undefined, true));
  const client = await RawClient.open(await listenFor(transport, context, server));
  context.after(() => client.close());
  return client;
}

describe('plain HTTP over a connection for gRPC', () => {
  it('is sent to a new connection; calls in progress go on', async (context) => {
    const client = await openSorted(context);
    client.headers(1, requestWith({ ':path': '/test.Echo/Chat' }));
    client.headers(3, HEALTH, WHOLE);
    assert.equal((await client.reply(3)).resetCode, ErrorCode.refusedStream);
    const types = client.received.map(({ type }) => type);
    assert.ok(types.indexOf(FrameType.goAway) < types.indexOf(FrameType.rstStream));
    assert.ok(types.includes(FrameType.goAway));
    client.data(1, Buffer.alloc(0));
    assert.equal((await client.reply(1)).fields['grpc-status'], '0');
  });

  it('is answered if it comes first: a new connection would change nothing', async (context) => {
    const client = await openSorted(context);
    client.headers(1, HEALTH, WHOLE);
    assert.equal((await client.reply(1)).fields[':status'], '415');
  });
});
