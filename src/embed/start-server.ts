import { addAbortListener } from 'node:events';
import type { RpcService } from '../api/index.js';
import { Backup, BackupError, type BackupStorage, openStorage, readKey } from '../backup/index.js';
import { acceptHold, type Clock, systemClock } from '../base/clock.js';
import { withCause } from '../base/errors.js';
import { layoutOf } from '../base/layout.js';
import { eventFields } from '../base/log-events.js';
import { type Logger, silentLogger } from '../base/logger.js';
import { maxOpenFiles } from '../base/process-limits.js';
import { type Random, systemRandom } from '../base/random.js';
import { type Config, startFailed } from '../config/index.js';
import { hasLog } from '../config/load.js';
import { discoverCluster, type Resolver, systemResolver } from '../discovery/index.js';
import { anyOf, Findings } from '../findings/index.js';
import { MemberHttp } from '../http/index.js';
import type { MvccStore } from '../mvcc/index.js';
import { HttpPeerNetwork, NodePeerConnector } from '../peer/index.js';
import type { KvorumServer } from '../server/index.js';
import { type FullDisk, GuardedServer, type Restarts } from '../start/index.js';
import { AnchoredDisk } from '../storage/anchored-disk.js';
import { anchorsOf } from '../storage/anchors.js';
import { nodeDisk } from '../storage/disk.js';
import { requiresClientCertificates, type TlsOptions } from '../transport/index.js';
import { createClientService, type ServeDependencies } from './client-service.js';
import { connectionBudget } from './connection-budget.js';
import { serveProfiles, startTracing } from './diagnostics.js';
import { emptyStore } from './empty-store.js';
import { warnOfOpenDataDirectory, warnOfOpenPeerPort } from './exposure.js';
import { firstStartDependencies } from './first-start.js';
import type { ServedAddress } from './listeners.js';
import { answerMachineFlags, localAddress, warnOfOldNode } from './machine.js';
import { httpOptions, serverOptions } from './server-options.js';
import { sharedSettingsOf } from './shared-settings.js';
import {
  bindAll,
  closeAll,
  outOfServiceUntilFreeSpace,
  type Sockets,
  servedUrl,
  withBoundPorts,
} from './sockets.js';
import { type Surroundings, surroundingsOf } from './surroundings.js';
import { connectTls, tlsOptions, unmadeCheck } from './tls.js';
import { dangerOfWebUi, needsNoLogin, type OpenWebUi, openWebUi } from './web-ui.js';
import type { OpenWitness } from './witness.js';

/**
 * Dials are rare, and one that finds broken TLS files uses the last good ones. So those are also read this often, or
 * they might be from before a renewal.
 */
const PEER_FILES_MS = 60_000;

export interface StartDependencies {
  readonly logger: Logger;
  readonly clock: Clock;
  readonly random: Random;
  /** Finds the members with DNS (`--discovery-srv`). */
  readonly resolver: Resolver;
  /** The member does not keep the process alive. Its clock must be of the same kind. */
  readonly isBackground: boolean;
  /**
   * The process is this member's alone. Only then may it wait for free space on a full disk, and give LevelDB a path that
   * follows its directory: LevelDB tells the databases of a process's threads apart by their paths.
   */
  readonly ownsProcess?: boolean;
  /** Writes lines of the audit log (`--audit-log`); if undefined, there is no audit log. */
  readonly writeAudit: ((line: string) => void) | undefined;
  /** Completes the configuration once the sockets are open and their ports known. */
  readonly settle: (config: Config, bound: BoundUrls) => Config | Promise<Config>;
}

/** The URLs on which a member listens, with the actual port numbers. */
export interface BoundUrls {
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
}

/** A member that runs in this process. */
export interface RunningServer {
  /** URLs for clients, with the actual port numbers. */
  readonly clientUrls: readonly string[];
  /** URLs of the web UI. */
  readonly pageUrls: readonly string[];
  /** Whether the member is the leader, as far as it knows, and of which term. */
  readonly leadership: { readonly isLeader: boolean; readonly term: number };
  /** Deletes all keys, leases, users, roles, alarms and the history. Revisions continue to increase. */
  empty(): Promise<void>;
  /** Stops the member: ends open calls, and makes sure that all acknowledged writes are on disk. */
  stop(): Promise<void>;
  /** Resolves when the member has stopped; rejects if it stopped because of an error. */
  readonly stopped: Promise<void>;
}

