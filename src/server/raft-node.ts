import { knob, relate } from '../base/knob.js';
import type { Logger } from '../base/logger.js';
import { memoryLimitBytes } from '../base/process-limits.js';
import type { Random } from '../base/random.js';
import {
  type ConfState,
  DEFAULT_MESSAGE_SIZE_BYTES,
  type MemoryStorage,
  RawNode,
} from '../raft/index.js';
import { type Backend, Bucket } from '../storage/backend/index.js';
import type { RaftLog } from './member-data.js';
import type { ServerOptions } from './options.js';
import { MAX_COMMITTED_BYTES } from './replication/apply-queue.js';
import { CONF_STATE_KEY, confStateJson, parseConfState } from './state/conf-state.js';

/**
 * Limit of bytes in the leader's log that are not applied yet. Together with one more batch, they stay below
 * the queue limit of the write-ahead log (128 MiB). Further requests wait in Proposals.
 */
export const MAX_UNCOMMITTED_BYTES = knob(
  'raft-node.MAX_UNCOMMITTED_BYTES',
  48 * 1024 * 1024,
  [200, 1000, 4000],
);
/** Limit of entries in flight to one follower. With a slow follower, they wait in the leader's memory. */
export const MAX_INFLIGHT_BYTES = knob(
  'raft-node.MAX_INFLIGHT_BYTES',
  memoryLimitBytes(32 * 1024 * 1024, 1 / 32),
  [1000, 4000],
);
relate(
  'a message fits into the window',
  () => DEFAULT_MESSAGE_SIZE_BYTES.value <= MAX_INFLIGHT_BYTES.value,
);

/** The Raft data stored in the backend. */
export interface AppliedPosition {
  /** The last entry that the backend contains; 0 in a new one. */
  readonly index: number;
  /** The configuration after that entry; undefined in a new backend. */
  readonly confState: ConfState | undefined;
}

/**
 * Creates a member's Raft node from its log and backend. Entries that the backend contains are not applied
 * again. Throws RaftConfigError or RaftInvariantError if log and backend contradict each other.
 */
export function createRaftNode(
  options: ServerOptions,
  log: RaftLog,
  applied: AppliedPosition,
  dependencies: { readonly random: Random; readonly logger: Logger },
): RawNode {
  startFrom(log.storage, applied);
  const node = new RawNode(
    {
      id: log.memberId,
      electionTicks: options.electionTicks,
      heartbeatTicks: 1,
      appliedIndex: applied.index,
      asyncStorageWrites: true,
      checkQuorum: true,
      preVote: options.preVote,
      fewerMessages: options.fewerMessages ?? true,
      followerCommits: options.followerCommits ?? true,
      stampsProposals: options.stampsProposals ?? true,
      appliesAhead: options.appliesAhead ?? true,
      usesLateSnapshots: true,
      maxUncommittedSizeBytes: MAX_UNCOMMITTED_BYTES.value,
      maxCommittedSizeBytes: MAX_COMMITTED_BYTES.value,
      maxInflightBytes: MAX_INFLIGHT_BYTES.value,
    },
    {
      storage: log.storage,
      random: dependencies.random,
      logger: dependencies.logger.child('raft'),
    },
  );
  if (log.bootstrapPeers.length > 0) node.bootstrap(log.bootstrapPeers);
  return node;
}

/**
 * Applied entries were committed, even if the last hard state in the WAL has a lower commit index,
 * because a new commit index alone is not synced. The configuration comes from the backend, so that
 * a change that was refused when it was applied does not take effect when the WAL is read again.
 */
function startFrom(storage: MemoryStorage, { index, confState }: AppliedPosition): void {
  const { hardState } = storage.initialState();
  if (index > hardState.commit) storage.setHardState({ ...hardState, commit: index });
  if (confState !== undefined) storage.setInitialConfState(confState);
}

/** The position and configuration stored in the backend. Throws SyntaxError. */
export function appliedPosition(backend: Backend): AppliedPosition {
  const stored = backend.getSync(Bucket.meta, CONF_STATE_KEY);
  const confState = stored === undefined ? undefined : parseConfState(stored);
  return { index: backend.consistentIndex, confState };
}

/** Adds the configuration to the group of writes of the current entry. */
export function saveConfState(backend: Backend, confState: ConfState): void {
  backend.put(Bucket.meta, CONF_STATE_KEY, confStateJson(confState));
}
