import {
  AlarmRequest,
  AuthRoleAddRequest,
  AuthRoleDeleteRequest,
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserDeleteRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
  CompactionRequest,
  DeleteRangeRequest,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  PutRequest,
  TxnRequest,
} from '../../proto/generated/etcdserverpb.js';
import { RequestKind } from '../../proto/internal-request.js';

type Rewrite = (body: Uint8Array) => Uint8Array;

const rewrite =
  <T>(codec: { decode(bytes: Uint8Array): T; encode(message: T): Uint8Array }): Rewrite =>
  (body) =>
    codec.encode(codec.decode(body));

/** The requests that clients send. */
const REWRITES = new Map<RequestKind, Rewrite>([
  [RequestKind.put, rewrite(PutRequest)],
  [RequestKind.deleteRange, rewrite(DeleteRangeRequest)],
  [RequestKind.txn, rewrite(TxnRequest)],
  [RequestKind.compaction, rewrite(CompactionRequest)],
  [RequestKind.leaseGrant, rewrite(LeaseGrantRequest)],
  [RequestKind.leaseRevoke, rewrite(LeaseRevokeRequest)],
  [RequestKind.alarm, rewrite(AlarmRequest)],
  [RequestKind.authUserAdd, rewrite(AuthUserAddRequest)],
  [RequestKind.authUserDelete, rewrite(AuthUserDeleteRequest)],
  [RequestKind.authUserChangePassword, rewrite(AuthUserChangePasswordRequest)],
  [RequestKind.authUserGrantRole, rewrite(AuthUserGrantRoleRequest)],
  [RequestKind.authUserRevokeRole, rewrite(AuthUserRevokeRoleRequest)],
  [RequestKind.authRoleAdd, rewrite(AuthRoleAddRequest)],
  [RequestKind.authRoleDelete, rewrite(AuthRoleDeleteRequest)],
  [RequestKind.authRoleGrantPermission, rewrite(AuthRoleGrantPermissionRequest)],
  [RequestKind.authRoleRevokePermission, rewrite(AuthRoleRevokePermissionRequest)],
]);

/**
 * Encodes a client's request again, in the canonical form. etcd before 3.7 reads unusual encodings differently,
 * and some of them crash it at every start. Throws WireError if the request is invalid.
 */
export function canonicalRequest(kind: RequestKind, body: Uint8Array): Uint8Array {
  return REWRITES.get(kind)?.(body) ?? body;
}
