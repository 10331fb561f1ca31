import { BusyInterval } from '../../base/busy-interval.js';
import { EtcdError } from '../../base/errors.js';
import type { Scope } from '../../base/scope.js';
import type { MvccStore } from '../../mvcc/index.js';
import { NO_NODE, type ReadState } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import { promised } from '../../storage/disk.js';
import type { MemberMetrics } from '../metrics.js';
import type { RaftDriver } from './raft-driver.js';
import type { RequestIds } from './request-id.js';

/** Called without an error when the read may be served from memory, otherwise with the reason. */
export type ReadCallback = (error: Error | null) => void;

const TIMEOUT_SWEEP_MS = 250;
/** While a read has waited this long, the leader is asked again. */
const RETRY_MS = 500;

export interface LinearizableReadOptions {
  readonly timeoutMs: number;
  /** Limit of waiting reads. */
  readonly maxWaiting: number;
}

export interface LinearizableReadDependencies {
  readonly scope: Scope;
  /** Creates the ids of requests. Ids of other members, and of earlier runs of this one, are different. */
  readonly ids: RequestIds;
  readonly driver: Pick<RaftDriver, 'readIndex' | 'leader'>;
  /** Provides the index of the last applied entry. */
  readonly backend: Pick<Backend, 'consistentIndex'>;
  /** While a snapshot replaces the state, the store is not readable, and reads wait for the new state. */
  readonly store: Pick<MvccStore, 'isReadable'>;
  readonly metrics?: Pick<MemberMetrics, 'slowReadIndexes' | 'failedReadIndexes'>;
}

/** Callers that share one request to the leader. */
interface ReadCallers {
  /** Callers that want to read everything acknowledged before. */
  readonly reads: ReadCallback[];
  /** Callers that only want a confirmation of the leadership. */
  readonly confirmations: ReadCallback[];
}

interface Round extends ReadCallers {
  readonly beganAtMs: number;
  /** The index that must be applied before the reads are served; undefined until the leader has answered. */
  index: number | undefined;
}

/**
 * Linearizable reads with ReadIndex (Raft thesis §6.4). All reads that arrive in one turn of the
 * event loop share one request to the leader.
 */
export class LinearizableReads {
  readonly #options: LinearizableReadOptions;
  readonly #dependencies: LinearizableReadDependencies;
  #gathering: ReadCallers = { reads: [], confirmations: [] };
  #isScheduled = false;
  /** By the id in the request's context, oldest first. */
  readonly #rounds = new Map<number, Round>();
  #waitingCount = 0;
  #confirmedAtMs = Number.NEGATIVE_INFINITY;
  readonly #sweeps: BusyInterval;

  constructor(options: LinearizableReadOptions, dependencies: LinearizableReadDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    dependencies.scope.onClose(() => this.#endAll());
    this.#sweeps = new BusyInterval(dependencies.scope, TIMEOUT_SWEEP_MS, () => this.#sweep());
  }

  #endAll(): void {
    const rounds = [...this.#rounds.values()];
    this.#rounds.clear();
    for (const round of rounds) this.#refuse(round, new EtcdError('Stopped'));
    this.#refuse(this.#takeGathering(), new EtcdError('Stopped'));
  }

  /**
   * The latest time for which a quorum has confirmed that the leader was still in office, so that no other
   * one had been elected. It is the time of the request, not of the response.
   */
  get confirmedAtMs(): number {
    return this.#confirmedAtMs;
  }

  /** Calls back when everything that was acknowledged before this call is applied on this member. */
  wait(callback: ReadCallback): void {
    this.#gather('reads', callback);
  }

  /**
   * Calls back when a quorum has confirmed the leadership, even if entries remain to be applied. {@link
   * confirmedAtMs} has been updated then.
   */
  confirm(callback: ReadCallback): void {
    this.#gather('confirmations', callback);
  }

  #gather(purpose: keyof ReadCallers, callback: ReadCallback): void {
    if (this.#dependencies.scope.isClosed) {
      callback(new EtcdError('Stopped'));
      return;
    }
    if (this.#waitingCount >= this.#options.maxWaiting) {
      callback(new EtcdError('RequestTooManyRequests'));
      return;
    }
    this.#waitingCount++;
    this.#gathering[purpose].push(callback);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#dependencies.scope.setImmediate(() => this.#ask());
  }

