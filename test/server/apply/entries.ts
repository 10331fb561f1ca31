import type { MembershipChange } from '../../../src/membership/index.js';
import {
  AlarmRequest,
  AuthRoleAddRequest,
  AuthRoleDeleteRequest,
  AuthRoleGetRequest,
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserDeleteRequest,
  AuthUserGetRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
  CompactionRequest,
  DeleteRangeRequest,
  InternalAuthenticateRequest,
  LeaseCheckpointRequest,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from '../../../src/proto/generated/etcdserverpb.js';
import {
  ClusterMemberAttrSetRequest,
  ClusterVersionSetRequest,
  DowngradeInfoSetRequest,
} from '../../../src/proto/generated/membershippb.js';
import {
  encodeInternalRequest,
  type Requester,
  RequestKind,
} from '../../../src/proto/internal-request.js';
import { EMPTY_BYTES, type Entry, EntryType, encodeConfChange } from '../../../src/raft/index.js';
import { toConfChange } from '../../../src/server/membership/conf-changes.js';
import { OWN_PREFIX } from './applied-member.js';

/** Whose number the log gives. */
export type Command = Pick<Entry, 'type' | 'data'>;

const bytes = (text: string): Buffer => Buffer.from(text);

function request(kind: RequestKind, body: Uint8Array, user?: Requester): Command {
  return { type: EntryType.normal, data: encodeInternalRequest(kind, body, OWN_PREFIX, 1, user) };
}

const changeOf = (change: MembershipChange): Command => ({
  type: EntryType.confChange,
  data: encodeConfChange(toConfChange(1n, change)),
});

const newLearner = changeOf({
  kind: 'add',
  member: { id: 2n, peerUrls: ['http://127.0.0.1:1'], isLearner: true, name: '', clientUrls: [] },
});

export const putOf = (key: string, value: string, more: Partial<PutRequest> = {}): Command =>
  request(RequestKind.put, PutRequest.encode({ key: bytes(key), value: bytes(value), ...more }));

export const deleteOf = (key: string, rangeEnd: string, prevKv = false): Command =>
  request(
    RequestKind.deleteRange,
    DeleteRangeRequest.encode({ key: bytes(key), rangeEnd: bytes(rangeEnd), prevKv }),
  );

export const grantOf = (id: bigint): Command =>
  request(RequestKind.leaseGrant, LeaseGrantRequest.encode({ id, ttl: 600 }));

export const revokeOf = (id: bigint): Command =>
  request(RequestKind.leaseRevoke, LeaseRevokeRequest.encode({ id }));

/** A transaction that does a little of everything: whether `b` exists decides in the nested one. */
export const transaction: Command = request(
  RequestKind.txn,
  TxnRequest.encode({
    compare: [{ key: bytes('a'), target: 3, value: bytes('1') }],
    success: [
      { requestRange: { key: bytes('a'), rangeEnd: bytes('z') } },
      { requestPut: { key: bytes('c'), value: bytes('new'), prevKv: true, lease: 9n } },
      { requestDeleteRange: { key: bytes('a'), rangeEnd: bytes('b'), prevKv: true } },
      {
        requestTxn: {
          compare: [{ key: bytes('b'), target: 0, result: 1, version: 0 }],
          success: [
            { requestPut: { key: bytes('d'), value: bytes('nested') } },
            { requestRange: { key: bytes('\0'), rangeEnd: bytes('\0'), sortOrder: 2 } },
          ],
        },
      },
    ],
  }),
);

/** What stands in the log before the entries below. */
export const PRELUDE: readonly Command[] = [
  { type: EntryType.normal, data: EMPTY_BYTES },
  grantOf(9n),
  putOf('a', '1'),
  putOf('a1', '1', { lease: 9n }),
  putOf('b', '1', { lease: 9n }),
  putOf('b', '2', { lease: 9n }),
  putOf('c', '1'),
  // Where memory is short, it has no space for those before.
  putOf('large', 'x'.repeat(1000)),
  request(RequestKind.authUserAdd, AuthUserAddRequest.encode({ name: 'root' })),
  request(RequestKind.authRoleAdd, AuthRoleAddRequest.encode({ name: 'root' })),
  request(
    RequestKind.authUserGrantRole,
    AuthUserGrantRoleRequest.encode({ user: 'root', role: 'root' }),
  ),
];

const enableAuth = request(RequestKind.authEnable, EMPTY_BYTES);
const newRole = request(RequestKind.authRoleAdd, AuthRoleAddRequest.encode({ name: 'role' }));
const newPermission = request(
  RequestKind.authRoleGrantPermission,
  AuthRoleGrantPermissionRequest.encode({ name: 'root', perm: { key: bytes('a') } }),
);

/** One entry of every kind that changes something, or is refused. */
export const COMMANDS: Readonly<Record<string, Command>> = {
  'an empty entry': { type: EntryType.normal, data: EMPTY_BYTES },
  'a put': putOf('a', '2', { prevKv: true, lease: 9n }),
  'a put of a new key': putOf('n', '1'),
  'a put that keeps the value': putOf('b', '', { ignoreValue: true, ignoreLease: true }),
  'a refused put': putOf('missing', '', { ignoreValue: true }),
  'a delete of a range': deleteOf('a', 'c', true),
  'a range': request(RequestKind.range, RangeRequest.encode({ key: bytes('a') })),
  'a transaction': transaction,
  'a compaction': request(RequestKind.compaction, CompactionRequest.encode({ revision: 4 })),
  'a grant': grantOf(10n),
  'a revoke': revokeOf(9n),
  'a checkpoint': request(
    RequestKind.leaseCheckpoint,
    LeaseCheckpointRequest.encode({ checkpoints: [{ id: 9n, remainingTtl: 100 }] }),
  ),
  'an alarm': request(
    RequestKind.alarm,
    AlarmRequest.encode({ action: 1, memberId: 1n, alarm: 1 }),
  ),
  'a version of the cluster': request(
    RequestKind.clusterVersionSet,
    ClusterVersionSetRequest.encode({ ver: '3.7.0' }),
  ),
  'the attributes of a member': request(
    RequestKind.clusterMemberAttrSet,
    ClusterMemberAttrSetRequest.encode({ memberId: 1n, memberAttributes: { name: 'one' } }),
  ),
  'a downgrade': request(
    RequestKind.downgradeInfoSet,
    DowngradeInfoSetRequest.encode({ enabled: true, ver: '3.6.0' }),
  ),
  'a request for tests of downgrades': request(RequestKind.downgradeVersionTest, EMPTY_BYTES),
  'a user': request(RequestKind.authUserAdd, AuthUserAddRequest.encode({ name: 'user' })),
  'the end of a role': request(
    RequestKind.authRoleDelete,
    AuthRoleDeleteRequest.encode({ role: 'root' }),
  ),
  'authentication from now on': enableAuth,
  'a new member': newLearner,
  'a new role': newRole,
  'a new password': request(
    RequestKind.authUserChangePassword,
    AuthUserChangePasswordRequest.encode({ name: 'root', hashedPassword: 'aGFzaA==' }),
  ),
  'the end of a user': request(
    RequestKind.authUserDelete,
    AuthUserDeleteRequest.encode({ name: 'root' }),
  ),
  'a role taken from a user': request(
    RequestKind.authUserRevokeRole,
    AuthUserRevokeRoleRequest.encode({ name: 'root', role: 'root' }),
  ),
  'a permission': newPermission,
  'the state of authentication': request(RequestKind.authStatus, EMPTY_BYTES),
  'a look at a user': request(RequestKind.authUserGet, AuthUserGetRequest.encode({ name: 'root' })),
  'a look at a role': request(RequestKind.authRoleGet, AuthRoleGetRequest.encode({ role: 'root' })),
  'a list of users': request(RequestKind.authUserList, EMPTY_BYTES),
  'a list of roles': request(RequestKind.authRoleList, EMPTY_BYTES),
};

/** The same for entries that need another one before them. */
export const PAIRS: Readonly<Record<string, readonly [Command, Command]>> = {
  'a role given to a user': [
    newRole,
    request(
      RequestKind.authUserGrantRole,
      AuthUserGrantRoleRequest.encode({ user: 'root', role: 'role' }),
    ),
  ],
  'a permission taken from a role': [
    newPermission,
    request(
      RequestKind.authRoleRevokePermission,
      AuthRoleRevokePermissionRequest.encode({ role: 'root', key: bytes('a') }),
    ),
  ],
  'a login': [
    enableAuth,
    request(
      RequestKind.authenticate,
      InternalAuthenticateRequest.encode({ name: 'root', simpleToken: 'token' }),
    ),
  ],
  'no more authentication': [
    enableAuth,
    request(RequestKind.authDisable, EMPTY_BYTES, { userName: 'root', authRevision: 4 }),
  ],
  'a promotion': [newLearner, changeOf({ kind: 'promote', id: 2n })],
  'a new address': [
    newLearner,
    changeOf({ kind: 'update', id: 2n, peerUrls: ['http://127.0.0.1:2'] }),
  ],
  'a removal': [newLearner, changeOf({ kind: 'remove', id: 2n })],
};
