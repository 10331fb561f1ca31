import type { Timeline } from '../base/timeline.js';
import type { Entry } from '../raft/index.js';
import type { Position } from './file-names.js';

/** The store as a database file of etcd, as it was after one entry. */
export interface StoreImage {
  readonly index: number;
  /** Its revision, or a slightly later one. */
  readonly revision: number;
  readonly unixMs: number;
  readonly sizeBytes: number;
  /** Each is valid until the next one is requested. */
  blocks(): AsyncIterable<Buffer>;
  close(): Promise<void>;
}

/** What `etcdctl endpoint hashkv` shows: a checksum of all versions of all keys. */
export interface StoreHash {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
}

/**
 * Where a member's data comes from:
 * - `root`: the lineage (`lineage.ts`) that it has stored.
 * - `bootstrapped`: it was bootstrapped empty in this run.
 * - `promoted`: it was a standby.
 * - `restored`: the operator has restored it.
 * - `unattended`: the member has restored it by itself.
 */
export type Provenance =
  { readonly root: string } | 'bootstrapped' | 'promoted' | 'restored' | 'unattended' | 'unknown';

/** The member whose cluster is saved. */
export interface BackupSource {
  /** The cluster's id. */
  readonly cluster: string;
  /** Tells its cluster from a restored copy, which has the same id. Undefined if it has no record. */
  readonly timeline?: Pick<Timeline, 'id' | 'ancestors'> | undefined;
  /**
   * The number of members that should write the backup before this one does: 0 for the first
   * follower, the highest for the leader.
   */
  readonly rank: number;
  readonly isAlone: boolean;
  /** The last applied entry, and the newest revision. */
  readonly position: Omit<Position, 'unixMs'>;
  /** When it has applied that entry; undefined if it has got the state in another way. */
  readonly appliedUnixMs?: number | undefined;
  /** The last entry in its log when it started, and when that was written. */
  readonly earlier?: Pick<Position, 'index' | 'unixMs'> | undefined;
  /** An entry by which the last forced start of its cluster has removed a member; 0 if none is known. */
  readonly forcedIndex?: number;
  /**
   * Returns applied entries of its log: as many as fit into the limit, but at least one. Undefined
   * if the log no longer contains the first.
   */
  entries(first: number, last: number, limitBytes: number): Promise<readonly Entry[] | undefined>;
  /** Keeps the entries after `index` in memory, until the function that is returned is called. */
  retain(index: number): () => void;
  readProvenance(): Promise<Provenance>;
  /** Stores durably that the member's data belongs to the lineage with this root. */
  rememberRoot(root: string): Promise<void>;
  openImage(): Promise<StoreImage>;
  /** The hash of the newest state. */
  hash(): Promise<StoreHash>;
  /** Whether it has applied all that its cluster has committed; false if that is not confirmed. */
  isCurrent(): Promise<boolean>;
}

/** An entry of the member's log; undefined if the log does not contain it. */
export async function entryAt(
  source: Pick<BackupSource, 'entries'>,
  index: number,
): Promise<Entry | undefined> {
  return (await source.entries(index, index, 0))?.[0];
}
