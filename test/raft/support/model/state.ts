/** What the model of docs/internals-raft.md consists of. `rules.ts` says what a member does with it. */

export const IDS = ['A', 'B', 'C'] as const;
export type Id = (typeof IDS)[number];

/** One letter for each member. D and E can be voters, but never run. */
export type Ids = string;

/**
 * One letter for each entry: `a` is of term 1, `b` of term 2. A capital is the change of members. Index 0
 * stands for an entry of term 1 that all have applied.
 */
export type Log = string;

export interface Bounds {
  /** At first. The others are learners. A leads term 1. */
  readonly voters: Ids;
  /** The voters after the one change of members. */
  readonly change?: Ids;
  /** A leader accepts proposals while its log is shorter than this. */
  readonly entries: number;
  /** Who may campaign in term 2, in term 3, and so on. */
  readonly candidates?: readonly Ids[];
  /** Who may crash, any number of times. */
  readonly crashes?: Ids;
  /** Whose writes are synced at once. All other disks take any time. */
  readonly instantDisks?: Ids;
  /** Whose disk never syncs again, in one more check of progress. */
  readonly hungDisk?: Id;
  /** Whose receipts are modelled, and with them the commit index of each heartbeat. */
  readonly receipts?: Ids;
  /** A crash may keep the entries of a write and lose its term. */
  readonly tornWrites?: boolean;
  /** Who has none of the departures. */
  readonly etcd?: Ids;
  readonly bug?: Bug;
}

/** A mistake that is planted, to see that the search notices. */
export type Bug =
  | 'stay silent after a heartbeat'
  | 'stay silent at any append that commits'
  | 'trust a stamp of another term'
  | 'trust a stamp without a quorum'
  | 'read before the first commit of the term'
  | 'read at the commit index'
  | "ignore the asker's announcement"
  | 'answer again after one heartbeat response'
  | 'ask with the index synced in this run'
  | 'answer a question from the commit index'
  | 'announce without a quorum'
  | 'announce after its own removal'
  | 'announce during a change'
  | 'announce before the sync'
  | 'announce to an etcd'
  | 'commit before the sync'
  | 'commit an entry of an earlier term'
  | 'commit what an earlier run has written'
  | 'keep an announcement across terms'
  | 'force a start at the commit index'
  | 'force a start at the commit index if removed'
  | 'leave an announced commit out of heartbeats'
  | 'leave out the commit for all that was announced'
  | 'reject only after the sync'
  | 'count a receipt as an acknowledgement'
  | "put a receipt into the heartbeat's commit index"
  | 'send nothing after a complete receipt';

export interface Member {
  readonly id: Id;
  role: 'follower' | 'candidate' | 'leader';
  term: number;
  /** The last term in which it has voted. Durable. */
  votedIn: number;
  log: Log;
  disk: { readonly term: number; readonly log: Log };
  commit: number;
  hasAppliedChange: boolean;

  /** As a follower. The names are those of `RaftCore`. */
  leader: Id | null;
  acknowledgedIndex: number;
  announcedIndex: number;
  syncedIndex: number;
  /** How far the log in memory is known to match the leader's. */
  matchedIndex: number;
  /** The acknowledgement that waits for the disk. */
  ackAfterSync: number;

  /** As the leader. The names are those of `Progress`. */
  match: Readonly<Record<Id, number>>;
  announced: Readonly<Record<Id, number>>;
  received: Readonly<Record<Id, number>>;
}

export interface Message {
  /** A `commit` is an append without entries, at the end of `log`. */
  readonly type:
    | 'append'
    | 'commit'
    | 'ack'
    | 'rejection'
    | 'announcement'
    | 'heartbeat'
    | 'heartbeatResponse'
    | 'vote'
    | 'grant';
  readonly from: Id;
  readonly to: Id;
  readonly term: number;
  /** What is acknowledged, announced or received; in the leader's other messages, its commit index. */
  readonly index: number;
  readonly log: Log;
}

/** What a change of role or term, or a crash, makes a member forget. */
export const VOLATILE = {
  leader: null,
  acknowledgedIndex: 0,
  announcedIndex: 0,
  syncedIndex: 0,
  matchedIndex: 0,
  ackAfterSync: 0,
  match: { A: 0, B: 0, C: 0 },
  announced: { A: 0, B: 0, C: 0 },
  received: { A: 0, B: 0, C: 0 },
} as const;

export function initialMember(id: Id): Member {
  return {
    id,
    role: id === 'A' ? 'leader' : 'follower',
    term: 1,
    votedIn: 1,
    log: '',
    disk: { term: 1, log: '' },
    commit: 0,
    hasAppliedChange: false,
    ...VOLATILE,
    leader: 'A',
  };
}

export const entryOf = (term: number): Log => String.fromCharCode(96 + term);

/** Both cases of a letter have the same lowest five bits. */
export const termAt = (log: Log, index = log.length): number =>
  index === 0 ? 1 : log.charCodeAt(index - 1) % 32;

/** The index of the change of members; 0 if there is none. */
export const changeIn = (log: Log): number => log.search(/[A-Z]/) + 1;

export const upTo = (last: number): number[] => [...Array(last + 1).keys()];

export const isEtcd = (id: Id, { etcd = '' }: Bounds): boolean => etcd.includes(id);

export const votersOf = (member: Member, { voters, change = voters }: Bounds): Ids =>
  member.hasAppliedChange ? change : voters;

export function isQuorum(voters: Ids, ids: readonly Id[]): boolean {
  return 2 * ids.filter((id) => voters.includes(id)).length > voters.length;
}
