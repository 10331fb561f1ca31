import type { KeyValueHash } from '../../../mvcc/index.js';
import type { PeerHash } from './peer-hashes.js';

/** A peer whose response contains no hash for this compaction. */
export interface SkippedPeer {
  readonly peer: PeerHash;
  readonly reason: string;
}

export type CompactionHashOutcome =
  /** All members have the same hash. */
  | { readonly kind: 'consistent'; readonly skipped: readonly SkippedPeer[] }
  /** All members that have a hash for this compaction agree. */
  | { readonly kind: 'incomplete'; readonly skipped: readonly SkippedPeer[] }
  /** The members that differ from the majority; 0 means the whole cluster, if there is no majority. */
  | {
      readonly kind: 'mismatch';
      readonly skipped: readonly SkippedPeer[];
      readonly suspects: readonly bigint[];
    };

/** Compares the hashes of one compaction on all members. */
export function checkCompactionHash(
  memberId: bigint,
  own: KeyValueHash,
  peers: readonly PeerHash[],
): CompactionHashOutcome {
  const hashes = new Map([[memberId, own.hash]]);
  const skipped: SkippedPeer[] = [];
  for (const peer of peers) {
    const { hash } = peer;
    if (hash === undefined) {
      skipped.push({ peer, reason: 'no response' });
    } else if (hash.compactRevision !== own.compactRevision) {
      const peerRevision = `the peer's CompactRevision ${hash.compactRevision}`;
      const reason = `${peerRevision} doesn't match leader's CompactRevision ${own.compactRevision}`;
      skipped.push({ peer, reason });
    } else {
      hashes.set(peer.peer.id, hash.hash);
    }
  }
  const suspects = outvoted(hashes, peers.length + 1);
  if (suspects.length > 0) return { kind: 'mismatch', skipped, suspects };
  return { kind: skipped.length === 0 ? 'consistent' : 'incomplete', skipped };
}

/** Used instead of a member id if no majority agrees. */
export const EVERYBODY = 0n;

/** The members whose state differs from that of most of all members, silent ones included; or {@link EVERYBODY}. */
export function outvoted(states: ReadonlyMap<bigint, unknown>, memberCount: number): bigint[] {
  for (const state of states.values()) {
    const others = [...states.keys()].filter((id) => states.get(id) !== state);
    if (others.length === 0 || states.size - others.length > memberCount / 2) return others;
  }
  return [EVERYBODY];
}
