/** Leases that are renewed at a follower far from the leader. */
import { setTimeout } from 'node:timers/promises';
import { Lease, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { freePorts } from '../../test/support/ports.js';
import { callMethod, callOnce } from '../call.js';
import type { LoadConnection } from '../load/connection.js';
import { Connections } from '../load/connections.js';
import type { Measures } from '../measures.js';
import type { RowBench } from '../rows/row.js';
import { BenchServer } from '../server.js';
import type { DelayedNetwork } from '../surroundings/network.js';
import { LeaseHolder } from './lease-holder.js';
import { findRoles, type Roles } from './roles.js';
import { timeWork, withinLimit } from './work.js';

const ROUND_TRIP_MS = 100;
const TIMING_FLAGS = ['--heartbeat-interval=300', '--election-timeout=3000'];
const CONNECTIONS = 100;
const GRANTS_AT_ONCE = 500;
const TTL_SECONDS = 10;
/** etcd's Go client renews after a third of the TTL, and then at each of these ticks until the answer comes. */
const TICK_MS = 500;
/** A tick is spread over so many steps, since real clients do not tick together. */
const STEPS = 25;

interface Scene extends Roles {
  readonly servers: readonly BenchServer[];
  /** At the follower. */
  readonly clients: readonly LoadConnection[];
}

/** Every lease is renewed in each of several rounds. A round begins when the last one is answered. */
export function measureRenewals(
  bench: RowBench,
  scale: number,
  network: DelayedNetwork,
): Promise<Measures> {
  const [leases, rounds] = [bench.size(800, 10) * scale, bench.size(5, 2)];
  return withScene(bench, network, async (scene) => {
    const holders = await grant(scene, leases, TTL_SECONDS);
    network.setRoundTrip(ROUND_TRIP_MS);
    let [round, failures] = [0, 0];
    const countLost = (): number => holders.filter(({ isLost }) => isLost).length;
    const describeProgress = (): string =>
      `${round} of ${rounds} rounds are done, and ${countLost()} of ${leases} leases are lost`;
    const run = async (): Promise<void> => {
      for (; round < rounds; round++) {
        for (let due = holders; due.length > 0; failures += due.length) {
          const outcomes = due.map((holder) => holder.renew());
          for (const client of scene.clients) client.flush();
          const answered = await Promise.all(outcomes);
          due = due.filter((_, index) => !answered[index]);
        }
        if (countLost() > 0) throw new Error(describeProgress());
      }
    };
    return { ...(await timeWork(scene.servers, { run, describeProgress })), failures };
  });
}

/** The leases are renewed at the Go client's pace: for one TTL, and for two more after the third member has become the leader. */
export function measureSurvival(bench: RowBench, network: DelayedNetwork): Promise<Measures> {
  const [leases, ttl] = [bench.size(20_000, 100), bench.size(TTL_SECONDS, 5)];
  const ttlMs = ttl * 1000;
  return withScene(bench, network, async (scene) => {
    const holders = await grant(scene, leases, ttl);
    network.setRoundTrip(ROUND_TRIP_MS);
    const ticker = renewAtPace(scene, holders, ttlMs);
    try {
      await setTimeout(bench.size(ttlMs, 0));
      const move = { targetId: scene.otherId };
      await callOnce(scene.leader.clientPort, Maintenance.methods.moveLeader, move);
      await setTimeout(bench.size(2 * ttlMs, ttlMs));
      const endMs = performance.now();
      const alive = holders.filter(({ isLost, renewedMs }) => !isLost && renewedMs > endMs - ttlMs);
      return { lostLeases: leases - alive.length, leases };
    } finally {
      clearInterval(ticker);
    }
  });
}

function renewAtPace(
  { clients }: Scene,
  holders: readonly LeaseHolder[],
  ttlMs: number,
): NodeJS.Timeout {
  let step = 0;
  return setInterval(() => {
    const dueMs = performance.now() - ttlMs / 3;
    for (let index = step++ % STEPS; index < holders.length; index += STEPS) {
      const holder = holders[index];
      if (holder !== undefined && !holder.isLost && holder.renewedMs < dueMs) holder.send();
    }
    for (const client of clients) client.flush();
  }, TICK_MS / STEPS);
}

async function grant({ clients }: Scene, leases: number, ttl: number): Promise<LeaseHolder[]> {
  const holders: LeaseHolder[] = [];
  let begun = 0;
  const grantAt = async (client: LoadConnection): Promise<void> => {
    while (begun < leases) {
      const id = BigInt(++begun);
      await callMethod(client, Lease.methods.leaseGrant, { id, ttl });
      holders.push(new LeaseHolder(client, id));
    }
  };
  const callers = Array.from({ length: GRANTS_AT_ONCE / CONNECTIONS }, () => clients).flat();
  await withinLimit({
    run: () => Promise.all(callers.map(grantAt)),
    describeProgress: () => `${holders.length} of ${leases} leases are granted`,
  });
  return holders;
}

/** Three fresh members without TLS. Their peer ports pass the network, which has no delay at first. */
async function withScene(
  bench: RowBench,
  network: DelayedNetwork,
  work: (scene: Scene) => Promise<Measures>,
): Promise<Measures> {
  const ports = [await freePorts(2), await freePorts(2), await freePorts(2)];
  const members = ports.map(([, peerPort], index) => `m${index}=http://127.0.0.1:${peerPort}`);
  network.setRoundTrip(0);
  for (const [, peerPort = 0] of ports) network.carryPort(peerPort);
  const shared = [`--initial-cluster=${members.join()}`, ...TIMING_FLAGS];
  const starts = ports.map((own, index) => {
    const flags = [`--name=m${index}`, ...shared, ...bench.serverOptions.flags];
    return BenchServer.start(bench.contender, { flags }, own);
  });
  try {
    const servers = await Promise.all(starts);
    const roles = await findRoles(servers);
    const connections = new Connections({ port: roles.follower.clientPort });
    return await connections.within(async () =>
      work({ ...roles, servers, clients: await connections.open(CONNECTIONS) }),
    );
  } finally {
    // A leader that stops in order would wait for a successor.
    await Promise.allSettled(starts.map(async (start) => (await start).kill()));
    await Promise.allSettled(starts.map(async (start) => (await start).remove()));
    network.releasePorts();
  }
}
