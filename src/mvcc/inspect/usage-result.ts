import { Largest } from '../../base/largest.js';
import { addUsage, emptyUsage, type Usage } from '../../base/usage.js';
import { MAX_NAMES_BYTES } from './prefixes.js';

/** The criterion for the largest prefixes. */
export type UsageOrder = 'bytes' | 'writes' | 'keys' | 'oldVersions';

/** The space used by the keys of a prefix. */
export interface PrefixUsage extends Usage {
  /** The prefix or, if `isKey`, the key itself; empty for a sum. */
  name: string;
  isKey: boolean;
}

export interface UsageSums {
  /** Largest first; equal ones by name. */
  readonly children: readonly PrefixUsage[];
  readonly total: PrefixUsage;
  /** The sum of the prefixes beyond the limit, and their number. */
  readonly rest: PrefixUsage;
  readonly restCount: number;
}

const MEASURES: Readonly<Record<UsageOrder, (usage: PrefixUsage) => number>> = {
  bytes: ({ liveBytes, oldBytes }) => liveBytes + oldBytes,
  writes: ({ writes }) => writes,
  keys: ({ keys }) => keys,
  oldVersions: ({ oldVersions }) => oldVersions,
};

/** Collects the prefixes of a count, in any order: keeps the largest ones and sums up all others. */
export class UsageResult {
  readonly #largest: Largest<PrefixUsage>;
  readonly #total = emptyUsage('', false);
  readonly #rest = emptyUsage('', false);
  #restCount = 0;
  /**
   * An object that can be reused. With a prefix for each of a million keys, new objects would take 100 MB.
   */
  #spare: PrefixUsage | undefined;

  constructor(limit: number, order: UsageOrder) {
    const measure = MEASURES[order];
    const compare = (a: PrefixUsage, b: PrefixUsage): number =>
      measure(b) - measure(a) || (a.name < b.name ? -1 : 1);
    this.#largest = new Largest(limit, compare, (usage) => this.#leaveOut(usage));
  }

  /** An empty prefix. Count its keys, then {@link add} it. */
  open(name: string, isKey: boolean): PrefixUsage {
    const usage = this.#spare;
    if (usage === undefined) return emptyUsage(name, isKey);
    this.#spare = undefined;
    // Assign the fields one by one, for the same reason as below.
    usage.name = name;
    usage.isKey = isKey;
    usage.keys = 0;
    usage.liveBytes = 0;
    usage.oldVersions = 0;
    usage.oldBytes = 0;
    usage.writes = 0;
    usage.newestRevision = 0;
    return usage;
  }

  /** Adds a prefix whose keys are all counted. */
  add(usage: PrefixUsage): void {
    // A prefix that contains only versions to be removed by a compaction uses no space.
    if (usage.keys + usage.oldVersions === 0) {
      this.#spare = usage;
      return;
    }
    addUsage(this.#total, usage);
    this.#largest.add(usage);
  }

  finish(): UsageSums {
    let namesBytes = 0;
    const children: PrefixUsage[] = [];
    for (const usage of this.#largest.take()) {
      if (namesBytes > MAX_NAMES_BYTES) {
        this.#leaveOut(usage);
        continue;
      }
      children.push(usage);
      namesBytes += usage.name.length;
    }
    return { children, total: this.#total, rest: this.#rest, restCount: this.#restCount };
  }

  #leaveOut(usage: PrefixUsage): void {
    this.#restCount++;
    addUsage(this.#rest, usage);
    this.#spare = usage;
  }
}