  /** Like {@link wait}, but returns a promise; for rare reads. */
  ready(): Promise<void> {
    return promised((done) => this.wait(done));
  }

  #ask(): void {
    this.#isScheduled = false;
    if (this.#dependencies.scope.isClosed) return;
    const { scope, ids } = this.#dependencies;
    const nowMs = scope.nowMs();
    const { reads, confirmations } = this.#takeGathering();
    const round: Round = {
      reads,
      confirmations,
      beganAtMs: nowMs,
      index: undefined,
    };
    const id = ids.next();
    this.#rounds.set(id, round);
    this.#sweeps.wake();
    this.#request(id);
  }

  #takeGathering(): ReadCallers {
    const gathering = this.#gathering;
    this.#gathering = { reads: [], confirmations: [] };
    return gathering;
  }

  #request(id: number): void {
    if (this.#dependencies.driver.leader === NO_NODE) return;
    const context = Buffer.allocUnsafe(8);
    context.writeUInt16BE(this.#dependencies.ids.prefix, 0);
    context.writeUIntBE(id, 2, 6);
    this.#dependencies.driver.readIndex(context);
  }

  /** Handles the responses to earlier requests. */
  readStates(states: readonly ReadState[]): void {
    for (const state of states) {
      const context = Buffer.from(state.requestContext);
      if (context.length !== 8) continue;
      const answered = context.readUIntBE(2, 6);
      // A response for which nobody waits may belong to an earlier run of this member, so its index is not
      // usable.
      const newest = this.#rounds.get(answered);
      if (newest === undefined) continue;
      this.#confirmedAtMs = Math.max(this.#confirmedAtMs, newest.beganAtMs);
      // The response to a later request is also valid for all earlier ones.
      for (const [id, round] of this.#rounds) {
        if (id > answered) break;
        round.index = Math.min(round.index ?? state.index, state.index);
        if (round.confirmations.length > 0) this.#answer(round.confirmations.splice(0), null);
      }
    }
    this.applied();
  }

  /** Serves the reads whose index is applied. */
  applied(): void {
    if (this.#rounds.size === 0 || !this.#dependencies.store.isReadable) return;
    const appliedIndex = this.#dependencies.backend.consistentIndex;
    for (const [id, round] of this.#rounds) {
      if (round.index === undefined || round.index > appliedIndex) break;
      this.#rounds.delete(id);
      this.#answer(round.reads, null);
    }
  }

  leaderChanged(): void {
    this.#askAgain();
  }

  /**
   * A request may be lost. Or its answer is an index that a former leader had announced, and that the log never
   * reaches. The answer to the newest request is valid for all.
   */
  #askAgain(): void {
    const newest = [...this.#rounds.keys()].at(-1);
    if (newest !== undefined) this.#request(newest);
  }

  #answer(callbacks: readonly ReadCallback[], error: Error | null): void {
    this.#waitingCount -= callbacks.length;
    for (const callback of callbacks) callback(error);
  }

  #refuse({ reads, confirmations }: ReadCallers, error: Error): void {
    this.#answer(confirmations, error);
    this.#answer(reads, error);
  }

  #noteTimeout(round: Round): void {
    const { metrics } = this.#dependencies;
    if (metrics === undefined) return;
    if (round.index === undefined) metrics.slowReadIndexes++;
    metrics.failedReadIndexes++;
  }

  /** Returns whether somebody is still waiting. */
  #sweep(): boolean {
    const nowMs = this.#dependencies.scope.nowMs();
    for (const [id, round] of this.#rounds) {
      if (nowMs - round.beganAtMs >= this.#options.timeoutMs) {
        this.#rounds.delete(id);
        this.#noteTimeout(round);
        this.#refuse(round, new EtcdError('Timeout'));
      } else if (nowMs - round.beganAtMs >= RETRY_MS) {
        this.#askAgain();
        break;
      }
    }
    return this.#rounds.size > 0;
  }
}
