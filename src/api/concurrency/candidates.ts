import { EtcdError } from '../../base/errors.js';
import type { MvccStore, WatchSink, WatchStream } from '../../mvcc/index.js';
import { KeyValue } from '../../proto/generated/mvccpb.js';
import { type KvorumServer, LEAVING_MS } from '../../server/index.js';
import type { Limits } from '../limits/limits.js';
import {
  CallerRequests,
  type ExpectedKey,
  innerError,
  withInnerErrors,
} from './caller-requests.js';
import type { Caller } from './cancellable-call.js';
import { Line } from './line.js';

export interface CandidateRequest {
  readonly name: Buffer;
  /** 0n: create a lease. */
  readonly lease: bigint;
  readonly value: Buffer;
}

/** A candidate's key in the line. */
export interface Candidate extends ExpectedKey {
  readonly lease: bigint;
  /** The store's revision at which the key was written or found. */
  readonly revision: number;
  /** The existing key and value; undefined if the key is new. */
  readonly known: KeyValue | undefined;
  /** The line has no other key. */
  readonly isAlone: boolean;
}

/** A candidate that has reached the head of the queue. */
export interface Winner {
  readonly candidate: Candidate;
  /** The store's revision at which this was observed. */
  readonly revision: number;
}

/** Calls on this member that wait with the same key. Calls with the same lease share one key. */
interface SharedKey {
  calls: number;
  /**
   * The last of these calls may delete the key when it gives up: this member created it, and no client relies
   * on it.
   */
  isOwnKey: boolean;
  takeBack?: () => Promise<void>;
  /** Resolves when the last call has ended, and its deletion of the key too. */
  readonly released: PromiseWithResolvers<void>;
}

/** One waiting call. */
interface WaitingCall {
  readonly caller: Caller;
  readonly requests: CallerRequests;
  readonly line: Line;
  readonly shared: SharedKey;
}

class CallerGoneError extends Error {}

/**
 * A member that leaves answers a call after the deletion of its key, because the client may try again elsewhere with the
 * same lease, and would hold a lock whose key is about to be deleted. One that is out of service waits only this long,
 * because it then hangs up. One that stops waits for as long as it has a leader.
 */
const TAKE_BACK_WAIT_MS = LEAVING_MS / 2;

/**
 * Candidates for a lock or for leadership, with etcd's algorithm: each candidate has a key below the name,
 * and the key that was created first wins. A waiting candidate watches only the key right before its own.
 */
export class Candidates {
  readonly #server: KvorumServer;
  readonly #deletions: KeyDeletions;
  readonly #keys = new Map<string, SharedKey>();
  readonly #limits: Limits;
  /** For each call that waits for its turn, the function that ends the wait. */
  readonly #waits = new Set<(error: Error) => void>();
  #callCount = 0;
  #takeBackCount = 0;
  #isStopping = false;

