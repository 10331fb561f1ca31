import { BusyInterval } from '../../base/busy-interval.js';
import { asError, EtcdError } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import type { Scope } from '../../base/scope.js';
import {
  encodeInternalRequest,
  internalRequestSize,
  type Requester,
  RequestKind,
} from '../../proto/internal-request.js';
import { ProposalDroppedError, RaftInvariantError, type RaftView } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { ApplyResult } from '../kv/results.js';
import type { MemberMetrics } from '../metrics.js';
import { encodeInBothForms, type KindWithLegacyForm } from './legacy-entries.js';
import type { RaftDriver } from './raft-driver.js';
import type { RequestIds } from './request-id.js';
import type { RequestTimeouts } from './request-timeouts.js';

/** The call in which a request has arrived. It is over when its client has given up. */
export interface ClientCall {
  readonly isOver?: boolean;
  /** The request waits for a leader like any other, but is not repeated if that leader loses it. */
  readonly isSentOnce?: boolean;
}

/** An entry that is not in the log yet. */
export interface PendingWrite {
  readonly entry: Uint8Array;
  /** The write's deadline, on the monotonic clock. */
  readonly untilMs: number;
  readonly call?: ClientCall | undefined;
  /** Called when Raft has taken it, with `RawNode.proposalTerm`. */
  readonly sent?: (term: number) => void;
  /** Fails the client's call. Undefined for a write that another member has forwarded. */
  readonly refuse?: (error: Error) => void;
}

/** Called once with the result of a request, or with the error. */
export type ProposalCallback = (error: Error | null, result: ApplyResult | undefined) => void;

/** New requests are refused while more committed entries than this are not applied yet. */
export const MAX_UNAPPLIED_ENTRIES = 5000;
/**
 * The same limit for revocations of leases, if they are preferred: they delete keys and so reduce the load.
 */
const MAX_UNAPPLIED_BEFORE_LEASE_ENDS = 10_000;
/** Bytes per batch of proposals. */
export const MAX_BATCH_BYTES = knob('proposals.MAX_BATCH_BYTES', 16 * 1024 * 1024, [1, 200, 4000]);
/** A busy leader spreads its waiting requests over about this many batches. */
export const BATCHES_IN_FLIGHT = knob('proposals.BATCHES_IN_FLIGHT', 8, [1, 2]);
/** How long a batch may grow for that. After a burst, no further request may come. */
export const MAX_COLLECTING_MS = knob('proposals.MAX_COLLECTING_MS', 5, [0]);
/** How often to look for requests that have timed out. */
const TIMEOUT_SWEEP_MS = 250;

export interface ProposalOptions {
  /** Size limit of an encoded request, --max-request-bytes. */
  readonly maxRequestBytes: number;
  /** Time limit of a request: 5 s plus two election timeouts. */
  readonly timeoutMs: number;
  /** Limit of requests that wait for their results. */
  readonly maxWaiting: number;
  /**
   * From this total size of waiting requests on, others are refused; at least {@link maxRequestBytes}, so that a large request
   * does not shut out all others.
   */
  readonly maxWaitingBytes: number;
  /** Accept revocations of leases even when other requests are refused because there are too many. */
  readonly prefersLeaseEnds?: boolean;
}

export interface ProposalDependencies {
  readonly ids: RequestIds;
  readonly scope: Scope;
  readonly driver: Pick<RaftDriver, 'term' | 'committedIndex' | 'isLeader' | 'isAppendInFlight'>;
  readonly node: Pick<RaftView, 'proposalTerm'>;
  /** Provides the index of the last applied entry. */
  readonly backend: Pick<Backend, 'consistentIndex'>;
  readonly timeouts: Pick<RequestTimeouts, 'error'>;
  /** See `Admission.submit`. */
  readonly admission: {
    submit(entries: readonly Uint8Array[], writeAt: (at: number) => PendingWrite): boolean;
  };
  readonly metrics?: Pick<MemberMetrics, 'failedProposals' | 'requests'>;
}

/**
 * A request whose client waits for the result. The object contains only the necessary fields: thousands exist at the
 * same time, and the garbage collector copies each one that survives a minor collection.
 */
export interface PendingRequest {
  /**
   * The lower 30 bits of the request id. This is a small integer in V8, and unique among the waiting
   * requests.
   */
  readonly id: number;
  readonly kind: RequestKind;
  callback: ProposalCallback;
  readonly startMs: number;
  /** The encoded request in the form of the log. Empty once it is answered. */
  entry: Uint8Array;
  /** The only term in which it can be in the log. 0 if it is not sent, is applied, or if that is not known. */
  term: number;
  call: ClientCall | undefined;
}

