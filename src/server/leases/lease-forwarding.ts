import { BusyInterval } from '../../base/busy-interval.js';
import { EtcdError } from '../../base/errors.js';
import { Fifo } from '../../base/fifo.js';
import { knob, relate } from '../../base/knob.js';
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

/** Limit of different requests that wait to be sent. Each takes about 1 KiB. */
export const MAX_QUEUED = Math.max(50_000, Math.floor(memoryLimitBytes(2 ** 30, 1 / 8) / 1024));
/**
 * Renewals in one request. With its headers it fits into IPv6's smallest packet, 1,280 bytes. So it passes a link with
 * a wrong MTU, as etcd's single renewals do.
 */
const MAX_BATCH = knob('lease-forwarding.MAX_BATCH', 100, [1, 2]);
relate('a batch fits into a packet', () => MAX_BATCH.value * BATCH_ITEM_BYTES <= 800);
/** Each batch in flight needs a connection, and a member may have only 1,024 open files. */
const MAX_BATCHES_IN_FLIGHT = 50;
/**
 * Renewals are collected for this long, times the number of batches in flight. So a round trip of 100 ms needs about
 * ten connections, and a leader that hangs gets fifty.
 */
const COLLECTING_MS = knob('lease-forwarding.COLLECTING_MS', 2, [0, 20]);
/** How often failed requests are sent again, and callers are checked for their time limit. */
const RETRY_MS = knob('lease-forwarding.RETRY_MS', 50, [10]);
/** How long to wait for the revocation of an expired lease before the leader is asked again. */
const EXPIRED_WAIT_MS = knob('lease-forwarding.EXPIRED_WAIT_MS', 1000, [0, 50]);

export interface LeaseForwardingDependencies {
  readonly scope: Scope;
  readonly lessor: Pick<Lessor, 'get' | 'isPrimary'>;
  readonly node: Pick<RaftView, 'isLeader' | 'leader'>;
  readonly cluster: Pick<Cluster, 'member'>;
  readonly queries: Pick<ClusterQueries, 'exchange'>;
}

interface Waiter {
  readonly caller: Caller;
  readonly timeoutMs: number;
  deadlineMs: number;
  readonly resolve: (answer: LeaseAnswer | undefined) => void;
  readonly reject: (error: Error) => void;
}

/** A question to the leader, and all callers that share its answer. */
interface Request extends LeaseQuestion {
  readonly key: bigint | string;
  waiters: Waiter[];
  /** Whether the request was last put into `#alone`, rather than `#forBatches`. */
  isAlone: boolean;
}

/**
 * Sends requests about leases, which only the leader can answer, to its peer port.
 *
 * 1. A request waits until it can be sent, and identical requests join it meanwhile. They never join one that is in
 *    flight: the leader may have renewed the lease before they arrived, but their clients count the TTL from their own
 *    request.
 * 2. Renewals go in batches, up to {@link MAX_BATCHES_IN_FLIGHT} at a time.
 * 3. Other requests go alone, within a {@link RequestWindow}. So do the renewals that must wait at the leader, and all
 *    renewals if the leader takes no batches. Their callers take turns. While the leader answers, a renewal that waits
 *    for its turn does not time out: an etcd serves a stream's renewals one by one, however long that takes.
 * 4. A request that has failed pauses, and then begins again. After a change of leader, all begin again.
 */
export class LeaseForwarding {
  readonly #dependencies: LeaseForwardingDependencies;
  /** Every request that somebody waits for. */
  readonly #requests = new Set<Request>();
  /** The requests in `#forBatches` and `#alone`, by key. */
  readonly #unsent = new Map<Request['key'], Request>();
  readonly #forBatches = new Fifo<Request>();
  readonly #alone = new CallerQueues<Request>();
  /** Each of these requests is paused until the given time, or until its lease is gone. */
  readonly #paused = new Map<Request, number>();
  readonly #checks: BusyInterval;
  #link: LeaderLink;
  #window: RequestWindow;
  #batchesInFlight = 0;
  #hasLastBatchFailed = false;
  /** The leader has answered a single request since the last check. */
  #hasAdvanced = false;
  #cancelCollecting: (() => void) | undefined;

