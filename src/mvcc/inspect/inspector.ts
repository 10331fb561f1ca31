import type { Clock } from '../../base/clock.js';
import { EtcdError } from '../../base/errors.js';
import { Semaphore } from '../../base/semaphore.js';
import { AbandonedError } from '../errors.js';
import type { KeySpace } from '../key-space.js';
import type { Slice, Steps } from '../slice.js';
import { type BrowseOptions, type BrowsePage, browse } from './browse.js';
import { type HistoryOptions, type KeyHistory, readHistory } from './history.js';
import { deepestPrefix, intervalsBelow, type KeyInterval } from './prefixes.js';
import { findRevisions, type RecentRevisions, type RevisionsOptions } from './revisions.js';
import { type FoundKeys, type SearchOptions, searchKeys } from './search.js';
import { SpareTime } from './spare-time.js';
import { UsageCount } from './usage-count.js';
import { type UsageOrder, UsageResult, type UsageSums } from './usage-result.js';
import { VersionCount } from './version-count.js';

/** Limit of counts that wait for another one to finish. */
export const MAX_WAITING_COUNTS = 32;

/** While clients write, a count pauses at least this long after each turn. */
const PAUSE_MS = 1;

/** Target time of a count per turn. A put needs several turns, so it may wait several times. */
const TURN_MS = 0.4;
/**
 * A count starts with this fraction of the work that other long reads do per turn: until its code is
 * compiled, each key takes ten times as long.
 */
const INITIAL_TURN_SHARE = 1 / 64;
const LARGEST_PART_OF_TURN = 1 / 4;

/** The caller of a long read. */
export interface ReadCaller {
  /** The caller has given up. */
  readonly isGone: boolean;
}

export interface InspectorDependencies {
  readonly space: KeySpace;
  readonly clock: Clock;
  /** Runs long reads in several turns of the event loop. */
  readonly store: {
    inTurns<T>(work: (slice: Slice) => Steps<T>, oldest: number): T | Promise<T>;
  };
}

/**
 * Answers questions of users about the store: what takes the space, which keys exist, and how one of them has
 * changed. It uses the turns of long reads and adds no cost to writes, because the index contains the size of
 * each version anyway.
 *
 * Each method rejects with {@link AbandonedError} if the caller has given up, and with the errors of
 * `MvccStore.inTurns`.
 */
export class Inspector {
  readonly #space: KeySpace;
  readonly #clock: Clock;
  readonly #store: InspectorDependencies['store'];
  /** A count visits all keys. Only one runs at a time, so that other long reads get their turns. */
  readonly #counts = new Semaphore(1, MAX_WAITING_COUNTS);

  constructor({ space, clock, store }: InspectorDependencies) {
    this.#space = space;
    this.#clock = clock;
    this.#store = store;
  }

  /** Space used by prefix. Also rejects with EtcdError RequestTooManyRequests. */
  usage(options: UsageOptions, caller: ReadCaller): Promise<Usage> {
    return this.#count((slice) => countUsage(this.#space, options, slice), caller);
  }

  /** The newest revisions of a range of keys. Also rejects with EtcdError RequestTooManyRequests. */
  revisions(options: RevisionsOptions, caller: ReadCaller): Promise<RecentRevisions> {
    return this.#count((slice) => findRevisions(this.#space, options, slice), caller);
  }

  /** The existing versions of a key. */
  history(options: HistoryOptions, caller: ReadCaller): Promise<KeyHistory> {
    return this.#read((slice) => readHistory(this.#space, options, slice), caller);
  }

  /** One page of the child prefixes and keys below a prefix. */
  browse(options: BrowseOptions, caller: ReadCaller): Promise<BrowsePage> {
    return this.#read((slice) => browse(this.#space, options, slice), caller);
  }

  /** One page of the keys that contain a text. */
  search(options: SearchOptions, caller: ReadCaller): Promise<FoundKeys> {
    return this.#read((slice) => searchKeys(this.#space, options, slice), caller);
  }

