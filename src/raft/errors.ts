/** The options or the stored state do not allow a core to start. */
export class RaftConfigError extends Error {
  override readonly name = 'RaftConfigError';
}

/**
 * Continuing would violate a rule that keeps the logs of all members equal: the caller has misused the core,
 * or the disk has lost acknowledged data. The member must stop, because it could lose data or diverge from
 * the others.
 */
export class RaftInvariantError extends Error {
  override readonly name = 'RaftInvariantError';
}

/** Why a proposal was dropped. */
export type ProposalDroppedReason =
  'no-leader' | 'leader-transferring' | 'not-a-member' | 'uncommitted-size-limit' | 'invalid';

/** The proposal was dropped, and no part of it is in the log. It may be retried later. */
export class ProposalDroppedError extends Error {
  override readonly name = 'ProposalDroppedError';
  readonly reason: ProposalDroppedReason;

  constructor(reason: ProposalDroppedReason) {
    super('raft proposal dropped');
    this.reason = reason;
  }

  /**
   * Whether the same proposal may succeed a little later: when there is a leader, when the leadership
   * transfer is finished, or when the leader has committed waiting entries.
   */
  get isTemporary(): boolean {
    return this.reason !== 'invalid';
  }
}

/** A message type that must not come from the network was received and ignored. */
export class LocalMessageError extends Error {
  override readonly name = 'LocalMessageError';

  constructor() {
    super('raft: cannot step raft local message');
  }
}

/** A response from a node outside the configuration was received and ignored. */
export class PeerNotFoundError extends Error {
  override readonly name = 'PeerNotFoundError';

  constructor() {
    super('raft: cannot step as peer not found');
  }
}

/** A configuration change cannot be applied to the current configuration. */
export class ConfChangeError extends Error {
  override readonly name = 'ConfChangeError';
}

/** The bytes are not a valid configuration change. */
export class ConfChangeDecodeError extends Error {
  override readonly name = 'ConfChangeDecodeError';
}

/** The storage already has a newer snapshot. */
export class SnapshotOutOfDateError extends Error {
  override readonly name = 'SnapshotOutOfDateError';

  constructor() {
    super('requested index is older than the existing snapshot');
  }
}

/** The entry at this index has been compacted. */
export class CompactedError extends Error {
  override readonly name = 'CompactedError';

  constructor() {
    super('requested index is unavailable due to compaction');
  }
}
