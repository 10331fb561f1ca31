import { errorText } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import { backOffMs, type Scope } from '../../base/scope.js';
import type { RaftTransport } from '../../peer/index.js';
import {
  formatNodeId,
  type Message,
  type NodeId,
  type RaftView,
  type Snapshot,
} from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import { DatabaseSnapshot } from './database-snapshot.js';
import { SnapshotRefusedError } from './errors.js';
import { FileSnapshot, type SentState } from './file-snapshot.js';
import { type DatabaseMembership, includesMember } from './frozen-membership.js';
import type { LogHolds } from './log-holds.js';
import type { PeerFormats } from './peer-formats.js';

/** Each snapshot needs a view that keeps deleted records on disk, and reads the whole database. */
export const MAX_CONCURRENT = knob('outgoing-snapshots.MAX_CONCURRENT', 2, [1]);

/**
 * Pause after a failure, doubled with each further one. If the other member's disk is full, each attempt costs the
 * leader a read of its whole store. The pause ends when that member has got free space or has reconnected, or when its link
 * passes large messages again: a restart or a healed network may have removed the cause.
 */
const PAUSES = { firstMs: 1000, longestMs: 2 * 60_000 };
const FAILURES_BEFORE_CHECK = 1;

export interface OutgoingSnapshotDependencies {
  readonly scope: Scope;
  readonly backend: Backend;
  readonly holds: LogHolds;
  readonly formats: Pick<PeerFormats, 'takesFiles'>;
  /** See `Health.healedCount`. */
  readonly healedCount: (id: NodeId) => number;
  readonly logger: Logger;
  readonly node: Pick<RaftView, 'matchIndex'>;
  readonly transport: Pick<RaftTransport, 'sendSnapshot' | 'activeSinceMs'>;
  /** What a member that is short of room has free for a snapshot; infinite for all others. */
  readonly roomOf?: ((id: NodeId) => number) | undefined;
  /** Reports the result to Raft, once for each message. */
  readonly reportSnapshot: (id: NodeId, succeeded: boolean) => void;
}

/**
 * Sends the complete state to members that lag behind. Raft asks for a snapshot at some log position. What is
 * sent is the current state with its own position, which is the same or a later one. A kvorum with the same
 * data format gets LevelDB's files, every other member a bbolt file.
 */
export class OutgoingSnapshots {
  readonly #dependencies: OutgoingSnapshotDependencies;
  /** Until the result is reported to Raft. */
  readonly #underWay = new Map<NodeId, Promise<void>>();
  /** Members whose snapshot is open, and with the transport. */
  readonly #recipients = new Set<NodeId>();
  #transfers = 0;
  /** Number of failures in a row. */
  readonly #failures = new Map<NodeId, number>();

