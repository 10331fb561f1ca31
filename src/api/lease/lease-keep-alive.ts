import { EtcdError } from '../../base/errors.js';
import { Fifo } from '../../base/fifo.js';
import { knob } from '../../base/knob.js';
import { memoryLimitBytes } from '../../base/process-limits.js';
import type { Semaphore } from '../../base/semaphore.js';
import { Caller } from '../../lease/index.js';
import type { LeaseRequests } from '../../server/leases/index.js';
import type { StreamCall, StreamReceiver } from '../../transport/index.js';
import type { ResponseHeaders } from '../response-header.js';
import { toStreamError } from '../rpc.js';
import type { KeepAliveFlood } from './keep-alive-flood.js';
import { KeepAliveMessage, leaseOfKeepAlive } from './keep-alive-message.js';

/**
 * Limit of the renewals in progress on all streams together. Each takes up to 2 KiB. One stream gets half of it, which
 * covers the 5,000 that a follower can have in flight to its leader.
 */
export const MAX_IN_PROGRESS = knob(
  'lease-keep-alive.MAX_IN_PROGRESS',
  Math.floor(memoryLimitBytes(20 * 2 ** 20, 1 / 8) / 2048),
  [0, 3],
);
/** Limit of the renewals that a paused stream still takes. One WebSocket frame can hold more. */
export const MAX_QUEUED = 100_000;

/** Renews leases. */
export type Renewals = Pick<LeaseRequests, 'renewNow' | 'renew'>;

export interface KeepAliveDependencies {
  readonly renewals: Renewals;
  /** {@link MAX_IN_PROGRESS} slots, which all streams share. */
  readonly slots: Pick<Semaphore, 'freeCount' | 'takeNow' | 'release'>;
  readonly store: { readonly revision: number };
  readonly headers: ResponseHeaders;
  readonly flood: Pick<KeepAliveFlood, 'count' | 'afterDelay'>;
  /** Checks for each message whether the caller may renew the lease. Throws EtcdError if not. */
  readonly check: (id: bigint) => void;
}

/** A renewal in progress. */
interface Pending {
  readonly id: bigint;
  /**
   * Created before the renewal, as in etcd: after a revoke, a client must not see a successful renewal with a
   * later revision.
   */
  readonly header: Buffer;
  /** Undefined until the renewal has finished. */
  ttlSeconds: number | undefined;
  /** Why the renewal failed. The error is sent in order, like a response. */
  failure: unknown;
}

const isFinished = ({ ttlSeconds, failure }: Pending): boolean =>
  ttlSeconds !== undefined || failure !== undefined;

/**
 * A stream of keep-alives, answered in the order in which they arrive. If this member is the leader, it
 * renews each lease at once; otherwise it forwards each without waiting for those before it.
 *
 * A stream begins a renewal while it holds fewer slots than are free. So n busy streams get 1/(n + 1) of the slots each,
 * and one share stays free for the next. A stream without a slot always gets one. While a renewal cannot begin, the
 * stream is paused, and flow control slows down the client.
 */
export class KeepAliveCall implements StreamReceiver {
  readonly #dependencies: KeepAliveDependencies;
  readonly #call: StreamCall;
  readonly #caller = new Caller();
  /** The ids of renewals that have not begun. */
  readonly #queue = new Fifo<bigint>();
  /** Renewals that have begun, and whose responses are not sent. Each holds a slot. */
  readonly #underWay = new Fifo<Pending>();
  /** A renewal has failed and will end the stream, so no more begin. */
  #hasFailed = false;
  /** The client sends requests faster than it reads responses. */
  #isFull = false;
  #isPaused = false;
  #isHalfClosed = false;
  /** A timer will continue with the queue. */
  #isDelayed = false;

  constructor(dependencies: KeepAliveDependencies, call: StreamCall) {
    this.#dependencies = dependencies;
    this.#call = call;
  }