const NO_ENTRY = new Uint8Array(0);
const ANSWERED: ProposalCallback = () => {};

/**
 * Sends requests through Raft. All requests that arrive in one turn of the event loop form one batch. Each
 * one is answered when its entry is applied. If that takes too long, it fails with a timeout, but may still
 * be applied later. One that a lost leader has not logged is proposed again, see {@link termApplied}.
 */
export class Proposals {
  readonly #options: ProposalOptions;
  readonly #dependencies: ProposalDependencies;
  /** By id, in order of their deadlines. */
  readonly #waiting = new Map<number, PendingRequest>();
  #waitingBytes = 0;
  /** Requests that were not passed to Raft yet, in order. Some may have timed out. */
  #gathered: PendingRequest[] = [];
  #isFlushScheduled = false;
  /** Set while a batch grows. */
  #cancelCollecting: (() => void) | undefined;
  /** When the first request of this turn arrived. */
  #turnStartMs = 0;
  #appliedTerm = 0;
  /** Some of the collected requests have been held back, so their clients may have given up. */
  #haveWaited = false;
  readonly #sweeps: BusyInterval;

  constructor(options: ProposalOptions, dependencies: ProposalDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    dependencies.scope.onClose(() => this.#endAll());
    this.#sweeps = new BusyInterval(dependencies.scope, TIMEOUT_SWEEP_MS, () => this.#sweep());
  }

  #endAll(): void {
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    this.#gathered = [];
    this.#waitingBytes = 0;
    for (const pending of waiting) pending.callback(new EtcdError('Stopped'), undefined);
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** Replicates and applies a request; `body` is its encoded form. */
  submit(
    kind: RequestKind,
    body: Uint8Array,
    requester: Requester,
    callback: ProposalCallback,
    call?: ClientCall,
  ): void {
    const refusal = this.#refusal(kind, body);
    if (refusal !== undefined) {
      callback(refusal, undefined);
      return;
    }
    const { ids } = this.#dependencies;
    const suffix = ids.next();
    const entry = encodeInternalRequest(kind, body, ids.prefix, suffix, requester);
    this.#gather(kind, entry, suffix, callback, call);
  }

  /** Like {@link submit}, for a cluster that may have members before 3.5. */
  submitInBothForms(
    kind: KindWithLegacyForm,
    body: Buffer,
    requester: Requester,
    callback: ProposalCallback,
  ): void {
    const refusal = this.#refusal(kind, body);
    if (refusal !== undefined) {
      callback(refusal, undefined);
      return;
    }
    const { ids } = this.#dependencies;
    const idSuffix = ids.next();
    const entry = encodeInBothForms({ kind, body, idPrefix: ids.prefix, idSuffix, requester });
    this.#gather(kind, entry, idSuffix, callback);
  }

  #gather(
    kind: RequestKind,
    entry: Uint8Array,
    suffix: number,
    callback: ProposalCallback,
    call?: ClientCall,
  ): void {
    const { scope } = this.#dependencies;
    if (!this.#isFlushScheduled) this.#turnStartMs = scope.nowMs();
    const startMs = this.#turnStartMs;
    const pending = { id: shortId(suffix), kind, callback, startMs, entry, term: 0, call };
    this.#waiting.set(pending.id, pending);
    this.#waitingBytes += entry.length;
    this.#gathered.push(pending);
    // Requests that arrive later in this turn of the event loop join the batch.
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.#sweeps.wake();
    scope.setImmediate(() => this.flush());
  }

  #refusal(kind: RequestKind, body: Uint8Array): EtcdError | undefined {
    if (this.#dependencies.scope.isClosed) return new EtcdError('Stopped');
    const { ids, driver, backend } = this.#dependencies;
    const { maxWaiting, maxWaitingBytes, maxRequestBytes, prefersLeaseEnds } = this.#options;
    const isPreferred = prefersLeaseEnds === true && kind === RequestKind.leaseRevoke;
    const maxUnapplied = isPreferred ? MAX_UNAPPLIED_BEFORE_LEASE_ENDS : MAX_UNAPPLIED_ENTRIES;
    const unapplied = driver.committedIndex - backend.consistentIndex;
    if (unapplied > maxUnapplied || this.#waiting.size >= maxWaiting) {
      return new EtcdError('RequestTooManyRequests');
    }
    // The tag of every client request takes one byte, so any such request type can be used to compute the
    // size.
    if (internalRequestSize(4, body.length, ids.prefix, 0) > maxRequestBytes) {
      return new EtcdError('RequestTooLarge');
    }
    if (this.#waitingBytes >= Math.max(maxWaitingBytes, maxRequestBytes)) {
      return new EtcdError('RequestTooManyRequests');
    }
    return undefined;
  }

  /**
   * Passes the collected requests to Raft, up to a limited size at a time. Without a leader, or if too much
   * is in progress, the rest waits here. Call this again when that may have changed.
   */
  flush(): void {
    this.#isFlushScheduled = false;
    if (this.#shouldCollect) {
      const { scope } = this.#dependencies;
      this.#cancelCollecting ??= scope.setTimeout(() => this.#propose(), MAX_COLLECTING_MS.value);
    } else this.#propose();
  }

  #propose(): void {
    this.#cancelCollecting?.();
    this.#cancelCollecting = undefined;
    const { scope, node, admission } = this.#dependencies;
    if (this.#haveWaited) this.#dropAbandoned();
    while (this.#gathered.length > 0 && !scope.isClosed && !this.#mayHaveLost) {
      const gathered = this.#gathered;
      const batch = nextBatch(gathered);
      // Remove the batch first, because Raft may call this method again.
      this.#gathered = gathered.slice(batch.length);
      try {
        const term = node.proposalTerm;
        const requestAt = (at: number): PendingRequest => gathered[at] as PendingRequest;
        if (admission.submit(batch, (at) => this.#writeOf(requestAt(at)))) {
          for (let at = 0; at < batch.length; at++) requestAt(at).term = term;
        }
      } catch (error) {
        if (error instanceof RaftInvariantError) throw error;
        const dropped = gathered.slice(0, batch.length);
        // The reason is temporary, so keep the requests instead of refusing them.
        if (error instanceof ProposalDroppedError && error.isTemporary) {
          this.#gathered = [...dropped, ...this.#gathered];
          break;
        }
        for (const pending of dropped) this.#fail(pending, dropReason(error));
      }
    }
    this.#haveWaited = this.#gathered.length > 0;
  }

  /** A write that nobody waits for could overwrite what its client has written since. */
  #dropAbandoned(): void {
    const { scope, timeouts } = this.#dependencies;
    const startedBeforeMs = scope.nowMs() - this.#options.timeoutMs;
    const isAbandoned = ({ startMs, call }: PendingRequest): boolean =>
      startMs <= startedBeforeMs || call?.isOver === true;
    const abandoned = this.#gathered.filter(isAbandoned);
    this.#gathered = this.#gathered.filter((pending) => !isAbandoned(pending));
    for (const pending of abandoned) this.#fail(pending, timeouts.error(pending.startMs));
  }

  #writeOf(pending: PendingRequest): PendingWrite {
    return {
      entry: pending.entry,
      untilMs: pending.startMs + this.#options.timeoutMs,
      call: pending.call,
      sent(term) {
        pending.term = term;
      },
      refuse: (error) => this.#fail(pending, error),
    };
  }

