import type { Clock } from '../base/clock.js';
import type { Call } from '../peer/index.js';
import type { ServerOptions } from '../server/options.js';
import { isFromOwnCluster } from './known-cluster.js';
import type { OwnData } from './landmarks.js';
import { timelineOf } from './own-timeline.js';
import { isUnwritten } from './stop-reasons.js';

/** A cluster dials ten times a second, so after this time it has stopped. */
const RECENT_MS = 10_000;

/** Ends a run. The next start in this process gives up the unused cluster (`restarts.ts`). */
export class LateCallError extends Error {
  override readonly name = 'LateCallError';
  readonly call: Call;

  constructor(call: Call) {
    super('another cluster lists this member, whose own cluster is unused');
    this.call = call;
  }
}

export interface LateCallsDependencies {
  readonly scope: Clock;
  readonly stop: (error: Error) => void;
}

/**
 * A member that was meant to join may have bootstrapped a cluster of one before its cluster dialed it.
 * If no client has written to it, it starts again as a member without data. Otherwise it keeps its
 * keys, and has a finding.
 */
export class LateCalls {
  readonly #options: ServerOptions;
  readonly #data: OwnData;
  readonly #dependencies: LateCallsDependencies;
  /** The newest call that was meant for this member. */
  #call: Call | undefined;
  #hasStarted = false;
  #reported: { readonly call: Call; readonly atMs: number } | undefined;

  constructor(options: ServerOptions, data: OwnData, dependencies: LateCallsDependencies) {
    this.#options = options;
    this.#data = data;
    this.#dependencies = dependencies;
  }

  get recent(): Call | undefined {
    const { call, atMs = 0 } = this.#reported ?? {};
    return this.#dependencies.scope.nowMs() - atMs < RECENT_MS ? call : undefined;
  }

  /** A member with another cluster id has dialed this one. */
  calledByOther(call: Call): void {
    if (this.#options.hasRandomPeerPort || call.peerUrls.length === 0) return;
    if (!isFromOwnCluster(call, this.#options)) return;
    this.#call = call;
    if (this.#hasStarted) this.#check();
  }

  /**
   * Judges a call that has arrived during the start. Any earlier, the log may have entries that are not applied, so the
   * next start could not tell that the cluster is unused. Any later, a client's write could make it stay.
   */
  beforeServing(): void {
    this.#hasStarted = true;
    this.#check();
  }

  #check(): void {
    const { scope, stop } = this.#dependencies;
    const { state } = this.#data;
    const call = this.#call;
    if (call === undefined || !hasBeenAlone(this.#data)) return;
    if (isUnwritten(state, this.#options)) stop(new LateCallError(call));
    else this.#reported = { call, atMs: scope.nowMs() };
  }
}

function hasBeenAlone(data: Pick<OwnData, 'log' | 'state'>): boolean {
  const { cluster } = data.state;
  const isAlone = cluster.memberCount === 1 && cluster.removedIds().length === 0;
  // After an early write, the timeline of a bootstrap has the kind `upgrade`.
  return isAlone && ['bootstrap', 'upgrade'].includes(timelineOf(data)?.kind ?? '');
}

/** Checks again after the stop, because a write may have reached the WAL meanwhile. */
export function isUnusedCluster(
  data: Pick<OwnData, 'log' | 'state'>,
  options: ServerOptions,
): boolean {
  const { log, state } = data;
  const isApplied = state.backend.consistentIndex === log.storage.lastIndex();
  return isApplied && hasBeenAlone(data) && isUnwritten(state, options);
}
