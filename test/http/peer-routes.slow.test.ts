import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PEER_ROUTES, type PeerRoute } from '../../src/http/peer-routes.js';
import { Auth, Cluster } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';

test('the peer port of a member with users', async (t) => {
  const member = await startMember(t, { flags: ['--auto-replace', '--bcrypt-cost=4'] });
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const { header } = await client.call(Cluster.methods.memberList, {});
  const [cluster, own] = [header?.clusterId.toString(16), header?.memberId.toString(16)];
  for (const name of ['root', 'guest'])
    await client.call(Auth.methods.userAdd, { name, password: 'p' });
  await client.call(Auth.methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(Auth.methods.authEnable, {});
  const ask = async (path: string, init?: RequestInit): Promise<string> => {
    const response = await fetch(member.peerUrl + path, init);
    return `${response.status} ${await response.text()}`;
  };
  const post = (body = ''): RequestInit => ({ method: 'POST', body });

  await t.test('answers a stranger only on the routes for anybody', async () => {
    const replacement = { cluster, old: own, name: member.name, peerUrls: [member.peerUrl] };
    const requests: Readonly<Record<string, RequestInit>> = {
      '/leases': post(),
      '/leases/internal': post(),
      '/kvorum/leases': post(),
      '/kvorum/link': post('large'),
      '/kvorum/check-state': post('{"revision":1}'),
      '/raft': post(),
      '/raft/snapshot': post(),
      '/raft/snapshot/files': post(),
      '/kvorum/resize': post('{"cluster":"1","size":1,"removes":true}'),
      '/kvorum/replace-member': post(JSON.stringify(replacement)),
      '/kvorum/state': post(`cluster=${cluster}&member=${own}&min-index=0&data-format=2`),
      '/kvorum/state/piece': post('transfer=1&offset=0'),
      '/members/promote/': post(),
    } satisfies Partial<Record<PeerRoute, RequestInit>>;
    const answers = {
      // The request for a hash is a GET with a body, which fetch does not send.
      anybody: /^(?:200 |404 lease not found|400 error unmarshalling request)/,
      cluster: /^412 cluster ID mismatch/,
      absentMember: /^(?:403|412) .* running/,
      receiver: /^503 no such transfer/,
      root: /^403 etcdserver: permission denied/,
    };
    for (const [route, caller] of Object.entries(PEER_ROUTES)) {
      const answer = await ask(route.replace(/\/$/, '/1'), {
        ...requests[route],
        headers: { 'X-Server-Version': '3.7.0', 'X-Min-Cluster-Version': '3.0.0' },
      });
      assert.match(answer, answers[caller], `${route}: ${answer}`);
    }
  });

  await t.test('considers a promotion with the token of root, and of no other user', async () => {
    const promoteAs = async (name: string): Promise<string> => {
      const { token } = await client.call(Auth.methods.authenticate, { name, password: 'p' });
      return await ask('/members/promote/1', { ...post(), headers: { Authorization: token } });
    };
    assert.match(await promoteAs('guest'), /^403 /);
    assert.match(await promoteAs('root'), /^404 membership: ID not found/);
  });
});
