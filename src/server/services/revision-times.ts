import type { Clock } from '../../base/clock.js';
import type { MvccStore } from '../../mvcc/index.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';

/** How often the newest revision is recorded. */
const PERIOD_MS = 1000;
/**
 * Limit of recorded revisions: the last hour with a precision of one second, and earlier times less
 * precisely. They take half a megabyte.
 */
export const MAX_MARKS = 4096;

/**
 * The distance between a mark and the write that ends it. A time in this gap stands for "not
 * known".
 */
const GAP_MS = 2;

export interface RevisionTimesDependencies {
  readonly clock: Clock;
  readonly store: Pick<MvccStore, 'revision' | 'isReadable'>;
  /** Without a leader, writes arrive later and all at once, so their times are not known. */
  readonly driver: { readonly leader: bigint };
  readonly reads: Pick<LinearizableReads, 'wait'>;
}

/** When a revision was created, in milliseconds since 1970: between these two times. */
export interface RevisionTime {
  /** 0: unknown. */
  readonly afterUnixMs: number;
  readonly byUnixMs: number;
}

/** The two samples of the newest revision before and after a time. */
export interface RevisionsAround {
  readonly revision: number;
  readonly unixMs: number;
  readonly nextRevision: number;
  readonly nextUnixMs: number;
}

/** A revision and the period in which it was recorded as the newest one. */
interface Mark {
  readonly revision: number;
  /** On the monotonic clock, which stands still while the machine is suspended. */
  readonly fromMs: number;
  untilMs: number;
  readonly fromUnixMs: number;
  untilUnixMs: number;
}

/**
 * Remembers when revisions were created, since the start of this member. It records the newest revision once
 * a second. Of the writes between two such marks it knows when the first and the last one were applied, so
 * times are exact while there is at most one write in a second.
 */
export class RevisionTimes {
  readonly #dependencies: RevisionTimesDependencies;
  /** Ordered by revision. */
  #marks: Mark[] = [];
  #isAsking = false;
  #entryIndex = 0;
  #entryUnixMs = 0;
  /** The newest revision that an entry has made, and when. */
  #appliedRevision = 0;
  #appliedUnixMs = 0;

  constructor(dependencies: RevisionTimesDependencies) {
    this.#dependencies = dependencies;
  }

  start(): void {
    this.#dependencies.clock.setInterval(() => this.#sample(), PERIOD_MS);
  }

  /** Call it after each entry. */
  entryApplied(index: number): void {
    const { clock, store } = this.#dependencies;
    this.#entryIndex = index;
    this.#entryUnixMs = clock.unixMs();
    const { revision } = store;
    const last = this.#marks.at(-1);
    if (revision === this.#appliedRevision || last === undefined || revision === last.revision)
      return;
    this.#appliedRevision = revision;
    this.#appliedUnixMs = this.#entryUnixMs;
    // A member that has missed a mark may be catching up, and then the write is older.
    if (revision === last.revision + 1 && clock.nowMs() - last.untilMs < 2 * PERIOD_MS)
      last.untilUnixMs = Math.max(last.untilUnixMs, this.#appliedUnixMs - GAP_MS);
  }

  /** When the newest entry was applied; undefined for any other. */
  timeOfEntry(index: number): number | undefined {
    return index > 0 && index === this.#entryIndex ? this.#entryUnixMs : undefined;
  }

  /** When an existing revision was created. */
  of(revision: number): RevisionTime {
    const index = this.#indexOf(revision);
    const byUnixMs = this.#marks[index]?.fromUnixMs ?? this.#newestByUnixMs();
    // The clock may have been set back in between.
    const afterUnixMs = Math.min(this.#marks[index - 1]?.untilUnixMs ?? 0, byUnixMs);
    return { afterUnixMs, byUnixMs };
  }

  /** Undefined if the time is before the first mark, or has occurred twice because the clock was set back. */
  at(unixMs: number): RevisionsAround | undefined {
    const { clock, store } = this.#dependencies;
    const now = { revision: store.revision, unixMs: clock.unixMs() };
    const looks = this.#marks.flatMap(({ revision, fromUnixMs, untilUnixMs }) => [
      { revision, unixMs: fromUnixMs },
      { revision, unixMs: untilUnixMs },
    ]);
    // The time of an unmarked revision is left out: the next write would make the member forget it.
    looks.push(now);
    const index = looks.findLastIndex((look) => look.unixMs <= unixMs);
    const [last, next = now] = [looks[index], looks[index + 1]];
    if (last === undefined || looks.slice(0, index).some((look) => look.unixMs > unixMs))
      return undefined;
    return { ...last, nextRevision: next.revision, nextUnixMs: next.unixMs };
  }

  /**
   * A revision, not below `oldest`, that was the newest about `durationMs` ago, and how long ago exactly. All
   * later revisions were written since then. 0 ms if there is none.
   */
  before(durationMs: number, oldest: number): { readonly revision: number; durationMs: number } {
    const nowMs = this.#dependencies.clock.nowMs();
    const wantedMs = nowMs - durationMs;
    const first = this.#indexOf(oldest);
    const later = this.#marks.findIndex(({ fromMs }) => fromMs > wantedMs);
    const last = later < 0 ? this.#marks.length - 1 : later - 1;
    const mark = this.#marks[Math.max(first, last)];
    if (mark === undefined) return { revision: oldest, durationMs: 0 };
    const atMs = Math.min(Math.max(wantedMs, mark.fromMs), mark.untilMs);
    return { revision: mark.revision, durationMs: Math.round(nowMs - atMs) };
  }

  /** The earliest time at which the newest revision is known to have existed. */
  #newestByUnixMs(): number {
    const { clock, store } = this.#dependencies;
    const unixMs = clock.unixMs();
    // A snapshot changes the revision without an entry.
    return store.revision === this.#appliedRevision
      ? Math.min(this.#appliedUnixMs, unixMs)
      : unixMs;
  }

  /** The first mark at or after a revision. */
  #indexOf(revision: number): number {
    let low = 0;
    let high = this.#marks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#marks[middle]?.revision ?? 0) < revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Only the leader can confirm that this member is up to date. If it is behind, its revision
   * belongs to an earlier time.
   */
  #sample(): void {
    const { clock, store, driver, reads } = this.#dependencies;
    if (this.#isAsking || driver.leader === 0n || !store.isReadable) return;
    const askedMs = clock.nowMs();
    this.#isAsking = true;
    reads.wait((error) => {
      this.#isAsking = false;
      if (error === null && clock.nowMs() - askedMs < PERIOD_MS) this.#mark();
    });
  }

  #mark(): void {
    const { clock, store } = this.#dependencies;
    const nowMs = clock.nowMs();
    const unixMs = clock.unixMs();
    const { revision } = store;
    const last = this.#marks.at(-1);
    if (last?.revision === revision) {
      last.untilMs = nowMs;
      last.untilUnixMs = unixMs;
      return;
    }
    const wall = { fromUnixMs: this.#newestByUnixMs(), untilUnixMs: unixMs };
    this.#marks.push({ revision, fromMs: nowMs, untilMs: nowMs, ...wall });
    if (this.#marks.length <= MAX_MARKS) return;
    this.#marks = this.#marks.filter((_, index) => index >= MAX_MARKS / 2 || index % 2 === 0);
  }
}
