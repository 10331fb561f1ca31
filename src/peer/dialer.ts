import type { Socket } from 'node:net';
import type { Clock } from '../base/clock.js';
import { type Attempt, dial, firstConnected, type Resolve, within } from '../base/go/net.js';
import { tunnel, tunnelProxyFor } from '../base/go/tunnel.js';
import type { PeerUrl } from './peer-url.js';

/** Then the proxy is asked as well. By default a dial has two seconds in all. */
const DIRECT_HEAD_START_MS = 400;
const PROXY_TIMEOUT_MS = 1500;
/** A member that is down is dialled ten times a second. Its proxy is asked only so often. */
const PROXY_PAUSE_MS = 5000;

export interface PeerDialerDependencies {
  readonly clock: Clock;
  readonly resolve: Resolve;
  readonly environment: NodeJS.ProcessEnv;
}

/**
 * Opens TCP connections to members. etcd sends them all through the proxy of `HTTP_PROXY` or `HTTPS_PROXY`. Here that is
 * only the second choice, because deployments set those variables for their backup, and Raft must not depend on its proxy.
 */
export class PeerDialer {
  readonly #localAddress: string | undefined;
  readonly #dependencies: PeerDialerDependencies;
  /** The URLs that the proxy has failed to reach, each until its pause ends. */
  readonly #pausedUntilMs = new Map<string, number>();

  /** `localAddress` is the source address of this machine's connections. */
  constructor(localAddress: string | undefined, dependencies: PeerDialerDependencies) {
    this.#localAddress = localAddress;
    this.#dependencies = dependencies;
  }

  /** @throws the error of the direct attempt */
  dial({ text, host, port, isSecure }: PeerUrl, signal: AbortSignal): Promise<Socket> {
    const { clock, resolve, environment } = this.#dependencies;
    const target = { host, port, localAddress: this.#localAddress };
    const direct: Attempt = (ending) => dial(target, { signal: ending, clock, resolve });
    const scheme = isSecure ? 'https' : 'http';
    const isSet = environment[`${scheme}_proxy`] || environment[`${scheme.toUpperCase()}_PROXY`];
    const proxy = isSet ? tunnelProxyFor(scheme, target, environment) : undefined;
    if (proxy === undefined || this.#isPaused(text)) return direct(signal);
    // A refusal shows that the machine can be reached and the member is down. An election waits for that news.
    const refusal = new AbortController();
    const first: Attempt = (ending) =>
      direct(ending).catch((error: NodeJS.ErrnoException) => {
        if (error.code === 'ECONNREFUSED') refusal.abort(error);
        throw error;
      });
    const ask: Attempt = (ending) => tunnel(proxy, target, { signal: ending, clock, resolve });
    const second: Attempt = (ending) =>
      within(PROXY_TIMEOUT_MS, ask, { signal: ending, clock }).catch((error: unknown) => {
        this.#pausedUntilMs.set(text, clock.nowMs() + PROXY_PAUSE_MS);
        throw error;
      });
    signal.addEventListener('abort', () => refusal.abort(signal.reason));
    const dependencies = { signal: refusal.signal, clock };
    return firstConnected([first, second], DIRECT_HEAD_START_MS, dependencies);
  }

  #isPaused(url: string): boolean {
    const nowMs = this.#dependencies.clock.nowMs();
    for (const [paused, untilMs] of this.#pausedUntilMs) {
      if (untilMs <= nowMs) this.#pausedUntilMs.delete(paused);
    }
    return this.#pausedUntilMs.has(url);
  }
}
