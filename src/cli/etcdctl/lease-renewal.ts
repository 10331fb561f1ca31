import { once } from 'node:events';
import { Lease, type LeaseKeepAliveResponse } from '../../proto/generated/etcdserverpb.js';
import { CallError, type Connection } from './connection.js';
import { MAX_TIMER_MS } from './grpc/timeouts.js';
import { WrongTransportError } from './grpc/wrong-transport.js';

const RECONNECT_PAUSE_MS = 500;
/** Leases may last for years, but timers may not. */
const MAX_RENEWAL_PAUSE_MS = 24 * 60 * 60 * 1000;

/** Called for each renewal. */
export type RenewalListener = (response: LeaseKeepAliveResponse) => void;

/**
 * Renews a lease at intervals of a third of its TTL, until it is gone, or may be because no server has answered for
 * as long as its TTL. `ttlSeconds` is how long it lasts without the first answer.
 */
export async function renew(
  connection: Connection,
  id: bigint,
  ttlSeconds: number,
  onAlive: RenewalListener,
): Promise<void> {
  const end = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const expireIn = (seconds: number): void => {
    clearTimeout(timer);
    timer = setTimeout(() => end.abort(), Math.min(seconds * 1000, MAX_TIMER_MS));
  };
  expireIn(ttlSeconds);
  const onRenewed = (response: LeaseKeepAliveResponse): void => {
    expireIn(response.ttl);
    onAlive(response);
  };
  try {
    // Connecting may never finish.
    await Promise.race([
      once(end.signal, 'abort'),
      renewUntil(end.signal, connection, id, onRenewed),
    ]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Renews a lease once. If the connection breaks meanwhile, another one is tried.
 * @throws Error if the lease is gone, or the server cannot renew it
 */
export async function renewOnce(
  connection: Connection,
  id: bigint,
): Promise<LeaseKeepAliveResponse> {
  for (;;) {
    try {
      const stream = await connection.duplexStream(Lease.methods.leaseKeepAlive, false);
      stream.write({ id });
      for await (const response of stream) {
        if (response.ttl <= 0) throw new Error('etcdserver: requested lease not found');
        return response;
      }
      throw new Error('EOF');
    } catch (error) {
      if (!(error instanceof CallError) || !error.isTransient) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_PAUSE_MS));
  }
}

/** Whatever ends the stream, another one is opened as long as the lease may still exist. */
async function renewUntil(
  end: AbortSignal,
  connection: Connection,
  id: bigint,
  onAlive: RenewalListener,
): Promise<void> {
  while (!end.aborted) {
    try {
      if (await isGoneAfterStream(end, connection, id, onAlive)) return;
    } catch (error) {
      if (!(error instanceof CallError) || error instanceof WrongTransportError) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_PAUSE_MS));
  }
}

/** Renews the lease until the stream ends; returns whether the lease is gone then. */
async function isGoneAfterStream(
  end: AbortSignal,
  connection: Connection,
  id: bigint,
  onAlive: RenewalListener,
): Promise<boolean> {
  const stream = await connection.duplexStream(Lease.methods.leaseKeepAlive, true);
  const cancel = (): void => stream.cancel();
  end.addEventListener('abort', cancel);
  try {
    // Do not renew a lease after reporting it as expired.
    if (end.aborted) return true;
    stream.write({ id });
    for await (const response of stream) {
      if (end.aborted || response.ttl <= 0) return true;
      onAlive(response);
      const pauseMs = Math.min((response.ttl * 1000) / 3, MAX_RENEWAL_PAUSE_MS);
      setTimeout(() => stream.write({ id }), pauseMs);
    }
    return false;
  } finally {
    stream.cancel();
    end.removeEventListener('abort', cancel);
  }
}
