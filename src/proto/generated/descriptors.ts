// Generated from proto/ by scripts/generate-proto.mjs. Do not edit.
export interface FieldDescriptor {
  readonly name: string;
  readonly id: number;
  readonly type: 'bool' | 'string' | 'bytes' | 'int32' | 'uint32' | 'int64' | 'uint64' | 'enum' | 'message';
  /** Of an enum or a message. */
  readonly typeName?: string;
  readonly repeated?: true;
  /** Of the members of a oneof at most one is set. */
  readonly oneof?: string;
}

export interface MethodTypes {
  readonly request: string;
  readonly response: string;
  /** Takes a stream of requests. */
  readonly clientStream?: true;
}

/** The fields of each message in the order of proto/. */
export const MESSAGES: Readonly<Record<string, readonly FieldDescriptor[]>> = {
  'etcdserverpb.RangeRequest': [
    { name: 'key', id: 1, type: 'bytes' },
    { name: 'range_end', id: 2, type: 'bytes' },
    { name: 'limit', id: 3, type: 'int64' },
    { name: 'revision', id: 4, type: 'int64' },
    { name: 'sort_order', id: 5, type: 'enum', typeName: 'etcdserverpb.RangeRequest.SortOrder' },
    { name: 'sort_target', id: 6, type: 'enum', typeName: 'etcdserverpb.RangeRequest.SortTarget' },
    { name: 'serializable', id: 7, type: 'bool' },
    { name: 'keys_only', id: 8, type: 'bool' },
    { name: 'count_only', id: 9, type: 'bool' },
    { name: 'min_mod_revision', id: 10, type: 'int64' },
    { name: 'max_mod_revision', id: 11, type: 'int64' },
    { name: 'min_create_revision', id: 12, type: 'int64' },
    { name: 'max_create_revision', id: 13, type: 'int64' },
  ],
  'etcdserverpb.RangeResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'kvs', id: 2, type: 'message', typeName: 'mvccpb.KeyValue', repeated: true },
    { name: 'more', id: 3, type: 'bool' },
    { name: 'count', id: 4, type: 'int64' },
  ],
  'etcdserverpb.ResponseHeader': [
    { name: 'cluster_id', id: 1, type: 'uint64' },
    { name: 'member_id', id: 2, type: 'uint64' },
    { name: 'revision', id: 3, type: 'int64' },
    { name: 'raft_term', id: 4, type: 'uint64' },
  ],
  'mvccpb.KeyValue': [
    { name: 'key', id: 1, type: 'bytes' },
    { name: 'create_revision', id: 2, type: 'int64' },
    { name: 'mod_revision', id: 3, type: 'int64' },
    { name: 'version', id: 4, type: 'int64' },
    { name: 'value', id: 5, type: 'bytes' },
    { name: 'lease', id: 6, type: 'int64' },
  ],
  'etcdserverpb.RangeStreamResponse': [
    { name: 'range_response', id: 1, type: 'message', typeName: 'etcdserverpb.RangeResponse' },
  ],
  'etcdserverpb.PutRequest': [
    { name: 'key', id: 1, type: 'bytes' },
    { name: 'value', id: 2, type: 'bytes' },
    { name: 'lease', id: 3, type: 'int64' },
    { name: 'prev_kv', id: 4, type: 'bool' },
    { name: 'ignore_value', id: 5, type: 'bool' },
    { name: 'ignore_lease', id: 6, type: 'bool' },
  ],
  'etcdserverpb.PutResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'prev_kv', id: 2, type: 'message', typeName: 'mvccpb.KeyValue' },
  ],
  'etcdserverpb.DeleteRangeRequest': [
    { name: 'key', id: 1, type: 'bytes' },
    { name: 'range_end', id: 2, type: 'bytes' },
    { name: 'prev_kv', id: 3, type: 'bool' },
  ],
  'etcdserverpb.DeleteRangeResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'deleted', id: 2, type: 'int64' },
    { name: 'prev_kvs', id: 3, type: 'message', typeName: 'mvccpb.KeyValue', repeated: true },
  ],
  'etcdserverpb.TxnRequest': [
    { name: 'compare', id: 1, type: 'message', typeName: 'etcdserverpb.Compare', repeated: true },
    { name: 'success', id: 2, type: 'message', typeName: 'etcdserverpb.RequestOp', repeated: true },
    { name: 'failure', id: 3, type: 'message', typeName: 'etcdserverpb.RequestOp', repeated: true },
  ],
  'etcdserverpb.Compare': [
    { name: 'result', id: 1, type: 'enum', typeName: 'etcdserverpb.Compare.CompareResult' },
    { name: 'target', id: 2, type: 'enum', typeName: 'etcdserverpb.Compare.CompareTarget' },
    { name: 'key', id: 3, type: 'bytes' },
    { name: 'version', id: 4, type: 'int64', oneof: 'target_union' },
    { name: 'create_revision', id: 5, type: 'int64', oneof: 'target_union' },
    { name: 'mod_revision', id: 6, type: 'int64', oneof: 'target_union' },
    { name: 'value', id: 7, type: 'bytes', oneof: 'target_union' },
    { name: 'lease', id: 8, type: 'int64', oneof: 'target_union' },
    { name: 'range_end', id: 64, type: 'bytes' },
  ],
  'etcdserverpb.RequestOp': [
    { name: 'request_range', id: 1, type: 'message', typeName: 'etcdserverpb.RangeRequest', oneof: 'request' },
    { name: 'request_put', id: 2, type: 'message', typeName: 'etcdserverpb.PutRequest', oneof: 'request' },
    { name: 'request_delete_range', id: 3, type: 'message', typeName: 'etcdserverpb.DeleteRangeRequest', oneof: 'request' },
    { name: 'request_txn', id: 4, type: 'message', typeName: 'etcdserverpb.TxnRequest', oneof: 'request' },
  ],
  'etcdserverpb.TxnResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'succeeded', id: 2, type: 'bool' },
    { name: 'responses', id: 3, type: 'message', typeName: 'etcdserverpb.ResponseOp', repeated: true },
  ],
  'etcdserverpb.ResponseOp': [
    { name: 'response_range', id: 1, type: 'message', typeName: 'etcdserverpb.RangeResponse', oneof: 'response' },
    { name: 'response_put', id: 2, type: 'message', typeName: 'etcdserverpb.PutResponse', oneof: 'response' },
    { name: 'response_delete_range', id: 3, type: 'message', typeName: 'etcdserverpb.DeleteRangeResponse', oneof: 'response' },
    { name: 'response_txn', id: 4, type: 'message', typeName: 'etcdserverpb.TxnResponse', oneof: 'response' },
  ],
  'etcdserverpb.CompactionRequest': [
    { name: 'revision', id: 1, type: 'int64' },
    { name: 'physical', id: 2, type: 'bool' },
  ],
  'etcdserverpb.CompactionResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.WatchRequest': [
    { name: 'create_request', id: 1, type: 'message', typeName: 'etcdserverpb.WatchCreateRequest', oneof: 'request_union' },
    { name: 'cancel_request', id: 2, type: 'message', typeName: 'etcdserverpb.WatchCancelRequest', oneof: 'request_union' },
    { name: 'progress_request', id: 3, type: 'message', typeName: 'etcdserverpb.WatchProgressRequest', oneof: 'request_union' },
  ],
  'etcdserverpb.WatchCreateRequest': [
    { name: 'key', id: 1, type: 'bytes' },
    { name: 'range_end', id: 2, type: 'bytes' },
    { name: 'start_revision', id: 3, type: 'int64' },
    { name: 'progress_notify', id: 4, type: 'bool' },
    { name: 'filters', id: 5, type: 'enum', typeName: 'etcdserverpb.WatchCreateRequest.FilterType', repeated: true },
    { name: 'prev_kv', id: 6, type: 'bool' },
    { name: 'watch_id', id: 7, type: 'int64' },
    { name: 'fragment', id: 8, type: 'bool' },
  ],
  'etcdserverpb.WatchCancelRequest': [
    { name: 'watch_id', id: 1, type: 'int64' },
  ],
  'etcdserverpb.WatchProgressRequest': [],
  'etcdserverpb.WatchResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'watch_id', id: 2, type: 'int64' },
    { name: 'created', id: 3, type: 'bool' },
    { name: 'canceled', id: 4, type: 'bool' },
    { name: 'compact_revision', id: 5, type: 'int64' },
    { name: 'cancel_reason', id: 6, type: 'string' },
    { name: 'fragment', id: 7, type: 'bool' },
    { name: 'events', id: 11, type: 'message', typeName: 'mvccpb.Event', repeated: true },
  ],
  'mvccpb.Event': [
    { name: 'type', id: 1, type: 'enum', typeName: 'mvccpb.Event.EventType' },
    { name: 'kv', id: 2, type: 'message', typeName: 'mvccpb.KeyValue' },
    { name: 'prev_kv', id: 3, type: 'message', typeName: 'mvccpb.KeyValue' },
  ],
  'etcdserverpb.LeaseGrantRequest': [
    { name: 'TTL', id: 1, type: 'int64' },
    { name: 'ID', id: 2, type: 'int64' },
  ],
  'etcdserverpb.LeaseGrantResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'ID', id: 2, type: 'int64' },
    { name: 'TTL', id: 3, type: 'int64' },
    { name: 'error', id: 4, type: 'string' },
  ],
  'etcdserverpb.LeaseRevokeRequest': [
    { name: 'ID', id: 1, type: 'int64' },
  ],
  'etcdserverpb.LeaseRevokeResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.LeaseKeepAliveRequest': [
    { name: 'ID', id: 1, type: 'int64' },
  ],
  'etcdserverpb.LeaseKeepAliveResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'ID', id: 2, type: 'int64' },
    { name: 'TTL', id: 3, type: 'int64' },
  ],
  'etcdserverpb.LeaseTimeToLiveRequest': [
    { name: 'ID', id: 1, type: 'int64' },
    { name: 'keys', id: 2, type: 'bool' },
  ],
  'etcdserverpb.LeaseTimeToLiveResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'ID', id: 2, type: 'int64' },
    { name: 'TTL', id: 3, type: 'int64' },
    { name: 'grantedTTL', id: 4, type: 'int64' },
    { name: 'keys', id: 5, type: 'bytes', repeated: true },
  ],
  'etcdserverpb.LeaseLeasesRequest': [],
  'etcdserverpb.LeaseLeasesResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'leases', id: 2, type: 'message', typeName: 'etcdserverpb.LeaseStatus', repeated: true },
  ],
  'etcdserverpb.LeaseStatus': [
    { name: 'ID', id: 1, type: 'int64' },
  ],
  'etcdserverpb.MemberAddRequest': [
    { name: 'peerURLs', id: 1, type: 'string', repeated: true },
    { name: 'isLearner', id: 2, type: 'bool' },
  ],
  'etcdserverpb.MemberAddResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'member', id: 2, type: 'message', typeName: 'etcdserverpb.Member' },
    { name: 'members', id: 3, type: 'message', typeName: 'etcdserverpb.Member', repeated: true },
  ],
  'etcdserverpb.Member': [
    { name: 'ID', id: 1, type: 'uint64' },
    { name: 'name', id: 2, type: 'string' },
    { name: 'peerURLs', id: 3, type: 'string', repeated: true },
    { name: 'clientURLs', id: 4, type: 'string', repeated: true },
    { name: 'isLearner', id: 5, type: 'bool' },
  ],
  'etcdserverpb.MemberRemoveRequest': [
    { name: 'ID', id: 1, type: 'uint64' },
  ],
  'etcdserverpb.MemberRemoveResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'members', id: 2, type: 'message', typeName: 'etcdserverpb.Member', repeated: true },
  ],
  'etcdserverpb.MemberUpdateRequest': [
    { name: 'ID', id: 1, type: 'uint64' },
    { name: 'peerURLs', id: 2, type: 'string', repeated: true },
  ],
  'etcdserverpb.MemberUpdateResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'members', id: 2, type: 'message', typeName: 'etcdserverpb.Member', repeated: true },
  ],
  'etcdserverpb.MemberListRequest': [
    { name: 'linearizable', id: 1, type: 'bool' },
  ],
  'etcdserverpb.MemberListResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'members', id: 2, type: 'message', typeName: 'etcdserverpb.Member', repeated: true },
  ],
  'etcdserverpb.MemberPromoteRequest': [
    { name: 'ID', id: 1, type: 'uint64' },
  ],
  'etcdserverpb.MemberPromoteResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'members', id: 2, type: 'message', typeName: 'etcdserverpb.Member', repeated: true },
  ],
  'etcdserverpb.AlarmRequest': [
    { name: 'action', id: 1, type: 'enum', typeName: 'etcdserverpb.AlarmRequest.AlarmAction' },
    { name: 'memberID', id: 2, type: 'uint64' },
    { name: 'alarm', id: 3, type: 'enum', typeName: 'etcdserverpb.AlarmType' },
  ],
  'etcdserverpb.AlarmResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'alarms', id: 2, type: 'message', typeName: 'etcdserverpb.AlarmMember', repeated: true },
  ],
  'etcdserverpb.AlarmMember': [
    { name: 'memberID', id: 1, type: 'uint64' },
    { name: 'alarm', id: 2, type: 'enum', typeName: 'etcdserverpb.AlarmType' },
  ],
  'etcdserverpb.StatusRequest': [],
  'etcdserverpb.StatusResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'version', id: 2, type: 'string' },
    { name: 'dbSize', id: 3, type: 'int64' },
    { name: 'leader', id: 4, type: 'uint64' },
    { name: 'raftIndex', id: 5, type: 'uint64' },
    { name: 'raftTerm', id: 6, type: 'uint64' },
    { name: 'raftAppliedIndex', id: 7, type: 'uint64' },
    { name: 'errors', id: 8, type: 'string', repeated: true },
    { name: 'dbSizeInUse', id: 9, type: 'int64' },
    { name: 'isLearner', id: 10, type: 'bool' },
    { name: 'storageVersion', id: 11, type: 'string' },
    { name: 'dbSizeQuota', id: 12, type: 'int64' },
    { name: 'downgradeInfo', id: 13, type: 'message', typeName: 'etcdserverpb.DowngradeInfo' },
  ],
  'etcdserverpb.DowngradeInfo': [
    { name: 'enabled', id: 1, type: 'bool' },
    { name: 'targetVersion', id: 2, type: 'string' },
  ],
  'etcdserverpb.DefragmentRequest': [],
  'etcdserverpb.DefragmentResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.HashRequest': [],
  'etcdserverpb.HashResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'hash', id: 2, type: 'uint32' },
  ],
  'etcdserverpb.HashKVRequest': [
    { name: 'revision', id: 1, type: 'int64' },
  ],
  'etcdserverpb.HashKVResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'hash', id: 2, type: 'uint32' },
    { name: 'compact_revision', id: 3, type: 'int64' },
    { name: 'hash_revision', id: 4, type: 'int64' },
  ],
  'etcdserverpb.SnapshotRequest': [],
  'etcdserverpb.SnapshotResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'remaining_bytes', id: 2, type: 'uint64' },
    { name: 'blob', id: 3, type: 'bytes' },
    { name: 'version', id: 4, type: 'string' },
  ],
  'etcdserverpb.MoveLeaderRequest': [
    { name: 'targetID', id: 1, type: 'uint64' },
  ],
  'etcdserverpb.MoveLeaderResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.DowngradeRequest': [
    { name: 'action', id: 1, type: 'enum', typeName: 'etcdserverpb.DowngradeRequest.DowngradeAction' },
    { name: 'version', id: 2, type: 'string' },
  ],
  'etcdserverpb.DowngradeResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'version', id: 2, type: 'string' },
  ],
  'etcdserverpb.AuthEnableRequest': [],
  'etcdserverpb.AuthEnableResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthDisableRequest': [],
  'etcdserverpb.AuthDisableResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthStatusRequest': [],
  'etcdserverpb.AuthStatusResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'enabled', id: 2, type: 'bool' },
    { name: 'authRevision', id: 3, type: 'uint64' },
  ],
  'etcdserverpb.AuthenticateRequest': [
    { name: 'name', id: 1, type: 'string' },
    { name: 'password', id: 2, type: 'string' },
  ],
  'etcdserverpb.AuthenticateResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'token', id: 2, type: 'string' },
  ],
  'etcdserverpb.AuthUserAddRequest': [
    { name: 'name', id: 1, type: 'string' },
    { name: 'password', id: 2, type: 'string' },
    { name: 'options', id: 3, type: 'message', typeName: 'authpb.UserAddOptions' },
    { name: 'hashedPassword', id: 4, type: 'string' },
  ],
  'authpb.UserAddOptions': [
    { name: 'no_password', id: 1, type: 'bool' },
  ],
  'etcdserverpb.AuthUserAddResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthUserGetRequest': [
    { name: 'name', id: 1, type: 'string' },
  ],
  'etcdserverpb.AuthUserGetResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'roles', id: 2, type: 'string', repeated: true },
  ],
  'etcdserverpb.AuthUserListRequest': [],
  'etcdserverpb.AuthUserListResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'users', id: 2, type: 'string', repeated: true },
  ],
  'etcdserverpb.AuthUserDeleteRequest': [
    { name: 'name', id: 1, type: 'string' },
  ],
  'etcdserverpb.AuthUserDeleteResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthUserChangePasswordRequest': [
    { name: 'name', id: 1, type: 'string' },
    { name: 'password', id: 2, type: 'string' },
    { name: 'hashedPassword', id: 3, type: 'string' },
  ],
  'etcdserverpb.AuthUserChangePasswordResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthUserGrantRoleRequest': [
    { name: 'user', id: 1, type: 'string' },
    { name: 'role', id: 2, type: 'string' },
  ],
  'etcdserverpb.AuthUserGrantRoleResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthUserRevokeRoleRequest': [
    { name: 'name', id: 1, type: 'string' },
    { name: 'role', id: 2, type: 'string' },
  ],
  'etcdserverpb.AuthUserRevokeRoleResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthRoleAddRequest': [
    { name: 'name', id: 1, type: 'string' },
  ],
  'etcdserverpb.AuthRoleAddResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthRoleGetRequest': [
    { name: 'role', id: 1, type: 'string' },
  ],
  'etcdserverpb.AuthRoleGetResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'perm', id: 2, type: 'message', typeName: 'authpb.Permission', repeated: true },
  ],
  'authpb.Permission': [
    { name: 'permType', id: 1, type: 'enum', typeName: 'authpb.Permission.Type' },
    { name: 'key', id: 2, type: 'bytes' },
    { name: 'range_end', id: 3, type: 'bytes' },
  ],
  'etcdserverpb.AuthRoleListRequest': [],
  'etcdserverpb.AuthRoleListResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'roles', id: 2, type: 'string', repeated: true },
  ],
  'etcdserverpb.AuthRoleDeleteRequest': [
    { name: 'role', id: 1, type: 'string' },
  ],
  'etcdserverpb.AuthRoleDeleteResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthRoleGrantPermissionRequest': [
    { name: 'name', id: 1, type: 'string' },
    { name: 'perm', id: 2, type: 'message', typeName: 'authpb.Permission' },
  ],
  'etcdserverpb.AuthRoleGrantPermissionResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthRoleRevokePermissionRequest': [
    { name: 'role', id: 1, type: 'string' },
    { name: 'key', id: 2, type: 'bytes' },
    { name: 'range_end', id: 3, type: 'bytes' },
  ],
  'etcdserverpb.AuthRoleRevokePermissionResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'v3lockpb.LockRequest': [
    { name: 'name', id: 1, type: 'bytes' },
    { name: 'lease', id: 2, type: 'int64' },
  ],
  'v3lockpb.LockResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'key', id: 2, type: 'bytes' },
  ],
  'v3lockpb.UnlockRequest': [
    { name: 'key', id: 1, type: 'bytes' },
  ],
  'v3lockpb.UnlockResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'v3electionpb.CampaignRequest': [
    { name: 'name', id: 1, type: 'bytes' },
    { name: 'lease', id: 2, type: 'int64' },
    { name: 'value', id: 3, type: 'bytes' },
  ],
  'v3electionpb.CampaignResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'leader', id: 2, type: 'message', typeName: 'v3electionpb.LeaderKey' },
  ],
  'v3electionpb.LeaderKey': [
    { name: 'name', id: 1, type: 'bytes' },
    { name: 'key', id: 2, type: 'bytes' },
    { name: 'rev', id: 3, type: 'int64' },
    { name: 'lease', id: 4, type: 'int64' },
  ],
  'v3electionpb.ProclaimRequest': [
    { name: 'leader', id: 1, type: 'message', typeName: 'v3electionpb.LeaderKey' },
    { name: 'value', id: 2, type: 'bytes' },
  ],
  'v3electionpb.ProclaimResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'v3electionpb.LeaderRequest': [
    { name: 'name', id: 1, type: 'bytes' },
  ],
  'v3electionpb.LeaderResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'kv', id: 2, type: 'message', typeName: 'mvccpb.KeyValue' },
  ],
  'v3electionpb.ResignRequest': [
    { name: 'leader', id: 1, type: 'message', typeName: 'v3electionpb.LeaderKey' },
  ],
  'v3electionpb.ResignResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
  ],
  'kvorumpb.UsageRequest': [
    { name: 'prefix', id: 1, type: 'bytes' },
    { name: 'delimiter', id: 2, type: 'bytes' },
    { name: 'limit', id: 3, type: 'int64' },
    { name: 'order', id: 4, type: 'enum', typeName: 'kvorumpb.UsageRequest.Order' },
    { name: 'descend', id: 5, type: 'bool' },
    { name: 'serializable', id: 6, type: 'bool' },
  ],
  'kvorumpb.UsageResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'prefix', id: 2, type: 'bytes' },
    { name: 'folders', id: 3, type: 'message', typeName: 'kvorumpb.FolderUsage', repeated: true },
    { name: 'total', id: 4, type: 'message', typeName: 'kvorumpb.FolderUsage' },
    { name: 'rest', id: 5, type: 'message', typeName: 'kvorumpb.FolderUsage' },
    { name: 'rest_folders', id: 6, type: 'int64' },
    { name: 'writes_window_ms', id: 7, type: 'int64' },
    { name: 'compact_revision', id: 8, type: 'int64' },
    { name: 'restricted', id: 9, type: 'bool' },
  ],
  'kvorumpb.FolderUsage': [
    { name: 'name', id: 1, type: 'bytes' },
    { name: 'is_key', id: 2, type: 'bool' },
    { name: 'keys', id: 3, type: 'int64' },
    { name: 'live_bytes', id: 4, type: 'int64' },
    { name: 'old_versions', id: 5, type: 'int64' },
    { name: 'old_bytes', id: 6, type: 'int64' },
    { name: 'writes', id: 7, type: 'int64' },
    { name: 'newest_revision', id: 8, type: 'int64' },
  ],
  'kvorumpb.HistoryRequest': [
    { name: 'key', id: 1, type: 'bytes' },
    { name: 'limit', id: 2, type: 'int64' },
    { name: 'before_revision', id: 3, type: 'int64' },
    { name: 'keys_only', id: 4, type: 'bool' },
    { name: 'serializable', id: 5, type: 'bool' },
  ],
  'kvorumpb.HistoryResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'versions', id: 2, type: 'message', typeName: 'kvorumpb.KeyVersion', repeated: true },
    { name: 'more', id: 3, type: 'bool' },
    { name: 'compact_revision', id: 4, type: 'int64' },
    { name: 'complete', id: 5, type: 'bool' },
    { name: 'missing_versions', id: 6, type: 'int64' },
    { name: 'audit_log', id: 7, type: 'string' },
  ],
  'kvorumpb.KeyVersion': [
    { name: 'revision', id: 1, type: 'int64' },
    { name: 'deleted', id: 2, type: 'bool' },
    { name: 'create_revision', id: 3, type: 'int64' },
    { name: 'version', id: 4, type: 'int64' },
    { name: 'lease', id: 5, type: 'int64' },
    { name: 'value', id: 6, type: 'bytes' },
    { name: 'value_bytes', id: 7, type: 'int64' },
    { name: 'size_bytes', id: 8, type: 'int64' },
    { name: 'written_after_unix_ms', id: 9, type: 'int64' },
    { name: 'written_by_unix_ms', id: 10, type: 'int64' },
  ],
  'kvorumpb.RevisionsRequest': [
    { name: 'key', id: 1, type: 'bytes' },
    { name: 'range_end', id: 2, type: 'bytes' },
    { name: 'limit', id: 3, type: 'int64' },
    { name: 'after_revision', id: 4, type: 'int64' },
    { name: 'before_revision', id: 5, type: 'int64' },
    { name: 'serializable', id: 6, type: 'bool' },
  ],
  'kvorumpb.RevisionsResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'revisions', id: 2, type: 'message', typeName: 'kvorumpb.RevisionSummary', repeated: true },
    { name: 'more', id: 3, type: 'bool' },
    { name: 'compact_revision', id: 4, type: 'int64' },
    { name: 'repeats_key', id: 5, type: 'bool' },
  ],
  'kvorumpb.RevisionSummary': [
    { name: 'revision', id: 1, type: 'int64' },
    { name: 'puts', id: 2, type: 'int64' },
    { name: 'deletions', id: 3, type: 'int64' },
    { name: 'first_key', id: 4, type: 'bytes' },
    { name: 'written_after_unix_ms', id: 5, type: 'int64' },
    { name: 'written_by_unix_ms', id: 6, type: 'int64' },
  ],
  'kvorumpb.RevisionAtRequest': [
    { name: 'unix_ms', id: 1, type: 'int64' },
  ],
  'kvorumpb.RevisionAtResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'revision', id: 2, type: 'int64' },
    { name: 'unix_ms', id: 3, type: 'int64' },
    { name: 'next_revision', id: 4, type: 'int64' },
    { name: 'next_unix_ms', id: 5, type: 'int64' },
  ],
  'kvorumpb.BrowseRequest': [
    { name: 'prefix', id: 1, type: 'bytes' },
    { name: 'delimiter', id: 2, type: 'bytes' },
    { name: 'limit', id: 3, type: 'int64' },
    { name: 'from', id: 4, type: 'bytes' },
    { name: 'descend', id: 5, type: 'bool' },
    { name: 'serializable', id: 6, type: 'bool' },
  ],
  'kvorumpb.BrowseResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'prefix', id: 2, type: 'bytes' },
    { name: 'entries', id: 3, type: 'message', typeName: 'kvorumpb.BrowseEntry', repeated: true },
    { name: 'next', id: 4, type: 'bytes' },
    { name: 'keys', id: 5, type: 'int64' },
    { name: 'restricted', id: 6, type: 'bool' },
  ],
  'kvorumpb.BrowseEntry': [
    { name: 'folder', id: 1, type: 'bytes' },
    { name: 'keys', id: 2, type: 'int64' },
    { name: 'key', id: 3, type: 'message', typeName: 'kvorumpb.KeySummary' },
  ],
  'kvorumpb.KeySummary': [
    { name: 'key', id: 1, type: 'bytes' },
    { name: 'create_revision', id: 2, type: 'int64' },
    { name: 'mod_revision', id: 3, type: 'int64' },
    { name: 'version', id: 4, type: 'int64' },
    { name: 'lease', id: 5, type: 'int64' },
    { name: 'size_bytes', id: 6, type: 'int64' },
    { name: 'value_bytes', id: 7, type: 'int64' },
  ],
  'kvorumpb.SearchRequest': [
    { name: 'prefix', id: 1, type: 'bytes' },
    { name: 'text', id: 2, type: 'bytes' },
    { name: 'ignore_case', id: 3, type: 'bool' },
    { name: 'limit', id: 4, type: 'int64' },
    { name: 'from', id: 5, type: 'bytes' },
    { name: 'serializable', id: 6, type: 'bool' },
  ],
  'kvorumpb.SearchResponse': [
    { name: 'header', id: 1, type: 'message', typeName: 'etcdserverpb.ResponseHeader' },
    { name: 'keys', id: 2, type: 'message', typeName: 'kvorumpb.KeySummary', repeated: true },
    { name: 'next', id: 3, type: 'bytes' },
    { name: 'examined', id: 4, type: 'int64' },
    { name: 'restricted', id: 5, type: 'bool' },
  ],
  'kvorumpb.FindingsRequest': [],
  'kvorumpb.FindingsResponse': [
    { name: 'verdict', id: 1, type: 'string' },
    { name: 'findings', id: 2, type: 'message', typeName: 'kvorumpb.Finding', repeated: true },
    { name: 'members', id: 3, type: 'message', typeName: 'kvorumpb.SeenMember', repeated: true },
    { name: 'restricted', id: 4, type: 'bool' },
    { name: 'position', id: 5, type: 'message', typeName: 'kvorumpb.Position' },
    { name: 'notices', id: 6, type: 'message', typeName: 'kvorumpb.Finding', repeated: true },
    { name: 'backup', id: 7, type: 'string' },
  ],
  'kvorumpb.Finding': [
    { name: 'name', id: 1, type: 'string' },
    { name: 'severity', id: 2, type: 'string' },
    { name: 'summary', id: 3, type: 'string' },
    { name: 'detail', id: 4, type: 'string' },
    { name: 'advice', id: 5, type: 'string' },
  ],
  'kvorumpb.SeenMember': [
    { name: 'id', id: 1, type: 'uint64' },
    { name: 'reached', id: 2, type: 'bool' },
    { name: 'release', id: 3, type: 'string' },
    { name: 'name', id: 4, type: 'string' },
  ],
  'kvorumpb.Position': [
    { name: 'cluster_id', id: 1, type: 'string' },
    { name: 'member_id', id: 2, type: 'string' },
    { name: 'leader_id', id: 3, type: 'string' },
    { name: 'members', id: 4, type: 'message', typeName: 'kvorumpb.ListedMember', repeated: true },
    { name: 'log_end', id: 5, type: 'message', typeName: 'kvorumpb.LogEnd' },
  ],
  'kvorumpb.ListedMember': [
    { name: 'id', id: 1, type: 'string' },
    { name: 'name', id: 2, type: 'string' },
    { name: 'client_urls', id: 3, type: 'string', repeated: true },
    { name: 'is_learner', id: 4, type: 'bool' },
    { name: 'has_other_history', id: 5, type: 'bool' },
  ],
  'kvorumpb.LogEnd': [
    { name: 'term', id: 1, type: 'uint64' },
    { name: 'index', id: 2, type: 'uint64' },
    { name: 'occasion', id: 3, type: 'string' },
  ],
  'grpc.health.v1.HealthCheckRequest': [
    { name: 'service', id: 1, type: 'string' },
  ],
  'grpc.health.v1.HealthCheckResponse': [
    { name: 'status', id: 1, type: 'enum', typeName: 'grpc.health.v1.HealthCheckResponse.ServingStatus' },
  ],
};

