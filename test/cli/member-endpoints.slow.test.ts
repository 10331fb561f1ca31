/** Which of several endpoints gets a change of the membership. The servers stop as etcd does, with the call unanswered. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { frameMessage } from '../../src/cli/etcdctl/grpc/frames.js';
import {
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { etcdctl } from './golden-replay.js';

const GRPC = { ':status': 200, 'content-type': 'application/grpc' };
const MEMBERS = [1n, 2n, 3n].map((id) => ({ id, name: `m${id}` }));

interface Behavior {
  /** Member 1 is removed already, so no quorum confirms its reads. */
  readonly isRemoved?: boolean;
  readonly clusterOfSecond?: bigint;
}

/** Member 1 is always chosen first, and stops at any change. */
async function run(
  context: TestContext,
  command: string,
  { isRemoved, clusterOfSecond = 7n }: Behavior = {},
) {
  let choose = (): void => {};
  const chosen = new Promise<void>((resolve) => {
    choose = resolve;
  });
  const changedAt: bigint[] = [];
  const listen = async (memberId: bigint, clusterId: bigint): Promise<string> => {
    const server = createServer().on('stream', async (stream: ServerHttp2Stream, headers) => {
      stream.on('error', () => {});
      const method = headers[':path']?.split('/').at(-1);
      const request = (
        await buffer(stream.iterator({ destroyOnReturn: false })).catch(() => Buffer.of())
      ).subarray(5);
      const isChange = method !== 'MemberList';
      const needsQuorum = isChange || MemberListRequest.decode(request).linearizable;
      if (isChange) changedAt.push(memberId);
      if (memberId !== 1n) await chosen;
      else if (needsQuorum) choose();
      if (stream.destroyed) return;
      if (memberId === 1n && (isChange || (isRemoved && needsQuorum))) {
        const error = { 'grpc-status': '14', 'grpc-message': 'etcdserver: server stopped' };
        stream.respond({ ...GRPC, ...error }, { endStream: true });
        server.close();
        return;
      }
      const list = { header: { clusterId, memberId }, members: MEMBERS };
      stream.respond(GRPC, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
      stream.end(
        frameMessage(
          method === 'MemberAdd'
            ? MemberAddResponse.encode({ ...list, member: { id: 3n } })
            : MemberListResponse.encode(list),
        ),
      );
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    context.after(() => void server.close());
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
  const endpoints = [await listen(1n, 7n), await listen(2n, clusterOfSecond)];
  const flags = [`--endpoints=${endpoints}`, '--dial-timeout=60s', '--command-timeout=60s'];
  const { code } = await etcdctl([...command.split(' '), ...flags]);
  return { code, changedAt };
}

test('a removal goes to a member that stays', async (context) => {
  assert.deepEqual(await run(context, 'member remove 1'), { code: 0, changedAt: [2n] });
});

test('a removal goes to no other cluster, and is no success without an answer', async (context) => {
  assert.deepEqual(await run(context, 'member remove 1', { clusterOfSecond: 8n }), {
    code: 1,
    changedAt: [1n],
  });
});

for (const command of [
  'member add m3 --peer-urls=http://m3:2380',
  'member update 3 --peer-urls=http://m3:2380',
  'member promote 3',
  'member remove 3',
])
  test(`"${command}" passes over a member that has just been removed`, async (context) => {
    assert.deepEqual(await run(context, command, { isRemoved: true }), {
      code: 0,
      changedAt: [2n],
    });
  });