/** What the starts of a member in one process share. */
export interface MemberRun {
  readonly repairs: Restarts;
  readonly fullDisk: FullDisk;
  /** Opened only once, because it tracks whether a call from an earlier start still hangs. */
  readonly witness: OpenWitness | undefined;
  /** The configuration for the sockets, and for the member, as the first start has completed them. */
  listening?: Config;
  settled?: Config;
  /** Opened only once, so that a restart stays with the same directories. */
  disk?: AnchoredDisk;
}

/** One start of a member; see `startServer` in restarts.ts. */
export async function startMember(
  config: Config,
  dependencies: Partial<StartDependencies>,
  run: MemberRun,
): Promise<RunningServer> {
  const { logger = silentLogger, clock = systemClock, random = systemRandom } = dependencies;
  const { resolver = systemResolver, isBackground = false } = dependencies;
  const { settle = (given: Config) => given, writeAudit } = dependencies;
  const log = logger.child('embed/start-server');
  const tools = { logger: log, clock, random };
  // 1. Check what can be checked without opening anything.
  warnOfOldNode(process.versions, log);
  answerMachineFlags(config, log);
  await warnOfOpenDataDirectory(config.dataDir, log);
  if (config.auditLog !== '' && writeAudit === undefined) {
    throw startFailed('--audit-log needs the dependency writeAudit');
  }
  const storage = await backupStorage(config);
  const limits = connectionBudget(maxOpenFiles());
  const peerTls = tlsOptions('peer', config, tools);
  const clientTls = tlsOptions('client', config, tools);
  const tlsToPeers = connectTls(peerTls, tools);
  const connector = new NodePeerConnector(
    tlsToPeers,
    localAddress(config, log),
    logger.child('peer/dialer'),
  );
  const network = new HttpPeerNetwork(connector);
  // 2. Open the sockets. A taken address ends the start before the data is touched.
  acceptHold.keepBelow(config.heartbeatIntervalMs);
  const { repairs, witness } = run;
  const activity = { text: 'it looks for the other members', waitsForMembers: false };
  const binding = {
    ...tools,
    limits,
    peerTls,
    clientTls,
    isBackground,
    activity,
    isRepairing: () => repairs.isUnderWay,
  };
  if (repairs.lacksSpace) await outOfServiceUntilFreeSpace(run.listening ?? config, run, binding);
  const sockets = await bindAll(run.listening ?? config, binding);
  run.listening ??= withBoundPorts(config, sockets);
  let server: GuardedServer;
  let surroundings: Surroundings;
  // A repair may be waiting for the backup when the stop comes.
  const closeStorage = (): void => storage?.close?.();
  repairs.signal.addEventListener('abort', closeStorage);
  try {
    surroundings = surroundingsOf(config, sockets, { peerTls, clientTls, clock });
    const unmade = anyOf([
      unmadeCheck('peer', config, peerTls),
      unmadeCheck('client', config, clientTls),
    ]);
    if (unmade) {
      // etcd accepts such flags, so a member that has served with them must go on.
      const { walDirectory } = layoutOf(config.dataDir, config.walDir);
      if (run.settled === undefined && !hasLog(walDirectory)) throw startFailed(unmade);
      log.warn(unmade);
    }
    // 3. Find the other members, and open the data directory.
    const clientUrls = sockets.clients.served.map(servedUrl);
    const peerUrls = sockets.peers.served.map(servedUrl);
    run.settled ??= await discoverCluster(await settle(config, { clientUrls, peerUrls }), {
      ...tools,
      resolver,
    });
    const options = serverOptions(run.settled, log);
    run.disk ??= await AnchoredDisk.open(
      { ...options, pins: dependencies.ownsProcess === true },
      {
        disk: nodeDisk,
        takeAnchor: anchorsOf(process.platform),
        clock,
        logger: logger.child('storage/disk'),
      },
    );
    const { disk } = run;
    const first = await firstStartDependencies(config, options, {
      ...tools,
      disk,
      peers: sockets.peers,
    });
    const parts = {
      logger,
      clock,
      random,
      network,
      disk,
      repairs,
      activity,
      ...first,
      backup: storage,
      witness,
    };
    server = await run.fullDisk.open(options, () => GuardedServer.open(options, parts));
  } catch (error) {
    closeStorage();
    await closeAll(sockets);
    throw error;
  } finally {
    repairs.signal.removeEventListener('abort', closeStorage);
  }
  server.scope.every(PEER_FILES_MS, tlsToPeers.refresh);
  warnOfOpenPeerPort(sockets.peers.served, requiresClientCertificates(peerTls), {
    auth: server.auth,
    logger: log,
  });
  // A start after a repair may wait for a leader when the stop comes.
  const stop = (): void => void server.stop();
  if (repairs.signal.aborted) stop();
  using _listener = addAbortListener(repairs.signal, stop);
  const opened = { server, sockets, storage, surroundings, clientTls };
  return await serve(config, opened, { logger, clock, random, writeAudit });
}

