/** TCP with the defaults of Go's package `net`. Every socket that is opened or accepted gets them from here. */

import type { LookupAddress } from 'node:dns';
import { setMaxListeners } from 'node:events';
import { connect, isIP, type LookupFunction, Socket } from 'node:net';
import { unlessAborted } from '../abort.js';
import { type Clock, systemClock } from '../clock.js';
import { systemNames } from '../system-names.js';

/** Whether the runtime also takes the interval and the number of probes, as Node.js 26.10 does. */
export const CAN_SPACE_PROBES = Socket.prototype.setKeepAlive.length >= 4;
/**
 * How long a connection is silent before the first keepalive probe; in etcd 30 s. Another runtime closes a connection
 * after only 10 s of unanswered probes. It therefore waits 3 minutes, so that a short outage hits few connections. A
 * longer wait would let some load balancers forget them.
 */
export const PROBE_AFTER_MS = CAN_SPACE_PROBES ? 30_000 : 180_000;
/** A connection survives an outage of four minutes. */
const PROBE_INTERVAL_MS = 30_000;
const PROBE_COUNT = 9;

/** Lets the system find out if the other machine vanishes, which closes no connection. */
export function probeWhenIdle(socket: Socket): void {
  const setKeepAlive: (isOn: boolean, ...timing: number[]) => void = socket.setKeepAlive;
  setKeepAlive.call(socket, true, PROBE_AFTER_MS, PROBE_INTERVAL_MS, PROBE_COUNT);
}

/** All addresses of a name in a family; 0 for both. */
export type Resolve = (name: string, family: number) => Promise<readonly LookupAddress[]>;

/** Node's sockets would ask with AI_ADDRCONFIG, which hides even 127.0.0.1 if the network has only IPv6. */
export const resolveAll: Resolve = async (name, family) =>
  (await systemNames.lookup(name, family)).map((address) => ({ address, family: isIP(address) }));

/** The same for the option `lookup`, where a socket is not opened by {@link dial}. */
export const lookupAll: LookupFunction = (name, { family, all }, callback) => {
  resolveAll(name, typeof family === 'number' ? family : 0).then(
    (found) =>
      all ? callback(null, [...found]) : callback(null, found[0]?.address ?? '', found[0]?.family),
    (error: NodeJS.ErrnoException) => callback(error, ''),
  );
};

export interface TcpTarget {
  readonly host: string;
  readonly port: number;
  /** The source address. Only addresses of its family are tried. */
  readonly localAddress?: string | undefined;
  readonly allowHalfOpen?: boolean;
}

export interface DialDependencies {
  /** Ends the attempt with its reason. It has no effect on a socket that has been returned. */
  readonly signal: AbortSignal;
  readonly resolve?: Resolve;
  readonly clock?: Pick<Clock, 'setTimeout'>;
}

/** How long an address is tried alone, as in Go. */
const HEAD_START_MS = 300;

/**
 * Connects to the first address of a host that answers. Node would give up each address but the last after a quarter or
 * half of a second, and so never reach a distant server whose other address is dead.
 * @throws the error of the first address
 */
export async function dial(
  target: TcpTarget,
  dependencies: DialDependencies,
  open = connectTo,
): Promise<Socket> {
  const { host, localAddress = '' } = target;
  const { signal, resolve = resolveAll } = dependencies;
  if (isIP(host) !== 0) return open(target, signal);
  const found = await unlessAborted(resolve(host || 'localhost', isIP(localAddress)), signal);
  const attempts = familiesInTurn(found).map(
    ({ address }): Attempt =>
      (ending) =>
        open({ ...target, host: address }, ending),
  );
  return firstConnected(attempts, HEAD_START_MS, dependencies);
}

