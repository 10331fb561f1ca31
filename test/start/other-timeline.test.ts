import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { PeerNetwork } from '../../src/peer/index.js';
import type { PeerHandlers } from '../../src/peer/options.js';
import { createMessage, type Message, MessageType } from '../../src/raft/index.js';
import { GuardedServer } from '../../src/start/index.js';
import { memberDependencies, memberOptions } from '../server/snapshots/support.js';
import { temporaryDirectory } from '../support/directories.js';

/** A member that is its whole cluster, and a way to send it what others would. */
async function openLoneMember(context: TestContext) {
  const dependencies = memberDependencies();
  let handlers: PeerHandlers | undefined;
  const network: PeerNetwork = {
    createRequests: (needed) => dependencies.network.createRequests(needed),
    addressOf: (host) => dependencies.network.addressOf(host),
    createTransport(options, needed) {
      handlers = needed.handlers;
      return dependencies.network.createTransport(options, needed);
    },
  };
  const options = { ...memberOptions(temporaryDirectory(context)), tickMs: 10 };
  const server = await GuardedServer.open(options, { ...dependencies, network });
  const hear = (from: bigint, fields: Pick<Message, 'type' | 'term'>): void =>
    handlers?.receive([createMessage({ ...fields, from, to: server.memberId })]);
  return { server, hear };
}

test('a member that is its whole cluster stops when an unknown member takes it for one of its own', async (context) => {
  const { server, hear } = await openLoneMember(context);
  await server.start();
  await server.ready;
  const answer = { type: MessageType.heartbeatResponse, term: server.term };
  // The last messages of a member that has just been removed change nothing.
  server.cluster.restoreRemoved(Buffer.from('7'));
  hear(7n, answer);
  assert.equal(server.leaderId, server.memberId);
  hear(8n, answer);
  assert.match((await server.stopped)?.message ?? '', /member 8 takes it for one of its cluster/);
});

test('a starting member neither follows nor votes for an unknown member', async (context) => {
  const { server, hear } = await openLoneMember(context);
  const started = server.start();
  while (server.leaderId !== server.memberId) {
    hear(8n, { type: MessageType.heartbeat, term: 1000 });
    hear(8n, { type: MessageType.vote, term: 1001 });
    assert.notEqual(server.leaderId, 8n);
    await new Promise(setImmediate);
  }
  assert.ok(server.term < 1000);
  await started;
  await server.stop();
});
