import { errorText } from '../base/errors.js';
import { formatDuration } from '../base/go/duration.js';
import { formatNodeId, type NodeId } from '../raft/index.js';
import type { PeerContext } from './context.js';
import { PeerRequestError } from './errors.js';
import type { UrlPicker } from './peer-url.js';
import type { Answer, RequestScope } from './request-scope.js';

/** A larger difference between two clocks causes a warning. */
const MAX_CLOCK_DIFFERENCE_MS = 1000;
/** The weight of a new measurement in the smoothed round-trip time. */
const SMOOTHING = 0.125;
/**
 * Members of every version probe at the same interval. So after this many intervals without a probe, one has been
 * lost.
 */
const MISSING_AFTER_INTERVALS = 1.5;

/** How far another member's clock is ahead of this one's. It was read at some moment of a round trip. */
export interface ClockOffset {
  readonly minMs: number;
  readonly maxMs: number;
}

export interface ProberDependencies {
  /** Is called when {@link Prober.isOneWay} changes. */
  readonly listener: { chooseStreams(): void };
  readonly context: PeerContext;
  readonly picker: UrlPicker;
  readonly scope: RequestScope;
}

/**
 * Periodically checks whether one member is reachable, and measures its round-trip time and clock difference.
 */
export class Prober {
  readonly #peerId: NodeId;
  readonly #context: PeerContext;
  readonly #picker: UrlPicker;
  readonly #scope: RequestScope;
  readonly #listener: ProberDependencies['listener'];
  #reachedMs = Number.NEGATIVE_INFINITY;
  #isOneWay = false;
  #roundTripMs: number | undefined;
  #clockOffset: ClockOffset | undefined;

  constructor(peerId: NodeId, dependencies: ProberDependencies) {
    this.#peerId = peerId;
    this.#context = dependencies.context;
    this.#picker = dependencies.picker;
    this.#scope = dependencies.scope;
    this.#listener = dependencies.listener;
  }

  /**
   * Whether the other member answers this member's probes, while its own probes do not arrive. It then cannot reopen
   * its streams either, and this member would not learn that it has hung up. A slow link is not one-way: it delays
   * probes in both directions.
   */
  get isOneWay(): boolean {
    return this.#isOneWay;
  }

  /** Call it on any sign that the other member's connections to this one work. */
  reachedUs(): void {
    this.#reachedMs = this.#context.clock.nowMs();
    this.#setOneWay(false);
  }

  #setOneWay(isOneWay: boolean): void {
    if (isOneWay === this.#isOneWay) return;
    this.#isOneWay = isOneWay;
    this.#listener.chooseStreams();
  }

  /** The smoothed round-trip time; undefined before the first response. */
  get roundTripMs(): number | undefined {
    return this.#roundTripMs;
  }

  /** Undefined unless the last probe was answered. */
  get clockOffset(): ClockOffset | undefined {
    return this.#clockOffset;
  }

  start(): void {
    this.#scope.every(this.#context.settings.probeIntervalMs, () => this.#probe());
  }

  /** Never rejects. */
  async #probe(): Promise<void> {
    const { clock, settings, limitedLog } = this.#context;
    const fields = { 'remote-peer-id': formatNodeId(this.#peerId) };
    const startMs = clock.nowMs();
    const startUnixMs = clock.unixMs();
    try {
      const url = this.#picker.pick();
      const headers = { 'X-Server-From': formatNodeId(settings.memberId) };
      const answer = await this.#scope.exchange(
        { url, method: 'GET', path: '/raft/probing', headers, reuseConnection: true },
        { connectMs: settings.dialTimeoutMs, idleMs: settings.ioTimeoutMs },
      );
      const tookMs = clock.nowMs() - startMs;
      // In either order, since this member's clock may have been set back meanwhile.
      const offsetsMs = [startUnixMs, clock.unixMs()].map((unixMs) => timeOf(answer) - unixMs);
      const [minMs, maxMs] = [Math.min(...offsetsMs), Math.max(...offsetsMs)];
      this.#clockOffset = { minMs, maxMs };
      this.#setOneWay(
        startMs - this.#reachedMs > MISSING_AFTER_INTERVALS * settings.probeIntervalMs,
      );
      const difference = Math.max(minMs, -maxMs);
      this.#roundTripMs =
        this.#roundTripMs === undefined
          ? tookMs
          : this.#roundTripMs + SMOOTHING * (tookMs - this.#roundTripMs);
      if (difference > MAX_CLOCK_DIFFERENCE_MS) {
        limitedLog.warnAbout(fields['remote-peer-id'], 'prober found high clock drift', {
          ...fields,
          'clock-drift': formatDuration(difference),
          'clock-drift-ms': Math.round(difference),
        });
      }
    } catch (error) {
      this.#clockOffset = undefined;
      this.#setOneWay(false);
      if (!this.#scope.isClosed) {
        limitedLog.warnAbout(fields['remote-peer-id'], 'prober detected unhealthy status', {
          ...fields,
          error: errorText(error),
        });
      }
    }
  }
}

/** The time in the response, in milliseconds since the epoch. */
function timeOf(answer: Answer): number {
  const timeMs = Date.parse(/"Now":"([^"]*)"/.exec(answer.body.toString('utf8'))?.[1] ?? '');
  if (answer.status !== 200 || Number.isNaN(timeMs)) {
    throw new PeerRequestError(`unexpected answer to a probe`, answer.status);
  }
  return timeMs;
}
