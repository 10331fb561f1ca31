import type { Clock } from '../base/clock.js';
import { EtcdError } from '../base/errors.js';
import type { StreamCall } from '../transport/index.js';

/**
 * Open streams end after this many election timeouts without a leader. New streams are refused at once,
 * because refusing them costs less than ending open ones.
 */
const PATIENCE_ELECTION_TIMEOUTS = 3;

export interface LeaderMonitorDependencies {
  readonly clock: Clock;
  readonly hasLeader: () => boolean;
  /** Whether the member has a leader, or has heard from one within an election timeout. */
  readonly hasRecentLeader: () => boolean;
  readonly electionTimeoutMs: number;
}

/**
 * Ends the streams of clients that require a leader (`hasleader: true`) when this member has had no leader
 * for three election timeouts. The clients then connect to another member.
 */
export class LeaderMonitor {
  readonly #dependencies: LeaderMonitorDependencies;
  readonly #calls = new Set<StreamCall>();
  #leaderlessChecks = 0;

  constructor(dependencies: LeaderMonitorDependencies) {
    this.#dependencies = dependencies;
  }

  start(): void {
    const { clock, electionTimeoutMs } = this.#dependencies;
    clock.setInterval(() => this.#check(), electionTimeoutMs);
  }

  /** Whether this member knows a leader. */
  get hasLeader(): boolean {
    return this.#dependencies.hasLeader();
  }

  /**
   * An etcd keeps a dead leader for an election timeout, while this member drops it at once.
   * Watchers that arrive from that leader must not be refused meanwhile, or an API server would
   * list everything again.
   */
  get admitsStreams(): boolean {
    return this.#dependencies.hasRecentLeader();
  }

  /** Adds a call that requires a leader. */
  add(call: StreamCall): void {
    this.#calls.add(call);
  }

  /** Removes a call that has ended. */
  delete(call: StreamCall): void {
    this.#calls.delete(call);
  }

  #check(): void {
    this.#leaderlessChecks = this.hasLeader ? 0 : this.#leaderlessChecks + 1;
    if (this.#leaderlessChecks < PATIENCE_ELECTION_TIMEOUTS) return;
    const calls = [...this.#calls];
    this.#calls.clear();
    for (const call of calls) call.end(new EtcdError('NoLeader'));
  }
}
