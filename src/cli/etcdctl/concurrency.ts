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
import { renew } from './lease-renewal.js';
import type { Session } from './session.js';
import { WatchStream } from './watch-stream.js';

/** A lease that is renewed while the program runs. */
export interface LeaseSession {
  readonly lease: bigint;
  /** Resolves when the lease is gone. */
  readonly expired: Promise<void>;
}

export async function openLeaseSession(
  connection: Connection,
  ttlSeconds: number,
): Promise<LeaseSession> {
  const { id, ttl } = await connection.unary(Lease.methods.leaseGrant, { ttl: ttlSeconds });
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
  #createRevision = 0;

  constructor(connection: Connection, name: string, lease: bigint) {
    this.#connection = connection;
    this.#lease = lease;
    this.#prefix = bytesOfText(`${name}/`);
    this.key = bytesOfText(`${name}/${lease.toString(16)}`);
  }

  /**
   * Resolves when the key is the first in the queue, to the revision at that moment.
   * @throws CommandError if `signal` is aborted first; the key is deleted then
   */
  async win(value: string, signal: AbortSignal): Promise<number> {
    const { key } = this;
    const create = { target: Compare_CompareTarget.CREATE, createRevision: 0 };
    const answer = await this.#connection.unary(KV.methods.txn, {
      compare: [{ key, result: Compare_CompareResult.EQUAL, ...create }],
      success: [{ requestPut: { key, value: bytesOfText(value), lease: this.#lease } }],
      failure: [{ requestRange: { key } }],
    });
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
      await this.leave();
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
      const { kvs, header } = await this.#connection.unary(KV.methods.range, {
        ...oldestKey(this.#prefix),
        sortOrder: RangeRequest_SortOrder.DESCEND,
        maxCreateRevision: this.#createRevision,
        limit: 2,
      });
      if (signal.aborted) throw canceled();
      const revision = header?.revision ?? 0;
      const [own, before] = kvs;
      if (own?.createRevision !== this.#createRevision) {
        throw new CommandError(EXIT.error, 'session expired');
      }
      if (before === undefined) return revision;
      await waitForDeletion(this.#connection, before.key, revision, signal);
    }
  }
}

/** @throws CommandError if `signal` is aborted first */
function waitForDeletion(
  connection: Connection,
  key: Buffer,
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  const stream = new WatchStream(connection);
  const deleted = new Promise<void>((resolve, reject) => {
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
  return Promise.race([deleted, aborted]).finally(() => stream.close());
}
