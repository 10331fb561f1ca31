import { BusyInterval } from '../../base/busy-interval.js';
import { EtcdError } from '../../base/errors.js';
import { knob, relate } from '../../base/knob.js';
import { type Link, LinkedQueue } from '../../base/linked-queue.js';
import { memoryLimitBytes } from '../../base/process-limits.js';
import type { Scope } from '../../base/scope.js';
import type { Caller, Lessor } from '../../lease/index.js';
import type { Cluster } from '../../membership/index.js';
import type { ClusterQueries } from '../../peer/index.js';
import type { RaftView } from '../../raft/index.js';
import { CallerQueues } from './caller-queues.js';
import { LeaderLink, type LeaseAnswer, type LeaseQuestion, type Outcome } from './leader-link.js';
import { BATCH_ITEM_BYTES } from './renewal-batch.js';
import { RequestWindow } from './request-window.js';

/**
 * Limit of different calls of TimeToLive that wait to be sent. Each takes about 1 KiB. A caller may have as many as are
 * still free, so it always leaves space for others. Renewals are limited by their streams.
 */
export const MAX_QUEUED = Math.max(50_000, Math.floor(memoryLimitBytes(2 ** 27, 1 / 8) / 1024));
/**
 * Renewals in one request. With its headers it fits into IPv6's smallest packet, 1,280 bytes. So it passes a link with
 * a wrong MTU, as etcd's single renewals do.
 */
const MAX_BATCH = knob('lease-forwarding.MAX_BATCH', 100, [1, 2]);
relate('a batch fits into a packet', () => MAX_BATCH.value * BATCH_ITEM_BYTES <= 800);
/** Each batch in flight needs a connection, and a member may have only 1,024 open files. */
const MAX_BATCHES_IN_FLIGHT = 50;
/**
 * Further batches wait for another turn. The responses of batches that are sent together also arrive together, and
 * those of fifty make a turn of up to 0.2 s. Another stream's renewal takes several turns.
 */
const MAX_BATCHES_PER_TURN = knob('lease-forwarding.MAX_BATCHES_PER_TURN', 10, [1]);
/**
 * Renewals are collected for this long, times the number of batches in flight. So a round trip of 100 ms needs about
 * ten connections, and a leader that hangs gets fifty.
 */
const COLLECTING_MS = knob('lease-forwarding.COLLECTING_MS', 2, [0, 20]);
/**
 * A renewal that a batch could not serve is nearly always for a lease that is gone, so it is not urgent. It counts as
 * this many requests of a turn, which keeps a flood of them from making turns of 50 ms and more for other clients.
 */
const LEFT_OVER_WEIGHT = 8;
/** How often failed requests are sent again, and the earliest deadline is checked. */
const RETRY_MS = knob('lease-forwarding.RETRY_MS', 50, [10]);
/** How long to wait for the revocation of an expired lease before the leader is asked again. */
const EXPIRED_WAIT_MS = knob('lease-forwarding.EXPIRED_WAIT_MS', 1000, [0, 50]);

export interface LeaseForwardingDependencies {
  readonly scope: Scope;
  readonly lessor: Pick<Lessor, 'get' | 'isPrimary' | 'revocationWaits'>;
  readonly node: Pick<RaftView, 'isLeader' | 'leader'>;
  readonly cluster: Pick<Cluster, 'member'>;
  readonly queries: Pick<ClusterQueries, 'exchange'>;
}

type Refusal = 'Canceled' | 'NoLeader' | 'RequestTooManyRequests' | 'Stopped' | 'Timeout';

interface Waiter {
  request: Request;
  readonly timeoutMs: number;
  /** Does not change while it is watched. */
  deadlineMs: number;
  /** The next deadline, if that is later. */
  extendedMs: number;
  readonly resolve: (answer: LeaseAnswer | undefined) => void;
  readonly reject: (error: Error) => void;
  /** Its place among the waiters of its request. */
  link: Link<Waiter> | undefined;
  /** A waiter has a place in `#byDeadline`, or a timer. */
  deadlineLink: Link<Waiter> | undefined;
  cancelTimer: (() => void) | undefined;
  readonly forgetCaller: () => void;
}

/** A caller's question to the leader, and its repeats, which share the answer. */
interface Request extends LeaseQuestion {
  readonly caller: Caller;
  readonly key: bigint | string;
  /** Empty once the request has ended, or has joined another. */
  readonly waiters: LinkedQueue<Waiter>;
  /** Its place in `#requests`. */
  link: Link<Request> | undefined;
  /** Set while the request waits for its turn. */
  queue: CallerQueues<Request> | undefined;
  queuedAtMs: number;
  /** Set while the request waits for the revocation of its lease. */
  cancelPause: (() => void) | undefined;
}

