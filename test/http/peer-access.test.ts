/** Who may call what on the peer port of a cluster with users, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { warnOfOpenPeerPort } from '../../src/embed/exposure.js';
import { peerHandlerOf } from '../../src/embed/peer-handler.js';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import { PromotionAccess } from '../../src/server/membership/index.js';
import { SimClient } from '../sim/client.js';
import { askHandler } from '../sim/http-exchange.js';
import { SimCluster } from '../start/sim-cluster.js';
import { telling } from '../support/facts.js';

async function enableUsers(cluster: SimCluster): Promise<void> {
  const root = new SimClient(cluster.a, cluster.scheduler);
  const { userAdd, userGrantRole, authEnable } = Auth.methods;
  await cluster.settle(root.call(userAdd, { name: 'root', options: { noPassword: true } }));
  await cluster.settle(root.call(userGrantRole, { user: 'root', role: 'root' }));
  await cluster.settle(root.call(authEnable, {}));
}

async function clusterWithUsers() {
  const cluster = await SimCluster.serving();
  await enableUsers(cluster);
  return { cluster, server: cluster.a.server ?? assert.fail() };
}

test('the state is offered only for a member that is not running', async () => {
  const { cluster, server } = await clusterWithUsers();
  const otherId = cluster.c.server?.memberId ?? assert.fail();
  const statusFor = async (id: bigint): Promise<number> => {
    const ids = `cluster=${server.clusterId.toString(16)}&member=${id.toString(16)}`;
    const body = Buffer.from(`${ids}&min-index=0&data-format=0`);
    const request = { method: 'POST', path: '/kvorum/state', headers: {}, body };
    return (await cluster.settle(askHandler(peerHandlerOf(server), request))).status;
  };
  assert.equal(await statusFor(server.memberId), 403);
  assert.equal(await statusFor(otherId), 403);
  assert.equal(await statusFor(7n), 409);
  cluster.c.losePower();
  await cluster.run(10_000);
  assert.equal(await statusFor(otherId), 200);
});

test('a member that replaces itself gets its vote without a token', async () => {
  const { cluster } = await clusterWithUsers();
  cluster.wipe(cluster.c);
  await cluster.untilWhole();
  assert.deepEqual(await cluster.keysAt(cluster.c), ['kept']);
});

test('a promotion without a token needs a member that confirms it, or one that cannot tell', async () => {
  const { auth, callers, cluster } = (await clusterWithUsers()).server;
  const accessIf = (tell: () => Promise<bigint[] | undefined>) =>
    new PromotionAccess({
      auth,
      callers,
      cluster,
      queries: telling(async () => ({ promoting: await tell() })),
    });
  await accessIf(async () => [5n]).check(5n, undefined);
  await accessIf(async () => undefined).check(5n, undefined);
  await assert.rejects(accessIf(async () => [6n]).check(5n, undefined), /denied/);
  await assert.rejects(accessIf(() => Promise.reject(new Error('down'))).check(5n, 'x'), /denied/);
  const silent = accessIf(() => new Promise(() => {}));
  const checks = Array.from({ length: 17 }, () => silent.check(5n, undefined));
  await assert.rejects(Promise.race(checks), /too many requests/);
});

test('a peer port that other machines can use without a certificate gets a warning once users are on', async () => {
  const cluster = await SimCluster.serving({ names: ['a'] });
  const { auth } = cluster.a.server ?? assert.fail();
  const warned: unknown[] = [];
  const logger: typeof silentLogger = {
    ...silentLogger,
    warn: (_, fields) => warned.push(fields?.addresses),
  };
  const served = [
    { address: '127.0.0.1:1', isUnix: false, isSecure: false },
    { address: '/socket', isUnix: true, isSecure: false },
    { address: '[::]:2', isUnix: false, isSecure: false },
    { address: '[::]:3', isUnix: false, isSecure: true },
  ];
  warnOfOpenPeerPort(served, true, { auth, logger });
  assert.equal(warned.length, 0);
  await enableUsers(cluster);
  warnOfOpenPeerPort(served, false, { auth, logger });
  assert.deepEqual(warned, [['[::]:2'], ['[::]:2', '[::]:3']]);
});
