import { RequestAccess } from '../../auth/index.js';
import type { Clock } from '../../base/clock.js';
import { asError, EtcdError, errorText, RpcError } from '../../base/errors.js';
import { formatDuration } from '../../base/go/duration.js';
import { invariant } from '../../base/invariant.js';
import type { Logger } from '../../base/logger.js';
import { CompactedError, FutureRevisionError } from '../../mvcc/index.js';
import {
  decodeInternalRequest,
  type InternalRequest,
  type RequestKind,
} from '../../proto/internal-request.js';
import { decodeLegacyRequest, mayBeLegacyRequest } from '../../proto/legacy-request.js';
import { type ConfState, type Entry, EntryType, type SnapshotMetadata } from '../../raft/index.js';
import type { ApplyResult } from '../kv/results.js';
import type { ConfChangeApplier, ConfChangeOutcome } from '../membership/index.js';
import type { MemberMetrics } from '../metrics.js';
import type { EntryApplier } from '../replication/apply-queue.js';
import { translateLegacyRequest } from '../replication/legacy-entries.js';
import type { PendingRequest, Proposals } from '../replication/proposals.js';
import type { MemberState } from '../state/state.js';
import type { ApplyContext, Change } from './change.js';
import { decide } from './decide.js';
import { requestName } from './request-name.js';

export interface ApplyLoopOptions {
  /** The upper 16 bits of this member's request ids. */
  readonly idPrefix: number;
  readonly warningApplyDurationMs: number;
}

export interface ApplyLoopDependencies {
  readonly state: MemberState;
  readonly proposals: Pick<Proposals, 'pendingOf' | 'applied'>;
  readonly confChanges: ConfChangeApplier;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Pick<MemberMetrics, 'applies' | 'slowApplies'>;
  readonly observer: ApplyObserver;
}

/** Is told about effects of entries outside the replicated state; called in the last step, "notify". */
export interface ApplyObserver {
  /** An entry with this amount of data was applied. */
  entryApplied(index: number, sizeBytes: number): void;
  /**
   * A configuration change was accepted or refused. If it was proposed here, its proposer waits for the
   * outcome.
   */
  confChangeDecided(index: number, outcome: ConfChangeOutcome): void;
  /**
   * The first entry of a leader's term is applied, so the leader's state contains everything committed
   * before.
   */
  leaderReady(term: number): void;
  /** An applied request has filled the backend. */
  spaceExceeded(): void;
}

/** A request from the log, and its waiting client on this member. */
interface Work {
  readonly entry: Entry;
  readonly kind: RequestKind;
  readonly pending: PendingRequest | undefined;
  readonly startMs: number;
}

/**
 * Applies committed entries in order. Each entry is processed in three separate steps:
 *
 * 1. **Decide** reads the state and changes nothing. An entry can be refused only here, and all members
 *    refuse the same entries.
 * 2. **Commit** changes the state. The records of the change and the position of the entry form one group of
 *    writes in the backend, which is complete only with the position.
 * 3. **Notify** sends events to the watchers, responds to the waiting client and updates the metrics. An error
 *    here affects only that call.
 *
 * After a crash or an exception in step 1 or 2, nothing of the entry is on disk: the member stops, and
 * applies the entry again at its next start. After step 2 the entry counts as applied, whatever happens in
 * step 3.
 */
export class ApplyLoop implements EntryApplier {
  readonly #options: ApplyLoopOptions;
  readonly #dependencies: ApplyLoopDependencies;
  readonly #context: ApplyContext;
  readonly #logger: Logger;
  /** When the previous entry ended, if this one follows it immediately; otherwise undefined. */
  #lastEndMs: number | undefined;
  #isStopped = false;

