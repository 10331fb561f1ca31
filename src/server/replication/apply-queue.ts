import type { Clock } from '../../base/clock.js';
import { invariant } from '../../base/invariant.js';
import { knob } from '../../base/knob.js';
import { type Entry, EntryType, type Message, type RawNode } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import { timelineOfEntry } from '../state/timeline-entry.js';
import type { DurableLog } from './durable-log.js';

/** Limit of the entries that Raft has passed on and that are not both applied and durable yet. A leader's window is as large. */
export const MAX_COMMITTED_BYTES = knob(
  'apply-queue.MAX_COMMITTED_BYTES',
  32 << 20,
  [200, 1000, 4000],
);
/** Time for applying entries per turn, so that other work, above all heartbeats, can run. */
const APPLY_SLICE_MS = knob('apply-queue.APPLY_SLICE_MS', 5, [0]);
/** Reading the clock costs more than applying a small entry. */
const ENTRIES_PER_CLOCK_READ = knob('apply-queue.ENTRIES_PER_CLOCK_READ', 32, [1, 2]);

/**
 * - `idle`: nothing is to be applied. Only in this state does a new message start the loop.
 * - `between entries`: the loop runs. Whatever it calls may make Raft hand over more entries.
 * - `in entry`: an entry is open, for one call or for several turns.
 * - `paused`: the loop goes on in a later turn, or when the backend's write buffer is not full.
 * - `awaits WAL`: the next entry must be durable here first.
 */
type State = 'idle' | 'between entries' | 'in entry' | 'paused' | 'awaits WAL';

/** Applies committed entries, one after the other. */
export interface EntryApplier {
  /**
   * Applies one entry; returns a promise if that takes several turns. If it throws or rejects, the member
   * stops.
   */
  apply(entry: Entry): Promise<void> | undefined;
  /** Abandons an entry that is being applied over several turns. */
  stop(): void;
}

export interface ApplyOwner {
  /** Entries up to `index` are applied. */
  applied(index: number): void;
  /** Raft has heard of entries that were applied earlier. */
  reported(): void;
}

/** The driver, as the queue sees it. */
export interface ApplyDriver {
  readonly outlets: { readonly applier: EntryApplier; readonly owner: ApplyOwner };
  readonly isStopped: boolean;
  /** Whether the WAL has been given the whole log. */
  readonly isLogHandedOver: boolean;
  process(): void;
  fail(error: unknown): void;
}

export interface ApplyQueueDependencies {
  readonly driver: ApplyDriver;
  readonly node: Pick<RawNode, 'step' | 'committedIndex' | 'reportedIndex'>;
  /** While the backend is full, no entries are applied. */
  readonly backend: Pick<Backend, 'isFull' | 'whenNotFull'>;
  readonly durable: DurableLog;
  readonly clock: Clock;
}

/**
 * Applies the entries that Raft has committed, a few milliseconds in each turn. They are on a quorum of disks, so they
 * need not wait for this member's. Raft hears of them only once they are durable here too: until then it keeps them in
 * memory, and counts them against its limits.
 */
export class ApplyQueue {
  readonly #driver: ApplyDriver;
  readonly #node: ApplyQueueDependencies['node'];
  readonly #backend: ApplyQueueDependencies['backend'];
  readonly #durable: DurableLog;
  readonly #clock: Clock;
  /** Storage-apply messages in order. `#offset` entries of the first one are already applied. */
  readonly #messages: Message[] = [];
  #offset = 0;
  /** Those that are applied, and that Raft has not heard of. */
  readonly #unreported: Message[] = [];
  /**
   * The last entry that was given to the applier. It rises by one, or to the index of a snapshot,
   * and is never beyond what is committed.
   */
  #index: number;
  #state: State = 'idle';
  /** Resolves when the last entry that took several turns has ended. */
  #applying: Promise<void> | undefined;
  #whenEmpty: (() => void) | undefined;

  constructor({ driver, node, backend, durable, clock }: ApplyQueueDependencies) {
    this.#driver = driver;
    this.#node = node;
    this.#backend = backend;
    this.#durable = durable;
    this.#clock = clock;
    this.#index = node.reportedIndex;
  }

  /** The last entry that was given to the applier. */
  get index(): number {
    return this.#index;
  }

  /**
   * {@link add} reads the state through this getter, so that a test can plant a wrong answer
   * (test/sim/planted/apply.ts).
   */
  get state(): State {
    return this.#state;
  }

  add(message: Message): void {
    const { committedIndex } = this.#node;
    const last = message.entries.at(-1)?.index ?? 0;
    invariant(last <= committedIndex, 'applied entries are committed', last, committedIndex);
    this.#messages.push(message);
    if (this.state === 'idle') this.#applySlice();
  }

