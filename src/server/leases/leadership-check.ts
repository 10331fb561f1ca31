import type { Clock } from '../../base/clock.js';
import type { RaftView } from '../../raft/index.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';

export interface LeadershipCheckDependencies {
  readonly clock: Clock;
  readonly node: Pick<RaftView, 'isLeader'>;
  readonly reads: Pick<LinearizableReads, 'confirmedAtMs' | 'confirm'>;
}

/**
 * Determines whether this member may decide about leases as the leader. Another leader may have been elected
 * without its knowledge, if it was disconnected during a leadership transfer or its process was paused. So it
 * relies only on a confirmation by a quorum within the last election timeout, and requests a new one when
 * that is older. The next leader extends all leases by an election timeout, which keeps the promises of this
 * one.
 */
export class LeadershipCheck {
  readonly #electionTimeoutMs: number;
  readonly #dependencies: LeadershipCheckDependencies;
  #asking: Promise<boolean> | undefined;

  constructor(
    options: { readonly electionTimeoutMs: number },
    dependencies: LeadershipCheckDependencies,
  ) {
    this.#electionTimeoutMs = options.electionTimeoutMs;
    this.#dependencies = dependencies;
  }

  /** Whether this member is the leader, according to a recent confirmation by a quorum. */
  get isConfirmed(): boolean {
    const { clock, node, reads } = this.#dependencies;
    if (!node.isLeader) return false;
    const ageMs = clock.nowMs() - reads.confirmedAtMs;
    // Request the next confirmation early, so that a leader with many renewals never has to wait for it.
    if (ageMs >= this.#electionTimeoutMs / 2) void this.#ask();
    return ageMs < this.#electionTimeoutMs;
  }

  /** Whether this member is the leader; asks the other members if necessary. */
  async confirm(): Promise<boolean> {
    while (this.#dependencies.node.isLeader) {
      if (this.isConfirmed) return true;
      // If the process was paused before it received the response, ask once more.
      if (!(await this.#ask())) return false;
    }
    return false;
  }

  /**
   * Runs `action` if this member is the leader, right after that is confirmed. With a short election timeout, the
   * confirmation would have expired by the caller's next attempt.
   */
  ifConfirmed(action: () => void): void {
    if (this.isConfirmed) action();
    else void this.confirm().then((isLeader) => isLeader && action());
  }

  /** Whether this member is the leader at some moment after the call. Always asks the other members. */
  async confirmNow(): Promise<boolean> {
    const { node, reads } = this.#dependencies;
    const error = await new Promise<Error | null>((resolve) => reads.confirm(resolve));
    return error === null && node.isLeader;
  }

  /** Resolves to whether a quorum has answered. Only one request runs at a time. */
  #ask(): Promise<boolean> {
    this.#asking ??= new Promise<boolean>((resolve) => {
      this.#dependencies.reads.confirm((error) => resolve(error === null));
    }).finally(() => {
      this.#asking = undefined;
    });
    return this.#asking;
  }
}