  /**
   * Call it with the term of the last applied entry, and then {@link flush}. Terms never fall along the log. So a
   * request of an earlier term that has not been applied never will be, and can be proposed again.
   */
  termApplied(term: number): void {
    if (term <= this.#appliedTerm) return;
    this.#appliedTerm = term;
    const lost = [...this.#waiting.values()].filter((pending) => wasSentBefore(term, pending));
    for (const pending of lost) pending.term = 0;
    this.#gathered = [...lost, ...this.#gathered];
    this.#haveWaited = true;
  }

  /** A snapshot does not show which requests it contains. */
  snapshotInstalled(): void {
    for (const pending of this.#waiting.values()) pending.term = 0;
  }

  /** Newer requests must not pass those that may have to be proposed again. */
  get #mayHaveLost(): boolean {
    const { term } = this.#dependencies.driver;
    if (this.#appliedTerm >= term) return false;
    for (const pending of this.#waiting.values()) if (wasSentBefore(term, pending)) return true;
    return false;
  }

  /**
   * Each batch costs every member a message, an answer and a write to its log. With a batch for each turn, 2,000
   * puts a second at a round trip of 30 ms take a fifth more CPU time, and are no quicker.
   */
  get #shouldCollect(): boolean {
    const { length } = this.#gathered;
    const share = this.#waiting.size / BATCHES_IN_FLIGHT.value;
    return length > 0 && length < share && this.#dependencies.driver.isAppendInFlight;
  }

  /**
   * Proposes something that only a leader can know, for example that a lease has expired. Nobody waits for
   * the result. Unlike submitted requests, it is neither kept for later nor forwarded: it might reach the
   * next leader, for which it is no longer true. Entries in this leader's own log are safe, because the next
   * leader applies them before it takes over.
   */
  proposeAsLeader(kind: RequestKind, bodies: readonly Uint8Array[], requester: Requester): void {
    const { ids } = this.#dependencies;
    this.#proposeAsLeader(
      bodies.map((body) => encodeInternalRequest(kind, body, ids.prefix, ids.next(), requester)),
    );
  }

  /** Like {@link proposeAsLeader}, for a cluster that may have members before 3.5. */
  proposeAsLeaderInBothForms(kind: KindWithLegacyForm, body: Buffer, requester: Requester): void {
    const { ids } = this.#dependencies;
    const id = { idPrefix: ids.prefix, idSuffix: ids.next() };
    this.#proposeAsLeader([encodeInBothForms({ kind, body, requester, ...id })]);
  }

  #proposeAsLeader(entries: readonly Uint8Array[]): void {
    const { scope, driver, admission } = this.#dependencies;
    if (scope.isClosed || !driver.isLeader || entries.length === 0) return;
    try {
      admission.submit(entries, (at) => ({ entry: entries[at] as Uint8Array, untilMs: -Infinity }));
    } catch (error) {
      if (!(error instanceof ProposalDroppedError)) throw error;
    }
  }

  /**
   * The pending request of the entry that is being applied; undefined if no client on this member waits for it. Ids contain only
   * 16 bits of the member's id, so another member's request may have the same id. Therefore the request's
   * bytes are compared too. On the leader they are the same bytes in memory.
   */
  pendingOf(suffix: number, entry: Uint8Array): PendingRequest | undefined {
    const pending = this.#waiting.get(shortId(suffix));
    if (pending === undefined) return undefined;
    const isSame = pending.entry === entry || Buffer.compare(pending.entry, entry) === 0;
    if (!isSame) return undefined;
    // Its answer may take several turns, in which entries of a later term are applied.
    pending.term = 0;
    return pending;
  }

  /** Sends the result of a request, applied at `nowMs`, to its client, if that is still waiting. */
  applied(
    pending: PendingRequest,
    error: Error | null,
    result: ApplyResult | undefined,
    nowMs = this.#dependencies.scope.nowMs(),
  ): void {
    if (!this.#waiting.delete(pending.id)) return;
    const { metrics } = this.#dependencies;
    metrics?.requests.observe(pending.kind, error === null, (nowMs - pending.startMs) / 1000);
    this.#answer(pending, error, result);
  }

  /** The request was not applied, or its result is unknown. */
  #fail(pending: PendingRequest, error: Error): void {
    if (!this.#waiting.delete(pending.id)) return;
    const { metrics } = this.#dependencies;
    if (metrics !== undefined) metrics.failedProposals++;
    this.#answer(pending, error, undefined);
  }

  #answer(pending: PendingRequest, error: Error | null, result: ApplyResult | undefined): void {
    this.#waitingBytes -= pending.entry.length;
    const { callback } = pending;
    // A Map's discarded tables refer to their requests until the next full collection. Without this, each put's bytes
    // would stay as long, and cause one for every 64 MiB.
    pending.entry = NO_ENTRY;
    pending.callback = ANSWERED;
    pending.call = undefined;
    callback(error, result);
  }

  /**
   * Ends requests that have timed out. All have the same time limit, so the oldest come first in the map.
   * Returns whether some are still waiting.
   */
  #sweep(): boolean {
    const { scope, timeouts } = this.#dependencies;
    const startedBeforeMs = scope.nowMs() - this.#options.timeoutMs;
    for (const pending of this.#waiting.values()) {
      if (pending.startMs > startedBeforeMs) break;
      this.#fail(pending, timeouts.error(pending.startMs));
    }
    // Requests that have timed out before they were passed to Raft are never applied.
    if (this.#gathered.length > 0) {
      this.#gathered = this.#gathered.filter(({ id }) => this.#waiting.has(id));
    }
    this.flush();
    return this.#waiting.size > 0 || this.#gathered.length > 0;
  }
}

const wasSentBefore = (term: number, pending: PendingRequest): boolean =>
  pending.term > 0 && pending.term < term && pending.call?.isSentOnce !== true;

const shortId = (suffix: number): number => suffix & 0x3fff_ffff;

/** The first requests, as many as fit into one batch. */
function nextBatch(requests: readonly PendingRequest[]): Uint8Array[] {
  const batch: Uint8Array[] = [];
  let sizeBytes = 0;
  for (const { entry } of requests) {
    if (batch.length > 0 && sizeBytes + entry.length > MAX_BATCH_BYTES.value) break;
    sizeBytes += entry.length;
    batch.push(entry);
  }
  return batch;
}

/** The error for the client if Raft has dropped a proposal; the client may retry. */
function dropReason(error: unknown): Error {
  if (error instanceof ProposalDroppedError) return new EtcdError('NoLeader');
  return asError(error);
}
