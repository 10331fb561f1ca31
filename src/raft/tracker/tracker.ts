import { type JointVoters, jointVoteResult } from '../quorum/joint.js';
import { isMajorityOfTwo, majorityIndex, type VoteResult } from '../quorum/majority.js';
import type { NodeId } from '../types.js';
import { type Configuration, EMPTY_CONFIGURATION } from './configuration.js';
import type { InflightLimits } from './inflights.js';
import type { Progress } from './progress.js';

/** The progress of all nodes in the configuration, by id. */
export type ProgressMap = ReadonlyMap<NodeId, Progress>;

/** The current count of a vote. */
export interface VoteTally {
  readonly granted: number;
  readonly rejected: number;
  readonly result: VoteResult;
}

/**
 * The active configuration, the progress of its nodes, and the votes of the current election. Frequent
 * questions (which nodes to visit, what is committed) use arrays that are prepared when the configuration
 * changes, without look-ups by bigint.
 */
export class ProgressTracker {
  readonly limits: InflightLimits;
  #configuration: Configuration = EMPTY_CONFIGURATION;
  #progress: ProgressMap = new Map();
  #ordered: readonly Progress[] = [];
  #incoming: readonly Progress[] = [];
  #outgoing: readonly Progress[] = [];
  #votes = new Map<NodeId, boolean>();

  constructor(limits: InflightLimits) {
    this.limits = limits;
  }

  get configuration(): Configuration {
    return this.#configuration;
  }

  get progress(): ProgressMap {
    return this.#progress;
  }

  get voters(): JointVoters {
    return this.#configuration.voters;
  }

  /** The progress of all nodes, ordered by id. */
  get ordered(): readonly Progress[] {
    return this.#ordered;
  }

  /** The progress of a node, if it is in the configuration. */
  get(id: NodeId): Progress | undefined {
    return this.#progress.get(id);
  }

  /** Switches to another configuration; `progress` must contain all of its nodes. */
  switchTo(configuration: Configuration, progress: ProgressMap): void {
    this.#configuration = configuration;
    this.#setProgress(progress);
  }

  /** Starts a new term: clears the votes, and replaces every progress with the result of `renew`. */
  reset(renew: (progress: Progress) => Progress): void {
    this.resetVotes();
    const renewed = new Map<NodeId, Progress>();
    for (const [id, progress] of this.#progress) renewed.set(id, renew(progress));
    this.#setProgress(renewed);
  }

  /** The highest index that a quorum has, according to `match`. */
  committedIndex(): number {
    return Math.min(
      majorityIndex(this.#incoming.map((progress) => progress.match)),
      majorityIndex(this.#outgoing.map((progress) => progress.match)),
    );
  }

  /** Whether a quorum has answered since the last check. */
  quorumActive(): boolean {
    const active = new Map<NodeId, boolean>();
    for (const progress of this.#ordered) {
      if (!progress.isLearner) active.set(progress.id, progress.recentActive);
    }
    return jointVoteResult(this.voters, active) === 'VoteWon';
  }

  /** Whether `id` is the only voter. */
  isOnlyVoter(id: NodeId): boolean {
    const { incoming, outgoing } = this.voters;
    return incoming.length === 1 && outgoing.length === 0 && incoming[0] === id;
  }

  /** Whether these two are a majority in both halves of the configuration. */
  isQuorumOfTwo(first: NodeId, second: NodeId): boolean {
    const { incoming, outgoing } = this.voters;
    if (!isMajorityOfTwo(incoming, first, second)) return false;
    return outgoing.length === 0 || isMajorityOfTwo(outgoing, first, second);
  }

  resetVotes(): void {
    this.#votes = new Map();
  }

  /** Records a vote; only the first vote of each node counts. */
  recordVote(id: NodeId, granted: boolean): void {
    if (!this.#votes.has(id)) this.#votes.set(id, granted);
  }

  hasGranted(id: NodeId): boolean {
    return this.#votes.get(id) === true;
  }

  /** The current count of the vote. */
  tallyVotes(): VoteTally {
    let granted = 0;
    let rejected = 0;
    for (const progress of this.#ordered) {
      const vote = progress.isLearner ? undefined : this.#votes.get(progress.id);
      if (vote === true) granted++;
      else if (vote === false) rejected++;
    }
    return { granted, rejected, result: jointVoteResult(this.voters, this.#votes) };
  }

  #setProgress(progress: ProgressMap): void {
    const { incoming, outgoing } = this.voters;
    this.#progress = progress;
    this.#ordered = [...progress.values()].sort((left, right) => (left.id < right.id ? -1 : 1));
    this.#incoming = this.#ordered.filter(({ id }) => incoming.includes(id));
    this.#outgoing = this.#ordered.filter(({ id }) => outgoing.includes(id));
  }
}
