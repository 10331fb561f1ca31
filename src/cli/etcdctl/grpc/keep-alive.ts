import { backgroundClock, type Clock } from '../../../base/clock.js';
import type { Http2Client } from './http2-client.js';
import { MAX_TIMER_MS } from './timeouts.js';

export interface KeepAliveOptions {
  /** 0: the server is never probed. */
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
}

type Timers = Pick<Clock, 'setInterval' | 'setTimeout' | 'setImmediate'>;
type Probed = Pick<Http2Client, 'isClosed' | 'isBusy' | 'readCount' | 'ping' | 'close'>;

/** As in Go's client: the shortest time, and the timeout where 0 is given. */
const MIN_TIME_MS = 10_000;
const DEFAULT_TIMEOUT_MS = 20_000;

/** While calls are under way, a server that sends nothing for a while is pinged, and lost if it stays silent. */
export function keepAlive(
  client: Probed,
  options: KeepAliveOptions,
  clock: Timers = backgroundClock,
): void {
  const { keepaliveTimeMs, keepaliveTimeoutMs } = options;
  if (keepaliveTimeMs <= 0) return;
  let readCount = client.readCount;
  const probe = (): void => {
    if (client.isClosed) {
      cancel();
      return;
    }
    const isSilent = client.readCount === readCount;
    readCount = client.readCount;
    // Servers end connections that are pinged without any call.
    if (isSilent && client.isBusy) ping(client, keepaliveTimeoutMs || DEFAULT_TIMEOUT_MS, clock);
  };
  const intervalMs = Math.min(Math.max(keepaliveTimeMs, MIN_TIME_MS), MAX_TIMER_MS);
  const cancel = clock.setInterval(probe, intervalMs);
}

/**
 * Any received data counts as a sign of life: on a slow link, the ping's answer may wait behind
 * megabytes of responses.
 */
function ping(client: Probed, timeoutMs: number, clock: Timers): void {
  const before = client.readCount;
  const judge = (): void => {
    if (client.readCount === before) client.close(new Error('the server does not answer'));
  };
  // First read what arrived while this program was busy: `setImmediate` runs after the sockets are
  // polled.
  const judgeSoon = (): void => clock.setImmediate(judge);
  const cancel = clock.setTimeout(judgeSoon, Math.min(timeoutMs, MAX_TIMER_MS));
  client.ping(cancel);
}
