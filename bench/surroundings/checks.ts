import { median } from '../measures.js';
import type { Check } from '../results.js';
import type { SlowDisk } from './disk.js';
import { runTool } from './native-program.js';
import type { DelayedNetwork } from './network.js';
import { type DiskKind, SLOW_SYNC_DISK, type Surroundings } from './surroundings.js';

/** What the limits of rows are computed from. */
export interface Latencies {
  readonly roundTripMs: number;
  readonly durableWriteMs: number;
}

interface FioWrites {
  readonly bw_bytes: number;
  readonly clat_ns: { readonly percentile: { readonly '50.000000': number } };
}

/** Measures the imitations with `ping` and `fio`, each setting once. */
export class Checker {
  readonly checks: Check[] = [];
  readonly #network: DelayedNetwork;
  readonly #disk: SlowDisk;

  constructor(network: DelayedNetwork, disk: SlowDisk) {
    this.#network = network;
    this.#disk = disk;
  }

  check({ roundTripMs, disk, slowMember }: Surroundings): Latencies {
    if (slowMember !== undefined) this.#checkDisk(SLOW_SYNC_DISK);
    this.#network.setRoundTrip(roundTripMs);
    return {
      roundTripMs: this.#once('`ping`: round trip, ms', roundTripMs, pingMs),
      durableWriteMs: this.#checkDisk(disk),
    };
  }

  #checkDisk(kind: DiskKind): number {
    const { title, syncMs, ioMs, megabytesPerSecond } = kind;
    this.#disk.imitate(kind);
    if (megabytesPerSecond > 0) {
      this.#once(
        `\`fio\`, ${title}: MB/s`,
        megabytesPerSecond,
        () => this.#fio('--bs=128k', '--ioengine=libaio', '--iodepth=16').bw_bytes / 1e6,
      );
    }
    return this.#once(
      `\`fio\`, ${title}: durable write of 4 KiB, ms`,
      syncMs + ioMs,
      () => this.#fio('--bs=4k', '--sync=dsync').clat_ns.percentile['50.000000'] / 1e6,
    );
  }

  #once(title: string, wanted: number, measure: () => number): number {
    const known = this.checks.find((check) => check.title === title && check.wanted === wanted);
    if (known !== undefined) return known.measured;
    const measured = measure();
    this.checks.push({ title, wanted, measured });
    return measured;
  }

  #fio(...flags: string[]): FioWrites {
    const output = runTool(
      'fio',
      '--name=check',
      `--directory=${this.#disk.directory}`,
      '--output-format=json',
      // It overwrites a file, so that ext4's journal has no part in the result.
      '--rw=write',
      '--overwrite=1',
      '--direct=1',
      '--size=8m',
      '--time_based',
      '--runtime=400ms',
      ...flags,
    );
    return (JSON.parse(output) as { jobs: [{ write: FioWrites }] }).jobs[0].write;
  }
}

function pingMs(): number {
  const output = runTool('ping', '-n', '-c', '21', '-i', '0.02', '127.0.0.1');
  return median([...output.matchAll(/time=([\d.]+)/g)].map(([, timeMs]) => Number(timeMs)));
}