  message(bytes: Buffer): void {
    if (this.#caller.isGone) return;
    try {
      const id = leaseOfKeepAlive(bytes);
      if (this.#isIdle && !this.#isFull) {
        // Check the permission first: a caller that may not renew a lease must not make it look
        // frequently renewed.
        this.#dependencies.check(id);
        if (this.#dependencies.flood.count(id)) {
          this.#delay(id);
          return;
        }
        if (this.#answerNow(id)) return;
      }
      if (this.#queue.length >= MAX_QUEUED) throw new EtcdError('RequestTooManyRequests');
      this.#queue.push(id);
      this.#advance();
    } catch (error) {
      this.#end(error);
    }
  }

  halfClosed(): void {
    this.#isHalfClosed = true;
    if (!this.#isDelayed) this.#advance();
  }

  drained(): void {
    this.#isFull = false;
    this.#advance();
  }

  closed(): void {
    this.#caller.leave();
    this.#queue.clear();
    // A renewal that has not finished still takes memory, and releases its slot when it does.
    for (let pending = this.#underWay.shift(); pending; pending = this.#underWay.shift()) {
      if (isFinished(pending)) this.#dependencies.slots.release();
    }
  }

  /**
   * Slows down a client that waits for each answer. The next message of the stream ends the delay, so a stream with the
   * keep-alives of very many leases never falls behind.
   */
  #delay(id: bigint): void {
    this.#queue.push(id);
    if (this.#isDelayed) return;
    this.#isDelayed = true;
    this.#dependencies.flood.afterDelay(() => {
      this.#isDelayed = false;
      try {
        this.#advance();
      } catch (error) {
        this.#end(error);
      }
    });
  }

  /** No renewal is waiting or in progress. */
  get #isIdle(): boolean {
    return this.#queue.length === 0 && this.#underWay.length === 0;
  }

  /**
   * Sends finished responses and starts waiting renewals, as far as possible. A client that does not read gets its
   * responses too: they take less memory in the transport, and must not keep slots from other streams.
   */
  #advance(): void {
    while (!this.#caller.isGone) {
      const { first } = this.#underWay;
      if (first?.failure !== undefined) {
        this.#end(first.failure);
        return;
      }
      if (first?.ttlSeconds !== undefined) {
        this.#underWay.shift();
        this.#dependencies.slots.release();
        this.#answer(first.id, first.header, first.ttlSeconds);
      } else if (!this.#beginNext()) break;
    }
    if (this.#caller.isGone) return;
    if (this.#isHalfClosed && this.#isIdle) this.#end(null);
    else this.#setPaused(this.#queue.length > 0);
  }

  #setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    this.#call.setPaused(isPaused);
  }

  /**
   * Renews and responds at once, if this member can do that. Call it only while no earlier response is
   * pending.
   */
  #answerNow(id: bigint): boolean {
    const { renewals, store, headers } = this.#dependencies;
    const ttlSeconds = renewals.renewNow(id);
    if (ttlSeconds === undefined) return false;
    this.#answer(id, headers.field(store.revision), ttlSeconds);
    return true;
  }

  /** Starts the next waiting renewal. Returns false if none is waiting or it cannot begin yet. */
  #beginNext(): boolean {
    const { renewals, slots, store, headers } = this.#dependencies;
    const id = this.#queue.first;
    if (id === undefined || this.#hasFailed || this.#isFull) return false;
    const held = this.#underWay.length;
    if (held > 0 && held >= slots.freeCount) return false;
    if (!slots.takeNow(held === 0)) return false;
    this.#queue.shift();
    const header = headers.field(store.revision);
    const pending: Pending = { id, header, ttlSeconds: undefined, failure: undefined };
    this.#underWay.push(pending);
    const refusal = this.#refusalOf(id);
    const ttlSeconds = refusal === undefined ? renewals.renewNow(id) : undefined;
    if (refusal !== undefined || ttlSeconds !== undefined) {
      this.#finish(pending, ttlSeconds, refusal);
      return true;
    }
    renewals.renew(id, this.#caller).then(
      (renewed) => {
        this.#finish(pending, renewed, undefined);
        this.#advance();
      },
      (error: unknown) => {
        this.#finish(pending, undefined, error ?? new Error('a renewal failed'));
        this.#advance();
      },
    );
    return true;
  }

  #finish(pending: Pending, ttlSeconds: number | undefined, failure: unknown): void {
    pending.ttlSeconds = ttlSeconds;
    pending.failure = failure;
    if (failure !== undefined) this.#hasFailed = true;
    if (this.#caller.isGone) this.#dependencies.slots.release();
  }

  #refusalOf(id: bigint): unknown {
    try {
      this.#dependencies.check(id);
      return undefined;
    } catch (error) {
      return error;
    }
  }

  #answer(id: bigint, header: Buffer, ttlSeconds: number): void {
    if (!this.#call.write(new KeepAliveMessage(header, id, ttlSeconds))) this.#isFull = true;
  }

  #end(error: unknown): void {
    if (this.#caller.isGone) return;
    this.closed();
    this.#call.end(error === null ? null : toStreamError(error));
  }
}
