import type { ListedMember } from '../peer/index.js';
import type { BootstrapPeer, ConfState, MemoryStorage } from '../raft/index.js';
import type { Disk } from '../storage/disk.js';
import type { Snapshotter } from '../storage/snap/index.js';
import type { Wal } from '../storage/wal/index.js';
import type { MemberMetrics } from './metrics.js';
import type { StagingDirectory } from './snapshots/staging.js';
import type { MemberState } from './state/state.js';

/** All opened files of a member. */
export interface MemberData {
  readonly log: RaftLog;
  readonly state: MemberState;
  readonly snapshotter: Snapshotter;
  readonly metrics: MemberMetrics;
  /** The directory for incoming snapshots. */
  readonly staging: StagingDirectory;
  readonly snapDirectory: string;
  readonly walDirectory: string;
  readonly disk: Disk;
  /** The last entry of the etcd that has run here; undefined if none has, or after `migrate --forget`. */
  readonly etcdIndex: number | undefined;
}

/** A member's log at the start, and the member's identity. */
export interface RaftLog {
  readonly wal: Wal;
  readonly storage: MemoryStorage;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** The initial members if a new cluster starts now; otherwise empty. */
  readonly bootstrapPeers: readonly BootstrapPeer[];
  /** The other members if this member joins a cluster now; otherwise empty. */
  readonly remotes: readonly ListedMember[];
  /** The state with which this member has bootstrapped its cluster; '' if it has joined one. */
  readonly origin: string;
  /** The configuration and index at which the log starts. */
  readonly confState: ConfState;
  readonly snapshotIndex: number;
  /**
   * The last entry of the previous run, and when the WAL was last written; undefined if unknown.
   */
  readonly earlier?: { readonly index: number; readonly unixMs: number } | undefined;
}
