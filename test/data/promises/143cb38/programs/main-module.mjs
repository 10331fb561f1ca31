import { startCluster, startServer } from 'kvorum';
import { greet } from './greet.cjs';

const etcd = await startServer({ port: 0, dataDir: 'module.etcd', log: undefined, flags: { 'max-txn-ops': 5 } });
await etcd.reset();
await etcd.stop();
await etcd.stopped;
const cluster = await startCluster({ members: 1, flags: { 'quota-backend-bytes': 1 << 30 } });
const leader = await cluster.leader();
await leader.pause();
leader.resume();
await greet(cluster.urls[0]);
await cluster.stop();
