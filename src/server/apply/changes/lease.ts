/** The effects of requests about leases. */

import { Slice, sortInSteps } from '../../../mvcc/index.js';
import type {
  LeaseCheckpointRequest,
  LeaseGrantRequest,
} from '../../../proto/generated/etcdserverpb.js';
import { leaseGrantCost } from '../../state/quota.js';
import { type ApplyContext, type Change, KEYS_PER_TURN } from '../change.js';
import { commitInTurns, commitWrites, deletion, type TxnWrite } from './writes.js';

/** @throws EtcdError LeaseNotFound (id 0), LeaseTTLTooLarge, LeaseExist */
export function decideLeaseGrant(context: ApplyContext, request: LeaseGrantRequest): Change {
  const { lessor, store, quota } = context;
  const { id, ttl } = request;
  lessor.checkGrant(id, ttl);
  let ttlSeconds = 0;
  return {
    exceedsQuota: !quota.hasSpaceFor(leaseGrantCost),
    commit() {
      ttlSeconds = lessor.grant(id, ttl).ttlSeconds;
      return undefined;
    },
    answer: () => ({ kind: 'leaseGrant', revision: store.revision, id, ttlSeconds }),
  };
}

/**
 * Deletes all attached keys in one revision, in byte order, and then the lease. Returns a promise if there
 * are very many keys, because sorting them takes several turns.
 * @throws EtcdError LeaseNotFound
 */
export function decideLeaseRevoke(context: ApplyContext, id: bigint): Change | Promise<Change> {
  const keys = context.lessor.keysOf(id);
  if (keys.length <= KEYS_PER_TURN.value) {
    return revocation(context, id, keys.sort(compareBytewise).map(deletionOf));
  }
  return sortedInTurns(keys, context.nextTurn).then((order) =>
    largeRevocation(context, id, deletionsOf(keys, order)),
  );
}

function revocation(context: ApplyContext, id: bigint, deletions: readonly TxnWrite[]): Change {
  const { lessor, store } = context;
  return {
    exceedsQuota: false,
    commit() {
      if (deletions.length === 0) {
        lessor.revoke(id);
        return undefined;
      }
      const deleting = commitWrites(context, deletions);
      if (deleting !== undefined) return deleting.then(() => lessor.revoke(id));
      lessor.revoke(id);
      return undefined;
    },
    answer: () => ({ kind: 'plain', revision: store.revision }),
  };
}

function largeRevocation(context: ApplyContext, id: bigint, deletions: Iterable<TxnWrite>): Change {
  const { lessor, store } = context;
  return {
    exceedsQuota: false,
    commit: () => commitInTurns(context, deletions).then(() => lessor.revoke(id)),
    answer: () => ({ kind: 'plain', revision: store.revision }),
  };
}

/** Compares latin1 strings by their bytes, like Go. */
function compareBytewise(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

const deletionOf = (key: string): TxnWrite => deletion(key, '');

/** One at a time: all of them together would take more memory than the keys do in the index. */
function* deletionsOf(keys: readonly string[], order: Uint32Array): Generator<TxnWrite, void> {
  for (const index of order) yield deletionOf(keys[index] as string);
}

/** The positions of the keys in byte order. */
async function sortedInTurns(
  keys: readonly string[],
  nextTurn: ApplyContext['nextTurn'],
): Promise<Uint32Array> {
  const slice = new Slice(KEYS_PER_TURN.value);
  const compare = (a: number, b: number): number =>
    compareBytewise(keys[a] as string, keys[b] as string);
  const sorting = sortInSteps(keys.length, compare, 1, slice);
  for (;;) {
    const step = sorting.next();
    // Also after the last step, so that the deletions begin in a turn of their own.
    await nextTurn();
    if (step.done === true) return step.value;
    slice.renew();
  }
}

export function decideLeaseCheckpoint(
  { lessor, store }: ApplyContext,
  { checkpoints }: LeaseCheckpointRequest,
): Change {
  return {
    exceedsQuota: false,
    commit() {
      for (const { id, remainingTtl } of checkpoints) lessor.checkpoint(id, remainingTtl);
      return undefined;
    },
    answer: () => ({ kind: 'plain', revision: store.revision }),
  };
}
