/**
 * The types of the Raft core: ids, entries, snapshots, states and messages, with etcd's numbers. Objects must
 * not be modified once they are passed on, because the core, the log and the caller share them.
 */

/** The id of a member: 64 bits, never 0 and none of the two local targets below. */
export type NodeId = bigint;

/** "No node": no leader, no vote, or no transfer target. */
export const NO_NODE: NodeId = 0n;

/** The target of `storageAppend` messages (asynchronous storage writes). */
export const APPEND_THREAD: NodeId = 0xffff_ffff_ffff_ffffn;

/** The target of `storageApply` messages (asynchronous storage writes). */
export const APPLY_THREAD: NodeId = 0xffff_ffff_ffff_fffen;

/** "No bytes": the data of a leader's first entry, and the context of an ordinary heartbeat. */
export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** The type of an entry's data. */
export const EntryType = { normal: 0, confChange: 1, confChangeV2: 2 } as const;
export type EntryType = (typeof EntryType)[keyof typeof EntryType];

/** A log entry. Proposals that are sent to the leader have term 0 and index 0. */
export interface Entry {
  readonly type: EntryType;
  readonly term: number;
  readonly index: number;
  readonly data: Uint8Array;
}

/** The position of an entry, which is used to compare two logs. */
export interface EntryId {
  readonly term: number;
  readonly index: number;
}

/** The configuration in its persisted form; joint while `votersOutgoing` is not empty. */
export interface ConfState {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  readonly votersOutgoing: readonly NodeId[];
  readonly learnersNext: readonly NodeId[];
  readonly autoLeave: boolean;
}

/** The position of a snapshot, which replaces all entries up to and including `index`. */
export interface SnapshotMetadata {
  readonly confState: ConfState;
  readonly index: number;
  readonly term: number;
}

/** The state of the application at an index. Index 0 means "none". */
export interface Snapshot {
  readonly data: Uint8Array;
  readonly metadata: SnapshotMetadata;
}

/**
 * The data that must survive a restart in addition to the entries (Raft paper, figure 2: persistent state).
 */
export interface HardState {
  readonly term: number;
  readonly vote: NodeId;
  readonly commit: number;
}

/** State that need not survive a restart. */
export interface SoftState {
  readonly leader: NodeId;
  readonly state: RaftState;
}

/** The roles of a member. */
export const RaftState = {
  follower: 'StateFollower',
  preCandidate: 'StatePreCandidate',
  candidate: 'StateCandidate',
  leader: 'StateLeader',
} as const;
export type RaftState = (typeof RaftState)[keyof typeof RaftState];

/** Message types with etcd's numbers. */
export const MessageType = {
  hup: 0,
  beat: 1,
  propose: 2,
  append: 3,
  appendResponse: 4,
  vote: 5,
  voteResponse: 6,
  snapshot: 7,
  heartbeat: 8,
  heartbeatResponse: 9,
  unreachable: 10,
  snapshotStatus: 11,
  checkQuorum: 12,
  transferLeader: 13,
  timeoutNow: 14,
  readIndex: 15,
  readIndexResponse: 16,
  preVote: 17,
  preVoteResponse: 18,
  storageAppend: 19,
  storageAppendResponse: 20,
  storageApply: 21,
  storageApplyResponse: 22,
  forgetLeader: 23,
} as const;
export type MessageType = (typeof MessageType)[keyof typeof MessageType];

/**
 * A message between members, or between a member and its storage. The type determines which fields are used;
 * the others are 0, false or empty. `extensions.ts` has those that only kvorum uses.
 */
export interface Message {
  readonly type: MessageType;
  readonly to: NodeId;
  readonly from: NodeId;
  /** The sender's term; 0 if the rules for terms do not apply to the message (reads, proposals without a stamp). */
  readonly term: number;
  readonly logTerm: number;
  readonly index: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
  readonly vote: NodeId;
  readonly snapshot: Snapshot | undefined;
  readonly reject: boolean;
  readonly rejectHint: number;
  readonly context: Uint8Array;
  /** Messages to deliver when the storage write of this message is done (local messages only). */
  readonly responses: readonly Message[];
}

/**
 * A read that may be served once the application has applied `index`. That may be beyond the commit index, and
 * beyond the log of the next leader. A second one with a lower index may follow.
 */
export interface ReadState {
  readonly index: number;
  /** The context passed to `readIndex`. */
  readonly requestContext: Uint8Array;
}

export const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

export const EMPTY_HARD_STATE: HardState = { term: 0, vote: NO_NODE, commit: 0 };

export const EMPTY_SNAPSHOT: Snapshot = {
  data: EMPTY_BYTES,
  metadata: { confState: EMPTY_CONF_STATE, index: 0, term: 0 },
};

/** Whether all fields have their initial values, so there is nothing to persist. */
export function isEmptyHardState(state: HardState): boolean {
  return state.term === 0 && state.vote === NO_NODE && state.commit === 0;
}

/** Whether the snapshot means "none". */
export function isEmptySnapshot(snapshot: Snapshot): boolean {
  return snapshot.metadata.index === 0;
}

/** Formats an id like log lines and etcd's tools: lower-case hexadecimal. */
export function formatNodeId(id: NodeId): string {
  return id.toString(16);
}
