/** Number of tolerated pings that come too early. After one more, the client is disconnected. */
export const MAX_STRIKES = 2;
/** Minimum interval for clients without calls, which have no reason to ping more often. */
const IDLE_MIN_TIME_MS = 2 * 60 * 60 * 1000;

/**
 * Detects clients that ping too often, by the rules of Go's gRPC server with etcd's settings (no pings
 * without streams). A ping that comes too soon after the last one is a strike. Sending headers or data to the
 * client clears all strikes.
 */
export class PingPolicy {
  readonly #minTimeMs: number;
  #lastPingAtMs = Number.NEGATIVE_INFINITY;
  #strikes = 0;

  constructor(options: { readonly minTimeMs: number }) {
    this.#minTimeMs = options.minTimeMs;
  }

  /** Records a ping; returns false if the client must be disconnected. */
  allow(nowMs: number, hasStreams: boolean, hasSentSinceLastPing: boolean): boolean {
    const sinceLastMs = nowMs - this.#lastPingAtMs;
    this.#lastPingAtMs = nowMs;
    if (hasSentSinceLastPing) {
      this.#strikes = 0;
      return true;
    }
    const minTimeMs = hasStreams ? this.#minTimeMs : IDLE_MIN_TIME_MS;
    if (sinceLastMs < minTimeMs) this.#strikes += 1;
    return this.#strikes <= MAX_STRIKES;
  }
}
