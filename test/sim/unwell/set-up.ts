/** Brings a cluster into the state in which a plan begins. */
import assert from 'node:assert/strict';
import { KV, Lease, Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import { SimCluster } from '../../start/sim-cluster.js';
import { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import { Operator } from '../operator.js';
import type { SimOptions } from '../server-options.js';
import {
  LEASE_SECONDS,
  type Plan,
  SNAPSHOT_BYTES_PER_MS,
  SNAPSHOT_BYTES_PER_VALUE_BYTE,
} from './plan.js';

const MIB = 2 ** 20;
/** The defaults, where the simulation would draw values that change who leads or how long a call takes. */
const SERVER: Partial<SimOptions> = {
  electionTicks: 10,
  preVote: true,
  autoReplace: false,
  batchesInFlight: 8,
  maxUnappliedBytes: 8 * MIB,
  logMemoryBytes: 4 * MIB,
  backendBatchIntervalMs: 100,
  backendBatchLimit: 2000,
  // A member that is away for a minute may need a snapshot.
  snapshotCount: 500,
  snapshotCatchupEntries: 100,
  checkpointDueBytes: MIB,
  walSegmentBytes: MIB,
  scrubIntervalMs: 0,
};
/** More entries than the log keeps for a member that is behind. */
const FILLING = { rounds: 14, puts: 50 };

/** The lease that nobody renews. */
export const LEASE_ID = 1n;

export interface Stage {
  readonly cluster: SimCluster;
  /** By their numbers in the plan. */
  readonly machines: readonly SimMachine[];
}

export async function setUp(plan: Plan, onLine?: (line: string) => void): Promise<Stage> {
  const { seed, size, hasLearner, preferred, behind, leaseSeconds = LEASE_SECONDS } = plan;
  const names = [...'abcdef'.slice(0, size + (hasLearner ? 1 : 0))];
  const initialMembers = names
    .slice(0, size)
    .map((name) => ({ name, peerUrls: [`http://${name}:2380`] }));
  const server = { ...SERVER, initialMembers };
  const cluster = new SimCluster({ seed, names, hasWitness: size === 2, server });
  const { a, machines, scheduler, witness } = cluster;
  cluster.onLine = ({ name }, text) => onLine?.(`${scheduler.nowMs.toFixed(0)} ${name}: ${text}`);
  if (preferred !== undefined) a.configure({ leaderPriority: 1 });
  await startMembers(cluster, size);
  if (preferred !== undefined) await cluster.until(() => a.server?.isLeader === true);
  if (witness !== undefined) await cluster.until(() => witness.record?.members.length === 2);
  await cluster.run(cluster.dice.between(2000, 3000));
  if (preferred !== undefined && preferred !== 0) {
    // It must have noticed that it leads, or it takes the leadership back at once.
    await cluster.run(10_000);
    const request = { targetId: cluster.b.server?.memberId ?? 0n };
    await cluster.settle(new SimClient(a, scheduler).call(Maintenance.methods.moveLeader, request));
  }
  const leader = machines.find(({ server }) => server?.isLeader) ?? assert.fail('no leader');
  const ordered = [leader, ...machines.filter((machine) => machine !== leader)];
  if (preferred) assert.notEqual(leader, a, 'the leadership is taken back before the faults');
  if (preferred !== undefined)
    ordered.splice(preferred, 0, ...ordered.splice(ordered.indexOf(a), 1));
  const stage = { cluster, machines: ordered };
  if (behind !== undefined) await leaveBehind(stage, leader, behind);
  const lease = { id: LEASE_ID, ttl: leaseSeconds };
  await cluster.settle(new SimClient(leader, scheduler).call(Lease.methods.leaseGrant, lease));
  await cluster.put('kept', leader);
  assert.ok(leader.server?.isLeader, 'the leadership moves before the faults');
  // No time passes before the plan slows the links to the member that is behind.
  cluster.network.healAll();
  const order = ordered.map(({ name }) => name).join(' ');
  onLine?.(`${scheduler.nowMs.toFixed(0)} the scene begins, with the members ${order}`);
  return stage;
}

/** The machines beyond the first `size` join as learners. */
async function startMembers(cluster: SimCluster, size: number): Promise<void> {
  const { machines, scheduler } = cluster;
  const voters = machines.slice(0, size);
  for (const voter of voters) voter.start();
  await cluster.until(() => voters.every(({ service }) => service !== undefined));
  for (const learner of machines.slice(size)) {
    await cluster.settle(new Operator(() => machines, scheduler).add(learner));
    await cluster.until(() => learner.service !== undefined);
  }
}

/** Cuts a member off, and fills the store without it. */
async function leaveBehind(
  { cluster, machines }: Stage,
  leader: SimMachine,
  { member, snapshotMs }: NonNullable<Plan['behind']>,
): Promise<void> {
  const { name } = machines[member] ?? assert.fail(`there is no member ${member}`);
  for (const other of machines) if (other.name !== name) cluster.network.cut(name, other.name);
  // A leader keeps its log for a member that it has heard lately.
  await cluster.run(7000);
  const { rounds, puts } = FILLING;
  const valuesBytes = (snapshotMs * SNAPSHOT_BYTES_PER_MS) / SNAPSHOT_BYTES_PER_VALUE_BYTE;
  const value = Buffer.alloc(Math.floor(valuesBytes / (rounds * puts)));
  const client = new SimClient(leader, cluster.scheduler);
  const put = () => client.call(KV.methods.put, { key: Buffer.from('filling'), value });
  for (let round = 0; round < rounds; round++)
    await cluster.settle(Promise.all(Array.from({ length: puts }, put)));
  await cluster.run(2000);
}
