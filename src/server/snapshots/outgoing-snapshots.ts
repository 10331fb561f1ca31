import { errorText } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import { backOffMs, Scope } from '../../base/scope.js';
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
import type { LogRetention } from './log-retention.js';
import type { PeerFormats } from './peer-formats.js';
import type { SnapshotTraffic } from './traffic.js';

/**
 * Each snapshot needs a view that keeps deleted records on disk, and reads the whole database. Those to silent members do
 * not count: they read nothing, and would keep a healthy member waiting until they time out.
 */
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
  readonly retention: LogRetention;
  readonly formats: Pick<PeerFormats, 'takesFiles'>;
  readonly isLinkBroken: (id: NodeId) => boolean;
  readonly logger: Logger;
  readonly node: Pick<RaftView, 'matchIndex'>;
  readonly traffic: Pick<SnapshotTraffic, 'began' | 'ended'>;
  readonly transport: Pick<RaftTransport, 'sendSnapshot' | 'activeSinceMs'>;
  /** What a member that is short of space has free for a snapshot; infinite for all others. */
  readonly freeSpaceOf?: ((id: NodeId) => number) | undefined;
  /** Reports the result to Raft, once for each message whose term of office has not ended. */
  readonly reportSnapshot: (id: NodeId, succeeded: boolean) => void;
}

interface Transfer {
  readonly to: NodeId;
  readonly beganMs: number;
  readonly ending: AbortController;
  /** Whether the member has said which format it takes. Until then, the attempt has cost nothing. */
  hasBegunReading: boolean;
}

/** What ends with the leadership. */
class Office extends Scope {
  /** Members to which a snapshot is sent, until the result is reported to Raft. */
  readonly underWay = new Set<NodeId>();
  /** Members that could not be asked for their format. That costs nothing, so Raft tries again with the next heartbeat. */
  readonly unasked = new Set<NodeId>();
  /** Number of failures in a row. */
  readonly failures = new Map<NodeId, number>();
}

/**
 * Sends the complete state to members that lag behind. Raft asks for a snapshot at some log position. What is
 * sent is the current state with its own position, which is the same or a later one. A kvorum with the same
 * data format gets LevelDB's files, every other member a bbolt file.
 *
 * When the leadership ends, so do its snapshots and pauses.
 */
export class OutgoingSnapshots {
  readonly #electionTimeoutMs: number;
  readonly #dependencies: OutgoingSnapshotDependencies;
  readonly #transfers = new Set<Transfer>();
  /** Transfers with the pauses after them. */
  readonly #attempts = new Set<Promise<void>>();
  /** When each member has last answered this one as its leader. */
  readonly #heardMs = new Map<NodeId, number>();
  #office: Office;

  constructor(
    options: { readonly electionTimeoutMs: number },
    dependencies: OutgoingSnapshotDependencies,
  ) {
    this.#electionTimeoutMs = options.electionTimeoutMs;
    this.#dependencies = dependencies;
    this.#office = new Office(dependencies.scope);
  }

  /**
   * Sends the snapshot that Raft has requested with `message`. `reportSnapshot` tells Raft the result exactly
   * once, in a later turn, unless the leadership ends first. So the transport's own report must not be passed to Raft.
   */
  send(message: Message): void {
    const { to } = message;
    const office = this.#office;
    if (!office.underWay.has(to) && !office.isClosed && this.#hasSlotFor(to)) {
      const attempt = this.#attempt(message, office).finally(() => this.#attempts.delete(attempt));
      this.#attempts.add(attempt);
    } else {
      // Report it later, because Raft is still processing its current step.
      queueMicrotask(() => this.#report(office, to, false));
    }
  }

  /** A member has answered a heartbeat. */
  heard(id: NodeId): void {
    const { scope, node } = this.#dependencies;
    if (node.matchIndex(id) !== undefined) this.#heardMs.set(id, scope.nowMs());
  }

  /** Call it whenever the leader changes. */
  leadershipEnded(): void {
    this.#office.close();
    this.#office = new Office(this.#dependencies.scope);
    for (const { ending } of this.#transfers)
      ending.abort(new SnapshotRefusedError('this member is no longer the leader'));
  }

  #hasSlotFor(id: NodeId): boolean {
    const occupying = [...this.#transfers].filter(
      ({ to, beganMs, ending }) =>
        to !== id && !ending.signal.aborted && !this.#isSilent(to, beganMs),
    );
    return occupying.length < MAX_CONCURRENT.value;
  }

  /** Whether a member has sent no response for an election timeout, counted from `sinceMs` at the earliest. */
  #isSilent(id: NodeId, sinceMs: number): boolean {
    const heardMs = Math.max(sinceMs, this.#heardMs.get(id) ?? 0);
    return this.#dependencies.scope.nowMs() - heardMs >= this.#electionTimeoutMs;
  }

  /** A later term has its own requests, to which an old result does not apply. */
  #report(office: Office, id: NodeId, succeeded: boolean): void {
    if (office === this.#office) this.#dependencies.reportSnapshot(id, succeeded);
  }

  /** Raft sends no other snapshot to the member until this has reported, so a pause comes before the report. */
  async #attempt(message: Message, office: Office): Promise<void> {
    const { scope, logger } = this.#dependencies;
    const { to } = message;
    const isLinkRenewed = this.#watchLink(to);
    const transfer: Transfer = {
      to,
      beganMs: scope.nowMs(),
      ending: new AbortController(),
      hasBegunReading: false,
    };
    let succeeded = false;
    office.underWay.add(to);
    try {
      await this.#transfer(message, transfer);
      succeeded = true;
      office.failures.delete(to);
    } catch (error) {
      const fields = { 'remote-peer-id': formatNodeId(to), error: errorText(error) };
      const isRepeated = !transfer.hasBegunReading && office.unasked.has(to);
      if (office !== this.#office) logger.info('ended a snapshot of an earlier term', fields);
      else if (!isRepeated) logger.warn('failed to send a database snapshot', fields);
      if (transfer.hasBegunReading) await this.#pause(to, office, isLinkRenewed);
      else office.unasked.add(to);
    }
    if (transfer.hasBegunReading) office.unasked.delete(to);
    office.underWay.delete(to);
    this.#report(office, to, succeeded);
  }

  /**
   * Returns a function that says whether the member has reconnected, or its link has healed, since this call. Call it
   * before an attempt, because either may happen while a doomed attempt still runs.
   */
  #watchLink(id: NodeId): () => boolean {
    const { transport, isLinkBroken } = this.#dependencies;
    const sinceMs = transport.activeSinceMs(id);
    let wasBroken = isLinkBroken(id);
    return () => {
      wasBroken ||= isLinkBroken(id);
      const hasHealed = wasBroken && !isLinkBroken(id);
      return hasHealed || (transport.activeSinceMs(id) ?? sinceMs) !== sinceMs;
    };
  }