export const ENUMS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  'etcdserverpb.RangeRequest.SortOrder': { NONE: 0, ASCEND: 1, DESCEND: 2 },
  'etcdserverpb.RangeRequest.SortTarget': { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 },
  'etcdserverpb.Compare.CompareResult': { EQUAL: 0, GREATER: 1, LESS: 2, NOT_EQUAL: 3 },
  'etcdserverpb.Compare.CompareTarget': { VERSION: 0, CREATE: 1, MOD: 2, VALUE: 3, LEASE: 4 },
  'etcdserverpb.WatchCreateRequest.FilterType': { NOPUT: 0, NODELETE: 1 },
  'mvccpb.Event.EventType': { PUT: 0, DELETE: 1 },
  'etcdserverpb.AlarmRequest.AlarmAction': { GET: 0, ACTIVATE: 1, DEACTIVATE: 2 },
  'etcdserverpb.AlarmType': { NONE: 0, NOSPACE: 1, CORRUPT: 2 },
  'etcdserverpb.DowngradeRequest.DowngradeAction': { VALIDATE: 0, ENABLE: 1, CANCEL: 2 },
  'authpb.Permission.Type': { READ: 0, WRITE: 1, READWRITE: 2 },
  'kvorumpb.UsageRequest.Order': { BYTES: 0, WRITES: 1, KEYS: 2, OLD_VERSIONS: 3 },
  'grpc.health.v1.HealthCheckResponse.ServingStatus': { UNKNOWN: 0, SERVING: 1, NOT_SERVING: 2, SERVICE_UNKNOWN: 3 },
};

