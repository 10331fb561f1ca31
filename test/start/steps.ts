/** What operators do to a `SimCluster` without `--auto-replace`. */
import assert from 'node:assert/strict';
import { Cluster } from '../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../sim/client.js';
import type { SimMachine } from '../sim/member.js';
import { Operator } from '../sim/operator.js';
import { Restore } from '../sim/recovery/commands.js';
import { SimCluster, type SimClusterOptions } from './sim-cluster.js';

/** Also for a restored or forced cluster, which first asks whether its predecessor still runs. */
export const SAVE_MS = 20_000;
const PLAIN = {
  autoReplace: false,
  initialClusterToken: 'etcd-cluster',
  electionTicks: 10,
  preVote: true,
};
export const SHORT_LOG = { snapshotCount: 10, snapshotCatchupEntries: 1 };
export const LONG_LOG = { snapshotCount: 10_000 };

export const alone = ({ name, peerUrl }: SimMachine) => ({
  initialClusterState: 'new' as const,
  initialMembers: [{ name, peerUrls: [peerUrl] }],
});

export function serving(options: SimClusterOptions = {}): Promise<SimCluster> {
  return SimCluster.serving({ ...options, server: { ...PLAIN, ...options.server } });
}

/** As after `kubeadm upgrade`: grown from `a`, and each lists only itself. */
export async function upgraded(options: SimClusterOptions = {}): Promise<SimCluster> {
  const cluster = new SimCluster({ ...options, server: { ...PLAIN, ...options.server } });
  const { a, machines } = cluster;
  const joined = [a];
  const operator = new Operator(() => joined, cluster.scheduler);
  a.configure(alone(a));
  await start(cluster, a);
  for (const machine of machines.slice(1)) {
    await cluster.settle(operator.add(machine).then(() => operator.promote(machine)));
    joined.push(machine);
  }
  for (const machine of machines) machine.configure(alone(machine));
  await cluster.put('kept');
  await cluster.run(SAVE_MS);
  cluster.isSplit = true;
  return cluster;
}

export async function start(cluster: SimCluster, ...machines: SimMachine[]): Promise<void> {
  for (const machine of machines) machine.start();
  await cluster.until(() => machines.every(({ service }) => service));
}

/** Restarts them whenever they have ended, and fails if one of them serves. */
export async function assertStayOut(cluster: SimCluster, ...machines: SimMachine[]): Promise<void> {
  for (let restarts = 0; restarts < 4; restarts++) {
    for (const machine of machines) machine.start();
    await cluster.run(5000);
    for (const { life, service } of machines) assert.ok(!service, `${life} serves`);
  }
}

export async function replace(cluster: SimCluster, machine: SimMachine): Promise<void> {
  const client = new SimClient(cluster.a, cluster.scheduler);
  const { memberRemove, memberAdd } = Cluster.methods;
  const { id = 0n } = cluster.members.find(({ name }) => name === machine.name) ?? {};
  await cluster.settle(client.call(memberRemove, { id }));
  await cluster.settle(client.call(memberAdd, { peerUrls: [machine.peerUrl], isLearner: true }));
}

export async function force(cluster: SimCluster, survivor: SimMachine): Promise<void> {
  survivor.configure({ forceNewClusterOnce: survivor.server?.logEnd.occasion });
  survivor.kill();
  await start(cluster, survivor);
}

/** They get the newest state of the backup, and are not started yet. */
export async function restore(
  cluster: SimCluster,
  machines: SimMachine[],
  flags = {},
): Promise<void> {
  const command = new Restore(cluster.bucket ?? assert.fail());
  cluster.isSplit = true;
  for (const machine of machines) {
    machine.loseDisk();
    await cluster.settle(command.run(machine, flags)).catch((error: unknown) => {
      // The second restore of a cluster asks once for this.
      assert.match(String(error), /add --bump-revision/);
      return cluster.settle(command.run(machine, flags));
    });
  }
}

export async function writeMany(
  cluster: SimCluster,
  prefix: string,
  machine = cluster.a,
): Promise<void> {
  for (let count = 0; count < 30; count++) await cluster.put(`${prefix}${count}`, machine);
}

export const LISTENS = { server: { listenForCallsMs: 1500 } };
