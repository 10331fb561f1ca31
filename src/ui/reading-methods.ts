import { Auth, Cluster, KV, Lease, Maintenance, Watch } from '../proto/generated/etcdserverpb.js';
import { Inspect } from '../proto/generated/kvorumpb.js';
import type { RpcMethod } from '../transport/index.js';

/** The methods that the web UI may call. None of them changes a key, a lease or the cluster. */
const READING: ReadonlySet<string> = new Set(
  [
    KV.methods.range,
    Watch.methods.watch,
    Lease.methods.leaseLeases,
    Lease.methods.leaseTimeToLive,
    Cluster.methods.memberList,
    Maintenance.methods.status,
    Auth.methods.authStatus,
    Auth.methods.authenticate,
    Auth.methods.userList,
    Auth.methods.userGet,
    Auth.methods.roleList,
    Auth.methods.roleGet,
    ...Object.values(Inspect.methods).filter((method) => method !== Inspect.methods.settings),
  ].map(({ path }) => path),
);

export function readingMethods(methods: readonly RpcMethod[]): RpcMethod[] {
  return methods.filter(({ path }) => READING.has(path));
}
