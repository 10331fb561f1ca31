/** A thousand clients return together, as after a restart. None of them may meet a limit. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { type ClientHttp2Session, connect } from 'node:http2';
import test from 'node:test';
import { hashSync } from 'bcryptjs';
import { PasswordWork } from '../../src/auth/index.js';
import { Auth, KV, Lease, Watch } from '../../src/proto/generated/etcdserverpb.js';
import { Lock } from '../../src/proto/generated/v3lockpb.js';
import type { Init } from '../../src/proto/wire.js';
import { scopeOf } from '../support/cleanup.js';
import { EtcdClient, type Method } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { waitUntil } from '../support/wait.js';

const CLIENTS = 1000;
const ROOT = { name: 'root', password: 'secret' };

/** The first message of an answer. A thousand clients of grpc-js would cost more than the member. */
function ask<Request, Response>(
  session: ClientHttp2Session,
  method: Method<Request, Response>,
  request: NoInfer<Init<Request>>,
  token?: string,
): Promise<Response> {
  const frame = Buffer.concat([Buffer.alloc(5), method.request.encode(request)]);
  frame.writeUInt32BE(frame.length - 5, 1);
  const headers = { ':method': 'POST', ':path': method.path, 'content-type': 'application/grpc' };
  const stream = session.request({ ...headers, te: 'trailers', token });
  return new Promise((resolve, reject) => {
    let reason: unknown;
    stream.on('response', (answer) => {
      reason = answer['grpc-message'];
    });
    stream.once('data', (bytes: Buffer) => resolve(method.response.decode(bytes.subarray(5))));
    stream.on('error', reject).on('close', () => reject(new Error(`${method.path}: ${reason}`)));
    stream.end(frame);
  });
}

async function work(session: ClientHttp2Session, number: number): Promise<void> {
  const key = Buffer.from(`client/${number}`);
  const { token } = await ask(session, Auth.methods.authenticate, ROOT);
  const { id } = await ask(session, Lease.methods.leaseGrant, { ttl: 600 }, token);
  const [renewal, watch] = await Promise.all([
    ask(session, Lease.methods.leaseKeepAlive, { id }, token),
    ask(session, Watch.methods.watch, { createRequest: { key, startRevision: 1 } }, token),
    ask(session, Lock.methods.lock, { name: key, lease: id }, token),
    ask(session, KV.methods.put, { key, lease: id }, token),
  ]);
  const { count } = await ask(session, KV.methods.range, { key }, token);
  assert.deepEqual([renewal.ttl, watch.canceled, count], [600, false, 1]);
}

test('all connect to a busy member, log in, and get a lease, a watch and a lock', async (t) => {
  const member = await startMember(t);
  const admin = new EtcdClient(member.clientAddress);
  t.after(() => admin.close());
  await admin.call(Auth.methods.userAdd, ROOT);
  await admin.call(Auth.methods.userGrantRole, { user: 'root', role: 'root' });
  await admin.call(Auth.methods.authEnable, {});

  member.signal('SIGSTOP');
  const sessions = Array.from({ length: CLIENTS }, () => connect(member.clientUrl));
  for (const session of sessions) session.on('error', () => {});
  const isLinux = process.platform === 'linux';
  const allowed = isLinux ? Number(readFileSync('/proc/sys/net/core/somaxconn', 'utf8')) : 1;
  await waitUntil(
    'the system to queue the connections',
    () => sessions.filter(({ connecting }) => !connecting).length >= Math.min(CLIENTS, allowed),
  );
  member.signal('SIGCONT');
  await Promise.all(sessions.map(work));
});

test('a thousand different passwords may wait for their comparison', async (t) => {
  const passwords = new PasswordWork({ scope: scopeOf(t) });
  // Without a valid hash they wait like others, but cost nothing.
  const others = Array.from({ length: CLIENTS }, (_, at) => passwords.isCorrect(`${at}`, ''));
  const results = await Promise.all([...others, passwords.isCorrect('a', hashSync('a', 4))]);
  assert.equal(results.indexOf(true), CLIENTS);
});
