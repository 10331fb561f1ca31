import { type JointVoters, jointCommittedIndex } from './quorum/joint.js';
import type { Message, NodeId } from './types.js';

/** A read on the leader that waits for heartbeat responses. */
export interface PendingRead {
  readonly request: Message;
  /** No member had committed more when the read arrived. */
  readonly index: number;
  readonly number: number;
}

const CONTEXT_BYTES = 8;

/**
 * The reads of one term of leadership, numbered from 1 in the order of arrival. A heartbeat contains the
 * number of the newest read. When a follower returns the number n, it confirms all reads up to n.
 */
export class ReadOnlyQueue {
  /** Reads that were answered with an index beyond the commit index, and may get a lower one. */
  readonly provisional: PendingRead[] = [];
  /** Reads that wait until a quorum confirms the leadership. */
  readonly #pending: PendingRead[] = [];
  /** The number of the newest read. */
  #newest = 0;
  readonly #acks = new Map<NodeId, { readonly number: number; readonly durableIndex: number }>();

  /** Number of waiting reads. */
  get length(): number {
    return this.#pending.length;
  }

  nextNumber(): number {
    return ++this.#newest;
  }

  add(read: PendingRead): void {
    this.#pending.push(read);
  }

  /** The context of heartbeats: 8 bytes little-endian; undefined if no read is waiting. */
  heartbeatContext(): Uint8Array | undefined {
    if (this.#pending.length + this.provisional.length === 0) return undefined;
    const bytes = new Uint8Array(CONTEXT_BYTES);
    new DataView(bytes.buffer).setBigUint64(0, BigInt(this.#newest), true);
    return bytes;
  }

  /** Handles the context in a heartbeat response; ignores unknown ones. */
  acknowledge(from: NodeId, context: Uint8Array, durableIndex = 0): void {
    if (context.length !== CONTEXT_BYTES) return;
    const view = new DataView(context.buffer, context.byteOffset, CONTEXT_BYTES);
    this.acknowledgeUpTo(from, Number(view.getBigUint64(0, true)), durableIndex);
  }

  /** Records that `from` has confirmed all reads up to the given number. */
  acknowledgeUpTo(from: NodeId, number = this.#newest, durableIndex = 0): void {
    if (number > this.#newest || number < (this.#acks.get(from)?.number ?? 0)) return;
    this.#acks.set(from, { number, durableIndex });
  }

  /** The durable index that a follower has reported since a read arrived; 0 if none. */
  durableSince(read: PendingRead, id: NodeId): number {
    const ack = this.#acks.get(id);
    return ack !== undefined && ack.number >= read.number ? ack.durableIndex : 0;
  }

  /** Removes and returns the reads that a quorum has confirmed. */
  takeConfirmed(voters: JointVoters): readonly PendingRead[] {
    const quorum = jointCommittedIndex(voters, (id) => this.#acks.get(id)?.number);
    // Infinite means that there are no voters, so nobody can confirm a read.
    if (quorum === Number.POSITIVE_INFINITY) return [];
    const count = this.#pending.findIndex(({ number }) => number > quorum);
    return this.#pending.splice(0, count === -1 ? this.#pending.length : count);
  }
}
