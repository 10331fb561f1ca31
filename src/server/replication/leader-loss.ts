import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import type { Random } from '../../base/random.js';
import { formatNodeId, NO_NODE, type NodeId } from '../../raft/index.js';
import type { RaftDriver } from './raft-driver.js';

/** A running leader is heard within one heartbeat interval. The factor allows for a busy machine. */
const SILENT_INTERVALS = 1.5;
/**
 * After this many attempts the other members are probably down too, and elections continue at their normal
 * pace.
 */
const ATTEMPTS = 5;

export interface LeaderLossOptions {
  readonly heartbeatIntervalMs: number;
}

export interface LeaderLossDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly driver: Pick<
    RaftDriver,
    'leader' | 'leaderHeardMs' | 'forgetLeader' | 'campaign' | 'isWritingVote'
  >;
}

/**
 * Shortens the time without a leader after its process has ended. Its machine then refuses connections, which
 * does not happen if the leader is only slow or disconnected. If it also sends no messages, this member gives
 * it up at once instead of waiting for an election timeout, and the other members do the same. This is always
 * safe, because an election may start at any time. If the leader is running after all, it is not disturbed:
 * members that still receive its messages refuse the pre-vote (Raft thesis §9.6).
 */
export class LeaderLoss {
  readonly #options: LeaderLossOptions;
  readonly #dependencies: LeaderLossDependencies;
  #isWaiting = false;

  constructor(options: LeaderLossOptions, dependencies: LeaderLossDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** The machine of a member has refused a connection. */
  refused(id: NodeId): void {
    const { clock, driver } = this.#dependencies;
    if (id === NO_NODE || id !== driver.leader || this.#isWaiting) return;
    const silentAtMs = driver.leaderHeardMs + SILENT_INTERVALS * this.#options.heartbeatIntervalMs;
    const heardMs = driver.leaderHeardMs;
    this.#after(Math.max(0, silentAtMs - clock.nowMs()), () => {
      if (driver.leader === id && driver.leaderHeardMs === heardMs) this.#giveUp(id);
    });
  }

  #giveUp(id: NodeId): void {
    const { logger, random, driver } = this.#dependencies;
    logger.warn('the leader has stopped: its machine refuses connections', {
      'leader-member-id': formatNodeId(id),
    });
    driver.forgetLeader();
    // Use a random delay, so that members do not campaign at the same time. The others also need this time to
    // notice the failure.
    this.#after(random.below(this.#options.heartbeatIntervalMs), () => this.#campaign(ATTEMPTS));
  }

  /**
   * Another member may not have given up the leader yet, or may have a longer log. If the election fails, try
   * again soon instead of waiting for an election timeout.
   */
  #campaign(attemptsLeft: number): void {
    const { random, driver } = this.#dependencies;
    if (attemptsLeft === 0 || driver.leader !== NO_NODE) return;
    // A new campaign would abort the election whose vote is still being written.
    if (!driver.isWritingVote) driver.campaign();
    const { heartbeatIntervalMs } = this.#options;
    const waitMs = heartbeatIntervalMs + random.below(heartbeatIntervalMs);
    this.#after(waitMs, () => this.#campaign(attemptsLeft - 1));
  }

  #after(delayMs: number, run: () => void): void {
    this.#isWaiting = true;
    this.#dependencies.clock.setTimeout(() => {
      this.#isWaiting = false;
      run();
    }, delayMs);
  }
}
