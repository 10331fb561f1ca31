/** No fixed number of calls in flight caps the lease requests of a follower that is far from its leader. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { Semaphore } from '../../src/base/semaphore.js';
import {
  Lease,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { LeaderLink } from '../../src/server/leases/leader-link.js';
import { PeerLeaseAnswers } from '../../src/server/leases/peer-lease-answers.js';
import { RequestWindow } from '../../src/server/leases/request-window.js';
import { SimCluster } from '../start/sim-cluster.js';
import { useLimits } from '../support/limits.js';
import { SimClient } from './client.js';
import { instead, type Plant } from './planted/plant.js';
import { trap } from './planted/trap.js';

const { leaseGrant, leaseKeepAlive, leaseTimeToLive } = Lease.methods;
const ROUND_TRIP_MS = 100;
const TTL_SECONDS = 600;
const IDS = Array.from({ length: 1500 }, (_, place) => BigInt(place + 1));
/** Production's values depend on the machine. */
const LIMITS = { 'request-window.MAX_CONNECTIONS': 4096, 'lease-keep-alive.MAX_IN_PROGRESS': 8192 };

const { takeNow } = Semaphore.prototype;
const { enter } = RequestWindow.prototype;

const STREAM_HAS_A_FIXED_NUMBER = instead(Semaphore.prototype, 'takeNow', {
  value(this: Semaphore, isUrgent?: boolean) {
    return isUrgent !== false && takeNow.call(this, isUrgent);
  },
});
const WINDOW_DOES_NOT_GROW = instead(RequestWindow.prototype, 'enter', {
  value(this: RequestWindow) {
    const leave = enter.call(this);
    return () => leave(false);
  },
});
const SENDS_NO_BATCHES = instead(LeaderLink.prototype, 'takesBatches', { get: () => false });
const LEADER_IS_AN_ETCD = instead(PeerLeaseAnswers.prototype, 'keepAllAlive', {
  value: async () => ({ status: 404, text: '404 page not found' }),
});

async function grantAll(cluster: SimCluster, client: SimClient): Promise<void> {
  const grant = (id: bigint) => client.call(leaseGrant, { id, ttl: TTL_SECONDS });
  for (let first = 0; first < IDS.length; first += 100) {
    await cluster.settle(Promise.all(IDS.slice(first, first + 100).map(grant)));
  }
  await cluster.run(1000);
}

/** Resolves to the TTLs. */
function renewOnOneStream(client: SimClient): Promise<number[]> {
  return new Promise((resolve) => {
    const ttls: number[] = [];
    const stream = client.open(leaseKeepAlive.path, {
      take: (message) => void ttls.push(LeaseKeepAliveResponse.decode(message).ttl),
      ended: () => resolve(ttls),
    });
    for (const id of IDS) stream?.send(LeaseKeepAliveRequest.encode({ id }));
    stream?.halfClose();
  });
}

const askForTimes = (client: SimClient): Promise<number[]> =>
  Promise.all(IDS.map(async (id) => (await client.call(leaseTimeToLive, { id })).grantedTtl));

async function expectRoundTrips(
  most: number,
  askAll: (client: SimClient) => Promise<number[]>,
  leaderKind?: Plant,
  limits = LIMITS,
): Promise<void> {
  const restores = [useLimits(limits), leaderKind?.()];
  try {
    const cluster = await SimCluster.serving({ server: { tickMs: 1000, electionTicks: 10 } });
    const { machines, scheduler } = cluster;
    const follower = machines.find(({ server }) => server?.isLeader === false) ?? assert.fail();
    const client = new SimClient(follower, scheduler);
    await grantAll(cluster, client);
    cluster.network.delayMs = () => ROUND_TRIP_MS / 2;
    const beganMs = scheduler.nowMs;
    const { ttls, endedMs } = await cluster.settle(
      askAll(client).then((ttls) => ({ ttls, endedMs: scheduler.nowMs })),
    );
    assert.deepEqual(ttls, new Array(IDS.length).fill(TTL_SECONDS));
    const roundTrips = Math.round((endedMs - beganMs) / ROUND_TRIP_MS);
    assert.ok(roundTrips <= most, `${roundTrips} round trips`);
  } finally {
    for (const restore of restores) restore?.();
  }
}

// The leader may need one round trip to confirm that it leads.
trap(
  'a follower renews 1,500 leases of one stream in two round trips',
  {
    'a stream has a fixed number in flight': STREAM_HAS_A_FIXED_NUMBER,
    'each renewal is a request': SENDS_NO_BATCHES,
  },
  () => expectRoundTrips(2, renewOnOneStream),
);

trap(
  'if the leader takes no batches, the renewals in flight double with each round trip',
  { 'the window does not grow': WINDOW_DOES_NOT_GROW },
  () => expectRoundTrips(6, renewOnOneStream, LEADER_IS_AN_ETCD),
);

trap('so do the calls of TimeToLive', { 'the window does not grow': WINDOW_DOES_NOT_GROW }, () =>
  expectRoundTrips(4, askForTimes),
);

test('renewals that wait for their turn do not time out while the leader answers others', () => {
  const limits = { ...LIMITS, 'request-window.MAX_CONNECTIONS': 4 };
  return expectRoundTrips(IDS.length / 4 + 2, renewOnOneStream, LEADER_IS_AN_ETCD, limits);
});

for (const lost of ['requests', 'responses']) {
  test(`a follower renews 1,500 leases at once, although large ${lost} get lost`, async () => {
    const cluster = await SimCluster.serving({ server: { tickMs: 1000, electionTicks: 10 } });
    const { machines, network, scheduler } = cluster;
    const leader = machines.find(({ server }) => server?.isLeader) ?? assert.fail();
    const follower = machines.find((machine) => machine !== leader) ?? assert.fail();
    const client = new SimClient(follower, scheduler);
    await grantAll(cluster, client);
    if (lost === 'requests') network.loseLarge(follower.name, leader.name);
    else network.loseLarge(leader.name, follower.name);
    const beganMs = scheduler.nowMs;
    const ttls = await cluster.settle(renewOnOneStream(client));
    assert.equal(ttls.filter((ttl) => ttl === TTL_SECONDS).length, IDS.length);
    assert.ok(scheduler.nowMs - beganMs < 1000);
  });
}
