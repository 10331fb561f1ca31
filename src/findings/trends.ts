import type { Histogram } from '../base/metrics.js';
import type { GuardedServer } from '../start/index.js';
import { anyOf, type Found } from './catalog.js';
import { nameOf, reachedBy } from './quorum.js';

export const SAMPLE_INTERVAL_MS = 5000;
/** The disk is judged by its last minute. */
const KEPT_SAMPLES = 60_000 / SAMPLE_INTERVAL_MS;
const BEHIND_SAMPLES = 30_000 / SAMPLE_INTERVAL_MS + 1;
/** Bounds of the histograms. The first is longer than the usual heartbeat. */
const SLOW_MS = { log: 128, store: 256 } as const;
/** Any disk has a slow write now and then. */
const SLOW_SHARE = 0.1;
const MIN_SLOW_WRITES = 5;

interface Writes {
  readonly all: number;
  readonly slow: number;
}

interface Sample extends Record<keyof typeof SLOW_MS, Writes> {
  readonly term: number;
  readonly committedIndex: number;
}

/** What shows only over time: a slow disk, and a member that stays behind. */
export class Trends {
  readonly #server: GuardedServer;
  #samples: readonly Sample[] = [];

  constructor(server: GuardedServer) {
    this.#server = server;
  }

  sample(): void {
    this.#samples = [...this.#samples, this.#now()].slice(-KEPT_SAMPLES);
  }

  get found(): Found {
    return {
      disk_slow: anyOf([this.#slowness('log'), this.#slowness('store')]),
      member_behind: anyOf(this.#laggards()),
    };
  }

  #now(): Sample {
    const { metrics, term, committedIndex } = this.#server;
    const log = writesIn(metrics.walSyncs, SLOW_MS.log);
    return { term, committedIndex, log, store: writesIn(metrics.backendCommits, SLOW_MS.store) };
  }

  #slowness(target: keyof typeof SLOW_MS): string | false {
    const now = this.#now()[target];
    const first = this.#samples[0]?.[target] ?? now;
    const [all, slow] = [now.all - first.all, now.slow - first.slow];
    if (slow < Math.max(MIN_SLOW_WRITES, SLOW_SHARE * all)) return false;
    const name = target === 'log' ? 'WAL' : target;
    return `in the last minute, ${slow} of ${all} writes to the ${name} took over ${SLOW_MS[target]} ms`;
  }

  /**
   * The reachable members that stay behind. Only the leader knows them, and a new leader has not
   * heard from all members yet.
   */
  #laggards(): string[] {
    const server = this.#server;
    const then = this.#samples.at(-BEHIND_SAMPLES);
    if (then?.term !== server.term) return [];
    const reached = reachedBy(server);
    return server.cluster.membersExcept(server.memberId).flatMap((member) => {
      const lag = server.lagOf(member.id) ?? 0;
      const isBehind = reached.has(member.id) && server.committedIndex - lag < then.committedIndex;
      return isBehind ? `${nameOf(member)} lacks ${lag} entries` : [];
    });
  }
}

function writesIn({ bounds, counts }: Histogram, slowMs: number): Writes {
  const sum = (some: readonly number[]): number => some.reduce((all, one) => all + one, 0);
  const firstSlow = bounds.findIndex((seconds) => Math.round(seconds * 1000) > slowMs);
  return { all: sum(counts), slow: sum(counts.slice(firstSlow)) };
}
