import { type Cluster, type ClusterMember, type FlagSettings, type LogLevel, type Server, startCluster, startServer } from 'kvorum';
import { greet } from './greet.cjs';

const log: LogLevel = 'error';
const flags: FlagSettings = { 'auto-replace': true, 'leader-priority': 1 };
const etcd: Server = await startServer({ log, flags: { ...flags, 'quota-backend-bytes': '8Gi' } });
await etcd.reset();
await etcd[Symbol.asyncDispose]();
const cluster: Cluster = await startCluster({ members: 1, flags: { 'max-request-bytes': '2MiB' } });
const leader: ClusterMember = await cluster.leader();
await greet(leader.url);
await cluster.stop();
