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
  readonly #bench: RowBench;
  readonly #network: DelayedNetwork;
  readonly #disks: readonly SlowDisk[];
  #cluster: DistantCluster | undefined;
  #row: DistantRow | undefined;
  /** Why the row has no cluster. */
  #failure: unknown;

  private constructor(bench: RowBench, network: DelayedNetwork, disks: readonly SlowDisk[]) {
    this.#bench = bench;
    this.#network = network;
    this.#disks = disks;
  }

  static async create(bench: RowBench, network: DelayedNetwork): Promise<Site> {
    return new Site(bench, network, [
      await SlowDisk.mount(),
      await SlowDisk.mount(),
      await SlowDisk.mount(),
    ]);
  }

  get title(): string {
    return this.#bench.contender.title;
  }

  /**
   * Provides a cluster for the row, and lets it and its connections adapt to the row's surroundings. If that fails, the
   * row's first round does.
   */
  async prepare(row: DistantRow): Promise<void> {
    if (row.load.killsMembers || this.#row?.load.killsMembers) await this.#clear();
    this.#row = row;
    try {
      if (this.#cluster === undefined) {
        this.#cluster = await DistantCluster.start(this.#bench, this.#network, this.#disks);
        if (!row.load.killsMembers) await warmUp(this.#cluster, this.#bench);
      }
      if (!row.load.killsMembers) await this.measure(this.#bench.settings.warmupMs);
    } catch (error) {
      this.#failure = error;
      await this.#clear();
    }
  }

  /** One round of the prepared row. */
  async measure(durationMs: number): Promise<Measures> {
    const cluster = this.#cluster;
    if (cluster === undefined || this.#row === undefined) throw this.#failure;
    const { load, surroundings } = this.#row;
    try {
      return await cluster.takeTurn(surroundings, (roles) =>
        load.run({ ...roles, cluster, surroundings, durationMs }),
      );
    } catch (error) {
      await this.#clear();
      throw error;
    }
  }

  /** The next row gets a new cluster. */
  async #clear(): Promise<void> {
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
