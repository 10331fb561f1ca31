import {
  Auth,
  Cluster,
  KV,
  Lease,
  Maintenance,
  Watch,
} from '../../proto/generated/etcdserverpb.js';
import { Inspect } from '../../proto/generated/kvorumpb.js';
import { Election } from '../../proto/generated/v3electionpb.js';
import { Lock } from '../../proto/generated/v3lockpb.js';

const kv = KV.methods;
const lease = Lease.methods;
const cluster = Cluster.methods;
const maintenance = Maintenance.methods;
const auth = Auth.methods;
const election = Election.methods;
const inspect = Inspect.methods;

/** The paths of the methods below `/v3/`. etcd has all of them except `kvorum/`. */
export const GATEWAY_ROUTES = {
  'kv/range': kv.range,
  'kv/put': kv.put,
  'kv/deleterange': kv.deleteRange,
  'kv/txn': kv.txn,
  'kv/compaction': kv.compact,
  watch: Watch.methods.watch,
  'lease/grant': lease.leaseGrant,
  'lease/revoke': lease.leaseRevoke,
  'kv/lease/revoke': lease.leaseRevoke,
  'lease/keepalive': lease.leaseKeepAlive,
  'lease/timetolive': lease.leaseTimeToLive,
  'kv/lease/timetolive': lease.leaseTimeToLive,
  'lease/leases': lease.leaseLeases,
  'kv/lease/leases': lease.leaseLeases,
  'cluster/member/add': cluster.memberAdd,
  'cluster/member/remove': cluster.memberRemove,
  'cluster/member/update': cluster.memberUpdate,
  'cluster/member/list': cluster.memberList,
  'cluster/member/promote': cluster.memberPromote,
  'maintenance/alarm': maintenance.alarm,
  'maintenance/status': maintenance.status,
  'maintenance/defragment': maintenance.defragment,
  'maintenance/hash': maintenance.hash,
  'maintenance/hashkv': maintenance.hashKv,
  'maintenance/snapshot': maintenance.snapshot,
  'maintenance/transfer-leadership': maintenance.moveLeader,
  'maintenance/downgrade': maintenance.downgrade,
  'auth/enable': auth.authEnable,
  'auth/disable': auth.authDisable,
  'auth/status': auth.authStatus,
  'auth/authenticate': auth.authenticate,
  'auth/user/add': auth.userAdd,
  'auth/user/get': auth.userGet,
  'auth/user/list': auth.userList,
  'auth/user/delete': auth.userDelete,
  'auth/user/changepw': auth.userChangePassword,
  'auth/user/grant': auth.userGrantRole,
  'auth/user/revoke': auth.userRevokeRole,
  'auth/role/add': auth.roleAdd,
  'auth/role/get': auth.roleGet,
  'auth/role/list': auth.roleList,
  'auth/role/delete': auth.roleDelete,
  'auth/role/grant': auth.roleGrantPermission,
  'auth/role/revoke': auth.roleRevokePermission,
  'lock/lock': Lock.methods.lock,
  'lock/unlock': Lock.methods.unlock,
  'election/campaign': election.campaign,
  'election/proclaim': election.proclaim,
  'election/leader': election.leader,
  'election/observe': election.observe,
  'election/resign': election.resign,
  'kvorum/usage': inspect.usage,
  'kvorum/history': inspect.history,
  'kvorum/revisions': inspect.revisions,
  'kvorum/revision-at': inspect.revisionAt,
  'kvorum/browse': inspect.browse,
  'kvorum/search': inspect.search,
  'kvorum/findings': inspect.findings,
  'kvorum/settings': inspect.settings,
} as const;
