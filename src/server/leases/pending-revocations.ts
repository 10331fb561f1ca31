import type { Lease } from '../../lease/index.js';
import { LeaseGrantRequest, LeaseRevokeRequest } from '../../proto/generated/etcdserverpb.js';
import { decodeInternalRequest, RequestKind } from '../../proto/internal-request.js';
import { WireError } from '../../proto/wire.js';
import { EntryType, type RaftView } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';

export interface PendingRevocationsDependencies {
  readonly node: Pick<RaftView, 'term' | 'visibleIndex' | 'lastIndex' | 'entries'>;
  /** Provides the index of the last applied entry. */
  readonly backend: Pick<Backend, 'consistentIndex'>;
}

/** The revocations that are in the leader's log, and that it has not applied yet. */
export class PendingRevocations {
  readonly #dependencies: PendingRevocationsDependencies;
  /** The index of each lease's last revocation, in the order of the log. */
  readonly #revocations = new Map<bigint, number>();
  /** The index of each lease's last grant that follows a revocation of the same id. */
  readonly #grants = new Map<bigint, number>();
  /** The first such grant that {@link mayBeReplaced} has found for a lease in this term. */
  #awaitedGrants = new WeakMap<Lease, number>();
  #term = 0;
  #searchedIndex = 0;

  constructor(dependencies: PendingRevocationsDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Whether a follower may have answered a revocation of this lease. Only requests for these leases must wait. If all
   * did, each renewal in a busy cluster would take up to a round trip.
   */
  has(id: bigint): boolean {
    const { node, backend } = this.#dependencies;
    const { visibleIndex } = node;
    if (backend.consistentIndex >= visibleIndex) return false;
    this.#searchUpTo(visibleIndex);
    return this.#revocations.has(id);
  }

  /**
   * Whether the log revokes this lease and grants its id again, in entries that are not applied yet. An expiry or a
   * checkpoint that is proposed now would then hit the new lease. Only the first such grant that is found counts:
   * otherwise a client could keep a lease from expiring, with requests that are all refused.
   */
  mayBeReplaced(lease: Lease): boolean {
    const { node, backend } = this.#dependencies;
    this.#searchUpTo(node.lastIndex);
    const index = this.#awaitedGrants.get(lease) ?? this.#grants.get(lease.id);
    if (index === undefined) return false;
    this.#awaitedGrants.set(lease, index);
    return index > backend.consistentIndex;
  }

  #searchUpTo(last: number): void {
    const { node, backend } = this.#dependencies;
    if (node.term !== this.#term) {
      // Another leader may have replaced the entries.
      this.#term = node.term;
      this.#searchedIndex = 0;
      this.#revocations.clear();
      this.#grants.clear();
      this.#awaitedGrants = new WeakMap();
    }
    const appliedIndex = backend.consistentIndex;
    forgetUpTo(this.#revocations, appliedIndex);
    forgetUpTo(this.#grants, appliedIndex);
    const first = Math.max(appliedIndex, this.#searchedIndex) + 1;
    for (const { type, index, data } of node.entries(first, last)) {
      this.#searchedIndex = index;
      const change = type === EntryType.normal ? leaseChangeIn(data) : undefined;
      if (change === undefined || (change.isGrant && !this.#revocations.has(change.id))) continue;
      const indexes = change.isGrant ? this.#grants : this.#revocations;
      indexes.delete(change.id);
      indexes.set(change.id, index);
    }
  }
}

function forgetUpTo(indexes: Map<bigint, number>, appliedIndex: number): void {
  for (const [id, index] of indexes) {
    if (index > appliedIndex) break;
    indexes.delete(id);
  }
}

/** The lease that an entry grants or revokes. */
function leaseChangeIn(data: Uint8Array): { id: bigint; isGrant: boolean } | undefined {
  try {
    const { kind, body } = decodeInternalRequest(data);
    const isGrant = kind === RequestKind.leaseGrant;
    if (!isGrant && kind !== RequestKind.leaseRevoke) return undefined;
    return { id: (isGrant ? LeaseGrantRequest : LeaseRevokeRequest).decode(body).id, isGrant };
  } catch (error) {
    // An empty entry, or one of etcd's v2 store.
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