  async #count<T>(work: (slice: Slice) => Steps<T>, caller: ReadCaller): Promise<T> {
    if (!(await this.#counts.take())) throw new EtcdError('RequestTooManyRequests');
    using _slot = this.#counts.slot;
    return await this.#read((slice) => this.#atLowPriority(work(slice), slice), caller);
  }

  /** Runs the same steps, but pauses while clients that write need much of the event loop. */
  *#atLowPriority<T>(steps: Steps<T>, slice: Slice): Steps<T> {
    const spareTime = new SpareTime(this.#clock);
    let revision = this.#space.revision;
    let part = INITIAL_TURN_SHARE;
    for (;;) {
      const beganMs = this.#clock.nowMs();
      const step = steps.next();
      if (step.done === true) return step.value;
      const tookMs = this.#clock.nowMs() - beganMs;
      spareTime.worked(tookMs);
      part = nextPart(part, tookMs);
      const isAlone = this.#space.revision === revision;
      revision = this.#space.revision;
      if (isAlone || spareTime.isDue) yield;
      else yield* rest(spareTime);
      slice.shrinkTo(part);
    }
  }

  async #read<T>(work: (slice: Slice) => Steps<T>, caller: ReadCaller): Promise<T> {
    // Prevent compactions from removing more while the work is in progress.
    const oldest = this.#space.compactedRevision;
    return this.#store.inTurns((slice) => {
      // A client can send a hundred requests in one packet. End the turn first, so that others need not wait
      // for all responses.
      slice.endTurn();
      return untilCallerIsGone(work(slice), caller);
    }, oldest);
  }
}

/** The fraction of a turn that should take {@link TURN_MS}, if the last one took `tookMs`. */
function nextPart(part: number, tookMs: number): number {
  // Limit the change, because a garbage collection may have caused the difference.
  const factor = Math.min(2, Math.max(1 / 2, TURN_MS / tookMs));
  return Math.min(LARGEST_PART_OF_TURN, Math.max(INITIAL_TURN_SHARE, part * factor));
}

/**
 * Rests for the whole required time at once. With a check after each short pause, other work would run in
 * smaller pieces, which costs more.
 */
function* rest(spareTime: SpareTime): Steps<void> {
  for (let restMs = PAUSE_MS; restMs > 0; restMs = spareTime.restMs()) yield restMs;
}

function* untilCallerIsGone<T>(steps: Steps<T>, caller: ReadCaller): Steps<T> {
  for (;;) {
    if (caller.isGone) throw new AbandonedError();
    const step = steps.next();
    if (step.done === true) return step.value;
    yield step.value;
  }
}

interface UsageOptions {
  readonly prefix: string;
  /** Ends a child prefix; must not be empty. */
  readonly delimiter: string;
  /** Maximum number of prefixes. */
  readonly limit: number;
  readonly order: UsageOrder;
  /** Start at the longest prefix that all keys share. */
  readonly descend: boolean;
  /** Keys that the caller may see: ascending ranges without overlaps. */
  readonly allowed: readonly KeyInterval[];
  /**
   * Called when the count starts. Returns the revision after which changes count as writes. It must not be
   * below `oldest`, because older changes may be compacted.
   */
  readonly writesSince: (oldest: number) => number;
}

interface Usage extends UsageSums {
  readonly revision: number;
  readonly compactedRevision: number;
  readonly prefix: string;
}

/**
 * Computes the space used by each prefix, from the index alone. The result is the state at the moment of the
 * call: later writes are ignored, and so are versions that a running compaction has not removed yet.
 */
function* countUsage(space: KeySpace, options: UsageOptions, slice: Slice): Steps<Usage> {
  const { delimiter, allowed, descend, limit, order } = options;
  let { prefix } = options;
  let intervals = intervalsBelow(prefix, allowed);
  if (descend) {
    prefix = deepestPrefix(space.tree, intervals, prefix, delimiter);
    intervals = intervalsBelow(prefix, intervals);
  }
  const { revision, compactedRevision, tree } = space;
  const versions = new VersionCount(space, options.writesSince(compactedRevision), slice);
  const result = new UsageResult(limit, order);
  const count = new UsageCount(tree, { prefix, delimiter }, versions, result, slice);
  for (const interval of intervals) yield* count.add(interval);
  count.close();
  return { revision, compactedRevision, prefix, ...result.finish() };
}
