import { type Clock, sleep } from '../../base/clock.js';
import { EtcdError, type EtcdErrorName, GrpcCode } from '../../base/errors.js';
import { KV, type RangeRequest, type RangeResponse } from '../../proto/generated/etcdserverpb.js';
import { Inspect } from '../../proto/generated/kvorumpb.js';
import type { KeyValue } from '../../proto/generated/mvccpb.js';
import type { Init } from '../../proto/wire.js';
import { CallError, type Connection, type Method } from '../etcdctl/connection.js';
import { isUnknownMethod } from '../etcdctl/inspect-queries.js';
import type { KeyRange } from '../etcdctl/ranges.js';
import { keyAfter, type State } from './state.js';

/** Longer than an election or the restart of a member. */
const PATIENCE_MS = 30_000;
const RETRY_PAUSE_MS = 200;
/** Pages begin with one key, and double while they stay below these. */
const PAGE_BYTES = 4 * 1024 * 1024;
const MAX_PAGE_KEYS = 4096;

export const isRefusal = (error: unknown, name: EtcdErrorName): boolean =>
  error instanceof CallError && error.details === new EtcdError(name).message;

const mayPass = (error: unknown): boolean =>
  error instanceof CallError &&
  (error.isTransient ||
    error.code === GrpcCode.deadlineExceeded ||
    isRefusal(error, 'RequestTooManyRequests'));

/** A running kvorum or etcd. Long work outlasts its elections and its limits of rate. */
export class Cluster {
  readonly connection: Pick<Connection, 'unary' | 'serverStream'>;
  readonly clock: Clock;
  readonly #timeoutMs: number;
  /** A cluster that has never answered is not waited for. */
  #hasAnswered = false;
  #answeredMs = 0;

  constructor(connection: Cluster['connection'], timeoutMs: number, clock: Clock) {
    this.connection = connection;
    this.#timeoutMs = timeoutMs;
    this.clock = clock;
  }

  /** The request must do no harm when it is carried out twice. @throws CallError */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
  ): Promise<Response> {
    const startMs = this.clock.nowMs();
    for (;;) {
      try {
        const response = await this.connection.unary(method, request, this.#timeoutMs);
        this.#hasAnswered = true;
        this.#answeredMs = this.clock.nowMs();
        return response;
      } catch (error) {
        const silentMs = this.clock.nowMs() - Math.max(startMs, this.#answeredMs);
        if (!this.#hasAnswered || !mayPass(error) || silentMs > PATIENCE_MS) throw error;
        await sleep(this.clock, RETRY_PAUSE_MS);
      }
    }
  }

  /** Its id as a backup names it, and its newest revision. The user must be allowed to read `key`. */
  async head(key: Buffer): Promise<{ readonly id: string; readonly revision: number }> {
    const { header } = await this.call(KV.methods.range, { key, countOnly: true });
    return { id: (header?.clusterId ?? 0n).toString(16), revision: header?.revision ?? 0 };
  }
}

/** A revision in the history of a cluster. Reads fail once it is compacted. */
export class HistoryState implements State {
  readonly cluster: Cluster;
  readonly revision: number;
  readonly #serializable: boolean;

  constructor(cluster: Cluster, revision: number, serializable = false) {
    this.#serializable = serializable;
    this.cluster = cluster;
    this.revision = revision;
  }

  range(request: Init<RangeRequest>): Promise<RangeResponse> {
    const { revision } = this;
    return this.cluster.call(KV.methods.range, {
      ...request,
      revision,
      serializable: this.#serializable,
    });
  }

  async probe(range: KeyRange): ReturnType<State['probe']> {
    const { kvs, count } = await this.range({ ...range, limit: 1, keysOnly: true });
    return { first: kvs[0]?.key, count };
  }

  async *read(range: KeyRange, keysOnly: boolean): AsyncGenerator<readonly KeyValue[]> {
    let { key } = range;
    // Only RangeStream limits the bytes of a part. Pages are used instead if the stream breaks, or
    // etcd lacks it.
    if (!keysOnly) {
      try {
        const request = { ...range, revision: this.revision };
        for await (const part of this.cluster.connection.serverStream(
          KV.methods.rangeStream,
          request,
        )) {
          const kvs = part.rangeResponse?.kvs ?? [];
          const last = kvs.at(-1);
          if (last !== undefined) key = keyAfter(last.key);
          yield kvs;
        }
        return;
      } catch (error) {
        if (!(error instanceof CallError)) throw error;
      }
    }
    for (let limit = 1; !key.equals(range.rangeEnd) || key === range.key;) {
      const { kvs, more } = await this.range({ ...range, key, keysOnly, limit });
      yield kvs;
      const last = kvs.at(-1);
      if (!more || last === undefined) return;
      key = keyAfter(last.key);
      const sizeBytes = kvs.reduce((sum, pair) => sum + pair.key.length + pair.value.length, 0);
      limit = Math.min(2 * limit, Math.ceil((PAGE_BYTES * limit) / sizeBytes), MAX_PAGE_KEYS);
    }
  }
}

/**
 * The revision of a cluster that a plan is made for. Once it is compacted, the newest one is read instead: a key
 * that was written since still shows that by its `modRevision`.
 */
export class PresentState extends HistoryState {
  /** {@link wasDeletedAfter} has said no without knowing. */
  mayMissDeletions = false;
  #isCompacted = false;
  #hasHistory = true;

  override async range(request: Init<RangeRequest>): Promise<RangeResponse> {
    try {
      if (!this.#isCompacted) return await super.range(request);
    } catch (error) {
      if (!isRefusal(error, 'Compacted')) throw error;
      this.#isCompacted = true;
    }
    return this.cluster.call(KV.methods.range, request);
  }

  /** Undefined if the key did not exist, or the revision is compacted. */
  async valueAt(key: Buffer, revision: number): Promise<Buffer | undefined> {
    try {
      return (await this.cluster.call(KV.methods.range, { key, revision })).kvs[0]?.value;
    } catch (error) {
      if (!isRefusal(error, 'Compacted')) throw error;
      return undefined;
    }
  }

  /**
   * For a key that does not exist. A compaction removes the evidence, and etcd shows only whether the key
   * existed at that revision.
   */
  async wasDeletedAfter(key: Buffer, revision: number): Promise<boolean> {
    if (revision >= this.revision) return false;
    try {
      if (this.#hasHistory) {
        // The member that answers may be another one, so the read must be linearizable.
        const request = { key, limit: 1, keysOnly: true };
        const { versions, compactRevision } = await this.cluster.call(
          Inspect.methods.history,
          request,
        );
        this.mayMissDeletions ||= versions.length === 0 && compactRevision > revision;
        return (versions[0]?.revision ?? 0) > revision;
      }
      const { count } = await this.cluster.call(KV.methods.range, {
        key,
        revision,
        countOnly: true,
      });
      this.mayMissDeletions ||= count === 0;
      return count === 1;
    } catch (error) {
      if (isRefusal(error, 'Compacted')) {
        this.mayMissDeletions = true;
        return false;
      }
      if (!isUnknownMethod(error)) throw error;
      this.#hasHistory = false;
      return this.wasDeletedAfter(key, revision);
    }
  }
}