/** What the methods take and give, by their paths. */
export const METHOD_TYPES: Readonly<Record<string, MethodTypes>> = {
  '/etcdserverpb.KV/Range': { request: 'etcdserverpb.RangeRequest', response: 'etcdserverpb.RangeResponse' },
  '/etcdserverpb.KV/RangeStream': { request: 'etcdserverpb.RangeRequest', response: 'etcdserverpb.RangeStreamResponse' },
  '/etcdserverpb.KV/Put': { request: 'etcdserverpb.PutRequest', response: 'etcdserverpb.PutResponse' },
  '/etcdserverpb.KV/DeleteRange': { request: 'etcdserverpb.DeleteRangeRequest', response: 'etcdserverpb.DeleteRangeResponse' },
  '/etcdserverpb.KV/Txn': { request: 'etcdserverpb.TxnRequest', response: 'etcdserverpb.TxnResponse' },
  '/etcdserverpb.KV/Compact': { request: 'etcdserverpb.CompactionRequest', response: 'etcdserverpb.CompactionResponse' },
  '/etcdserverpb.Watch/Watch': { request: 'etcdserverpb.WatchRequest', response: 'etcdserverpb.WatchResponse', clientStream: true },
  '/etcdserverpb.Lease/LeaseGrant': { request: 'etcdserverpb.LeaseGrantRequest', response: 'etcdserverpb.LeaseGrantResponse' },
  '/etcdserverpb.Lease/LeaseRevoke': { request: 'etcdserverpb.LeaseRevokeRequest', response: 'etcdserverpb.LeaseRevokeResponse' },
  '/etcdserverpb.Lease/LeaseKeepAlive': { request: 'etcdserverpb.LeaseKeepAliveRequest', response: 'etcdserverpb.LeaseKeepAliveResponse', clientStream: true },
  '/etcdserverpb.Lease/LeaseTimeToLive': { request: 'etcdserverpb.LeaseTimeToLiveRequest', response: 'etcdserverpb.LeaseTimeToLiveResponse' },
  '/etcdserverpb.Lease/LeaseLeases': { request: 'etcdserverpb.LeaseLeasesRequest', response: 'etcdserverpb.LeaseLeasesResponse' },
  '/etcdserverpb.Cluster/MemberAdd': { request: 'etcdserverpb.MemberAddRequest', response: 'etcdserverpb.MemberAddResponse' },
  '/etcdserverpb.Cluster/MemberRemove': { request: 'etcdserverpb.MemberRemoveRequest', response: 'etcdserverpb.MemberRemoveResponse' },
  '/etcdserverpb.Cluster/MemberUpdate': { request: 'etcdserverpb.MemberUpdateRequest', response: 'etcdserverpb.MemberUpdateResponse' },
  '/etcdserverpb.Cluster/MemberList': { request: 'etcdserverpb.MemberListRequest', response: 'etcdserverpb.MemberListResponse' },
  '/etcdserverpb.Cluster/MemberPromote': { request: 'etcdserverpb.MemberPromoteRequest', response: 'etcdserverpb.MemberPromoteResponse' },
  '/etcdserverpb.Maintenance/Alarm': { request: 'etcdserverpb.AlarmRequest', response: 'etcdserverpb.AlarmResponse' },
  '/etcdserverpb.Maintenance/Status': { request: 'etcdserverpb.StatusRequest', response: 'etcdserverpb.StatusResponse' },
  '/etcdserverpb.Maintenance/Defragment': { request: 'etcdserverpb.DefragmentRequest', response: 'etcdserverpb.DefragmentResponse' },
  '/etcdserverpb.Maintenance/Hash': { request: 'etcdserverpb.HashRequest', response: 'etcdserverpb.HashResponse' },
  '/etcdserverpb.Maintenance/HashKV': { request: 'etcdserverpb.HashKVRequest', response: 'etcdserverpb.HashKVResponse' },
  '/etcdserverpb.Maintenance/Snapshot': { request: 'etcdserverpb.SnapshotRequest', response: 'etcdserverpb.SnapshotResponse' },
  '/etcdserverpb.Maintenance/MoveLeader': { request: 'etcdserverpb.MoveLeaderRequest', response: 'etcdserverpb.MoveLeaderResponse' },
  '/etcdserverpb.Maintenance/Downgrade': { request: 'etcdserverpb.DowngradeRequest', response: 'etcdserverpb.DowngradeResponse' },
  '/etcdserverpb.Auth/AuthEnable': { request: 'etcdserverpb.AuthEnableRequest', response: 'etcdserverpb.AuthEnableResponse' },
  '/etcdserverpb.Auth/AuthDisable': { request: 'etcdserverpb.AuthDisableRequest', response: 'etcdserverpb.AuthDisableResponse' },
  '/etcdserverpb.Auth/AuthStatus': { request: 'etcdserverpb.AuthStatusRequest', response: 'etcdserverpb.AuthStatusResponse' },
  '/etcdserverpb.Auth/Authenticate': { request: 'etcdserverpb.AuthenticateRequest', response: 'etcdserverpb.AuthenticateResponse' },
  '/etcdserverpb.Auth/UserAdd': { request: 'etcdserverpb.AuthUserAddRequest', response: 'etcdserverpb.AuthUserAddResponse' },
  '/etcdserverpb.Auth/UserGet': { request: 'etcdserverpb.AuthUserGetRequest', response: 'etcdserverpb.AuthUserGetResponse' },
  '/etcdserverpb.Auth/UserList': { request: 'etcdserverpb.AuthUserListRequest', response: 'etcdserverpb.AuthUserListResponse' },
  '/etcdserverpb.Auth/UserDelete': { request: 'etcdserverpb.AuthUserDeleteRequest', response: 'etcdserverpb.AuthUserDeleteResponse' },
  '/etcdserverpb.Auth/UserChangePassword': { request: 'etcdserverpb.AuthUserChangePasswordRequest', response: 'etcdserverpb.AuthUserChangePasswordResponse' },
  '/etcdserverpb.Auth/UserGrantRole': { request: 'etcdserverpb.AuthUserGrantRoleRequest', response: 'etcdserverpb.AuthUserGrantRoleResponse' },
  '/etcdserverpb.Auth/UserRevokeRole': { request: 'etcdserverpb.AuthUserRevokeRoleRequest', response: 'etcdserverpb.AuthUserRevokeRoleResponse' },
  '/etcdserverpb.Auth/RoleAdd': { request: 'etcdserverpb.AuthRoleAddRequest', response: 'etcdserverpb.AuthRoleAddResponse' },
  '/etcdserverpb.Auth/RoleGet': { request: 'etcdserverpb.AuthRoleGetRequest', response: 'etcdserverpb.AuthRoleGetResponse' },
  '/etcdserverpb.Auth/RoleList': { request: 'etcdserverpb.AuthRoleListRequest', response: 'etcdserverpb.AuthRoleListResponse' },
  '/etcdserverpb.Auth/RoleDelete': { request: 'etcdserverpb.AuthRoleDeleteRequest', response: 'etcdserverpb.AuthRoleDeleteResponse' },
  '/etcdserverpb.Auth/RoleGrantPermission': { request: 'etcdserverpb.AuthRoleGrantPermissionRequest', response: 'etcdserverpb.AuthRoleGrantPermissionResponse' },
  '/etcdserverpb.Auth/RoleRevokePermission': { request: 'etcdserverpb.AuthRoleRevokePermissionRequest', response: 'etcdserverpb.AuthRoleRevokePermissionResponse' },
  '/v3lockpb.Lock/Lock': { request: 'v3lockpb.LockRequest', response: 'v3lockpb.LockResponse' },
  '/v3lockpb.Lock/Unlock': { request: 'v3lockpb.UnlockRequest', response: 'v3lockpb.UnlockResponse' },
  '/v3electionpb.Election/Campaign': { request: 'v3electionpb.CampaignRequest', response: 'v3electionpb.CampaignResponse' },
  '/v3electionpb.Election/Proclaim': { request: 'v3electionpb.ProclaimRequest', response: 'v3electionpb.ProclaimResponse' },
  '/v3electionpb.Election/Leader': { request: 'v3electionpb.LeaderRequest', response: 'v3electionpb.LeaderResponse' },
  '/v3electionpb.Election/Observe': { request: 'v3electionpb.LeaderRequest', response: 'v3electionpb.LeaderResponse' },
  '/v3electionpb.Election/Resign': { request: 'v3electionpb.ResignRequest', response: 'v3electionpb.ResignResponse' },
  '/kvorumpb.Inspect/Usage': { request: 'kvorumpb.UsageRequest', response: 'kvorumpb.UsageResponse' },
  '/kvorumpb.Inspect/History': { request: 'kvorumpb.HistoryRequest', response: 'kvorumpb.HistoryResponse' },
  '/kvorumpb.Inspect/Revisions': { request: 'kvorumpb.RevisionsRequest', response: 'kvorumpb.RevisionsResponse' },
  '/kvorumpb.Inspect/RevisionAt': { request: 'kvorumpb.RevisionAtRequest', response: 'kvorumpb.RevisionAtResponse' },
  '/kvorumpb.Inspect/Browse': { request: 'kvorumpb.BrowseRequest', response: 'kvorumpb.BrowseResponse' },
  '/kvorumpb.Inspect/Search': { request: 'kvorumpb.SearchRequest', response: 'kvorumpb.SearchResponse' },
  '/kvorumpb.Inspect/Findings': { request: 'kvorumpb.FindingsRequest', response: 'kvorumpb.FindingsResponse' },
  '/grpc.health.v1.Health/Check': { request: 'grpc.health.v1.HealthCheckRequest', response: 'grpc.health.v1.HealthCheckResponse' },
  '/grpc.health.v1.Health/Watch': { request: 'grpc.health.v1.HealthCheckRequest', response: 'grpc.health.v1.HealthCheckResponse' },
};