/**
 * Sends requests about leases, which only the leader can answer, to its peer port.
 *
 * 1. A request waits in its caller's queue, and the callers take turns. The caller's repeats join it meanwhile. They
 *    never join one that is in flight: the leader may have renewed the lease before they arrived, but the client counts
 *    the TTL from its own request.
 * 2. Renewals go in batches, up to {@link MAX_BATCHES_IN_FLIGHT} at a time.
 * 3. Other requests go alone, within a {@link RequestWindow}. So do the renewals that must wait at the leader, and all
 *    renewals if the leader takes no batches. While the leader answers, a renewal that waits for its turn does not time
 *    out: an etcd serves a stream's renewals one by one, however long that takes.
 * 4. A request that has failed pauses, and then begins again. After a change of leader, all begin again.
 *
 * A request costs no time while it waits. Only a change of leader visits all of them.
 */
export class LeaseForwarding {
  readonly #dependencies: LeaseForwardingDependencies;
  /** Every request that somebody waits for. Each is in a queue, in flight, paused, or in `#toRetry`. */
  readonly #requests = new LinkedQueue<Request>();
  readonly #byDeadline = new LinkedQueue<Waiter>();
  readonly #forBatches = new CallerQueues<Request>();
  readonly #alone = new CallerQueues<Request>();
  /** The next check queues these again. */
  readonly #toRetry = new Set<Request>();
  readonly #checks: BusyInterval;
  /** Callers share one error of each kind, because a stack trace costs more than a renewal. */
  readonly #errors = new Map<Refusal, EtcdError>();
  #link: LeaderLink;
  #window: RequestWindow;
  #batchesInFlight = 0;
  #hasLastBatchFailed = false;
  /** When the leader last answered a single request. */
  #answeredAtMs = Number.NEGATIVE_INFINITY;
  #cancelCollecting: (() => void) | undefined;

  constructor(dependencies: LeaseForwardingDependencies) {
    const { scope } = dependencies;
    this.#dependencies = dependencies;
    this.#link = new LeaderLink(dependencies);
    this.#window = new RequestWindow(scope, () => this.#send());
    this.#checks = new BusyInterval(scope, RETRY_MS.value, () => this.#check());
    scope.onClose(() => {
      for (const { waiters } of this.#requests.toArray()) {
        for (const waiter of waiters.toArray()) this.#refuse(waiter, 'Stopped');
      }
    });
  }

  /**
   * Asks the current leader until it answers. Returns undefined if this member decides about leases by now.
   * @throws EtcdError NoLeader or Timeout at `deadlineMs`, Canceled, Stopped, RequestTooManyRequests
   */
  ask(
    { kind, id }: LeaseQuestion,
    caller: Caller,
    deadlineMs: number,
  ): Promise<LeaseAnswer | undefined> {
    return new Promise((resolve, reject) => {
      const { scope } = this.#dependencies;
      if (scope.isClosed) throw this.#error('Stopped');
      if (caller.isGone) throw this.#error('Canceled');
      const nowMs = scope.nowMs();
      const request: Request = {
        kind,
        id,
        caller,
        key: kind === 'renewal' ? id : `${kind} ${id}`,
        waiters: new LinkedQueue(),
        link: undefined,
        queue: undefined,
        queuedAtMs: nowMs,
        cancelPause: undefined,
      };
      if (!this.#hasSpaceFor(request)) throw this.#error('RequestTooManyRequests');
      const waiter: Waiter = {
        request,
        timeoutMs: deadlineMs - nowMs,
        deadlineMs,
        extendedMs: deadlineMs,
        resolve,
        reject,
        link: undefined,
        deadlineLink: undefined,
        cancelTimer: undefined,
        forgetCaller: caller.onGone(() => this.#refuse(waiter, 'Canceled')),
      };
      waiter.link = request.waiters.push(waiter);
      request.link = this.#requests.push(request);
      this.#watchDeadline(waiter);
      this.#enqueue(request);
      this.#checks.wake();
      this.#send();
    });
  }

  /** Forgets what is in flight: a leader that has lost its power neither answers nor closes its connections. */
  leaderChanged(): void {
    const { scope } = this.#dependencies;
    this.#link = new LeaderLink(this.#dependencies);
    this.#window = new RequestWindow(scope, () => this.#send());
    this.#batchesInFlight = 0;
    this.#hasLastBatchFailed = false;
    const requests = this.#requests.toArray();
    for (const request of requests) this.#withdraw(request);
    for (const request of requests) this.#enqueue(request);
    // Send later, because Raft is still processing its current step.
    if (requests.length > 0) scope.setImmediate(() => this.#send());
  }

  #hasSpaceFor(request: Request): boolean {
    if (request.kind === 'renewal' || this.#alone.find(request) !== undefined) return true;
    return this.#alone.lengthOf(request.caller) < MAX_QUEUED - this.#alone.length;
  }

  #enqueue(request: Request, mustGoAlone = request.kind !== 'renewal'): void {
    const isAlone = mustGoAlone || !this.#link.takesBatches;
    const sameInBatch = this.#forBatches.find(request);
    const same = this.#alone.find(request) ?? (isAlone ? undefined : sameInBatch);
    if (same !== undefined) {
      this.#merge(request, same);
      return;
    }
    // Send the merged request alone. In a batch, the leader would answer `askAlone` again, for as long as repeats
    // keep coming.
    if (sameInBatch !== undefined) this.#merge(sameInBatch, request);
    if (isAlone) request.queuedAtMs = this.#dependencies.scope.nowMs();
    request.queue = isAlone ? this.#alone : this.#forBatches;
    request.queue.push(request);
  }

  #merge(from: Request, into: Request): void {
    for (const waiter of from.waiters.toArray()) {
      from.waiters.remove(waiter.link);
      waiter.request = into;
      waiter.link = into.waiters.push(waiter);
    }
    this.#requests.remove(from.link);
    this.#withdraw(from);
  }

  /** Takes a request out of the place where it waits. */
  #withdraw(request: Request): void {
    request.queue?.delete(request);
    request.queue = undefined;
    this.#toRetry.delete(request);
    request.cancelPause?.();
    request.cancelPause = undefined;
  }