  #fits(id: NodeId): boolean {
    const { backend, freeSpaceOf = () => Infinity } = this.#dependencies;
    return freeSpaceOf(id) > backend.knownSizeBytes;
  }

  /** Resolves when no view of the backend is open. Close the scope and stop the transport first. */
  async whenIdle(): Promise<void> {
    await Promise.all(this.#attempts);
  }

  async #pause(id: NodeId, office: Office, isLinkRenewed: () => boolean): Promise<void> {
    if (office.isClosed) return;
    const failures = office.failures.get(id) ?? 0;
    office.failures.set(id, failures + 1);
    // The receiver verifies files, and this member would not learn that its own are damaged.
    if (failures === FAILURES_BEFORE_CHECK) await this.#checkTables().catch(() => {});
    const hasFit = this.#fits(id);
    for (let leftMs = backOffMs(PAUSES, failures + 1); leftMs > 0; leftMs -= PAUSES.firstMs) {
      await office.sleep(Math.min(leftMs, PAUSES.firstMs)).catch(() => {});
      if (office.isClosed || (this.#fits(id) && (!hasFit || isLinkRenewed()))) return;
    }
  }

  async #checkTables(): Promise<void> {
    for await (const _ of this.#dependencies.backend.checkTables()) {
      this.#dependencies.scope.signal.throwIfAborted();
    }
  }

  /** Resolves when the other member has stored it. */
  async #transfer(message: Message, transfer: Transfer): Promise<void> {
    const { scope, retention, node, traffic } = this.#dependencies;
    const { to } = message;
    const { ending } = transfer;
    const forget = scope.onClose(() => ending.abort(scope.signal.reason));
    const release = retention.retain(message.snapshot?.metadata.index ?? 0, () =>
      node.matchIndex(to),
    );
    let isStored = false;
    this.#transfers.add(transfer);
    traffic.began(to);
    try {
      await this.#openAndSend(message, transfer);
      isStored = true;
    } finally {
      traffic.ended(to, isStored);
      this.#transfers.delete(transfer);
      release(isStored);
      forget();
    }
  }

  async #openAndSend(message: Message, transfer: Transfer): Promise<void> {
    const { backend, formats } = this.#dependencies;
    const { signal } = transfer.ending;
    const kind = (await formats.takesFiles(message.to)) ? FileSnapshot : DatabaseSnapshot;
    signal.throwIfAborted();
    transfer.hasBegunReading = true;
    await using database = await kind.open(backend, signal);
    const snapshot = this.#describe(database, await database.membership(), message);
    signal.throwIfAborted();
    await this.#hand({ ...message, snapshot }, database, signal);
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

  #hand(message: Message, database: SentState, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      // The transport always calls `closed` once.
      this.#dependencies.transport.sendSnapshot({
        message,
        database: database.blocks(),
        sizeBytes: database.sizeBytes,
        areFiles: database instanceof FileSnapshot,
        signal,
        closed: (error) => (error === undefined ? resolve() : reject(error)),
      });
    });
  }
}