  constructor(dependencies: OutgoingSnapshotDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Sends the snapshot that Raft has requested with `message`. `reportSnapshot` tells Raft the result exactly
   * once, in a later turn. So the transport's own report must not be passed to Raft.
   */
  send(message: Message): void {
    const { reportSnapshot, logger } = this.#dependencies;
    const isBusy = this.#underWay.has(message.to) || this.#transfers >= MAX_CONCURRENT.value;
    if (isBusy || this.#dependencies.scope.isClosed) {
      // Report it later, because Raft is still processing its current step.
      queueMicrotask(() => reportSnapshot(message.to, false));
      return;
    }
    this.#transfers++;
    const isLinkRenewed = this.#watchLink(message.to);
    const sending = this.#send(message).then(
      () => true,
      (error: unknown) => {
        const fields = { 'remote-peer-id': formatNodeId(message.to), error: errorText(error) };
        logger.warn('failed to send a database snapshot', fields);
        return false;
      },
    );
    this.#underWay.set(
      message.to,
      sending.then(async (succeeded) => {
        this.#transfers--;
        if (succeeded) this.#failures.delete(message.to);
        else await this.#pause(message.to, isLinkRenewed);
        this.#underWay.delete(message.to);
        reportSnapshot(message.to, succeeded);
      }),
    );
  }

  /**
   * Returns a function that says whether the member has reconnected, or its link has healed, since this call. Call it
   * before an attempt, because either may happen while a doomed attempt still runs.
   */
  #watchLink(id: NodeId): () => boolean {
    const { transport, healedCount } = this.#dependencies;
    const [sinceMs, count] = [transport.activeSinceMs(id), healedCount(id)];
    return () => (transport.activeSinceMs(id) ?? sinceMs) !== sinceMs || healedCount(id) !== count;
  }

  #fits(id: NodeId): boolean {
    const { backend, roomOf = () => Infinity } = this.#dependencies;
    return roomOf(id) > backend.knownSizeBytes;
  }

  isSendingTo(id: NodeId): boolean {
    return this.#recipients.has(id);
  }

  /** Resolves when no view of the backend is open. Close the scope and stop the transport first. */
  async whenIdle(): Promise<void> {
    await Promise.all(this.#underWay.values());
  }

  /** Raft sends no other snapshot to the member until the failure is reported. */
  async #pause(id: NodeId, isLinkRenewed: () => boolean): Promise<void> {
    const failures = this.#failures.get(id) ?? 0;
    this.#failures.set(id, failures + 1);
    // The receiver verifies files, and this member would not learn that its own are damaged.
    if (failures === FAILURES_BEFORE_CHECK) await this.#checkTables().catch(() => {});
    const { scope } = this.#dependencies;
    const hasFit = this.#fits(id);
    for (let leftMs = backOffMs(PAUSES, failures + 1); leftMs > 0; leftMs -= PAUSES.firstMs) {
      await scope.sleep(Math.min(leftMs, PAUSES.firstMs)).catch(() => {});
      if (scope.isClosed || (this.#fits(id) && (!hasFit || isLinkRenewed()))) return;
    }
  }

  async #checkTables(): Promise<void> {
    for await (const _ of this.#dependencies.backend.checkTables()) {
      this.#dependencies.scope.signal.throwIfAborted();
    }
  }

  /** Resolves when the other member has stored it. */
  async #send(message: Message): Promise<void> {
    const { backend, holds, node, formats } = this.#dependencies;
    const wanted = message.snapshot?.metadata.index ?? 0;
    const release = holds.hold(wanted, () => node.matchIndex(message.to));
    let isStored = false;
    try {
      const { signal } = this.#dependencies.scope;
      const kind = (await formats.takesFiles(message.to)) ? FileSnapshot : DatabaseSnapshot;
      signal.throwIfAborted();
      const database = await kind.open(backend, signal);
      try {
        const membership = await database.membership();
        const snapshot = this.#describe(database, membership, message);
        this.#recipients.add(message.to);
        await this.#hand({ ...message, snapshot }, database);
        isStored = true;
      } finally {
        this.#recipients.delete(message.to);
        await database.close();
      }
    } finally {
      release(isStored);
    }
  }

  /** The message with the position and members stored in the database. */
  #describe(
    { consistentIndex: index, term }: SentState,
    { confState, v2Store }: DatabaseMembership,
    message: Message,
  ): Snapshot {
    const wanted = message.snapshot?.metadata.index ?? 0;
    if (index < wanted) {
      throw new SnapshotRefusedError(`the backend is at entry ${index}, before ${wanted}`);
    }
    // A member outside the configuration would receive the snapshot and ignore it.
    if (!includesMember(confState, message.to)) {
      throw new SnapshotRefusedError(`the member is not in the configuration of entry ${index}`);
    }
    return { data: v2Store, metadata: { index, term, confState } };
  }

  #hand(message: Message, database: SentState): Promise<void> {
    return new Promise((resolve, reject) => {
      // The transport always calls `closed` once.
      this.#dependencies.transport.sendSnapshot({
        message,
        database: database.blocks(),
        sizeBytes: database.sizeBytes,
        areFiles: database instanceof FileSnapshot,
        closed: (error) => (error === undefined ? resolve() : reject(error)),
      });
    });
  }
}
