import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { enforceAccessLevels } from '../../src/api/access-levels.js';
import { createRpcService } from '../../src/api/index.js';
import { systemClock } from '../../src/base/clock.js';
import { EtcdError } from '../../src/base/errors.js';
import {
  Auth,
  Cluster,
  KV,
  Lease,
  Maintenance,
  Watch,
} from '../../src/proto/generated/etcdserverpb.js';
import { Health } from '../../src/proto/generated/grpc_health_v1.js';
import { Inspect } from '../../src/proto/generated/kvorumpb.js';
import { Election } from '../../src/proto/generated/v3electionpb.js';
import { Lock } from '../../src/proto/generated/v3lockpb.js';
import { NOBODY, type Requester } from '../../src/proto/internal-request.js';
import { GuardedServer } from '../../src/start/index.js';
import type { AccessLevel, RpcMethod, StreamReceiver } from '../../src/transport/index.js';
import { memberDependencies, memberOptions } from '../server/snapshots/support.js';
import { temporaryDirectory } from '../support/directories.js';

it('every method of the API says who may call it', async (test) => {
  const dataDir = join(temporaryDirectory(test), 'data');
  const server = await GuardedServer.open(memberOptions(dataDir), memberDependencies());
  test.after(() => server.stop());
  const { methods } = createRpcService(server, { clock: systemClock });
  const services = [KV, Watch, Lease, Cluster, Maintenance, Auth, Lock, Election, Health, Inspect];
  const paths = services.flatMap((service) =>
    Object.values(service.methods).map(({ path }) => path),
  );
  assert.deepEqual(methods.map(({ path }) => path).sort(), paths.sort());
  const silent = methods.filter(({ accessLevel }) => accessLevel === undefined);
  assert.deepEqual(
    silent.map(({ path }) => path),
    [],
  );
});

it('when memory is short, leases and watches come first, and lists last', async (test) => {
  const dataDir = join(temporaryDirectory(test), 'data');
  const server = await GuardedServer.open(memberOptions(dataDir), memberDependencies());
  test.after(() => server.stop());
  const { methods } = createRpcService(server, { clock: systemClock });
  const asked = [
    Lease.methods.leaseKeepAlive,
    Watch.methods.watch,
    KV.methods.put,
    KV.methods.range,
  ];
  assert.deepEqual(
    asked.map(({ path }) => methods.find((method) => method.path === path)?.precedence),
    ['first', 'first', undefined, 'last'],
  );
});

/** A member on which users count, and which learns more of them when it catches up. */
class Member {
  leaderId = 1n;
  readonly users = new Set<string>();
  learns: readonly string[] = [];

  readonly auth = {
    isEnabled: true,
    checkAdmin({ userName }: Requester): void {
      if (userName === '') throw new EtcdError('UserEmpty');
      if (userName !== 'root') throw new EtcdError('PermissionDenied');
    },
  };

  readonly callers = {
    of: (call: { metadata(name: string): string | undefined }): Requester => {
      const userName = call.metadata('token');
      if (userName === undefined) return NOBODY;
      if (!this.users.has(userName)) throw new EtcdError('InvalidAuthToken');
      return { userName, authRevision: 1 };
    },
  };

  linearizableRead(callback: (error: Error | null) => void): void {
    for (const name of this.learns) this.users.add(name);
    callback(null);
  }
}

/** What `user` is told by a method with that access level, of either kind. */
function answer(
  accessLevel: AccessLevel | undefined,
  user: string | undefined,
  member: Member,
): string {
  const receiver: StreamReceiver = { message() {}, halfClosed() {}, drained() {}, closed() {} };
  const says = accessLevel === undefined ? {} : { accessLevel };
  const methods: RpcMethod[] = [
    {
      ...says,
      kind: 'unary',
      path: '/a',
      handle: (_request, _context, responder) => responder.respond(null),
    },
    {
      ...says,
      kind: 'bidi',
      path: '/b',
      open(call) {
        call.end(null);
        return receiver;
      },
    },
  ];
  const context = { metadata: (name: string) => (name === 'token' ? user : undefined) };
  const answers: string[] = [];
  const end = (error: Error | null): void => {
    answers.push(error?.message.replace('etcdserver: ', '') ?? 'served');
  };
  for (const method of enforceAccessLevels(methods, member)) {
    if (method.kind === 'unary') method.handle(Buffer.alloc(0), context, { respond: end });
    else method.open({ ...context, write: () => true, setPaused() {}, end });
  }
  assert.equal(answers[0], answers[1]);
  return answers[0] ?? 'no answer';
}

describe('a method is served to those whom it is for', () => {
  const rows: [AccessLevel | undefined, string | undefined, string][] = [
    ['open', undefined, 'served'],
    ['open', 'bad', 'served'],
    ['authenticated', undefined, 'user name is empty'],
    ['authenticated', 'bad', 'invalid auth token'],
    ['authenticated', 'jim', 'served'],
    ['admin', undefined, 'user name is empty'],
    ['admin', 'jim', 'permission denied'],
    ['admin', 'root', 'served'],
    // Its handler decides, in its own order of checks.
    ['byKey', undefined, 'served'],
    [undefined, 'root', 'permission denied'],
  ];
  for (const [accessLevel, user, expected] of rows) {
    it(`${accessLevel ?? 'without a word'}, ${user ?? 'nobody'}: ${expected}`, () => {
      const member = new Member();
      for (const name of ['jim', 'root']) member.users.add(name);
      assert.equal(answer(accessLevel, user, member), expected);
    });
  }

  it('without a word also while nobody is asked who he is', () => {
    const member = new Member();
    member.auth.isEnabled = false;
    assert.equal(answer(undefined, 'root', member), 'permission denied');
    assert.equal(answer('admin', undefined, member), 'served');
  });

  it('a member that lags refuses nobody for what it has not heard yet', () => {
    const member = new Member();
    member.learns = ['jim'];
    assert.equal(answer('authenticated', 'jim', member), 'served');
  });
});

it('a stream may bring thousands of small messages before its caller is known, but not without end', () => {
  const outcomeOf = (count: number): number | string => {
    const member = new Member();
    let catchUp = (_: Error | null): void => {};
    member.linearizableRead = (callback) => {
      catchUp = callback;
    };
    let received = 0;
    const refusals: (Error | null)[] = [];
    const open = () => ({ message: () => received++, halfClosed() {}, drained() {}, closed() {} });
    const [method] = enforceAccessLevels(
      [{ kind: 'bidi', path: '/a', accessLevel: 'authenticated', open }],
      member,
    );
    assert.ok(method?.kind === 'bidi');
    const stream = method.open({
      metadata: () => 'jim',
      write: () => true,
      setPaused() {},
      end: (error) => refusals.push(error),
    });
    for (let sent = 0; sent < count; sent++) stream.message(Buffer.alloc(50));
    member.users.add('jim');
    catchUp(null);
    return refusals[0]?.message ?? received;
  };
  assert.equal(outcomeOf(10_000), 10_000);
  assert.equal(outcomeOf(30_000), 'etcdserver: too many requests');
});
