/**
 * The common part of locks and elections: every candidate writes its own key below the name, attached to a
 * lease; the key that was created first wins.
 */

import { bytesOfText, textOfBytes } from '../../base/byte-text.js';
import { prefixEnd } from '../../base/prefix-end.js';
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  KV,
  Lease,
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type WatchResponse,
} from '../../proto/generated/etcdserverpb.js';
import { Event_EventType } from '../../proto/generated/mvccpb.js';
import type { Init } from '../../proto/wire.js';
import { CommandError, EXIT } from '../framework/exit.js';
import type { Connection } from './connection.js';
import { MAX_TIMER_MS } from './grpc/timeouts.js';
import { renew } from './lease-renewal.js';
import type { Session } from './session.js';
import { WatchStream } from './watch-stream.js';

/** A lease that is renewed while the program runs. */
export interface LeaseSession {
  readonly lease: bigint;
  /** Resolves when the lease is gone. */
  readonly expired: Promise<void>;
}

/** How long a contender waits for its turn, from now on. */
export class WaitLimit {
  static readonly NONE = new WaitLimit(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY);

  /** How long a call may take after the limit. */
  readonly graceMs: number;
  readonly #endMs: number;

  constructor(waitMs: number, graceMs: number) {
    this.#endMs = performance.now() + waitMs;
    this.graceMs = graceMs;
  }

  get leftMs(): number {
    return Math.max(this.#endMs - performance.now(), 0);
  }

  /** A call may outlast the limit, because even a limit of 0 tries once. */
  get callTimeoutMs(): number {
    return this.leftMs + this.graceMs;
  }
}

/** Another contender was still ahead when the {@link WaitLimit} ended. */
export class NotFirstError extends Error {
  override readonly name = 'NotFirstError';
}

export async function openLeaseSession(
  connection: Connection,
  ttlSeconds: number,
  timeoutMs?: number,
): Promise<LeaseSession> {
  const { id, ttl } = await connection.unary(
    Lease.methods.leaseGrant,
    { ttl: ttlSeconds },
    timeoutMs,
  );
  const expired = renew(connection, id, ttl, () => {}).catch(() => {});
  return { lease: id, expired };
}

const canceled = (): CommandError => new CommandError(EXIT.error, 'context canceled');

/**
 * A signal that is aborted when the user interrupts the command. Until this is called, an interrupt ends the program:
 * nothing has to be cleaned up yet, and there may be no server.
 */
export function interruption(session: Session): AbortSignal {
  const controller = new AbortController();
  session.terminal.onInterrupt(() => controller.abort());
  return controller.signal;
}

/** Resolves when `signal` is aborted. */
export function whenAborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    signal.addEventListener('abort', () => resolve(), { once: true });
  });
}

/** The key under `prefix` that was created first. */
export function oldestKey(prefix: Buffer): Init<RangeRequest> {
  return {
    key: prefix,
    rangeEnd: prefixEnd(prefix),
    limit: 1,
    sortOrder: RangeRequest_SortOrder.ASCEND,
    sortTarget: RangeRequest_SortTarget.CREATE,
  };
}

/** A candidate's key in the queue for a lock or an election. */
export class Contender {
  readonly key: Buffer;
  readonly #prefix: Buffer;
  readonly #connection: Connection;
  readonly #lease: bigint;
  readonly #limit: WaitLimit;
  #createRevision = 0;

  constructor(connection: Connection, name: string, lease: bigint, limit = WaitLimit.NONE) {
    this.#limit = limit;
    this.#connection = connection;
    this.#lease = lease;
    this.#prefix = bytesOfText(`${name}/`);
    this.key = bytesOfText(`${name}/${lease.toString(16)}`);
  }

  /**
   * Resolves when the key is the first in the queue, to the revision at that moment.
   * @throws CommandError if `signal` is aborted first; the key is deleted then
   * @throws NotFirstError. With a limit, the caller revokes the lease after any error, which deletes the key
   */
  async win(value: string, signal: AbortSignal): Promise<number> {
    const { key } = this;
    const create = { target: Compare_CompareTarget.CREATE, createRevision: 0 };
    const answer = await this.#connection.unary(
      KV.methods.txn,
      {
        compare: [{ key, result: Compare_CompareResult.EQUAL, ...create }],
        success: [{ requestPut: { key, value: bytesOfText(value), lease: this.#lease } }],
        failure: [{ requestRange: { key } }],
      },
      this.#limit.callTimeoutMs,
    );
    const existing = answer.responses[0]?.responseRange?.kvs[0];
    this.#createRevision = existing?.createRevision ?? answer.header?.revision ?? 0;
    if (existing !== undefined && textOfBytes(existing.value) !== value) {
      await this.#connection.unary(KV.methods.put, {
        key,
        value: bytesOfText(value),
        lease: this.#lease,
      });
    }
    try {
      return await this.#waitForTurn(signal);
    } catch (error) {
      if (this.#limit === WaitLimit.NONE) await this.leave();
      throw error;
    }
  }

  /** Deletes the key. */
  async leave(): Promise<void> {
    await this.#connection.unary(KV.methods.deleteRange, { key: this.key });
  }

  /**
   * Waits until the key right before this one is deleted, and repeats that until there is none.
   * @throws CommandError if `signal` is aborted, or if this key is gone: the lease may end during a long wait, and then
   * others follow
   */
  async #waitForTurn(signal: AbortSignal): Promise<number> {
    for (;;) {
      // Both keys in one answer, so that nothing can happen in between.
      const { kvs, header } = await this.#connection.unary(
        KV.methods.range,
        {
          ...oldestKey(this.#prefix),
          sortOrder: RangeRequest_SortOrder.DESCEND,
          maxCreateRevision: this.#createRevision,
          limit: 2,
        },
        this.#limit.callTimeoutMs,
      );
      if (signal.aborted) throw canceled();
      const revision = header?.revision ?? 0;
      const [own, before] = kvs;
      if (own?.createRevision !== this.#createRevision) {
        throw new CommandError(EXIT.error, 'session expired');
      }
      if (before === undefined) return revision;
      const { leftMs } = this.#limit;
      if (leftMs === 0) throw new NotFirstError();
      await waitForDeletion(this.#connection, before.key, revision, signal, leftMs);
    }
  }
}

/**
 * Also resolves after `timeoutMs`.
 * @throws CommandError if `signal` is aborted first
 */
function waitForDeletion(
  connection: Connection,
  key: Buffer,
  revision: number,
  signal: AbortSignal,
  timeoutMs: number,
): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const stream = new WatchStream(connection);
  const deleted = new Promise<void>((resolve, reject) => {
    if (Number.isFinite(timeoutMs))
      timer = setTimeout(resolve, Math.min(Math.ceil(timeoutMs), MAX_TIMER_MS));
    const listener = {
      async onResponse({
        events,
        compactRevision,
      }: Pick<WatchResponse, 'events' | 'compactRevision'>) {
        // After a long wait and a new connection, the first revision may be compacted. The caller looks again then.
        if (compactRevision > 0 || events.some(({ type }) => type === Event_EventType.DELETE))
          resolve();
      },
    };
    const fail = (reason: string): void =>
      reject(new CommandError(EXIT.error, reason || 'lost watcher waiting for delete'));
    stream.watch({ key, startRevision: revision }, listener).then(fail, reject);
  });
  const aborted = whenAborted(signal).then(() => {
    throw canceled();
  });
  return Promise.race([deleted, aborted]).finally(() => {
    clearTimeout(timer);
    stream.close();
  });
}