  #take(queue: CallerQueues<Request>): Request | undefined {
    const request = queue.shift();
    if (request !== undefined) request.queue = undefined;
    return request;
  }

  /** Undefined if no other member is known to lead. */
  get #leaderUrls(): readonly string[] | undefined {
    const { node, cluster } = this.#dependencies;
    return node.isLeader ? undefined : cluster.member(node.leader)?.peerUrls;
  }

  #send(): void {
    const urls = this.#leaderUrls;
    if (urls === undefined) return;
    while (this.#window.hasCapacity) {
      const request = this.#take(this.#alone);
      if (request === undefined) break;
      void this.#sendAlone(urls, request);
    }
    if (this.#forBatches.length === 0) return;
    if (this.#batchesInFlight === 0) this.#sendBatches();
    else {
      this.#cancelCollecting ??= this.#dependencies.scope.setTimeout(
        () => this.#sendBatches(),
        COLLECTING_MS.value * this.#batchesInFlight,
      );
    }
  }

  #sendBatches(): void {
    this.#cancelCollecting?.();
    this.#cancelCollecting = undefined;
    const urls = this.#leaderUrls;
    for (let count = 0; urls !== undefined && this.#forBatches.length > 0; count++) {
      if (this.#batchesInFlight >= MAX_BATCHES_IN_FLIGHT) return;
      if (count >= MAX_BATCHES_PER_TURN.value) {
        this.#cancelCollecting = this.#dependencies.scope.setTimeout(() => this.#sendBatches(), 0);
        return;
      }
      const batch: Request[] = [];
      while (batch.length < MAX_BATCH.value) {
        const request = this.#take(this.#forBatches);
        if (request === undefined) break;
        batch.push(request);
      }
      void this.#sendBatch(urls, batch);
      // Otherwise a leader that refuses connections would be dialed for every queued batch, at each check.
      if (this.#hasLastBatchFailed) return;
    }
  }

  async #sendBatch(urls: readonly string[], batch: readonly Request[]): Promise<void> {
    const link = this.#link;
    this.#batchesInFlight++;
    const ids = batch.map(({ id }) => id);
    const outcomes = await link.renewAll(urls, ids);
    if (link !== this.#link) return;
    this.#batchesInFlight--;
    for (const [place, request] of batch.entries()) this.#settle(request, outcomes[place]);
    this.#hasLastBatchFailed = outcomes[0] === 'failed';
    if (!this.#hasLastBatchFailed) this.#send();
  }

  async #sendAlone(urls: readonly string[], request: Request): Promise<void> {
    const link = this.#link;
    for (const waiter of request.waiters.toArray()) this.#extendWhileQueued(waiter);
    const isLeftOver = request.kind === 'renewal' && link.takesBatches;
    const leave = this.#window.enter(isLeftOver ? LEFT_OVER_WEIGHT : 1);
    const outcome = await link.ask(urls, request);
    leave(outcome !== 'failed' && outcome !== 'otherUrl');
    if (link !== this.#link) return;
    if (typeof outcome !== 'string') this.#answeredAtMs = this.#dependencies.scope.nowMs();
    this.#settle(request, outcome);
    // After a failure, wait for the next check. Otherwise a leader that refuses connections would be dialed for every
    // queued request.
    if (outcome !== 'failed') this.#send();
  }

  #settle(request: Request, outcome: Outcome = 'failed'): void {
    if (request.waiters.length === 0) return;
    if (outcome === 'askAlone') this.#enqueue(request, true);
    else if (outcome === 'otherUrl') this.#enqueue(request);
    else if (outcome === 'failed') this.#toRetry.add(request);
    else if (outcome === 'expired') this.#pauseUntilRevoked(request);
    else this.#answer(request, outcome);
  }

  /** This member may apply the revocation late, so the pause also has a time limit. */
  #pauseUntilRevoked(request: Request): void {
    const { scope, lessor } = this.#dependencies;
    const retry = (): void => {
      this.#withdraw(request);
      this.#toRetry.add(request);
    };
    if (lessor.get(request.id) === undefined) {
      retry();
      return;
    }
    const cancelTimer = scope.setTimeout(retry, EXPIRED_WAIT_MS.value);
    const cancelWait = lessor.revocationWaits.listen(request.id, retry);
    request.cancelPause = () => {
      cancelTimer();
      cancelWait();
    };
  }

  /** Returns whether somebody still waits. */
  #check(): boolean {
    const { scope, node, lessor } = this.#dependencies;
    const nowMs = scope.nowMs();
    for (let waiter = this.#byDeadline.first; waiter; waiter = this.#byDeadline.first) {
      if (waiter.deadlineMs > nowMs) break;
      this.#onDeadline(waiter);
    }
    if (node.isLeader && lessor.isPrimary) {
      for (const request of this.#requests.toArray()) this.#answer(request, undefined);
    }
    for (const request of this.#toRetry) this.#enqueue(request);
    this.#toRetry.clear();
    this.#send();
    return this.#requests.length > 0;
  }

  /** Only for renewals: a call of TimeToLive would stay in the queue after its client has given up. */
  #extendWhileQueued(waiter: Waiter): void {
    const { kind, queuedAtMs } = waiter.request;
    if (kind !== 'renewal' || this.#answeredAtMs <= queuedAtMs) return;
    waiter.extendedMs = this.#answeredAtMs + waiter.timeoutMs;
  }

  /** Deadlines nearly always come in order, and a place in the queue costs much less than a timer. */
  #watchDeadline(waiter: Waiter): void {
    const { scope } = this.#dependencies;
    const { deadlineMs } = waiter;
    if (deadlineMs >= (this.#byDeadline.last?.deadlineMs ?? deadlineMs)) {
      waiter.deadlineLink = this.#byDeadline.push(waiter);
      return;
    }
    const leftMs = Math.max(0, deadlineMs - scope.nowMs());
    waiter.cancelTimer = scope.setTimeout(() => this.#onDeadline(waiter), leftMs);
  }

  #onDeadline(waiter: Waiter): void {
    const { node } = this.#dependencies;
    this.#byDeadline.remove(waiter.deadlineLink);
    if (waiter.request.queue === this.#alone) this.#extendWhileQueued(waiter);
    if (waiter.extendedMs > waiter.deadlineMs) {
      waiter.deadlineMs = waiter.extendedMs;
      this.#watchDeadline(waiter);
      return;
    }
    const lacksLeader = !node.isLeader && this.#leaderUrls === undefined;
    this.#refuse(waiter, lacksLeader ? 'NoLeader' : 'Timeout');
  }

  #answer(request: Request, answer: LeaseAnswer | undefined): void {
    for (const waiter of request.waiters.toArray()) {
      this.#dismiss(waiter);
      waiter.resolve(answer);
    }
  }

  #refuse(waiter: Waiter, refusal: Refusal): void {
    this.#dismiss(waiter);
    waiter.reject(this.#error(refusal));
  }

  /** A request ends with its last waiter. */
  #dismiss(waiter: Waiter): void {
    const { request } = waiter;
    this.#byDeadline.remove(waiter.deadlineLink);
    waiter.cancelTimer?.();
    waiter.forgetCaller();
    request.waiters.remove(waiter.link);
    if (request.waiters.length > 0) return;
    this.#requests.remove(request.link);
    this.#withdraw(request);
  }

  #error(refusal: Refusal): EtcdError {
    return this.#errors.getOrInsertComputed(refusal, () => new EtcdError(refusal));
  }
}
