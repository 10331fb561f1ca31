import type { Measures } from '../measures.js';
import type { RowBench } from '../rows/row.js';
import { closedLoad, put, read } from './calls.js';
import { DistantCluster } from './cluster.js';
import { SlowDisk } from './disk.js';
import type { DelayedNetwork } from './network.js';
import type { DistantRow } from './rows.js';
import { ZONES } from './surroundings.js';

/** With the fill, over 20,000 writes, after which V8 has compiled most of their code. */
const WARMUP = { putsMs: 2000, callersPerMember: 16, planeMs: 12_000, planeSpeed: 4 };
/** Then a slower pace, whose small batches take other paths, and which leaves the compiler a core. */
const SETTLE = { planeMs: 5000, planeSpeed: 2 };

/** One server's three disks, and its cluster. Rows share the cluster, since a warm-up takes longer than a row. */
export class Site {
  readonly #network: DelayedNetwork;
  readonly #disks: readonly SlowDisk[];
  #cluster: DistantCluster | undefined;
  #row: DistantRow | undefined;

  private constructor(network: DelayedNetwork, disks: readonly SlowDisk[]) {
    this.#network = network;
    this.#disks = disks;
  }

  static async create(network: DelayedNetwork): Promise<Site> {
    return new Site(network, [
      await SlowDisk.mount(),
      await SlowDisk.mount(),
      await SlowDisk.mount(),
    ]);
  }

  /** Provides a cluster for the row, and lets it and its connections adapt to the row's surroundings. */
  async prepare(row: DistantRow, bench: RowBench): Promise<void> {
    if (row.load.killsMembers || this.#row?.load.killsMembers) await this.clear();
    this.#row = row;
    if (this.#cluster === undefined) {
      this.#cluster = await DistantCluster.start(bench, this.#network, this.#disks);
      if (!row.load.killsMembers) await warmUp(this.#cluster, bench);
    }
    if (!row.load.killsMembers) await this.measure(bench.settings.warmupMs);
  }

  /** One round of the prepared row. */
  measure(durationMs: number): Promise<Measures> {
    const cluster = this.#cluster;
    if (cluster === undefined || this.#row === undefined) throw new Error('no row is prepared');
    const { load, surroundings } = this.#row;
    return cluster.takeTurn(surroundings, (roles) =>
      load.run({ ...roles, cluster, surroundings, durationMs }),
    );
  }

  /** The next row gets a new cluster. */
  async clear(): Promise<void> {
    await this.#cluster?.remove();
    this.#cluster = undefined;
  }
}

function warmUp(cluster: DistantCluster, bench: RowBench): Promise<void> {
  return cluster.takeTurn(ZONES, async ({ leader, follower, otherFollower }) => {
    await cluster.openControlPlane(bench);
    if (bench.settings.quick) return;
    const loads = [leader, follower, otherFollower].flatMap((member) => [
      closedLoad(WARMUP.callersPerMember, WARMUP.putsMs, () => put(member)),
      closedLoad(1, WARMUP.putsMs, () => read(member)),
    ]);
    await Promise.all(loads);
    await cluster.runControlPlane(WARMUP.planeMs, WARMUP.planeSpeed);
    await cluster.runControlPlane(SETTLE.planeMs, SETTLE.planeSpeed);
  });
}
