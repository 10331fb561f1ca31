import { type Cluster, type ClusterMember, type ClusterOptions, type FlagSettings, type LogLevel, type Server, type ServerOptions, startCluster, startServer } from 'kvorum';
import { greet } from './greet.cjs';

const flags: FlagSettings = { 'auto-compaction-retention': '1h', 'max-request-bytes': 1 << 20 };
const sizeBytes: number | undefined = flags['max-request-bytes'];
const log: LogLevel | undefined = sizeBytes === undefined ? 'warn' : undefined;
const options: ServerOptions & Parameters<typeof startServer>[0] = { flags, log };
const clusterOptions: ClusterOptions = { members: 1 };
const start: (options?: ServerOptions) => Promise<Server> = startServer;

(async () => {
  const etcd: Awaited<ReturnType<typeof startServer>> = await start(options);
  await greet(etcd.url);
  await etcd.stop();
  const cluster: Cluster = await startCluster(clusterOptions);
  const member: ClusterMember = await cluster.leader();
  await member.stop();
  await cluster.stop();
})();
