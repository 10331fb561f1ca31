import type { RequestListener } from 'node:http';
import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import type { Config, ListenUrl } from '../config/index.js';
import { ofFreeSpace } from '../findings/index.js';
import { Access, answerOnFullDisk } from '../http/index.js';
import type { StartActivity } from '../server/index.js';
import type { FullDisk, Restarts } from '../start/index.js';
import { nodeDisk } from '../storage/disk.js';
import type { TlsOptions } from '../transport/index.js';
import type { ConnectionBudget } from './connection-budget.js';
import { Listeners, type ServedAddress } from './listeners.js';
import { httpOptions } from './server-options.js';
import { acceptTls, checkMetricsUrls, type TlsSide } from './tls.js';
import { checkWebUiUrls, openWebUi } from './web-ui.js';

const OUT = { phase: 'out', onChange() {} } as const;

/** The listening sockets of a member, by purpose. */
export interface Sockets {
  readonly peers: Listeners;
  readonly clients: Listeners;
  /** For clients that use plain HTTP, if that has URLs of its own (`--listen-client-http-urls`). */
  readonly httpClients: Listeners;
  readonly metrics: Listeners;
  readonly webUi: Listeners;
}

export interface SocketDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits: ConnectionBudget;
  readonly peerTls: TlsOptions;
  readonly clientTls: TlsOptions;
  /** Open sockets do not keep the process alive. */
  readonly isBackground: boolean;
  readonly isRepairing: () => boolean;
  readonly activity: StartActivity;
}

/**
 * Opens the sockets for all URLs. If one cannot be opened, it rejects and leaves none open.
 * @throws StartError
 */
export async function bindAll(config: Config, dependencies: SocketDependencies): Promise<Sockets> {
  const { clock, logger, limits, peerTls, clientTls, isBackground, isRepairing } = dependencies;
  const bound: Listeners[] = [];
  const bind = async (
    side: TlsSide | 'metrics',
    urls: readonly ListenUrl[],
    activity?: StartActivity,
  ): Promise<Listeners> => {
    const tls = side === 'peer' ? peerTls : clientTls;
    const listeners = await Listeners.bind(urls, {
      clock,
      logger,
      isBackground,
      isRepairing,
      activity,
      limit: limits[side],
      acceptTls: acceptTls(side, urls, tls, config, { clock, logger }),
      sharesPorts: config.socketReusePort,
      answersProbes: side !== 'peer',
    });
    bound.push(listeners);
    return listeners;
  };
  try {
    checkMetricsUrls(config.listenMetricsUrls, clientTls);
    const peers = await bind('peer', config.listenPeerUrls);
    const clients = await bind('client', config.listenClientUrls, dependencies.activity);
    const httpClients = await bind('client', config.listenClientHttpUrls, dependencies.activity);
    const metrics = await bind('metrics', config.listenMetricsUrls);
    checkWebUiUrls(config.listenUiUrls, clientTls);
    const webUi = await bind('client', config.listenUiUrls);
    return { peers, clients, httpClients, metrics, webUi };
  } catch (error) {
    await Promise.all(bound.map((listeners) => listeners.close()));
    throw error;
  }
}

/** While the disk is too full to open the data, answers only probes and the web UI. The peer port stays closed. */
export async function outOfServiceUntilFreeSpace(
  config: Config,
  run: { readonly repairs: Pick<Restarts, 'untilFreeSpace'>; readonly fullDisk: FullDisk },
  dependencies: SocketDependencies,
): Promise<void> {
  const { disk_full: full } = await ofFreeSpace(config, nodeDisk, 0);
  const { hadNoAuth, lastMembers, initialNames } = run.fullDisk;
  const known = { detail: (hadNoAuth && full) || '', lastMembers, initialNames };
  const handler: RequestListener = (request, response) =>
    answerOnFullDisk(request, response, known);
  const access = new Access(httpOptions(config), dependencies);
  const ofClients: RequestListener = (request, response) => {
    if (access.admit(request, response)) handler(request, response);
    else request.resume();
  };
  const sockets = await bindAll({ ...config, listenPeerUrls: [] }, dependencies);
  try {
    for (const listeners of [sockets.clients, sockets.httpClients])
      listeners.follow(OUT, { handler: ofClients });
    sockets.metrics.follow(OUT, { handler: answerOnFullDisk });
    if (config.listenUiUrls.length > 0)
      sockets.webUi.serveHttp(await openWebUi(config, { ...dependencies, metrics: handler }));
    await run.repairs.untilFreeSpace();
  } finally {
    await closeAll(sockets);
  }
}

/** The configuration with which the same ports are opened again, also those that the system has chosen. */
export function withBoundPorts(config: Config, sockets: Sockets): Config {
  const fixed = (urls: readonly ListenUrl[], { served }: Listeners): ListenUrl[] => {
    const chosen = served
      .flatMap(({ address, isUnix }) => (isUnix ? [] : Number(address.split(':').at(-1))))
      .filter((port) => !urls.some((url) => url.kind === 'tcp' && url.port === port));
    return urls.map((url) =>
      url.kind === 'tcp' && url.port === 0 ? { ...url, port: chosen.shift() ?? 0 } : url,
    );
  };
  return {
    ...config,
    listenPeerUrls: fixed(config.listenPeerUrls, sockets.peers),
    listenClientUrls: fixed(config.listenClientUrls, sockets.clients),
    listenClientHttpUrls: fixed(config.listenClientHttpUrls, sockets.httpClients),
    listenMetricsUrls: fixed(config.listenMetricsUrls, sockets.metrics),
    listenUiUrls: fixed(config.listenUiUrls, sockets.webUi),
  };
}

/** Ends all calls and connections. */
export async function closeAll(sockets: Sockets): Promise<void> {
  const { peers, clients, httpClients, metrics, webUi } = sockets;
  const all = [peers, clients, httpClients, metrics, webUi];
  await Promise.all(all.map((listeners) => listeners.close()));
}

/** The URL of an address, with the actual port number. */
export function servedUrl({ address, isUnix, isSecure }: ServedAddress): string {
  if (isUnix) return `${isSecure ? 'unixs' : 'unix'}://${address}`;
  return `${isSecure ? 'https' : 'http'}://${address}`;
}