/** Begins the lookup of {@link dial}, and waits for it up to `patienceMs`. Returns a resolver with that lookup's result. */
export async function lookUpAhead(
  { host, localAddress = '' }: TcpTarget,
  patienceMs: number,
  { signal, resolve = resolveAll, clock = systemClock }: DialDependencies,
): Promise<Resolve> {
  if (isIP(host) !== 0) return resolve;
  const lookup = resolve(host || 'localhost', isIP(localAddress));
  const { promise: waited, resolve: goOn } = Promise.withResolvers<unknown>();
  const cancel = clock.setTimeout(() => goOn(undefined), patienceMs);
  lookup.then(goOn, goOn);
  await unlessAborted(waited, signal).finally(cancel);
  return () => lookup;
}

/** One way to a server. It must reject when the signal is aborted. */
export type Attempt = (signal: AbortSignal) => Promise<Socket>;

/**
 * Starts each attempt when the one before has failed or has had its head start. All go on until one succeeds.
 * @throws the error of the first attempt
 */
export function firstConnected(
  attempts: readonly Attempt[],
  headStartMs: number,
  { signal, clock = systemClock }: DialDependencies,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const ending = new AbortController();
    const errors: unknown[] = [];
    let started = 0;
    let failed = 0;
    let cancelTimer = (): void => {};
    const finish = (): void => {
      cancelTimer();
      signal.removeEventListener('abort', giveUp);
      ending.abort(signal.reason ?? SUPERSEDED);
    };
    const giveUp = (): void => {
      finish();
      reject(signal.reason ?? errors[0]);
    };
    const win = (socket: Socket): void => {
      if (ending.signal.aborted) socket.destroy();
      finish();
      resolve(socket);
    };
    const startNext = (): void => {
      cancelTimer();
      const attempt = attempts[started];
      if (attempt === undefined || ending.signal.aborted) return;
      const index = started++;
      if (started < attempts.length) cancelTimer = clock.setTimeout(startNext, headStartMs);
      attempt(ending.signal).then(win, (error: unknown) => {
        errors[index] = error;
        if (++failed === attempts.length) giveUp();
        else startNext();
      });
    };
    // Each attempt listens, and Node warns of more than ten listeners.
    setMaxListeners(0, ending.signal);
    signal.addEventListener('abort', giveUp);
    if (signal.aborted) giveUp();
    else startNext();
  });
}

const SUPERSEDED = new Error('another attempt has connected');

function familiesInTurn(addresses: readonly LookupAddress[]): LookupAddress[] {
  const preferred = addresses.filter(({ family }) => family === addresses[0]?.family);
  const others = addresses.filter(({ family }) => family !== addresses[0]?.family);
  return addresses.flatMap((_, at) => [preferred[at] ?? [], others[at] ?? []].flat());
}

async function connectTo(target: TcpTarget, signal: AbortSignal): Promise<Socket> {
  signal.throwIfAborted();
  const { host, port, localAddress, allowHalfOpen = false } = target;
  const source = localAddress === undefined ? {} : { localAddress };
  const socket = connect({ host, port, allowHalfOpen, noDelay: true, ...source });
  try {
    // The listener for errors stays, for the time until the caller has its own.
    const connected = new Promise((resolve, reject) => {
      socket.once('connect', resolve).on('error', reject);
    });
    await unlessAborted(connected, signal);
  } catch (error) {
    socket.destroy();
    throw error;
  }
  // Probes that give up after 10 s would do more harm than good: all callers have timeouts or pings.
  if (CAN_SPACE_PROBES) probeWhenIdle(socket);
  return socket;
}

/** Runs an attempt with a time limit, and with `outer` as a further reason to end it. */
export async function within(
  timeoutMs: number,
  attempt: Attempt,
  { signal: outer, clock = systemClock }: Partial<DialDependencies> = {},
): Promise<Socket> {
  outer?.throwIfAborted();
  const ending = new AbortController();
  const abort = (): void => ending.abort(outer?.reason);
  const cancel = clock.setTimeout(() => ending.abort(new DialTimeoutError()), timeoutMs);
  outer?.addEventListener('abort', abort);
  try {
    return await attempt(ending.signal);
  } finally {
    cancel();
    outer?.removeEventListener('abort', abort);
  }
}

class DialTimeoutError extends Error {
  readonly code = 'ETIMEDOUT';

  constructor() {
    super('i/o timeout');
  }
}
