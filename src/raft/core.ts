import type { Logger } from '../base/logger.js';
import type { Random } from '../base/random.js';
import { restoreMembership } from './confchange/restore.js';
import { RaftConfigError, RaftInvariantError } from './errors.js';
import { RaftLog } from './log/raft-log.js';
import { createMessage, type MessageFields } from './messages.js';
import {
  type RaftDependencies,
  type RaftOptions,
  type ResolvedOptions,
  resolveOptions,
} from './options.js';
import { ReadOnlyQueue } from './read-only.js';
import { equivalentConfStates, toConfState } from './tracker/configuration.js';
import { ProgressTracker } from './tracker/tracker.js';
import {
  type Message,
  MessageType,
  NO_NODE,
  type NodeId,
  RaftState,
  type ReadState,
} from './types.js';
import type { WitnessState } from './witness/state.js';

/**
 * The state of one member, which the rules in the other modules read and change. This class only stores the
 * state; messages and ticks arrive in `step.ts`.
 */
export class RaftCore {
  readonly id: NodeId;
  readonly options: ResolvedOptions;
  readonly logger: Logger;
  readonly log: RaftLog;
  readonly tracker: ProgressTracker;
  readonly #random: Random;

  term = 0;
  vote: NodeId = NO_NODE;
  state: RaftState = RaftState.follower;
  leader: NodeId = NO_NODE;

  /** Messages that may be sent at once. None of them is addressed to this member. */
  messages: Message[] = [];
  /**
   * Votes and acknowledgements. They promise that data is on this member's disk, so they are sent only after
   * all current unstable data (term, vote, entries, snapshot) is stable. Some are addressed to this member.
   */
  messagesAfterAppend: Message[] = [];
  /** Reads that may be served. */
  readStates: ReadState[] = [];

  /** Ticks since the last message from the leader; on the leader, since the last quorum check. */
  electionElapsed = 0;
  /** False while this member could not work as the leader. It may still vote. */
  mayCampaign = true;
  /** Only in a configuration of two voters that has a witness. */
  witness: WitnessState | undefined;

  /** The highest commit index in any leader's message. This member's log may not reach it yet. */
  leaderCommit = 0;
  /** Follower only: the leader of this term has said that it carries no stamped proposal into another. */
  leaderHonoursStamps = false;
  /** Follower only: its log, stable or not, is known to match that of this term's leader up to here. */
  matchedIndex = 0;
  /** Follower only: the index last acknowledged in this term and since the last heartbeat; 0 if none. */
  acknowledgedIndex = 0;
  /** Follower only: the leader of this term has announced that its disk has the log up to here. */
  announcedIndex = 0;
  /** The last entry of this term whose write this member has seen end, so the term is durable too. */
  syncedIndex = 0;

  /** Leader only: ticks since the last heartbeat. */
  heartbeatElapsed = 0;
  /** Ticks until the next election, chosen at random after each change of role or term. */
  randomizedElectionTicks = 0;

  /** Leader only: the target of the leadership transfer. */
  leadTransferee: NodeId = NO_NODE;
  /** Leader only: no configuration change is proposed until everything up to this index is applied. */
  pendingConfIndex = 0;
  /** Leader only: approximate size of the data in the log that is not applied yet. */
  uncommittedBytes = 0;
  /** Leader only: the last entry whose proposer waits for an announcement. */
  awaitedIndex = 0;
  /** Leader only: the commit index at the last heartbeat. */
  commitAtBeat = 0;
  /** Leader only: reads that wait for a quorum. */
  readOnly = new ReadOnlyQueue();
  /** Leader only: reads that wait for the first commit of the term. */
  readsBeforeFirstCommit: Message[] = [];

  /** Throws {@link RaftConfigError} if the options or the stored state are invalid. */
  constructor(options: RaftOptions, dependencies: RaftDependencies) {
    this.options = resolveOptions(options);
    this.id = this.options.id;
    this.logger = dependencies.logger;
    this.#random = dependencies.random;
    const { storage } = dependencies;
    this.log = new RaftLog(storage, this.options.maxCommittedSizeBytes, this.logger);
    this.tracker = new ProgressTracker({
      maxMessages: this.options.maxInflightMessages,
      maxBytes: this.options.maxInflightBytes,
    });

    const { hardState, confState } = storage.initialState();
    const membership = restoreMembership(confState, {
      lastIndex: this.log.lastIndex(),
      limits: this.tracker.limits,
    });
    if (!equivalentConfStates(confState, toConfState(membership.configuration))) {
      throw new RaftConfigError('the stored configuration is inconsistent');
    }
    this.tracker.switchTo(membership.configuration, membership.progress);
    this.log.load(hardState.commit, this.options.appliedIndex);
    this.term = hardState.term;
    this.vote = hardState.vote;
  }

  /** Queues a message from this member with its current term. */
  send(fields: MessageFields): void {
    const from = fields.from ?? this.id;
    switch (fields.type) {
      case MessageType.vote:
      case MessageType.preVote:
      case MessageType.propose:
        // The caller sets the term. A proposal has none unless it is stamped.
        this.#queue(createMessage(fields, from));
        break;
      case MessageType.voteResponse:
      case MessageType.preVoteResponse:
        // The caller sets the term: a pre-vote requests a term that is not reached yet.
        this.messagesAfterAppend.push(createMessage(fields, from));
        break;
      case MessageType.appendResponse:
        // A rejection promises nothing, and a leader needs it to serve a follower whose disk hangs.
        if (fields.reject && this.options.appliesAhead)
          this.#queue(createMessage(fields, from, this.term));
        else this.messagesAfterAppend.push(createMessage(fields, from, this.term));
        break;
      case MessageType.readIndex:
        // Forwarded to the leader as if created there, so the rules for terms do not apply.
        this.#queue(createMessage(fields, from, 0));
        break;
      default:
        this.#queue(createMessage(fields, from, this.term));
    }
  }

  #queue(message: Message): void {
    if (message.to === this.id) {
      throw new RaftInvariantError(`message of type ${message.type} to itself`);
    }
    this.messages.push(message);
  }

  /** Chooses the time until the next election at random, between one and two election timeouts. */
  resetRandomizedElectionTicks(): void {
    const { electionTicks } = this.options;
    this.randomizedElectionTicks = electionTicks + this.#random.below(electionTicks);
  }

  /** Whether this member may become leader: it is a voter and has no unstable snapshot. */
  get promotable(): boolean {
    const progress = this.tracker.get(this.id);
    return (
      progress !== undefined && !progress.isLearner && this.log.unstable.snapshot === undefined
    );
  }

  /** Whether an entry of the current term is committed. Only then is the commit index current. */
  get committedInTerm(): boolean {
    return this.log.term(this.log.committed) === this.term;
  }
}
