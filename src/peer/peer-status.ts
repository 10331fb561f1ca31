import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import { formatNodeId, type NodeId } from '../raft/index.js';

/** Amounts of data sent to and received from one member, for metrics. */
export interface PeerCounters {
  sentBytes: number;
  receivedBytes: number;
  sentFailures: number;
  receivedFailures: number;
  disconnects: number;
}

/** After a failure, a stream that still works shows that the member is reachable if no other follows for this long. */
const QUIET_MS = 5000;

/** A member sends six keep-alives on each stream in this time. */
const SILENT_AFTER_MS = 10_000;

/** The state of the connection to one member. */
export class PeerStatus {
  readonly counters: PeerCounters = {
    sentBytes: 0,
    receivedBytes: 0,
    sentFailures: 0,
    receivedFailures: 0,
    disconnects: 0,
  };
  /** Bytes that have arrived while a Raft message was still incomplete. */
  partialBytes = 0;
  readonly #id: NodeId;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #activeSinceMs: number | undefined;
  #failedMs = Number.NEGATIVE_INFINITY;
  #answeredMs = Number.NEGATIVE_INFINITY;
  #heardMs = Number.NEGATIVE_INFINITY;
  #lastFailure: string | undefined;

  constructor(id: NodeId, dependencies: { readonly clock: Clock; readonly logger: Logger }) {
    this.#id = id;
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
  }

  /**
   * Since when the member has been reachable without a failure, on the monotonic clock; undefined if it is
   * not reachable.
   */
  get activeSinceMs(): number | undefined {
    return this.#activeSinceMs;
  }

  /** Why the last transfer has failed. */
  get lastFailure(): string | undefined {
    return this.#lastFailure;
  }

  /**
   * Whether nothing has come from the member lately. Only this tells a sender that a link is dead and not slow: TLS, the
   * kernel and proxies hide its progress. A member that is alive sees each byte, and hangs up when none arrives.
   */
  get isSilent(): boolean {
    return this.#clock.nowMs() - this.#heardMs >= SILENT_AFTER_MS;
  }

  /** The member has posted a message. It is alive, but perhaps cannot be dialed. */
  posted(): void {
    this.#heardMs = this.#clock.nowMs();
  }

  /** The member has answered, even if it refuses: a joining member does not know the others yet. */
  answered(): void {
    this.#answeredMs = this.#clock.nowMs();
  }

  /** Whether the member was reachable at any time within this period. */
  hasAnsweredWithin(periodMs: number): boolean {
    return this.#activeSinceMs !== undefined || this.#clock.nowMs() - this.#answeredMs < periodMs;
  }

  /** Data was transferred successfully. */
  activate(): void {
    if (this.#activeSinceMs !== undefined) return;
    this.#activeSinceMs = this.#clock.nowMs();
    this.#logger.info('peer became active', { 'peer-id': formatNodeId(this.#id) });
  }

  /**
   * Something has arrived on an open stream. Without this, a request that fails while the streams work would leave the
   * member unreachable until one of them is opened again. While failures go on, such as refused attempts to open the
   * second stream, nothing changes, so that the state does not alternate.
   */
  heard(): void {
    this.#heardMs = this.#clock.nowMs();
    if (this.#activeSinceMs !== undefined) return;
    if (this.#heardMs - this.#failedMs >= QUIET_MS) this.activate();
  }

  /** A transfer has failed. `action` and `source` say what failed: `dial` on `stream Message`. */
  deactivate(action: string, source: string, reason: string): void {
    const id = formatNodeId(this.#id);
    const error = `failed to ${action} ${id} on ${source} (${reason})`;
    this.#failedMs = this.#clock.nowMs();
    this.#lastFailure = reason;
    if (this.#activeSinceMs === undefined) {
      this.#logger.debug('peer deactivated again', { 'peer-id': id, error });
      return;
    }
    this.#activeSinceMs = undefined;
    this.#answeredMs = this.#failedMs;
    this.counters.disconnects++;
    this.#logger.warn('peer became inactive (message send to peer failed)', {
      'peer-id': id,
      error,
    });
  }
}