  /** Call it when writes to the WAL have ended. */
  written(): void {
    if (this.#report()) this.#driver.outlets.owner.reported();
    if (this.#state === 'awaits WAL') this.#pause();
  }

  /** Returns whether there was anything to report. */
  #report(): boolean {
    const count = this.#unreported.length;
    for (let next = this.#unreported[0]; next !== undefined; next = this.#unreported[0]) {
      if ((next.entries.at(-1)?.index ?? 0) > this.#durable.index) break;
      this.#unreported.shift();
      for (const response of next.responses) this.#node.step(response);
    }
    return this.#unreported.length < count;
  }

  /**
   * Members and timeline have effects that no restart takes back: in Raft, in the witness and in files. And the rest of
   * the member reads applied entries from the storage, which gets them together with the WAL.
   */
  #awaitsWal(entry: Entry): boolean {
    if (entry.index <= this.#durable.index) return false;
    const isOfCluster = entry.type !== EntryType.normal || timelineOfEntry(entry) !== undefined;
    return isOfCluster || !this.#driver.isLogHandedOver;
  }

  /** Resolves when all entries are applied, or the queue is stopped. For one caller at a time. */
  whenEmpty(): Promise<void> {
    if (this.#messages.length === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#whenEmpty = resolve;
    });
  }

  /** A snapshot has replaced the state: the next entry is the one after `index`. */
  skipTo(index: number): void {
    invariant(this.#messages.length === 0, 'a snapshot follows all entries that were handed over');
    invariant(index >= this.#index, 'a snapshot is not behind the state', index, this.#index);
    this.#index = index;
  }

  /** Resolves when no entry is being applied. The driver and the applier have stopped before. */
  async stop(): Promise<void> {
    await this.#applying;
    this.#whenEmpty?.();
  }

  /** Only the end of an entry leaves the state `in entry`. */
  #enter(state: State): void {
    invariant(this.#state !== 'in entry', 'no entry begins while another is open');
    this.#state = state;
  }

  #pause(): void {
    this.#enter('paused');
    if (!this.#backend.isFull) this.#clock.setImmediate(this.#resume);
    else this.#backend.whenNotFull().then(this.#resume, this.#fail);
  }

  readonly #fail = (error: unknown): void => this.#driver.fail(error);

  readonly #resume = (): void => {
    this.#guarded(() => this.#applySlice());
    this.#driver.process();
  };

  #applySlice(): void {
    this.#enter('between entries');
    const deadlineMs = this.#clock.nowMs() + APPLY_SLICE_MS.value;
    let count = 0;
    for (let message = this.#messages[0]; message !== undefined; message = this.#messages[0]) {
      const entry = message.entries[this.#offset];
      if (entry === undefined) {
        this.#finish(message);
        // Check the backend after each message too. A client that puts large values one by one causes a message for
        // each, and the first entry of a slice never pauses.
        if (!this.#backend.isFull) continue;
        this.#pause();
        return;
      }
      // The first entry of a slice never pauses: a failed backend stays full, and only applying an entry reports the
      // failure.
      const mustPause = count > 0 && this.#mustPause(count, deadlineMs);
      if (mustPause || this.#awaitsWal(entry)) {
        if (mustPause) this.#pause();
        else this.#enter('awaits WAL');
        if (this.#offset > 0) this.#driver.outlets.owner.applied(this.#index);
        return;
      }
      if (!this.#apply(entry)) return;
      count++;
    }
    this.#enter('idle');
    this.#whenEmpty?.();
    this.#whenEmpty = undefined;
  }

  #mustPause(count: number, deadlineMs: number): boolean {
    if (this.#backend.isFull) return true;
    return count % ENTRIES_PER_CLOCK_READ.value === 0 && this.#clock.nowMs() >= deadlineMs;
  }

  /** Returns false if the entry takes several turns. Ticks, messages and writes to the log continue meanwhile. */
  #apply(entry: Entry): boolean {
    const { index } = entry;
    invariant(index === this.#index + 1, 'entries are applied without gaps', index, this.#index);
    this.#enter('in entry');
    this.#index = index;
    this.#offset++;
    const applying = this.#driver.outlets.applier.apply(entry);
    if (applying === undefined) {
      this.#state = 'between entries';
      return true;
    }
    this.#applying = applying.then(() => {
      this.#state = 'between entries';
      this.#guarded(() => this.#driver.outlets.owner.applied(index));
      this.#resume();
    }, this.#fail);
    return false;
  }

  /** All entries of the first message are applied. */
  #finish(message: Message): void {
    this.#messages.shift();
    this.#offset = 0;
    this.#unreported.push(message);
    this.#report();
    if (message.entries.length > 0) this.#driver.outlets.owner.applied(this.#index);
  }

  #guarded(action: () => void): void {
    if (this.#driver.isStopped) return;
    try {
      action();
    } catch (error) {
      this.#fail(error);
    }
  }
}
