import type { Logger } from '../../../base/logger.js';
import type { KeyValueHash, MvccStore } from '../../../mvcc/index.js';
import type { OwnRequests } from '../../own-requests.js';
import type { LinearizableReads } from '../../replication/linearizable-reads.js';
import { AlarmType } from '../../state/alarms.js';
import { checkCompactionHash } from './compaction-hash-check.js';
import { hashRefusal, type PeerHash, type PeerHashes } from './peer-hashes.js';

/** This member's data differs from that of its peers, so it must not serve clients (InitialCorruptCheck). */
export class DataInconsistencyError extends Error {
  override readonly name = 'DataInconsistencyError';
}

export interface CorruptionCheckerOptions {
  readonly memberId: bigint;
}

export interface CorruptionCheckerDependencies {
  readonly store: Pick<MvccStore, 'hashByRevision' | 'revision' | 'compactionHashes'>;
  readonly peerHashes: Pick<PeerHashes, 'at'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
  readonly requests: Pick<OwnRequests, 'raiseAlarm'>;
  readonly logger: Logger;
}

/** Compares this member's data with that of the others, and raises an alarm or stops if they differ. */
export class CorruptionChecker {
  readonly #memberId: bigint;
  readonly #dependencies: CorruptionCheckerDependencies;
  readonly #logger: Logger;
  /** Compactions up to this revision have already been compared on all members. */
  #checkedRevision = 0;

  constructor(options: CorruptionCheckerOptions, dependencies: CorruptionCheckerDependencies) {
    this.#memberId = options.memberId;
    this.#dependencies = dependencies;
    this.#logger = dependencies.logger.child('server/corruption');
  }

  /**
   * Runs before this member serves clients: its data must match that of all peers that answer.
   * @throws DataInconsistencyError
   */
  async initialCheck(): Promise<void> {
    const self = this.#memberId.toString(16);
    const { store, peerHashes } = this.#dependencies;
    this.#logger.info('starting initial corruption check', { 'local-member-id': self });
    const own = await store.hashByRevision(0);
    const peers = await peerHashes.at(own.hashRevision);
    let mismatches = 0;
    for (const peer of peers) {
      const difference = initialDifference(own, peer);
      if (difference === undefined) continue;
      this.#logger.warn(difference.text, { 'local-member-id': self, ...facts(own, peer) });
      if (difference.isMismatch) mismatches++;
    }
    if (mismatches > 0) {
      throw new DataInconsistencyError(`${self} found data inconsistency with peers`);
    }
    const compared = peers.filter(({ hash }) => hash?.hash === own.hash).length;
    const fields = { 'local-member-id': self, 'number-of-peers-checked': compared };
    if (compared < peers.length)
      this.#logger.warn('initial corruption check is incomplete', fields);
    else this.#logger.info('initial corruption checking passed; no corruption', fields);
  }