/** A member with open sockets and data that does not serve anybody yet. */
interface OpenedMember {
  readonly server: GuardedServer;
  readonly sockets: Sockets;
  readonly surroundings: Surroundings;
  readonly clientTls: TlsOptions;
  /** Where continuous backups are stored, if anywhere. */
  readonly storage: BackupStorage | undefined;
}

/** The second half of {@link startMember}. */
async function serve(
  config: Config,
  { server, sockets, storage, surroundings, clientTls }: OpenedMember,
  dependencies: Pick<StartDependencies, 'logger' | 'clock' | 'random' | 'writeAudit'>,
): Promise<RunningServer> {
  const { logger, clock, random, writeAudit } = dependencies;
  const log = logger.child('embed/start-server');
  const tools = { logger: log, clock, random };
  const stopped = server.stopped.then(async (failure) => {
    await closeAll(sockets);
    if (failure !== undefined) throw failure;
  });
  // Only some callers wait for this promise, so an error must not count as unhandled.
  stopped.catch(() => {});
  // 4. Serve other members and take part: this member needs them to become ready.
  const uiUrls = sockets.webUi.served.filter(({ isUnix }) => !isUnix).map(servedUrl);
  const configured = { uiUrls, settings: sharedSettingsOf(config) };
  sockets.peers.servePeers(server, configured);
  logListeners(config, { server, sockets }, log);
  await server.start();
  // 5. Start backups, findings, probes and the web UI, which work without a quorum.
  const backup = storage && startBackup(storage, config, { server, clock, logger });
  void server.stopped.then(() => backup?.stop());
  const findings = new Findings({
    server,
    backup,
    ...configured,
    ...surroundings,
    logger: logger.child('findings'),
  });
  findings.start();
  const http = new MemberHttp(httpOptions(config), {
    server,
    backup,
    findings,
    clock: server.scope,
    logger: logger.child('http'),
  });
  if (config.enablePprof) serveProfiles(config, http, server, tools);
  sockets.metrics.serveHttp({ handler: http.metricsHandler });
  sockets.clients.follow(server.raft.service, http.clients);
  sockets.httpClients.follow(server.raft.service, http.clients);
  const hasWebUi = sockets.webUi.served.length > 0;
  const webUi = hasWebUi
    ? await openWebUi(config, { ...tools, metrics: http.webUiHandler })
    : undefined;
  if (webUi !== undefined) sockets.webUi.serveHttp(webUi);
  // 6. Wait for a leader, then serve clients.
  const isReady = await Promise.race([server.ready.then(() => true), stopped.then(() => false)]);
  if (!isReady) throw new Error('the member stopped before it was ready');
  const tracing = config.tracing.enabled ? await startTracing(config, tools) : undefined;
  void server.stopped.then(() => tracing?.stop());
  const serving = { logger: log, clock, http, findings, tracer: tracing?.tracer, writeAudit };
  checkKubeadmConfig(config, server.store, log);
  const { candidates } = await serveClients(config, server, sockets, {
    ...serving,
    webUi,
    clientTls,
  });
  return {
    clientUrls: sockets.clients.served.map(servedUrl),
    pageUrls: sockets.webUi.served.map(webUiUrl),
    get leadership() {
      return { isLeader: server.isLeader, term: server.term };
    },
    empty: () => emptyStore(server),
    async stop() {
      // 1. Hand over the leadership, while clients are still served.
      const fields = {
        name: config.name,
        'data-dir': config.dataDir,
        'advertise-peer-urls': config.initialAdvertisePeerUrls,
        'advertise-client-urls': config.advertiseClientUrls,
      };
      log.info('closing etcd server', fields);
      await server.leadership.transferOnStop();
      // 2. Finish the clients' calls, which needs the other members. So does deleting the keys of waiting locks.
      candidates.stop();
      await sockets.clients.close();
      // 3. Back up the last writes, while the other members can still be reached.
      await backup?.stop();
      // 4. Close the other sockets, then the data.
      await closeAll(sockets);
      await server.stop();
      await tracing?.stop();
      for (const { address } of sockets.peers.served)
        log.info('stopped serving peer traffic', { address });
      log.info('closed etcd server', eventFields('stopped', fields));
    },
    stopped,
  };
}

