import { knob } from '../base/knob.js';
import type { Logger } from '../base/logger.js';
import type { Random } from '../base/random.js';
import { NO_LIMIT } from './entry-size.js';
import { RaftConfigError } from './errors.js';
import { isLocalTarget } from './messages.js';
import type { Storage } from './storage.js';
import { NO_NODE, type NodeId } from './types.js';

/** The options of a core. The default of each option is given at the end of its comment. */
export interface RaftOptions {
  readonly id: NodeId;
  /** Ticks without a message from the leader before an election starts; must exceed `heartbeatTicks`. */
  readonly electionTicks: number;
  /** Ticks between heartbeats. */
  readonly heartbeatTicks: number;
  /** The last applied index; entries up to there are not passed to the application again. Default: 0. */
  readonly appliedIndex?: number | undefined;
  /**
   * Request writes with `storageAppend` and `storageApply` messages instead of Ready and advance. Default:
   * false.
   */
  readonly asyncStorageWrites?: boolean | undefined;
  /** Size limit of the entries in one append; at least one entry is always sent. Default: 1 MiB. */
  readonly maxMessageSizeBytes?: number | undefined;
  /**
   * Size limit of committed entries that were passed to the application but are not applied yet. Default: the
   * same as the message size.
   */
  readonly maxCommittedSizeBytes?: number | undefined;
  /** Size limit of the proposals in the leader's log that are not applied yet. Default: none. */
  readonly maxUncommittedSizeBytes?: number | undefined;
  /** Limit of appends in flight to one follower. Default: 512. */
  readonly maxInflightMessages?: number | undefined;
  /** Size limit of the data in flight to one follower; at least the message size. Default: none. */
  readonly maxInflightBytes?: number | undefined;
  /** Limit of reads that wait for confirmation; further ones are dropped. Default: 65,536. */
  readonly maxPendingReads?: number | undefined;
  /** The leader steps down if it has not heard from a quorum for an election timeout. Default: false. */
  readonly checkQuorum?: boolean | undefined;
  /** Request votes without increasing the term first (Raft thesis §9.6). Default: false. */
  readonly preVote?: boolean | undefined;
  /**
   * The leader does not check configuration changes, because the application serialises them. Default: false.
   */
  readonly disableConfChangeValidation?: boolean | undefined;
  /** The leader steps down when it is removed or becomes a learner. Default: false. */
  readonly stepDownOnRemoval?: boolean | undefined;
  /**
   * Leave out messages that carry nothing new, see docs/internals-raft.md. Members
   * with and without it work together. Default: false.
   */
  readonly fewerMessages?: boolean | undefined;
  /**
   * A follower that is a quorum with the leader commits by itself, see `announcements.ts`. It takes effect
   * where both have it. Default: false.
   */
  readonly followerCommits?: boolean | undefined;
  /**
   * Proposals count only in the term in which they are sent, see `RawNode.proposalTerm`. The owner must not
   * carry such a proposal into a later term either. Default: false.
   */
  readonly stampsProposals?: boolean | undefined;
  /**
   * With asynchronous writes, committed entries are passed on to be applied before they are stable here, and a leader
   * keeps sending to a follower that does so (`receipts.ts`). The owner must write nothing of their effects before
   * the entries themselves. Default: false.
   */
  readonly appliesAhead?: boolean | undefined;
  /** A snapshot is used even if its sender's term has ended while it was on its way. Default: false. */
  readonly usesLateSnapshots?: boolean | undefined;
}

/** The dependencies of a core. */
export interface RaftDependencies {
  readonly storage: Storage;
  readonly random: Random;
  readonly logger: Logger;
}

/** Options with every default filled in. */
export type ResolvedOptions = {
  readonly [Name in keyof RaftOptions]-?: Exclude<RaftOptions[Name], undefined>;
};

export const DEFAULT_MESSAGE_SIZE_BYTES = knob(
  'options.DEFAULT_MESSAGE_SIZE_BYTES',
  1024 * 1024,
  [200, 1000, 4000],
);
const DEFAULT_INFLIGHT_MESSAGES = knob('options.DEFAULT_INFLIGHT_MESSAGES', 512, [2, 8]);
const DEFAULT_PENDING_READS = 65_536;

/** Fills in the defaults. Throws {@link RaftConfigError} if options contradict each other. */
export function resolveOptions(options: RaftOptions): ResolvedOptions {
  const maxMessageSizeBytes = options.maxMessageSizeBytes ?? DEFAULT_MESSAGE_SIZE_BYTES.value;
  const resolved: ResolvedOptions = {
    id: options.id,
    electionTicks: options.electionTicks,
    heartbeatTicks: options.heartbeatTicks,
    appliedIndex: options.appliedIndex ?? 0,
    asyncStorageWrites: options.asyncStorageWrites ?? false,
    maxMessageSizeBytes,
    maxCommittedSizeBytes: options.maxCommittedSizeBytes ?? Math.max(maxMessageSizeBytes, 1),
    maxUncommittedSizeBytes: options.maxUncommittedSizeBytes ?? NO_LIMIT,
    maxInflightMessages: options.maxInflightMessages ?? DEFAULT_INFLIGHT_MESSAGES.value,
    maxInflightBytes: options.maxInflightBytes ?? NO_LIMIT,
    maxPendingReads: options.maxPendingReads ?? DEFAULT_PENDING_READS,
    checkQuorum: options.checkQuorum ?? false,
    preVote: options.preVote ?? false,
    disableConfChangeValidation: options.disableConfChangeValidation ?? false,
    stepDownOnRemoval: options.stepDownOnRemoval ?? false,
    fewerMessages: options.fewerMessages ?? false,
    followerCommits: options.followerCommits ?? false,
    stampsProposals: options.stampsProposals ?? false,
    appliesAhead: options.appliesAhead ?? false,
    usesLateSnapshots: options.usesLateSnapshots ?? false,
  };
  validate(resolved);
  return resolved;
}

function validate(options: ResolvedOptions): void {
  const demand = (holds: boolean, rule: string): void => {
    if (!holds) throw new RaftConfigError(rule);
  };
  demand(options.id !== NO_NODE, 'cannot use none as id');
  demand(!isLocalTarget(options.id), 'cannot use local target as id');
  demand(options.heartbeatTicks > 0, 'heartbeat tick must be greater than 0');
  demand(
    options.electionTicks > options.heartbeatTicks,
    'election tick must be greater than heartbeat tick',
  );
  demand(options.maxInflightMessages > 0, 'max inflight messages must be greater than 0');
  demand(options.maxPendingReads > 0, 'max pending reads must be greater than 0');
  demand(options.maxCommittedSizeBytes > 0, 'max committed size must be greater than 0');
  demand(
    options.maxInflightBytes >= options.maxMessageSizeBytes,
    'max inflight bytes must be >= max message size',
  );
}
