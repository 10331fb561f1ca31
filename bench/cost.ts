import { setTimeout } from 'node:timers/promises';
import { deviceWrittenBytes } from './device.js';
import { cpuSecondsOf } from './processes.js';
import type { BenchServer } from './server.js';

const IDLE_CHECK_MS = 500;
const IDLE_CPU_SECONDS = 0.03;
/** One quiet check could fall into a long fsync of a merge. */
const IDLE_CHECKS = 2;
const MAX_BUSY_MS = 120_000;

export interface Cost {
  /** To the block device, by all processes. */
  writtenMegabytes: number;
  cpuSeconds: number;
}

/**
 * Waits for the work that follows the last answer, such as merges and the freeing of space.
 * @throws if the server is still busy after two minutes.
 */
export async function untilIdle({ pid, contender }: BenchServer): Promise<void> {
  for (let quietChecks = 0, waitedMs = 0; quietChecks < IDLE_CHECKS; waitedMs += IDLE_CHECK_MS) {
    if (waitedMs > MAX_BUSY_MS) throw new Error(`${contender.title} does not become idle`);
    const beforeSeconds = cpuSecondsOf(pid);
    await setTimeout(IDLE_CHECK_MS);
    quietChecks = cpuSecondsOf(pid) - beforeSeconds < IDLE_CPU_SECONDS ? quietChecks + 1 : 0;
  }
}

/** Divides the run of a server into laps without gaps, so that no work goes uncounted. */
export class CostMeter {
  readonly #server: BenchServer;
  #total: Cost = { writtenMegabytes: 0, cpuSeconds: 0 };

  private constructor(server: BenchServer) {
    this.#server = server;
  }

  static async start(server: BenchServer): Promise<CostMeter> {
    const meter = new CostMeter(server);
    await meter.lap();
    return meter;
  }

  /** The cost since the end of the last lap. */
  async lap(): Promise<Cost> {
    const before = this.#total;
    this.#total = {
      writtenMegabytes: (await deviceWrittenBytes(this.#server.dataPath)) / 1e6,
      cpuSeconds: cpuSecondsOf(this.#server.pid),
    };
    return {
      writtenMegabytes: this.#total.writtenMegabytes - before.writtenMegabytes,
      cpuSeconds: this.#total.cpuSeconds - before.cpuSeconds,
    };
  }

  /** Ends the lap when the server is idle. */
  async lapUntilIdle(): Promise<Cost> {
    await untilIdle(this.#server);
    return this.lap();
  }
}
