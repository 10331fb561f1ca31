import { decodeAuthRequest } from '../../auth/index.js';
import { EtcdError } from '../../base/errors.js';
import {
  AlarmRequest,
  CompactionRequest,
  DeleteRangeRequest,
  LeaseCheckpointRequest,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from '../../proto/generated/etcdserverpb.js';
import {
  ClusterVersionSetRequest,
  DowngradeInfoSetRequest,
} from '../../proto/generated/membershippb.js';
import { type InternalRequest, RequestKind } from '../../proto/internal-request.js';
import { AlarmType } from '../state/alarms.js';
import { leaseGrantCost, txnCost } from '../state/quota.js';
import type { ApplyContext, Change } from './change.js';
import { decideAuth } from './changes/auth.js';
import {
  decideAlarm,
  decideClusterVersion,
  decideDowngradeInfo,
  decideMemberAttributes,
  plainChange,
} from './changes/cluster.js';
import { decideCompaction, decideDeleteRange, decidePut } from './changes/kv.js';
import { decideLeaseCheckpoint, decideLeaseGrant, decideLeaseRevoke } from './changes/lease.js';
import { decideTxn } from './changes/txn.js';

/**
 * The log contains a request of an unknown type. Skipping it would make this member's state differ from the
 * others, so the member stops.
 */
class UnknownRequestError extends Error {
  override readonly name = 'UnknownRequestError';
}

/**
 * Decides what a request from the log changes, without changing anything. The result is the same on all
 * members, because it depends only on the replicated state (and on the quota, which only affects who raises
 * the alarm).
 *
 * Throws or rejects with the client's error (an EtcdError, or the store's revision errors). Any other error
 * means that this member must stop.
 */
export function decide(
  context: ApplyContext,
  { kind, body, requester }: InternalRequest,
): Change | Promise<Change> {
  const { access, auth } = context;
  switch (kind) {
    case RequestKind.put: {
      const request = PutRequest.decode(body);
      refuseIfRaised(context, 1);
      if (auth.isEnabled) access.checkPut(requester, request);
      return decidePut(context, request);
    }
    case RequestKind.txn: {
      const request = TxnRequest.decode(body);
      refuseIfRaised(context, txnCost(request));
      if (auth.isEnabled) access.checkTxn(requester, request);
      return decideTxn(context, request);
    }
    case RequestKind.deleteRange: {
      const request = DeleteRangeRequest.decode(body);
      refuseIfRaised(context, 0);
      if (auth.isEnabled) access.checkDeleteRange(requester, request);
      return decideDeleteRange(context, request);
    }
    case RequestKind.range: {
      const request = RangeRequest.decode(body);
      refuseIfRaised(context, 0);
      if (auth.isEnabled) access.checkRange(requester, request);
      // Only the logs of old members contain ranges, so no client of this member waits for the records.
      return plainChange(context, () => {});
    }
    case RequestKind.compaction:
      refuseIfRaised(context, 0);
      return decideCompaction(context, CompactionRequest.decode(body));
    case RequestKind.leaseGrant:
      refuseIfRaised(context, leaseGrantCost);
      return decideLeaseGrant(context, LeaseGrantRequest.decode(body));
    case RequestKind.leaseRevoke: {
      const { id } = LeaseRevokeRequest.decode(body);
      refuseIfRaised(context, 0);
      if (auth.isEnabled) access.checkLease(requester, id);
      return decideLeaseRevoke(context, id);
    }
    case RequestKind.leaseCheckpoint:
      return decideLeaseCheckpoint(context, LeaseCheckpointRequest.decode(body));
    case RequestKind.alarm:
      return decideAlarm(context, AlarmRequest.decode(body));
    case RequestKind.clusterVersionSet:
      return decideClusterVersion(context, ClusterVersionSetRequest.decode(body).ver);
    case RequestKind.clusterMemberAttrSet:
      return decideMemberAttributes(context, body);
    case RequestKind.downgradeInfoSet:
      return decideDowngradeInfo(context, DowngradeInfoSetRequest.decode(body));
    case RequestKind.downgradeVersionTest:
      // This request has no effect. Tests of downgrades use it to create a log that older versions cannot
      // read.
      return plainChange(context, () => {});
    default: {
      const request = decodeAuthRequest(kind, body);
      if (request !== undefined) return decideAuth(context, request, requester);
      throw new UnknownRequestError(`the log contains a request of the unknown kind ${kind}`);
    }
  }
}

/**
 * While an alarm is active, requests are refused: all of them with CORRUPT, those that need space with
 * NOSPACE.
 */
function refuseIfRaised({ alarms }: ApplyContext, costBytes: number): void {
  if (!alarms.areRaised) return;
  if (alarms.isRaised(AlarmType.corrupt)) throw new EtcdError('Corrupt');
  if (costBytes > 0 && alarms.isRaised(AlarmType.noSpace)) throw new EtcdError('NoSpace');
}
