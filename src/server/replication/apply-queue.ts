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
const APPLY_SLICE_MS = 5;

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
  readonly node: Pick<RawNode, 'step' | 'committedIndex' | 'appliedIndex'>;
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
  #isDeferred = false;
  /** The next entry waits for the WAL. */
  #awaitsLog = false;
  /** Set while an entry is being applied over several turns. */
  #applying: Promise<void> | undefined;
  #whenEmpty: (() => void) | undefined;

  constructor({ driver, node, backend, durable, clock }: ApplyQueueDependencies) {
    this.#driver = driver;
    this.#node = node;
    this.#backend = backend;
    this.#durable = durable;
    this.#clock = clock;
    this.#index = node.appliedIndex;
  }

  /** The last entry that was given to the applier. */
  get index(): number {
    return this.#index;
  }

  add(message: Message): void {
    const { committedIndex } = this.#node;
    const last = message.entries.at(-1)?.index ?? 0;
    invariant(last <= committedIndex, 'applied entries are committed', last, committedIndex);
    this.#messages.push(message);
    if (!this.#isDeferred) this.#applySlice();
  }

  /** Call it when writes to the WAL have ended. */
  written(): void {
    if (this.#report()) this.#driver.outlets.owner.reported();
    if (!this.#awaitsLog) return;
    this.#awaitsLog = false;
    this.#defer(undefined);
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
  #mustBeDurable(entry: Entry): boolean {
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
    invariant(index >= this.#index, 'a snapshot is not behind the state', index, this.#index);
    this.#index = index;
  }

  /** Resolves when no entry is being applied. The driver and the applier have stopped before. */
  async stop(): Promise<void> {
    await this.#applying;
    this.#whenEmpty?.();
  }

  /** Continues in a later turn, or when `until` resolves. */
  #defer(until: Promise<void> | undefined): void {
    this.#isDeferred = true;
    const resume = (): void => {
      this.#guarded(() => this.#applySlice());
      this.#driver.process();
    };
    if (until === undefined) this.#clock.setImmediate(resume);
    else until.then(resume, (error: unknown) => this.#driver.fail(error));
  }

  #applySlice(): void {
    this.#isDeferred = false;
    const deadlineMs = this.#clock.nowMs() + APPLY_SLICE_MS;
    for (let message = this.#messages[0]; message !== undefined; message = this.#messages[0]) {
      if (!this.#applyEntries(message, deadlineMs)) return;
      this.#messages.shift();
      this.#offset = 0;
      const last = message.entries[message.entries.length - 1];
      this.#unreported.push(message);
      this.#report();
      if (last !== undefined) this.#driver.outlets.owner.applied(last.index);
      // A client that puts one large value after the other has a message for each of them.
      if (this.#backend.isFull) {
        this.#defer(this.#backend.whenNotFull());
        return;
      }
    }
    this.#whenEmpty?.();
    this.#whenEmpty = undefined;
  }

  /** Returns true if all entries of the message are applied; otherwise the rest is deferred. */
  #applyEntries({ entries }: Message, deadlineMs: number): boolean {
    const { applier, owner } = this.#driver.outlets;
    while (this.#offset < entries.length) {
      const entry = entries[this.#offset];
      if (entry === undefined) break;
      const { index } = entry;
      invariant(index === this.#index + 1, 'entries are applied without gaps', index, this.#index);
      if (index > this.#durable.index && this.#mustBeDurable(entry)) {
        this.#isDeferred = true;
        this.#awaitsLog = true;
        if (this.#offset > 0) owner.applied(this.#index);
        return false;
      }
      this.#index = index;
      const applying = applier.apply(entry);
      this.#offset++;
      if (applying !== undefined) {
        this.#waitFor(applying, index);
        return false;
      }
      const isMore = this.#offset < entries.length;
      const room = this.#backend.isFull ? this.#backend.whenNotFull() : undefined;
      // Reading the clock costs more than applying a small entry, so do it for every 32nd.
      const isLate = (this.#offset & 31) === 0 && this.#clock.nowMs() > deadlineMs;
      if (isMore && (isLate || room !== undefined)) {
        owner.applied(index);
        this.#defer(room);
        return false;
      }
    }
    return true;
  }

  /** Ticks, messages and writes to the log continue while an entry is applied over several turns. */
  #waitFor(applying: Promise<void>, index: number): void {
    const applied = applying.then(() => {
      this.#guarded(() => this.#driver.outlets.owner.applied(index));
    });
    this.#defer(applied);
    this.#applying = applied.catch(() => {});
  }

  #guarded(action: () => void): void {
    if (this.#driver.isStopped) return;
    try {
      action();
    } catch (error) {
      this.#driver.fail(error);
    }
  }
}
