import assert from 'node:assert/strict';
import {
  KV,
  Watch,
  type WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../../src/proto/wire.js';
import { SimCluster } from '../../start/sim-cluster.js';
import { type Limits, useLimits } from '../../support/limits.js';
import { sized } from '../../support/size.js';
import { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import type { SimStream } from '../stream.js';

const SEEDS = sized({ quick: 4, full: 40, long: 400 });
/** Longer than the network and the disk take for a write, so that turns are what a client waits for. */
const TURN_MS = 2;
/** The longest delay of a link or a disk. */
const WAIT_MS = 0.05;
/** Nothing else reads the store, and the member refuses no write for its backlog. */
const SERVER = {
  backendCacheBytes: 0,
  corruptCheckTimeMs: 0,
  stateCheckIntervalMs: 0,
  scrubIntervalMs: 3_600_000,
  maxUnappliedBytes: 2 ** 30,
};

export const keysOf = (prefix: string) => ({
  key: Buffer.from(`${prefix}/`),
  rangeEnd: Buffer.from(`${prefix}0`),
});

/** What a Watch stream has brought so far. */
export interface Reader {
  readonly stream: SimStream;
  events: number;
  progressReports: number;
}

/** A member whose turns are long, alone or one of three, and a client of it. */
export class BusyMember {
  readonly cluster: SimCluster;
  readonly machine: SimMachine;
  readonly client: SimClient;

  private constructor(cluster: SimCluster) {
    this.cluster = cluster;
    this.machine = cluster.dice.oneOf(cluster.machines);
    this.client = new SimClient(this.machine, cluster.scheduler);
    cluster.network.delayMs = () => WAIT_MS;
    for (const { disk } of cluster.machines) disk.slownessMs = WAIT_MS;
    (this.machine.process ?? assert.fail()).turnMs = TURN_MS;
  }

  /** Plays a scene with several seeds, which choose the members' options. */
  static async play(limits: Limits, scene: (member: BusyMember) => Promise<void>): Promise<void> {
    const restoreLimits = useLimits(limits);
    try {
      for (let seed = 1; seed <= SEEDS; seed++) {
        const names = seed % 2 === 0 ? ['a', 'b', 'c'] : ['a'];
        const cluster = await SimCluster.serving({ seed, names, server: SERVER });
        await scene(new BusyMember(cluster)).catch((cause: unknown) => {
          if (!(cause instanceof assert.AssertionError)) throw cause;
          throw new Error(`seed ${seed}: ${cause.message}`, { cause });
        });
      }
    } finally {
      restoreLimits();
    }
  }

  /** The number of turns since the simulation began. */
  get turn(): number {
    return Math.floor(this.cluster.scheduler.nowMs / TURN_MS);
  }

  /** The revision of its store. */
  get revision(): number {
    return this.machine.server?.store.revision ?? assert.fail();
  }

  runTurns(count: number): Promise<void> {
    return this.cluster.run(count * TURN_MS);
  }

  /** Writes each key in a revision of its own. */
  async fill(prefix: string, keys: number, valueBytes = 1): Promise<void> {
    const value = Buffer.alloc(valueBytes);
    const puts = Array.from({ length: keys }, (_, number) =>
      this.client.call(KV.methods.put, { key: Buffer.from(`${prefix}/${number}`), value }),
    );
    await this.cluster.settle(Promise.all(puts));
  }

  /** Opens a stream with these watches. */
  watch(...createRequests: Init<WatchCreateRequest>[]): Reader {
    const stream = this.client.open(Watch.methods.watch.path, {
      take(message) {
        const { events, watchId } = WatchResponse.decode(message);
        reader.events += events.length;
        if (watchId === -1n) reader.progressReports++;
      },
      ended: (reason) => assert.fail(`a watch stream ends: ${reason}`),
    });
    const reader: Reader = { stream: stream ?? assert.fail(), events: 0, progressReports: 0 };
    for (const createRequest of createRequests)
      reader.stream.send(WatchRequest.encode({ createRequest }));
    return reader;
  }
}
