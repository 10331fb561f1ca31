import { type Cluster, type Config, defaultConfig, type FlagSettings, startCluster } from 'kvorum';
import { startServer } from 'kvorum/embed';
import { FREE_PORTS, greet } from './greet.cjs';

const config: Config = {
  ...defaultConfig(FREE_PORTS),
  clusterSize: 0,
  forceNewClusterOnce: '',
  initialRootPasswordFile: '',
  newAddresses: '',
  newAddressesBackup: '',
};
await (await startServer(config)).stop();
const flags: FlagSettings = { 'force-new-cluster-once': '', 'new-addresses': '', 'new-addresses-backup': '' };
const cluster: Cluster = await startCluster({ members: 1, flags });
await greet((await cluster.leader()).url);
await cluster.stop();
