import type { NodeId } from '../../src/raft/index.js';
import type { Scheduler } from './scheduler.js';

/** When things last came over the network. A check learns from it who is heard, without asking a member. */
export class Arrivals {
  readonly #scheduler: Scheduler;
  /** By sender and receiver. */
  readonly #messagesMs = new Map<NodeId, Map<NodeId, number>>();
  readonly #snapshotPiecesMs = new Map<NodeId, number>();

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  noteMessage(from: NodeId, to: NodeId): void {
    this.#messagesMs.getOrInsertComputed(from, () => new Map()).set(to, this.#scheduler.nowMs);
  }

  noteSnapshotPiece(to: NodeId): void {
    this.#snapshotPiecesMs.set(to, this.#scheduler.nowMs);
  }

  lastMessageMs(from: NodeId, to: NodeId): number {
    return this.#messagesMs.get(from)?.get(to) ?? -Infinity;
  }

  lastSnapshotPieceMs(to: NodeId): number {
    return this.#snapshotPiecesMs.get(to) ?? -Infinity;
  }
}