  constructor(dependencies: LeaseForwardingDependencies) {
    const { scope } = dependencies;
    this.#dependencies = dependencies;
    this.#link = new LeaderLink(dependencies);
    this.#window = new RequestWindow(scope, () => this.#send());
    this.#checks = new BusyInterval(scope, RETRY_MS.value, () => this.#check());
    scope.onClose(() => {
      const stopped = new EtcdError('Stopped');
      for (const { waiters } of this.#takeAll()) for (const { reject } of waiters) reject(stopped);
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
      if (this.#dependencies.scope.isClosed) throw new EtcdError('Stopped');
      const key = kind === 'renewal' ? id : `${kind} ${id}`;
      if (this.#unsent.size >= MAX_QUEUED && !this.#unsent.has(key)) {
        throw new EtcdError('RequestTooManyRequests');
      }
      const timeoutMs = deadlineMs - this.#dependencies.scope.nowMs();
      this.#enqueue({
        kind,
        id,
        key,
        waiters: [{ caller, timeoutMs, deadlineMs, resolve, reject }],
        isAlone: false,
      });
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
    for (const request of this.#takeAll()) this.#enqueue(request);
    // Send later, because Raft is still processing its current step.
    if (this.#requests.size > 0) scope.setImmediate(() => this.#send());
  }

  #takeAll(): Request[] {
    const all = [...this.#requests];
    this.#requests.clear();
    this.#unsent.clear();
    this.#forBatches.clear();
    this.#alone.clear();
    this.#paused.clear();
    return all;
  }

  #enqueue(request: Request, mustGoAlone = request.kind !== 'renewal'): void {
    request.isAlone = mustGoAlone || !this.#link.takesBatches;
    const same = this.#unsent.get(request.key);
    if (same !== undefined) {
      if (same.isAlone || !request.isAlone) {
        this.#merge(request, same);
        return;
      }
      // Send the merged request alone. In a batch, the leader would answer `askAlone` again, for as long as repeats
      // keep coming.
      this.#merge(same, request);
    }
    const [first] = request.waiters;
    if (first === undefined) {
      this.#requests.delete(request);
      return;
    }
    this.#requests.add(request);
    this.#unsent.set(request.key, request);
    if (request.isAlone) this.#alone.push(first.caller, request);
    else this.#forBatches.push(request);
  }

  #merge(from: Request, into: Request): void {
    for (const waiter of from.waiters) into.waiters.push(waiter);
    from.waiters = [];
    this.#requests.delete(from);
    if (this.#unsent.get(from.key) === from) this.#unsent.delete(from.key);
  }

  /** The next request that somebody still waits for. */
  #take(queue: Pick<Fifo<Request>, 'shift'>): Request | undefined {
    for (let request = queue.shift(); request !== undefined; request = queue.shift()) {
      if (this.#unsent.get(request.key) === request) this.#unsent.delete(request.key);
      if (request.waiters.length > 0) return request;
      this.#requests.delete(request);
    }
    return undefined;
  }

  /** Undefined if no other member is known to lead. */
  get #leaderUrls(): readonly string[] | undefined {
    const { node, cluster } = this.#dependencies;
    return node.isLeader ? undefined : cluster.member(node.leader)?.peerUrls;
  }

  #send(): void {
    const urls = this.#leaderUrls;
    if (urls === undefined) return;
    while (this.#window.hasRoom) {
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
    while (urls !== undefined && this.#forBatches.length > 0) {
      if (this.#batchesInFlight >= MAX_BATCHES_IN_FLIGHT) return;
      const batch: Request[] = [];
      while (batch.length < MAX_BATCH.value) {
        const request = this.#take(this.#forBatches);
        if (request === undefined) break;
        batch.push(request);
      }
      if (batch.length > 0) void this.#sendBatch(urls, batch);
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
    const leave = this.#window.enter();
    const outcome = await link.ask(urls, request);
    leave(outcome !== 'failed' && outcome !== 'otherUrl');
    if (link !== this.#link) return;
    if (typeof outcome !== 'string') this.#hasAdvanced = true;
    this.#settle(request, outcome);
    // After a failure, wait for the next check. Otherwise a leader that refuses connections would be dialed for every
    // queued request.
    if (outcome !== 'failed') this.#send();
  }

  #settle(request: Request, outcome: Outcome = 'failed'): void {
    const { scope } = this.#dependencies;
    if (!this.#requests.has(request)) return;
    if (outcome === 'askAlone') this.#enqueue(request, true);
    else if (outcome === 'otherUrl') this.#enqueue(request);
    else if (outcome === 'failed') this.#paused.set(request, scope.nowMs());
    // The pause ends when this member applies the revocation. That may be late, so it also has a time limit.
    else if (outcome === 'expired')
      this.#paused.set(request, scope.nowMs() + EXPIRED_WAIT_MS.value + RETRY_MS.value);
    else {
      this.#requests.delete(request);
      for (const { resolve } of request.waiters) resolve(outcome);
    }
  }

  /** Returns whether somebody still waits. */
  #check(): boolean {
    const { scope, node, lessor } = this.#dependencies;
    const nowMs = scope.nowMs();
    if (this.#hasAdvanced) this.#restartLimits(nowMs);
    if (!this.#dismissCallers(nowMs)) {
      this.#takeAll();
      return false;
    }
    if (node.isLeader && lessor.isPrimary) {
      for (const { waiters } of this.#takeAll()) {
        for (const { resolve } of waiters) resolve(undefined);
      }
      return false;
    }
    for (const [request, untilMs] of this.#paused) {
      if (untilMs > nowMs && lessor.get(request.id) !== undefined) continue;
      this.#paused.delete(request);
      this.#enqueue(request);
    }
    this.#send();
    return true;
  }

  /** Only for renewals: a call of TimeToLive would stay in the queue after its client has given up. */
  #restartLimits(nowMs: number): void {
    this.#hasAdvanced = false;
    for (const { kind, isAlone, waiters } of this.#unsent.values()) {
      if (kind !== 'renewal' || !isAlone) continue;
      for (const waiter of waiters) waiter.deadlineMs = nowMs + waiter.timeoutMs;
    }
  }

  /** Ends the wait of callers that are gone or out of time. Returns whether others remain. */
  #dismissCallers(nowMs: number): boolean {
    const isOver = ({ caller, deadlineMs }: Waiter): boolean =>
      caller.isGone || deadlineMs <= nowMs;
    const lacksLeader = !this.#dependencies.node.isLeader && this.#leaderUrls === undefined;
    // Callers share one error of each kind, because a stack trace costs more than a renewal.
    let canceled: Error | undefined;
    let late: Error | undefined;
    let isAwaited = false;
    for (const request of this.#requests) {
      if (request.waiters.some(isOver)) {
        canceled ??= new EtcdError('Canceled');
        late ??= new EtcdError(lacksLeader ? 'NoLeader' : 'Timeout');
        for (const { caller, reject } of request.waiters.filter(isOver)) {
          reject(caller.isGone ? canceled : late);
        }
        request.waiters = request.waiters.filter((waiter) => !isOver(waiter));
      }
      isAwaited ||= request.waiters.length > 0;
    }
    return isAwaited;
  }
}
