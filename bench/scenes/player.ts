/**
 * Plays one scene on one server in namespaces of its own. Its argument is a {@link Job}. It prints a line when the cluster
 * is ready, begins the faults when its standard input ends, and prints an {@link Outcome} as its last line.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../../test/cluster/support/cluster.js';
import type { ClusterMember } from '../../test/cluster/support/cluster-member.js';
import { type Cleanup, CleanupList } from '../../test/support/cleanup.js';
import { Dice } from '../../test/support/dice.js';
import type { Program } from '../../test/support/programs.js';
import { waitUntil } from '../../test/support/wait.js';
import { countFailures } from '../call-log.js';
import { memberProgram } from '../sick-cluster.js';
import { SteadyClient } from '../steady-client.js';
import { runIsolated } from '../surroundings/isolation.js';
import { useEthernetPackets } from '../surroundings/network.js';
import { FOR_SCENES } from '../surroundings/requirements.js';
import type { Scene } from './draw.js';
import { SHORT_LOG_FLAGS, Trouble } from './trouble.js';
import type { Outcome } from './verdict.js';

export interface Job {
  readonly scene: Scene;
  readonly program: Program;
  /** Where the members' logs are kept. It must exist. */
  readonly logDirectory?: string | undefined;
}

/** Of writes, and also of reads, at each member. */
const CALLS_PER_SECOND = 2;
/** By then the members have probed each other, and so have the connections of a cluster that has run for long. */
const SETTLE_MS = 6000;
const RENEWED_TTL_SECONDS = 10;
const ABANDONED = { id: 1000n, ttl: 15, key: Buffer.from('/abandoned') };
const LOOK = { everyMs: 200, timeoutMs: 1000 };
/** A member that has not caught up so long after the faults counts as never doing so. */
const RECOVERY_MS = 60_000;

const leaseOf = (position: number): bigint => BigInt(position + 1);

function startCluster(cleanup: Cleanup, { scene, program, logDirectory }: Job): Promise<Cluster> {
  const positions = [...Array(scene.size).keys()];
  const logFlags = (position: number): string[] =>
    logDirectory === undefined
      ? []
      : [`--log-outputs=stderr,${join(logDirectory, `m${position + 1}.log`)}`];
  return Cluster.start(cleanup, {
    size: scene.size,
    programs: positions.map((position) => memberProgram(program, position)),
    memberFlags: positions.map((position) => [
      ...(scene.lag === undefined ? [] : SHORT_LOG_FLAGS),
      ...logFlags(position),
    ]),
  });
}

/** The member's own state; revision 0 if it does not answer. */
async function look({ client }: ClusterMember): Promise<{ revision: number; hasKey: boolean }> {
  const request = { key: ABANDONED.key, serializable: true };
  const response = await client.call(KV.methods.range, request, LOOK).catch(() => undefined);
  return { revision: response?.header?.revision ?? 0, hasKey: response?.count === 1 };
}

/** How long it takes until all of `members` serve `revision`; undefined if more than `limitMs`. */
async function catchUpMs(
  members: readonly ClusterMember[],
  revision: number,
  limitMs: number,
): Promise<number | undefined> {
  const startMs = performance.now();
  const behind = new Set(members);
  // A look that hangs does not delay the next, so the time is as exact for a member that stutters.
  while (performance.now() - startMs < limitMs) {
    for (const member of behind) {
      void look(member).then((seen) => seen.revision >= revision && behind.delete(member));
    }
    await delay(LOOK.everyMs);
    if (behind.size === 0) return performance.now() - startMs;
  }
  return undefined;
}

async function newestTerm(cluster: Cluster): Promise<number> {
  const statuses = await Promise.all(cluster.members.map((member) => cluster.status(member)));
  return Math.max(...statuses.map((status) => status?.raftTerm ?? 0));
}

/** Resolves to the revision of the key whose lease nobody renews. */
async function grantLeases({ client }: ClusterMember, size: number): Promise<number> {
  const { id, ttl, key } = ABANDONED;
  for (let position = 0; position < size; position++) {
    const request = { id: leaseOf(position), ttl: RENEWED_TTL_SECONDS };
    await client.call(Lease.methods.leaseGrant, request);
  }
  await client.call(Lease.methods.leaseGrant, { id, ttl });
  const { header } = await client.call(KV.methods.put, { key, lease: id });
  return header?.revision ?? assert.fail('a response without a header');
}

async function countLostLeases(cluster: Cluster): Promise<number> {
  const { leases } = await waitUntil('the list of leases', async () => {
    const { client } = await cluster.waitForLeader();
    return client.call(Lease.methods.leaseLeases, {}).catch(() => undefined);
  });
  return cluster.members.length - leases.filter(({ id }) => id !== ABANDONED.id).length;
}

async function play(cleanup: Cleanup, job: Job): Promise<Outcome> {
  const { name, size, lag, durationMs } = job.scene;
  useEthernetPackets();
  const cluster = await startCluster(cleanup, job);
  const trouble = new Trouble(job.scene, cluster, await cluster.waitForLeader());
  await delay(SETTLE_MS);
  if (lag !== undefined) await trouble.leaveBehind(lag);
  console.log('ready');
  await text(process.stdin);
  await trouble.renumber();
  const { members } = trouble;
  const firstTerm = await newestTerm(cluster);
  const revision = await grantLeases(trouble.member(0), size);
  const links = new CleanupList();
  await trouble.impairLinks(links);

  console.error(`${new Date().toISOString()} members 0, 1, …: ${members.map((each) => each.name)}`);
  const clients = members.map(({ client }, position) => {
    const dice = new Dice(`${name} ${position}`);
    return new SteadyClient(client, CALLS_PER_SECOND, { dice, lease: leaseOf(position) });
  });
  const snapshotMs =
    lag && catchUpMs([trouble.member(lag.member)], revision, durationMs + RECOVERY_MS);
  await trouble.run();
  const endedMs = performance.now();
  const [seen] = await Promise.all([Promise.all(members.map(look)), links.run()]);
  const newest = Math.max(revision, ...seen.map((each) => each.revision));
  const recoveryMs = await catchUpMs(members, newest, RECOVERY_MS);
  for (const member of members)
    assert.ok(member.isServing, `${member.name} has ended:\n${member.output}`);
  const lostLeases = await countLostLeases(cluster);
  await Promise.all(clients.map((client) => client.stop()));

  const calls = clients.map((each) => each.calls.filter(({ startMs }) => startMs < endedMs));
  return {
    calls: calls.flat().length,
    failures: calls.map((each, position) => countFailures(`member ${position}`, each)),
    lostLeases,
    hasAbandonedExpired: seen.some((each) => each.revision >= revision && !each.hasKey),
    newTerms: (await newestTerm(cluster)) - firstTerm,
    snapshotMs: await snapshotMs,
    recoveryMs,
  };
}

await runIsolated(FOR_SCENES, async () => {
  const cleanup = new CleanupList();
  try {
    console.log(JSON.stringify(await play(cleanup, JSON.parse(process.argv[2] ?? ''))));
    return 0;
  } finally {
    await cleanup.run();
  }
});