  constructor(options: ApplyLoopOptions, dependencies: ApplyLoopDependencies) {
    const { state, clock, logger } = dependencies;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#logger = logger.child('server/apply');
    this.#context = {
      ...state,
      logger: this.#logger,
      access: new RequestAccess({ auth: state.auth, leases: state.lessor }),
      nextTurn: () =>
        new Promise((resolve, reject) => {
          clock.setImmediate(() => (this.#isStopped ? reject(new StoppedError()) : resolve()));
        }),
    };
  }

  /** The configuration after the last applied entry. */
  get confState(): ConfState {
    return this.#dependencies.confChanges.confState;
  }

  /** A snapshot has replaced the state. */
  restored({ confState }: SnapshotMetadata): void {
    this.#dependencies.confChanges.restored(confState);
  }

  /** Call it at the end of a batch of entries, so that the next entry gets a new start time. */
  endRun(): void {
    this.#lastEndMs = undefined;
  }

  /** If an entry is being applied over several turns, it is abandoned at the next turn, as in a crash. */
  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Applies one entry. Afterwards call this again at once, or call {@link endRun}. If it returns a promise,
   * the entry takes several turns, and no other entry may be applied before it resolves. If it throws or
   * rejects, the member must stop.
   */
  apply(entry: Entry): Promise<void> | undefined {
    try {
      const applying = this.#apply(entry);
      return applying?.catch((error: unknown) => this.#abandon(error));
    } catch (error) {
      return this.#abandon(error);
    }
  }

  #apply(entry: Entry): Promise<void> | undefined {
    const { consistentIndex } = this.#context.backend;
    invariant(
      entry.index > consistentIndex,
      'no entry is applied twice',
      entry.index,
      consistentIndex,
    );
    if (entry.type !== EntryType.normal) {
      this.#applyConfChange(entry);
      return undefined;
    }
    const request = entry.data.length === 0 ? undefined : requestOf(entry.data);
    if (request !== undefined) return this.#applyRequest(entry, request);
    this.#close(entry);
    if (entry.data.length === 0)
      this.#notify(() => this.#dependencies.observer.leaderReady(entry.term));
    return undefined;
  }

  #applyConfChange(entry: Entry): void {
    const { confChanges, observer, state } = this.#dependencies;
    this.endRun();
    state.backend.beginEntry();
    const outcome = confChanges.apply(entry);
    this.#close(entry);
    this.#notify(() => confChanges.connect(outcome));
    this.#notify(() => observer.confChangeDecided(entry.index, outcome));
  }

  #applyRequest(entry: Entry, request: InternalRequest): Promise<void> | undefined {
    const { proposals, clock } = this.#dependencies;
    const { kind, idPrefix, idSuffix } = request;
    const isOwn = idPrefix === this.#options.idPrefix;
    const work: Work = {
      entry,
      kind,
      pending: isOwn ? proposals.pendingOf(idSuffix, entry.data) : undefined,
      // Read the clock only once per entry, because that takes a thirtieth of the time for applying a put.
      startMs: this.#lastEndMs ?? clock.nowMs(),
    };
    let change: Change | Promise<Change>;
    try {
      change = decide(this.#context, request);
    } catch (error) {
      this.#refuse(work, error);
      return undefined;
    }
    if (!(change instanceof Promise)) return this.#commit(work, change);
    return change.then(
      (decided) => this.#commit(work, decided),
      (error: unknown) => this.#refuse(work, error),
    );
  }

