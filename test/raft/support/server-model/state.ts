/**
 * The model of a server above Raft: one member with its request, its WAL and its store. Of the others, only what
 * Raft guarantees remains: the log of each term's leader, and what is committed. `../model/` checks those guarantees.
 */

/** One letter for each entry: `a` is of term 1, `b` of term 2. A capital is the member's request. */
export type Log = string;

export interface Bounds {
  /**
   * The leader of each term. An `etcd` does not mark its heartbeats and may ignore stamps, like an older kvorum. A
   * `kvorum` may be the member itself, which then hears everything at once.
   */
  readonly leaders: readonly ('kvorum' | 'etcd')[];
  /** A leader accepts other members' proposals while its log is shorter than this. */
  readonly entries: number;
  /** The same for the member's request. It makes one in each run. */
  readonly requests?: number;
  /** Writes take any time, and the store is written. Otherwise the WAL has everything at once. */
  readonly slowDisk?: boolean;
  /** The member may crash, any number of times. */
  readonly crashes?: boolean;
  readonly snapshots?: boolean;
  readonly bug?: Bug;
}

/** A mistake that is planted, to see that the search notices. */
export type Bug =
  | 'repeat as soon as a later term is known'
  | 'repeat as soon as the log has a later term'
  | "repeat at an entry of the stamp's term"
  | 'repeat what went to a leader without the mark'
  | 'repeat after a snapshot'
  | 'keep the mark across terms'
  | 'keep the first stamp of a repeated request'
  | 'accept a stamp of an earlier term'
  | 'carry a held proposal into a later term'
  | 'repeat only at an entry of the next term'
  | 'apply only what is durable'
  | "apply up to the leader's commit index"
  | 'write the store up to the applied index'
  | 'keep the durable index when entries are replaced'
  | 'count a write whose entries were replaced'
  | 'serve right after a start'
  | 'serve after a snapshot'
  | 'serve once the WAL is applied'
  | 'serve once an entry beyond the WAL is applied';

/** The stamp of a proposal that has none. */
export const NO_STAMP = 0;

/** A copy of the request. The network may delay it for ever, but does not duplicate it. */
export interface Proposal {
  /** It is on its way to the leader of this term, or held there. */
  readonly to: number;
  readonly stamp: number;
  readonly isHeld: boolean;
}

export interface Wal {
  readonly term: number;
  readonly log: Log;
}

/** The WAL as it will be when this write has ended. */
export interface Write extends Wal {
  /** The durable index from then on. */
  readonly index: number;
}

export interface World {
  /** The log of each term's leader, also after it has lost its office. The first is that of term 1. */
  logs: readonly Log[];
  committed: Log;
  proposals: readonly Proposal[];

  /** The member's memory. */
  term: number;
  log: Log;
  applied: number;
  hasMark: boolean;
  request: 'unsent' | 'waiting' | 'answered';
  /** Of the waiting request. Without one, it is never repeated. */
  stamp: number;
  writes: readonly Write[];
  durableIndex: number;
  /** It serves once it has applied this index. Null while it knows no such index. */
  servesFrom: number | null;

  /** The member's disk. */
  wal: Wal;
  store: Log;

  /** The highest index that its clients have seen, in any run. */
  served: number;
}

export const INITIAL_WORLD: Readonly<World> = {
  logs: [''],
  committed: '',
  proposals: [],
  term: 1,
  log: '',
  applied: 0,
  hasMark: false,
  request: 'unsent',
  stamp: NO_STAMP,
  writes: [],
  durableIndex: 0,
  servesFrom: 0,
  wal: { term: 1, log: '' },
  store: '',
  served: 0,
};

export const logOf = ({ logs }: World, term: number): Log => logs[term - 1] ?? '';

export const requestsIn = (log: Log): number => log.replace(/[a-z]/g, '').length;

export const isServing = ({ applied, servesFrom }: World): boolean =>
  servesFrom !== null && applied >= servesFrom;

export const honoursStamps = (term: number, { leaders }: Bounds): boolean =>
  leaders[term - 1] === 'kvorum';

/** Up to which index two logs are equal. */
export function commonLength(a: Log, b: Log): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}
