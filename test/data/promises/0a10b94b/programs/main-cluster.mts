import { type Cluster, type ClusterMember, defaultConfig, startCluster } from 'kvorum';
import { startServer } from 'kvorum/embed';
import { FREE_PORTS, greet } from './greet.cjs';

await (await startServer(defaultConfig(FREE_PORTS))).stop();
const cluster: Cluster = await startCluster({ members: 1, flags: { 'max-wals': 2 } });
const leader: ClusterMember = await cluster.leader();
await leader.pause();
await leader.resume();
await greet(leader.url);
await cluster.stop();
