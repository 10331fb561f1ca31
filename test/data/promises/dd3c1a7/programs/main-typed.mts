import assert from 'node:assert/strict';
import { type Config, defaultConfig, type RunningServer, type StartDependencies, startServer } from 'kvorum';
import { FREE_PORTS, greet } from './greet.cjs';

// Every field is written out, so a field that is gone, new and required, or of another type fails.
const config: Config = {
  ...FREE_PORTS,
  name: 'default',
  dataDir: 'typed.etcd',
  walDir: '',
  snapshotCount: 10000,
  snapshotCatchupEntries: 5000,
  maxWals: 5,
  heartbeatIntervalMs: 100,
  electionTimeoutMs: 1000,
  initialElectionTickAdvance: true,
  preVote: true,
  unsafeNoFsync: false,
  forceNewCluster: false,
  memoryMlock: false,
  listenClientHttpUrls: [],
  listenMetricsUrls: [],
  advertiseClientUrls: [ 'http://localhost:2379' ],
  initialAdvertisePeerUrls: [ 'http://localhost:2380' ],
  initialCluster: 'default=http://localhost:2380',
  initialClusterState: 'new',
  initialClusterToken: 'etcd-cluster',
  strictReconfigCheck: true,
  maxLearners: 1,
  discovery: {
    token: '',
    endpoints: [],
    dialTimeoutMs: 2000,
    requestTimeoutMs: 5000,
    keepaliveTimeMs: 2000,
    keepaliveTimeoutMs: 6000,
    insecureTransport: true,
    insecureSkipTlsVerify: false,
    certFile: '',
    keyFile: '',
    trustedCaFile: '',
    user: '',
    password: '',
    srvDomain: '',
    srvName: ''
  },
  quotaBackendBytes: 2147483648,
  backendCacheBytes: 100663296,
  grpcTransport: 'native',
  backendBatchIntervalMs: 100,
  backendBatchLimit: 10000,
  backendFreelistType: 'map',
  bootstrapDefragThresholdMegabytes: 0,
  compactionBatchLimit: 1000,
  compactionSleepIntervalMs: 10,
  autoCompaction: { mode: 'periodic', retentionMs: 0 },
  corruptCheckTimeMs: 0,
  compactHashCheckTimeMs: 60000,
  maxTxnOps: 128,
  maxRequestBytes: 1572864,
  maxConcurrentStreams: 4294967295,
  grpcKeepaliveMinTimeMs: 5000,
  grpcKeepaliveIntervalMs: 7200000,
  grpcKeepaliveTimeoutMs: 20000,
  enableGrpcGateway: true,
  watchProgressNotifyIntervalMs: 600000,
  warningApplyDurationMs: 100,
  warningUnaryRequestDurationMs: 300,
  downgradeCheckTimeMs: 5000,
  raftReadTimeoutMs: 5000,
  raftWriteTimeoutMs: 5000,
  socketReusePort: false,
  socketReuseAddress: false,
  clientTls: {
    certFile: '',
    keyFile: '',
    clientCertFile: '',
    clientKeyFile: '',
    clientCertAuth: false,
    trustedCaFile: '',
    revocationListFile: '',
    allowedCommonNames: [],
    allowedHostnames: [],
    autoTls: false,
    skipClientSanVerification: false
  },
  peerTls: {
    certFile: '',
    keyFile: '',
    clientCertFile: '',
    clientKeyFile: '',
    clientCertAuth: false,
    trustedCaFile: '',
    revocationListFile: '',
    allowedCommonNames: [],
    allowedHostnames: [],
    autoTls: false,
    skipClientSanVerification: false
  },
  cipherSuites: [],
  tlsMinVersion: 'TLSv1.2',
  tlsMaxVersion: 'TLSv1.3',
  selfSignedCertValidityYears: 1,
  corsOrigins: [ '*' ],
  hostWhitelist: [ '*' ],
  authToken: 'simple',
  bcryptCost: 10,
  authTokenTtlSeconds: 300,
  enablePprof: false,
  extensiveMetrics: false,
  featureGates: {
    CompactHashCheck: false,
    FastLeaseKeepAlive: true,
    InitialCorruptCheck: false,
    LeaseCheckpoint: false,
    LeaseCheckpointPersist: false,
    PriorityRequest: false,
    SetMemberLocalAddr: false,
    StopGRPCServiceOnDefrag: false,
    TxnModeWriteWithSharedBuffer: true
  },
  logging: { rotation: undefined, level: 'info', format: 'json', outputs: [ 'stderr' ] },
  tracing: {
    enabled: false,
    address: 'localhost:4317',
    serviceName: 'etcd',
    instanceId: '',
    samplingRatePerMillion: 0
  }
};
const read: [string, number, 'array' | 'map', boolean] = [
  defaultConfig(config).authToken,
  config.authTokenTtlSeconds,
  config.backendFreelistType,
  config.socketReuseAddress,
];
assert.deepEqual(read, ['simple', 300, 'map', false]);

class OwnClock {
  #timers = 0;
  get timers() { return this.#timers; }
  nowMs() { return performance.now(); }
  unixMs() { return Date.now(); }
  setTimeout(callback: () => void, delayMs: number) {
    this.#timers++;
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  }
  setInterval(callback: () => void, periodMs: number) {
    this.#timers++;
    const timer = setInterval(callback, periodMs);
    return () => clearInterval(timer);
  }
  setImmediate(callback: () => void) { setImmediate(callback); }
}
const clock = new OwnClock();
const logger: StartDependencies['logger'] = { debug() {}, info() {}, warn() {}, error() {}, child: () => logger };
const dependencies: StartDependencies = {
  logger,
  clock,
  random: { below: (bound) => Math.floor(Math.random() * bound), bytes: (size) => Buffer.alloc(size, 7) },
  resolver: { resolveSrv: async () => [], lookup: async (host) => host },
};

const real = await startServer(config, dependencies);
const server: RunningServer = { clientUrls: real.clientUrls, stop: () => real.stop(), stopped: real.stopped };
await greet(server.clientUrls[0]);
await server.stop();
assert.ok(clock.timers > 0);