  /** The leader compares the data of all members at its current revision, and raises at most one alarm. */
  async periodicCheck(): Promise<void> {
    const { store, peerHashes, reads, requests } = this.#dependencies;
    const first = await store.hashByRevision(0);
    const peers = await peerHashes.at(first.hashRevision);
    await reads.ready();
    const second = await store.hashByRevision(0);
    const revision = store.revision;
    const suspects: bigint[] = [];
    if (
      first.isEmpty !== true &&
      second.hash !== first.hash &&
      second.hashRevision === first.hashRevision &&
      second.compactRevision === first.compactRevision
    ) {
      this.#logger.warn('found hash mismatch', { 'hash-1': first.hash, 'hash-2': second.hash });
      suspects.push(this.#memberId);
    }
    for (const peer of peers) {
      const text = periodicDifference(first, second, revision, peer);
      if (text === undefined) continue;
      this.#logger.warn(text, facts(first, peer));
      suspects.push(peer.peer.id);
    }
    const [suspect] = suspects;
    if (suspect !== undefined) void requests.raiseAlarm(suspect, AlarmType.corrupt);
    const compared = peers.filter(({ hash }) => isComparable(first, hash)).length;
    const fields = { 'number-of-peers-checked': compared };
    this.#logger.info('finished peer corruption check', fields);
  }

  /**
   * The leader compares the hashes of compactions, newest first, until it finds one that all members have, or
   * a difference.
   */
  async compactHashCheck(): Promise<void> {
    const { store, peerHashes } = this.#dependencies;
    const unchecked = store.compactionHashes
      .filter(({ hashRevision, isEmpty }) => hashRevision > this.#checkedRevision && !isEmpty)
      .sort((a, b) => b.hashRevision - a.hashRevision);
    let checked = 0;
    for (const own of unchecked) {
      checked++;
      const peers = await peerHashes.at(own.hashRevision);
      if (peers.length > 0 && this.#settles(own, peers)) break;
    }
    const fields = { 'number-of-hashes-checked': checked };
    this.#logger.info('finished compaction hash check', fields);
  }

  /** Whether older compactions need not be checked: all members agree, or an alarm was raised. */
  #settles(own: KeyValueHash, peers: readonly PeerHash[]): boolean {
    const outcome = checkCompactionHash(this.#memberId, own, peers);
    for (const { peer, reason } of outcome.skipped) {
      const fields = { 'peer-id': peer.peer.id.toString(16), reason };
      this.#logger.warn("Skipped peer's hash", fields);
    }
    if (outcome.kind === 'incomplete') return false;
    if (outcome.kind === 'consistent') {
      this.#checkedRevision = Math.max(this.#checkedRevision, own.hashRevision);
      this.#logger.info('successfully checked hash on whole cluster', {
        revision: own.hashRevision,
      });
      return true;
    }
    this.#logger.error('Detected compaction hash mismatch', {
      'leader-revision': own.hashRevision,
      'leader-hash': own.hash,
      'peer-ids': outcome.suspects.map((id) => id.toString(16)),
    });
    const { requests } = this.#dependencies;
    for (const id of outcome.suspects) void requests.raiseAlarm(id, AlarmType.corrupt);
    return true;
  }
}

function initialDifference(
  own: KeyValueHash,
  { hash, error }: PeerHash,
): { text: string; isMismatch: boolean } | undefined {
  if (hash !== undefined) {
    if (hash.hash === own.hash || own.isEmpty === true) return undefined;
    const isMismatch = hash.compactRevision === own.compactRevision;
    const differing = isMismatch ? 'hash' : 'compact revision';
    return { text: `found different ${differing} values from remote peer`, isMismatch };
  }
  switch (hashRefusal(error)) {
    case 'future':
      return { text: 'cannot fetch hash from slow remote peer', isMismatch: false };
    case 'compacted': {
      const text = 'cannot fetch hash from remote peer; local member is behind';
      return { text, isMismatch: false };
    }
    case 'other cluster':
      return { text: 'cluster ID mismatch', isMismatch: false };
    case 'unknown':
      return undefined;
  }
}

/**
 * No member may have a higher revision than the leader, and members with the same compaction revision must
 * have the same data.
 */
function periodicDifference(
  first: KeyValueHash,
  second: KeyValueHash,
  revision: number,
  { hash }: PeerHash,
): string | undefined {
  if (hash === undefined) return undefined;
  if (hash.currentRevision > revision) {
    return "revision from follower must be less than or equal to leader's";
  }
  if (hash.compactRevision > second.compactRevision) {
    return "compact revision from follower must be less than or equal to leader's";
  }
  if (isComparable(first, hash) && hash.hash !== first.hash) {
    return 'same compact revision then hashes must match';
  }
  return undefined;
}

function isComparable(own: KeyValueHash, theirs: PeerHash['hash']): boolean {
  return theirs?.compactRevision === own.compactRevision && own.isEmpty !== true;
}

function facts(own: KeyValueHash, { peer, hash }: PeerHash): Record<string, unknown> {
  return {
    'local-member-revision': own.hashRevision,
    'local-member-compact-revision': own.compactRevision,
    'local-member-hash': own.hash,
    'remote-peer-id': peer.id.toString(16),
    'remote-peer-endpoints': peer.peerUrls,
    'remote-peer-revision': hash?.currentRevision,
    'remote-peer-compact-revision': hash?.compactRevision,
    'remote-peer-hash': hash?.hash,
  };
}
