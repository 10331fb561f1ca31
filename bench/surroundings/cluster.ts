import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { waitUntil } from '../../test/support/wait.js';
import { callMethod } from '../call.js';
import { benchCertificates } from '../certificates.js';
import type { LoadConnection } from '../load/connection.js';
import { Connections } from '../load/connections.js';
import { ControlPlane } from '../load/control-plane.js';
import type { Histogram } from '../load/histogram.js';
import { exactCpuMsOf } from '../processes.js';
import type { RowBench } from '../rows/row.js';
import { afterUpdate, smallClusterResources } from '../rows/small-cluster.js';
import type { BenchServer } from '../server.js';
import { startTlsCluster } from '../tls-cluster.js';
import type { SlowDisk } from './disk.js';
import type { DelayedNetwork } from './network.js';
import { SLOW_SYNC_DISK, type Surroundings } from './surroundings.js';

export interface Member {
  readonly server: BenchServer;
  /** Stands beside the member, without a delay. */
  readonly client: LoadConnection;
}

/** The members by their roles at the beginning of a turn. */
export interface Roles {
  readonly leader: Member;
  /** The one with the slow disk, if a follower has one. */
  readonly follower: Member;
  readonly otherFollower: Member;
}

const dataPathOn = (disk: SlowDisk): string => join(disk.directory, 'data');

/** Three members with mutual TLS and a disk each, whose surroundings can change while they run. */
export class DistantCluster {
  readonly #servers: readonly BenchServer[];
  readonly #network: DelayedNetwork;
  readonly #disks: readonly SlowDisk[];
  #plane: ControlPlane | undefined;
  #turns = 0;

  private constructor(
    servers: readonly BenchServer[],
    network: DelayedNetwork,
    disks: readonly SlowDisk[],
  ) {
    this.#servers = servers;
    this.#network = network;
    this.#disks = disks;
  }

  static async start(
    bench: RowBench,
    network: DelayedNetwork,
    disks: readonly SlowDisk[],
  ): Promise<DistantCluster> {
    const paths = disks.map(dataPathOn);
    for (const path of paths) rmSync(path, { recursive: true, force: true });
    const servers = await startTlsCluster(
      bench.contender,
      bench.serverOptions,
      (index, peerPort) => {
        network.carryPort(peerPort);
        return [`--data-dir=${paths[index]}`];
      },
    );
    return new DistantCluster(servers, network, disks);
  }

  /** Runs `work` in these surroundings. Rejects if a client loses its connection. */
  takeTurn<T>(surroundings: Surroundings, work: (roles: Roles) => Promise<T>): Promise<T> {
    this.#turns++;
    const connections = new Connections({ port: 0, tls: benchCertificates().client });
    return connections.within(async () => {
      const members: Member[] = [];
      for (const server of this.#servers) {
        const clients = await connections.open(1, server.clientPort);
        members.push(...clients.map((client) => ({ server, client })));
      }
      const roles = await waitUntil('a leader', () => findRoles(members));
      const slow = surroundings.slowMember && roles[surroundings.slowMember];
      for (const [index, disk] of this.#disks.entries()) {
        disk.imitate(members[index] === slow ? SLOW_SYNC_DISK : surroundings.disk);
      }
      this.#network.setRoundTrip(surroundings.roundTripMs);
      return work(roles);
    });
  }

  /** Creates the objects and watches of the row `small-cluster`. */
  async openControlPlane(bench: RowBench): Promise<void> {
    this.#plane = await ControlPlane.open({
      port: 0,
      ports: this.#servers.map(({ clientPort }) => clientPort),
      tls: benchCertificates().client,
      resources: smallClusterResources(bench),
      fillStreams: 48,
      excludesTimerDelay: true,
      afterUpdate,
    });
  }

  /** Resolves to the latencies of its writes. In one round, all clusters get the same ones at the same moments. */
  async runControlPlane(durationMs: number, speed = 1): Promise<Histogram> {
    const plane = this.#plane;
    if (plane === undefined) throw new Error('the cluster has no control plane');
    const startMs = performance.now();
    plane.speed = speed;
    plane.reseed(this.#turns);
    plane.startUpdates();
    await Promise.race([plane.failed, setTimeout(durationMs).then(() => plane.stopUpdates())]);
    return plane.latenciesBetween(startMs, performance.now());
  }

  /** Of all members so far. */
  readCpuMs(): number {
    return this.#servers.reduce((sum, { pid }) => sum + exactCpuMsOf(pid), 0);
  }

  /** What the mean member holds now. */
  readMemberMegabytes(): number {
    const total = this.#servers.reduce((sum, { memory }) => sum + memory.residentMegabytes, 0);
    return total / this.#servers.length;
  }

  async remove(): Promise<void> {
    this.#plane?.close();
    // A leader that stops in order would wait for a successor.
    await Promise.all(this.#servers.map((server) => server.kill()));
    for (const server of this.#servers) await server.remove();
  }
}

async function findRoles(members: readonly Member[]): Promise<Roles | undefined> {
  const statuses = await Promise.all(
    members.map(({ client }) => callMethod(client, Maintenance.methods.status, {})),
  );
  const index = statuses.findIndex(({ header }) =>
    statuses.every(({ leader }) => leader === header?.memberId),
  );
  const leader = members[index];
  const [follower, otherFollower] = members.filter((member) => member !== leader);
  return leader && follower && otherFollower && { leader, follower, otherFollower };
}
