import type { Socket } from 'node:net';
import type { Clock } from '../base/clock.js';
import { DirectFirstDialer } from '../base/direct-first-dialer.js';
import { dial, type Resolve } from '../base/go/net.js';
import { tunnelProxyFor } from '../base/go/tunnel.js';
import type { Logger } from '../base/logger.js';
import type { PeerUrl } from './peer-url.js';

const PROXY_TIMEOUT_MS = 1500;
/** Far more URLs than a cluster has. Callers can name any. */
const MAX_DIALERS = 1000;

export interface PeerDialerDependencies {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
  readonly resolve: Resolve;
  readonly environment: NodeJS.ProcessEnv;
}

/** Opens TCP connections to members. */
export class PeerDialer {
  readonly #localAddress: string | undefined;
  readonly #dependencies: PeerDialerDependencies;
  /** For the URLs that have a proxy. */
  readonly #dialers = new Map<string, DirectFirstDialer>();

  /** `localAddress` is the source address of this machine's connections. */
  constructor(localAddress: string | undefined, dependencies: PeerDialerDependencies) {
    this.#localAddress = localAddress;
    this.#dependencies = dependencies;
  }

  async dial({ text: url, host, port, isSecure }: PeerUrl, signal: AbortSignal): Promise<Socket> {
    const { clock, resolve, environment, logger } = this.#dependencies;
    const target = { host, port, localAddress: this.#localAddress };
    const scheme = isSecure ? 'https' : 'http';
    const isSet = environment[`${scheme}_proxy`] || environment[`${scheme.toUpperCase()}_PROXY`];
    const proxy = isSet ? tunnelProxyFor(scheme, target, environment) : undefined;
    if (proxy === undefined) return dial(target, { signal, clock, resolve });
    const fields = { url, proxy: proxy.host };
    const onProxied = () =>
      logger.info('reached a peer through the proxy of the environment', fields);
    const options = { target, proxy, proxyTimeoutMs: PROXY_TIMEOUT_MS, onProxied };
    const dialer = this.#dialers.get(url) ?? new DirectFirstDialer(options, { clock, resolve });
    if (this.#dialers.size >= MAX_DIALERS) this.#dialers.clear();
    this.#dialers.set(url, dialer);
    return dialer.dial(signal);
  }
}