  #refuse(work: Work, error: unknown): void {
    const refusal = refusalOf(error);
    this.#close(work.entry);
    this.#end(work, refusal, undefined);
  }

  #commit(work: Work, change: Change): Promise<void> | undefined {
    this.#dependencies.state.backend.beginEntry();
    const committing = change.commit();
    if (committing !== undefined) return committing.then(() => this.#committed(work, change));
    return this.#committed(work, change);
  }

  /** Returns a promise if so many events wait to be sent to watchers that the next entry must wait. */
  #committed(work: Work, change: Change): Promise<void> | undefined {
    this.#close(work.entry);
    const notified = this.#notifyWatchers();
    // Every member whose backend is full reports this, whichever member received the request.
    if (change.exceedsQuota) this.#notify(() => this.#dependencies.observer.spaceExceeded());
    this.#end(work, null, change);
    return notified;
  }

  #notifyWatchers(): Promise<void> | undefined {
    try {
      return this.#dependencies.state.store.notifyWatchers();
    } catch (error) {
      this.#notificationFailed(error);
      return undefined;
    }
  }

  /** Records the entry as applied: its position completes the group of writes. */
  #close({ index, term, data }: Entry): void {
    const { state, observer } = this.#dependencies;
    state.backend.closeEntry(index, term);
    observer.entryApplied(index, data.length);
  }

  /** Sends the result to the waiting client, if it is on this member, and updates the metrics. */
  #end(work: Work, failure: Error | null, change: Change | undefined): void {
    const { pending } = work;
    const endMs = this.#dependencies.clock.nowMs();
    this.#lastEndMs = endMs;
    this.#note(work.kind, failure === null, endMs - work.startMs);
    if (pending === undefined) return;
    if (change === undefined) this.#answer(pending, failure, undefined, endMs);
    else this.#answerWith(pending, change, endMs);
  }

  #answerWith(pending: PendingRequest, change: Change, endMs: number): void {
    let result: ApplyResult | Promise<ApplyResult>;
    try {
      result = change.answer();
    } catch (error) {
      this.#answer(pending, asError(error), undefined, endMs);
      return;
    }
    if (!(result instanceof Promise)) {
      this.#answer(pending, null, result, endMs);
      return;
    }
    result.then(
      (read) => this.#answer(pending, null, read),
      (error: unknown) => this.#answer(pending, asError(error), undefined),
    );
  }

  #answer(
    pending: PendingRequest | undefined,
    failure: Error | null,
    result: ApplyResult | undefined,
    nowMs?: number,
  ): void {
    if (pending === undefined) return;
    // The same as `#notify`, but without creating a function for each put.
    try {
      this.#dependencies.proposals.applied(pending, failure, result, nowMs);
    } catch (error) {
      this.#notificationFailed(error);
    }
    // A transport that sends the records has retained them by now.
    if (result?.kind === 'txn' || result?.kind === 'deleteRange') result.stream?.release();
  }

  /** The entry is already applied, so log exceptions here instead of stopping. */
  #notify(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#notificationFailed(error);
    }
  }

  #notificationFailed(error: unknown): void {
    this.#logger.error('failed to report the result of an applied entry', {
      error: errorText(error),
    });
  }

  /** Makes sure that no reader sees a part of the entry, and that none of it is written to disk. */
  #abandon(error: unknown): never {
    const { store, backend } = this.#dependencies.state;
    store.abandon();
    backend.abandonEntry(error);
    throw error;
  }

  #note(kind: RequestKind, succeeded: boolean, tookMs: number): void {
    const { metrics } = this.#dependencies;
    metrics.applies.observe(kind, succeeded, tookMs / 1000);
    if (tookMs <= this.#options.warningApplyDurationMs) return;
    metrics.slowApplies++;
    this.#logger.warn('apply request took too long', {
      took: `${tookMs.toFixed(3)}ms`,
      'expected-duration': formatDuration(this.#options.warningApplyDurationMs),
      prefix: '',
      request: requestName(kind),
    });
  }
}

/** The member was stopped while it was applying an entry. */
class StoppedError extends Error {
  override readonly name = 'StoppedError';
  constructor() {
    super('the member stops');
  }
}

/** Undefined for entries of etcd's old v2 store that have no effect any more. */
function requestOf(data: Uint8Array): InternalRequest | undefined {
  const legacy = mayBeLegacyRequest(data) ? decodeLegacyRequest(data) : undefined;
  return legacy === undefined ? decodeInternalRequest(data) : translateLegacyRequest(legacy);
}

/** Returns the errors that the client should receive. Any other error is a bug and stops the member. */
function refusalOf(error: unknown): Error {
  if (error instanceof RpcError) return error;
  if (error instanceof CompactedError) return new EtcdError('Compacted');
  if (error instanceof FutureRevisionError) return new EtcdError('FutureRev');
  throw asError(error);
}
