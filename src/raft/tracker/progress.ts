import { RaftInvariantError } from '../errors.js';
import type { NodeId } from '../types.js';
import { type InflightLimits, Inflights } from './inflights.js';

/** How the leader sends entries to a follower. */
export const ProgressState = {
  /** The follower's last index is unknown: send one append per heartbeat until it answers. */
  probe: 'StateProbe',
  /** The follower is keeping up: send appends without waiting for responses. */
  replicate: 'StateReplicate',
  /** A snapshot was sent: send no appends until it is stored. */
  snapshot: 'StateSnapshot',
} as const;
export type ProgressState = (typeof ProgressState)[keyof typeof ProgressState];

/** The initial values of a {@link Progress}. */
export interface ProgressOptions {
  readonly id: NodeId;
  readonly match: number;
  readonly next: number;
  readonly isLearner: boolean;
  readonly recentActive: boolean;
}

/** The leader's data about one follower. Invariant: `match < next`; the entries in between are in flight. */
export class Progress {
  readonly id: NodeId;
  /** The highest index up to which the follower's log is known to equal the leader's. */
  match: number;
  /** The next index to send. In the state `snapshot`, one more than `pendingSnapshot`. */
  next: number;
  state: ProgressState = ProgressState.probe;
  isLearner: boolean;
  /** Whether the follower has answered since the last quorum check. Always true for the leader itself. */
  recentActive: boolean;
  /** Send no more appends until the follower answers or the next heartbeat response arrives. */
  appendPaused = false;
  /** In the state `snapshot`: the index of the sent snapshot. */
  pendingSnapshot = 0;
  /** The highest index that was announced to the follower, which may commit up to there by itself. */
  announced = 0;
  /** Its last proposal or heartbeat response has shown that it understands announcements. */
  knowsAnnouncements = false;
  /** At the last heartbeat, it had been silent since the one before, or lacked what was committed then. */
  lags = false;
  /** It has sent no response since the last heartbeat. */
  isSilent = false;
  /** The follower's last receipt, see `receipts.ts`. Unlike `match`, it may be lost again. */
  received = 0;
  readonly inflights: Inflights;
  /** The highest commit index sent to the follower. */
  #sentCommit = 0;

  constructor(options: ProgressOptions, inflights: Inflights) {
    this.id = options.id;
    this.match = options.match;
    this.next = options.next;
    this.isLearner = options.isLearner;
    this.recentActive = options.recentActive;
    this.inflights = inflights;
  }

  /** A copy that shares `inflights`, for testing a configuration. */
  copy(): Progress {
    const copy = new Progress(this, this.inflights);
    copy.state = this.state;
    copy.appendPaused = this.appendPaused;
    copy.pendingSnapshot = this.pendingSnapshot;
    copy.announced = this.announced;
    copy.knowsAnnouncements = this.knowsAnnouncements;
    copy.received = this.received;
    copy.lags = this.lags;
    copy.isSilent = this.isSilent;
    copy.#sentCommit = this.#sentCommit;
    return copy;
  }

  /** A new progress of the same follower in its initial state, for a new term. */
  fresh(match: number, next: number, limits: InflightLimits): Progress {
    const { id, isLearner } = this;
    return new Progress({ id, match, next, isLearner, recentActive: false }, new Inflights(limits));
  }

  /** Returns to probing after `match`, or after the snapshot that was sent. */
  becomeProbe(): void {
    const pendingSnapshot = this.state === ProgressState.snapshot ? this.pendingSnapshot : 0;
    this.#resetState(ProgressState.probe);
    this.next = Math.max(this.match, this.received, pendingSnapshot) + 1;
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1);
  }

  /** The follower's log is known to match, so continue from there without waiting for responses. */
  becomeReplicate(): void {
    this.#resetState(ProgressState.replicate);
    this.next = Math.max(this.match, this.received) + 1;
  }

  /** A snapshot at `index` was sent, so wait for it. */
  becomeSnapshot(index: number): void {
    this.#resetState(ProgressState.snapshot);
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.#sentCommit = index;
  }

  /** Records that an append with `count` entries from `next` on was sent; `sizeBytes` is their total size. */
  sentEntries(count: number, sizeBytes: number): void {
    if (this.state === ProgressState.replicate) {
      if (count > 0) {
        this.next += count;
        this.inflights.add(this.next - 1, sizeBytes);
      }
      // A message that fills the window, or was sent although it was full, is treated as a probe.
      this.appendPaused = this.inflights.full;
    } else if (this.state === ProgressState.probe) {
      if (count > 0) this.appendPaused = true;
    } else {
      throw new RaftInvariantError(`append sent in ${this.state}`);
    }
  }

  /** Records that the commit index `commit` was sent to the follower. */
  sentCommit(commit: number): void {
    this.#sentCommit = commit;
  }

  /** Whether sending `commit` could let the follower commit more than before. */
  canBumpCommit(commit: number): boolean {
    const isNew = commit > this.#sentCommit && !this.commitsByItself(commit);
    return isNew && this.#sentCommit < this.next - 1;
  }

  /** It has the entry on its disk, and the announcement. */
  commitsByItself(index: number): boolean {
    return Math.min(this.announced, this.match) >= index;
  }

  /** Handles the follower's acknowledgement of `index`; returns false if it contains nothing new. */
  maybeUpdate(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.appendPaused = false;
    return true;
  }

  /**
   * Handles the follower's rejection of an append after `rejected`, with a hint where the logs may agree.
   * Returns false and changes nothing if the rejection is outdated, because appends and responses may be
   * reordered.
   */
  maybeDecreaseTo(rejected: number, matchHint: number): boolean {
    if (this.state === ProgressState.replicate) {
      if (rejected <= this.match) return false;
      this.next = Math.max(this.match, Math.min(this.received, matchHint)) + 1;
    } else {
      // Only one probe is sent at a time, so a rejection of any other index is outdated.
      if (this.next - 1 !== rejected) return false;
      this.next = Math.max(Math.min(rejected, matchHint + 1), this.match + 1);
      this.appendPaused = false;
    }
    this.received = Math.min(this.received, this.next - 1);
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1);
    return true;
  }

  /** Whether no append may be sent now. */
  get isPaused(): boolean {
    return this.state === ProgressState.snapshot || this.appendPaused;
  }

  #resetState(state: ProgressState): void {
    this.appendPaused = false;
    this.pendingSnapshot = 0;
    this.state = state;
    this.inflights.reset();
  }
}
