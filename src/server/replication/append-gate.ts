import { knob } from '../../base/knob.js';
import { memoryLimitBytes } from '../../base/process-limits.js';
import {
  createMessage,
  type Entry,
  type Message,
  type NodeId,
  type RawNode,
} from '../../raft/index.js';
import type { AppendQueue } from './append-queue.js';
import { MAX_COMMITTED_BYTES } from './apply-queue.js';
import { memoryBytesOf, type UnappliedBytes } from './unapplied-bytes.js';

/**
 * A member that catches up or loads a snapshot gets entries faster than it applies them. They stay in memory until they are
 * applied and durable, and a start reads them all.
 */
export const MAX_UNAPPLIED_BYTES = knob(
  'append-gate.MAX_UNAPPLIED_BYTES',
  memoryLimitBytes(1024 * 1024 * 1024, 1 / 32),
  [5000, 100_000],
);
/** Twice what Node reads from a socket before a pause can take effect. */
export const MAX_WAITING_APPEND_BYTES = knob(
  'append-gate.MAX_WAITING_APPEND_BYTES',
  4 * 1024 * 1024,
  [200, 1000, 4000],
);

/** The disk space of a follower. */
export interface AppendSpace {
  /** After true, the entries are written. After false, it is asked again at each tick, and more often under load. */
  takes(entries: readonly Entry[], committedIndex: number): boolean;
}

export interface AppendStreams {
  /** Leaves a member's appends in the socket for a few seconds at most, or reads on. */
  pauseAppends(from: NodeId, isPaused: boolean): void;
}

export interface AppendGateDependencies {
  readonly driver: { readonly outlets: { readonly peers: AppendStreams } };
  readonly node: Pick<RawNode, 'step' | 'newEntriesOf' | 'term' | 'leader' | 'committedIndex'>;
  readonly appends: Pick<AppendQueue, 'isBlocked'>;
  readonly applies: { readonly index: number };
  readonly durable: { readonly index: number };
  readonly unapplied: UnappliedBytes;
  readonly freeSpace: AppendSpace | undefined;
}

/**
 * Gives Raft a leader's entries only while this member has memory and disk space for them. To Raft, the others are late or lost.
 *
 * 1. The first append that does not fit waits here with a few that follow it, and then the leader's stream is paused.
 * 2. What arrives beyond those is dropped. Each append is answered as an empty one at the place where the waiting
 *    ones begin. A rejection would make the leader send everything again at once.
 * 3. When the waiting appends fit, Raft takes them and the stream continues. If any were dropped, Raft rejects
 *    an empty one that follows them, and the leader sends them again.
 */
export class AppendGate {
  readonly #maxWaitingBytes: number;
  readonly #dependencies: AppendGateDependencies;
  /** Consecutive appends of one term. */
  #waiting: Message[] = [];
  #waitingBytes = 0;
  #hasPaused = false;
  /** The highest commit index that their sender has reported. */
  #commit = 0;
  /** The end of the last append that was dropped. */
  #dropped: Pick<Message, 'index' | 'logTerm'> | undefined;

  constructor(dependencies: AppendGateDependencies) {
    this.#maxWaitingBytes = Math.min(MAX_WAITING_APPEND_BYTES.value, MAX_UNAPPLIED_BYTES.value);
    this.#dependencies = dependencies;
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** So many appends wait that the leader's stream is paused. */
  get hasPaused(): boolean {
    return this.#hasPaused;
  }

  /** How much of its memory the log takes while this member is ahead of its WAL. At 1 it cannot go on. */
  get aheadShare(): number {
    const { applies, durable, unapplied } = this.#dependencies;
    if (applies.index < durable.index) return 0;
    return unapplied.sizeBytes / Math.min(MAX_UNAPPLIED_BYTES.value, MAX_COMMITTED_BYTES.value);
  }

  /** Throws like {@link RawNode.step}. */
  receive(append: Message): void {
    const { node, driver } = this.#dependencies;
    let first = this.#waiting[0];
    if (first?.term !== append.term) {
      if (this.#admits(append)) {
        node.step(append);
        return;
      }
      if (first !== undefined) this.#open(first);
      first = this.#newPartOf(append);
      this.#keep(first);
    } else this.#keep(append);
    // The first appends that follow say whether the others commit without this member.
    if (!this.#hasPaused && this.#waitingBytes > this.#maxWaitingBytes / 4) {
      this.#hasPaused = true;
      driver.outlets.peers.pauseAppends(append.from, true);
    }
    this.#commit = Math.max(this.#commit, append.commit);
    node.step(createMessage({ ...first, entries: [], commit: this.#commit }));
  }

  /** Gives Raft the next waiting append if it fits now, and returns whether it has. */
  admitNext(): boolean {
    const first = this.#waiting[0];
    if (first === undefined) return false;
    const { node } = this.#dependencies;
    // A late append would make Raft trust a lost leader for another election timeout.
    if (first.term !== node.term || first.from !== node.leader) {
      this.#open(first);
      return false;
    }
    if (!this.#admits(first)) return false;
    node.step(createMessage({ ...first, commit: this.#commit }));
    this.#waiting.shift();
    this.#waitingBytes -= memoryBytesOf(first.entries);
    if (this.#waiting.length > 0) return true;
    if (this.#dropped !== undefined)
      node.step(createMessage({ ...first, ...this.#dropped, entries: [] }));
    this.#open(first);
    return true;
  }

  /** After true, Raft must get the append. */
  #admits(append: Message): boolean {
    const { node, appends, unapplied, freeSpace } = this.#dependencies;
    const entries = node.newEntriesOf(append);
    if (entries.length === 0) return true;
    if (appends.isBlocked || !this.#hasMemoryFor(append)) return false;
    if (freeSpace?.takes(entries, Math.max(this.#commit, append.commit)) === false) return false;
    unapplied.add(entries);
    return true;
  }

  #hasMemoryFor({ logTerm, term }: Message): boolean {
    const { node, applies, durable, unapplied } = this.#dependencies;
    if (unapplied.sizeBytes <= MAX_UNAPPLIED_BYTES.value && this.aheadShare <= 1) return true;
    // Entries of earlier terms are committed only with one of the leader's term (Raft paper §5.4.2). If nothing else is
    // left to apply, waiting would free no memory.
    return logTerm < term && Math.min(applies.index, durable.index) >= node.committedIndex;
  }

  /** Raft commits only up to the place of an append. Entries that it has already would keep their memory. */
  #newPartOf(append: Message): Message {
    const entries = this.#dependencies.node.newEntriesOf(append);
    const known = append.entries.at(-entries.length - 1);
    return known
      ? createMessage({ ...append, entries, index: known.index, logTerm: known.term })
      : append;
  }

  #keep(append: Message): void {
    const end = this.#waiting.at(-1)?.entries.at(-1)?.index ?? append.index;
    const last = append.entries.at(-1);
    if (last === undefined) return;
    if (this.#waitingBytes > this.#maxWaitingBytes || append.index !== end) {
      this.#dropped = { index: last.index, logTerm: last.term };
      return;
    }
    this.#waiting.push(append);
    this.#waitingBytes += memoryBytesOf(append.entries);
  }

  #open({ from }: Message): void {
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#hasPaused = false;
    this.#commit = 0;
    this.#dropped = undefined;
    this.#dependencies.driver.outlets.peers.pauseAppends(from, false);
  }
}