/** Serves clients and the web UI, and logs their addresses. */
async function serveClients(
  config: Config,
  server: GuardedServer,
  { clients, httpClients, webUi: uiListeners }: Sockets,
  dependencies: ServeDependencies &
    Pick<OpenedMember, 'clientTls'> & { readonly webUi: OpenWebUi | undefined },
): Promise<Pick<RpcService, 'candidates'>> {
  const { logger, http, webUi } = dependencies;
  const { grpc, openGateway, candidates } = await createClientService(server, config, dependencies);
  clients.serveGrpc(grpc);
  httpClients.serveHttp(http.clients);
  const uiAddresses = uiListeners.served;
  if (webUi !== undefined) {
    const isOpen = needsNoLogin(clients.served, dependencies.clientTls);
    webUi.serveMethods(openGateway, () => isOpen || server.auth.isEnabled);
    for (const served of uiAddresses) {
      const warning = dangerOfWebUi(served, server.auth.isEnabled);
      if (warning !== undefined) logger.warn(warning, { address: served.address });
    }
    logger.info('serving the web UI', { urls: uiAddresses.map(webUiUrl) });
  }
  logger.info('ready to serve client requests');
  for (const { address, isSecure } of clients.served) {
    const message = isSecure
      ? 'serving client traffic securely'
      : 'serving client traffic insecurely; this is strongly discouraged!';
    logger.info(message, { traffic: 'grpc+http', address });
  }
  return { candidates };
}

const webUiUrl = (address: ServedAddress): string => `${servedUrl(address)}/ui`;

/**
 * Opens the backup location of `--backup-url`; undefined if backups are disabled.
 * @throws StartError for an unsupported URL or an invalid key
 */
async function backupStorage({
  backup,
}: Pick<Config, 'backup'>): Promise<BackupStorage | undefined> {
  if (backup.url === '') return undefined;
  try {
    const { encryptionKeyFile } = backup;
    const key = encryptionKeyFile === '' ? undefined : await readKey(encryptionKeyFile);
    return await openStorage(backup.url, process.env, key);
  } catch (error) {
    if (error instanceof BackupError)
      throw withCause(startFailed(`--backup-url: ${error.message}`), error);
    throw error;
  }
}

/** Starts continuous backups, which run until the member stops. */
function startBackup(
  storage: BackupStorage,
  { backup: options }: Pick<Config, 'backup'>,
  dependencies: { readonly server: KvorumServer; readonly clock: Clock; readonly logger: Logger },
): Backup {
  const { server, clock, logger } = dependencies;
  const backup = new Backup(options, {
    storage,
    source: server.backupSource,
    clock,
    logger: logger.child('backup'),
  });
  backup.start();
  return backup;
}

/** Where an API server stores the ConfigMap from which kubeadm writes its manifests. */
const CONFIG_MAP_KEY = '/registry/configmaps/kube-system/kubeadm-config';
/** What is indented below `etcd:`. The stored object has its YAML as plain text. */
const ETCD_SECTION = /etcd:\n((?: .*\n)+)/;

/**
 * Warns a member in kubeadm's static pod if only the pod's manifest names kvorum's image. A later
 * `kubeadm upgrade` would start etcd on this data. An encrypted ConfigMap causes no warning.
 */
function checkKubeadmConfig(
  { clientTls }: Pick<Config, 'clientTls'>,
  store: Pick<MvccStore, 'isReadable' | 'range'>,
  logger: Logger,
): void {
  if (!clientTls.certFile.endsWith('/etcd/server.crt') || !store.isReadable) return;
  const [record] = store.range({ start: CONFIG_MAP_KEY, end: '' }).records;
  const [, section = ''] = ETCD_SECTION.exec(record?.toString('latin1') ?? '') ?? [];
  if (!/^ +local:/m.test(section) || /\bimage(?:Repository|Tag):/.test(section)) return;
  logger.warn(
    'the ConfigMap kubeadm-config names no image for etcd, so "kubeadm upgrade" will replace kvorum by etcd, ' +
      'which cannot start on this data: set etcd.local.imageRepository and imageTag with ' +
      '"kubectl -n kube-system edit configmap kubeadm-config"',
  );
}

function logListeners(
  config: Config,
  { server, sockets }: Pick<OpenedMember, 'server' | 'sockets'>,
  logger: Logger,
): void {
  for (const { address } of sockets.peers.served) logger.info('serving peer traffic', { address });
  logger.info('now serving peer/client/metrics', {
    'local-member-id': server.memberId.toString(16),
    'initial-advertise-peer-urls': config.initialAdvertisePeerUrls,
    'listen-peer-urls': sockets.peers.served.map(servedUrl),
    'advertise-client-urls': config.advertiseClientUrls,
    'listen-client-urls': sockets.clients.served.map(servedUrl),
    'listen-metrics-urls': sockets.metrics.served.map(servedUrl),
  });
}