  constructor(server: KvorumServer, limits: Limits) {
    this.#limits = limits;
    this.#server = server;
    this.#deletions = new KeyDeletions(server.store);
    server.raft.service.onChange(() => this.#endWaitsIfLeaving());
  }

  /** The member is about to stop: calls that have to wait for their turn fail from now on, and their keys are deleted. */
  stop(): void {
    this.#isStopping = true;
    this.#endWaitsIfLeaving();
  }

  /** Whether a member that leaves still has calls to answer, or keys to delete and a leader that could do it. */
  get hasPendingCalls(): boolean {
    if (!this.#isLeaving) return false;
    return this.#callCount > 0 || (this.#takeBackCount > 0 && this.#server.hasRecentLeader);
  }

  get #isLeaving(): boolean {
    return this.#isStopping || this.#server.raft.service.isOut;
  }

  #endWaitsIfLeaving(): void {
    if (!this.#isLeaving) return;
    const { service } = this.#server.raft;
    const error = new EtcdError('Stopped', this.#isStopping ? undefined : service.reason);
    for (const end of this.#waits) end(error);
  }

  /**
   * Resolves when it is the candidate's turn. `entered` is called before the wait starts. If the caller gives
   * up or the member leaves, its key is deleted, so that other candidates do not wait for it.
   */
  async compete(
    request: CandidateRequest,
    caller: Caller,
    entered?: (candidate: Candidate, requests: CallerRequests) => Promise<void>,
  ): Promise<Winner> {
    const { waitingCalls, leases } = this.#limits;
    const sizeBytes = request.name.length + request.value.length;
    const end = withInnerErrors(() => waitingCalls.take(caller.client?.address ?? '', sizeBytes));
    this.#callCount++;
    try {
      const requests = new CallerRequests(this.#server, caller, {
        get isOver() {
          return caller.isGone;
        },
      });
      const lease = await requests.leaseOrNew(request.lease, leases);
      const line = new Line(this.#server.store, request.name);
      return await this.#sharing(line.keyOf(lease), async (shared) => {
        const waitingCall = { caller, requests, line, shared };
        const candidate = await enter(waitingCall, { ...request, lease });
        shared.takeBack = () => {
          const deletion = requests.takeBack(candidate);
          if (!this.#isLeaving || !this.#server.raft.peers.areAllKvorum) return deletion;
          // The answer waits for this, so it must end also if the leader has just died.
          return Promise.any([deletion, requests.takeBackUnlessFirst(candidate, line)]);
        };
        await entered?.(candidate, requests);
        const revision = await this.#awaitTurn(candidate, waitingCall);
        if (caller.isGone) throw new CallerGoneError();
        shared.isOwnKey = false;
        return { candidate, revision };
      });
    } finally {
      this.#callCount--;
      end();
    }
  }

  async #sharing<Result>(
    key: string,
    act: (shared: SharedKey) => Promise<Result>,
  ): Promise<Result> {
    const shared: SharedKey = this.#keys.get(key) ?? {
      calls: 0,
      isOwnKey: false,
      released: Promise.withResolvers(),
    };
    this.#keys.set(key, shared);
    shared.calls++;
    try {
      return await act(shared);
    } finally {
      shared.calls--;
      if (shared.calls === 0) {
        this.#keys.delete(key);
        shared.released.resolve(shared.isOwnKey ? this.#takeBack(shared) : undefined);
      }
      if (shared.isOwnKey && this.#isLeaving) await this.#awaitDeletion(shared.released.promise);
    }
  }

  async #takeBack(shared: SharedKey): Promise<void> {
    this.#takeBackCount++;
    // If the deletion fails, the key disappears when its lease expires.
    await shared.takeBack?.().catch(() => {});
    this.#takeBackCount--;
  }

  async #awaitDeletion(deletion: Promise<void>): Promise<void> {
    const { promise: givenUp, resolve } = Promise.withResolvers<void>();
    const cancel = this.#server.scope.setInterval(() => {
      if (!this.#isStopping || !this.#server.hasRecentLeader) resolve();
    }, TAKE_BACK_WAIT_MS);
    await Promise.race([deletion, givenUp]);
    cancel();
  }

  /** Resolves to the revision at which no other key is before the candidate's. */
  async #awaitTurn(candidate: Candidate, waitingCall: WaitingCall): Promise<number> {
    if (candidate.isAlone) return candidate.revision;
    const { line, requests, shared, caller } = waitingCall;
    const { store } = this.#server;
    // Read the queue as it was when the candidate entered, or at the oldest revision that is not
    // compacted.
    let revision = Math.max(candidate.revision, store.compactedRevision);
    let before = await line.before(candidate, revision);
    if (before === undefined) return revision;
    shared.isOwnKey = true;
    while (before !== undefined) {
      await this.#deletionOf(before.key, revision, caller);
      revision = store.revision;
      before = await line.before(candidate, revision);
    }
    // The candidate's own key may be deleted by now, perhaps only on other members if this one lags.
    await requests.upToDate();
    requests.checkReader(line);
    const key = store.keyState(candidate.key.toString('latin1'));
    if (key?.createRevision === candidate.createRevision) return store.revision;
    shared.isOwnKey = false;
    throw innerError(new Error('mutex: session is expired'));
  }

  /** Resolves when the key is deleted after `revision`; rejects when the caller is gone or the member leaves. */
  async #deletionOf(key: string, revision: number, caller: Caller): Promise<void> {
    if (caller.isGone) throw new CallerGoneError();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const stop = this.#deletions.watch(key, revision, resolve);
    caller.whenGone = () => reject(new CallerGoneError());
    this.#waits.add(reject);
    this.#endWaitsIfLeaving();
    try {
      await promise;
    } finally {
      this.#waits.delete(reject);
      caller.whenGone = undefined;
      stop();
    }
  }
}

/** Writes the candidate's key, unless the lease already has a key in the queue. */
async function enter(
  { requests, line, shared }: WaitingCall,
  { lease, value }: CandidateRequest,
): Promise<Candidate> {
  const key = Buffer.from(line.keyOf(lease), 'latin1');
  // The range over the whole queue also makes the transaction fail if the caller may not read it.
  const count = { requestRange: { ...line.request, countOnly: true } };
  const { revision, responses } = await requests.txn(
    { key, createRevision: 0 },
    [{ requestPut: { key, value, lease } }, count],
    [{ requestRange: { key } }, count],
  );
  const [own, all] = responses;
  const [record] = own?.kind === 'range' ? own.records : [];
  const known = record === undefined ? undefined : KeyValue.decode(record);
  if (known === undefined) shared.isOwnKey = true;
  const createRevision = known?.createRevision ?? revision;
  const isAlone = all?.kind === 'range' && all.count === 1;
  return { key, createRevision, lease, revision, known, isAlone };
}

/**
 * Reports the deletion of keys. All waiting calls share one stream of the watch hub, so each of them costs
 * only one watcher.
 */
class KeyDeletions implements WatchSink {
  readonly #store: Pick<MvccStore, 'openWatchStream'>;
  readonly #waiting = new Map<bigint, () => void>();
  #stream: WatchStream | undefined;

  constructor(store: Pick<MvccStore, 'openWatchStream'>) {
    this.#store = store;
  }

  /**
   * Calls `notify` once if the key is deleted after `revision`, in the step in which the deletion is applied.
   * Also calls it if that revision is compacted and a deletion may have been missed, so the caller must check
   * again. Returns a function that cancels the wait.
   */
  watch(key: string, revision: number, notify: () => void): () => void {
    this.#stream ??= this.#store.openWatchStream(this);
    const stream = this.#stream;
    const { watchId } = stream.create({
      id: 0n,
      start: key,
      end: '',
      startRevision: revision + 1,
      noPut: true,
      noDelete: false,
      prevKv: false,
      progressNotify: false,
      fragment: false,
    });
    this.#waiting.set(watchId, notify);
    return () => {
      this.#waiting.delete(watchId);
      stream.cancel(watchId);
    };
  }

  events(watchId: bigint): boolean {
    this.#notify(watchId);
    return true;
  }

  progress(): void {}

  compacted(watchId: bigint): void {
    this.#notify(watchId);
  }

  failed(watchId: bigint): void {
    this.#notify(watchId);
  }

  #notify(watchId: bigint): void {
    const notify = this.#waiting.get(watchId);
    this.#waiting.delete(watchId);
    notify?.();
  }
}
