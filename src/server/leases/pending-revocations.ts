import { LeaseRevokeRequest } from '../../proto/generated/etcdserverpb.js';
import { decodeInternalRequest, RequestKind } from '../../proto/internal-request.js';
import { WireError } from '../../proto/wire.js';
import { EntryType } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { RaftDriver } from '../replication/raft-driver.js';

export interface PendingRevocationsDependencies {
  readonly driver: Pick<RaftDriver, 'term' | 'visibleIndex' | 'entries'>;
  /** Provides the index of the last applied entry. */
  readonly backend: Pick<Backend, 'consistentIndex'>;
}

/**
 * The revocations that a follower may have answered, and that the leader has not applied yet. Only requests for
 * these leases must wait. If all did, each renewal in a busy cluster would take up to a round trip.
 */
export class PendingRevocations {
  readonly #dependencies: PendingRevocationsDependencies;
  /** The index of each lease's last revocation, in the order of the log. */
  readonly #indexes = new Map<bigint, number>();
  #term = 0;
  #searchedIndex = 0;

  constructor(dependencies: PendingRevocationsDependencies) {
    this.#dependencies = dependencies;
  }

  has(id: bigint): boolean {
    const { driver, backend } = this.#dependencies;
    const { visibleIndex, term } = driver;
    const appliedIndex = backend.consistentIndex;
    if (appliedIndex >= visibleIndex) return false;
    if (term !== this.#term) {
      // Another leader may have replaced the entries.
      this.#term = term;
      this.#searchedIndex = 0;
      this.#indexes.clear();
    }
    this.#forgetUpTo(appliedIndex);
    this.#search(Math.max(appliedIndex, this.#searchedIndex) + 1, visibleIndex);
    return this.#indexes.has(id);
  }

  #forgetUpTo(appliedIndex: number): void {
    for (const [id, index] of this.#indexes) {
      if (index > appliedIndex) break;
      this.#indexes.delete(id);
    }
  }

  #search(first: number, last: number): void {
    for (const { type, index, data } of this.#dependencies.driver.entries(first, last)) {
      this.#searchedIndex = index;
      const id = type === EntryType.normal ? leaseRevokedBy(data) : undefined;
      if (id === undefined) continue;
      this.#indexes.delete(id);
      this.#indexes.set(id, index);
    }
  }
}

function leaseRevokedBy(data: Uint8Array): bigint | undefined {
  try {
    const { kind, body } = decodeInternalRequest(data);
    return kind === RequestKind.leaseRevoke ? LeaseRevokeRequest.decode(body).id : undefined;
  } catch (error) {
    // An empty entry, or one of etcd's v2 store.
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
