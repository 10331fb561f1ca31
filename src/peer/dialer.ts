import type { Socket } from 'node:net';
import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import {
  type Attempt,
  dial,
  firstConnected,
  lookUpAhead,
  type Resolve,
  type TcpTarget,
  within,
} from '../base/go/net.js';
import { tunnel, tunnelFailure, tunnelProxyFor, watchForBytes } from '../base/go/tunnel.js';
import type { Logger } from '../base/logger.js';
import type { PeerUrl } from './peer-url.js';

/** The direct way's head start begins after its lookup, or after this time: the proxy may be the only one with DNS. */
const LOOKUP_PATIENCE_MS = 1000;
/** Then the proxy is asked as well. By default a dial has two seconds in all. */
const DIRECT_HEAD_START_MS = 400;
/** For the proxy's answer, and again for the first byte from the member. */
const PROXY_TIMEOUT_MS = 1500;
/** A member that is down is dialled ten times a second. Its proxy is asked only so often. */
const PROXY_PAUSE_MS = 5000;

/** The way to one peer URL through a proxy. */
interface Detour {
  readonly url: string;
  readonly proxy: URL;
  readonly target: TcpTarget;
  /** Why the proxy has not served this dial, which may outlast the pause. */
  failure: string | undefined;
}

export interface PeerDialerDependencies {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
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
  readonly #pauses = new Map<string, { readonly untilMs: number; readonly failure: string }>();
  /** The URLs that have answered through the proxy. */
  readonly #reached = new Set<string>();

  /** `localAddress` is the source address of this machine's connections. */
  constructor(localAddress: string | undefined, dependencies: PeerDialerDependencies) {
    this.#localAddress = localAddress;
    this.#dependencies = dependencies;
  }

  /** @throws the error of the direct attempt, with that of the proxy in its message */
  async dial({ text: url, host, port, isSecure }: PeerUrl, signal: AbortSignal): Promise<Socket> {
    const { clock, resolve, environment } = this.#dependencies;
    const target = { host, port, localAddress: this.#localAddress };
    const scheme = isSecure ? 'https' : 'http';
    const isSet = environment[`${scheme}_proxy`] || environment[`${scheme.toUpperCase()}_PROXY`];
    const proxy = isSet ? tunnelProxyFor(scheme, target, environment) : undefined;
    if (proxy === undefined) return dial(target, { signal, clock, resolve });
    const detour: Detour = { url, proxy, target, failure: this.#reasonToPause(url) };
    try {
      if (detour.failure === undefined) return await this.#dialBothWays(detour, signal);
      return await dial(target, { signal, clock, resolve });
    } catch (error) {
      const { failure } = detour;
      if (failure === undefined || !(error instanceof Error) || isRefusal(error)) throw error;
      // A copy with the same class and code. Dials that wait for the same lookup share its error.
      const message = `${error.message}; ${failure}`;
      throw Object.setPrototypeOf(
        Object.assign(new Error(message), error),
        Object.getPrototypeOf(error),
      );
    }
  }

  async #dialBothWays(detour: Detour, signal: AbortSignal): Promise<Socket> {
    const { clock } = this.#dependencies;
    // Otherwise slow DNS would let the proxy win.
    const resolve = await lookUpAhead(detour.target, LOOKUP_PATIENCE_MS, {
      ...this.#dependencies,
      signal,
    });
    // A refusal shows that the machine can be reached and the member is down. An election waits for that news.
    const refusal = new AbortController();
    const direct: Attempt = (ending) =>
      dial(detour.target, { signal: ending, clock, resolve }).catch((error: Error) => {
        if (isRefusal(error)) refusal.abort(error);
        throw error;
      });
    const throughProxy: Attempt = (ending) => this.#tunnel(detour, ending);
    signal.throwIfAborted();
    signal.addEventListener('abort', () => refusal.abort(signal.reason));
    const dependencies = { signal: refusal.signal, clock };
    return firstConnected([direct, throughProxy], DIRECT_HEAD_START_MS, dependencies);
  }

  async #tunnel(detour: Detour, signal: AbortSignal): Promise<Socket> {
    const { clock, resolve } = this.#dependencies;
    const ask: Attempt = (ending) =>
      tunnel(detour.proxy, detour.target, { signal: ending, clock, resolve });
    const unanswered = 'it has not answered in time';
    detour.failure = tunnelFailure(detour.proxy, detour.target, unanswered);
    try {
      const socket = await within(PROXY_TIMEOUT_MS, ask, { signal, clock });
      this.#judge(detour, socket);
      return socket;
    } catch (error) {
      this.#pause(detour, signal.aborted ? unanswered : errorText(error));
      throw error;
    }
  }

  /** Pauses the proxy unless the member answers. The request's own timeouts close a silent tunnel. */
  #judge(detour: Detour, socket: Socket): void {
    const { url, proxy } = detour;
    const { clock, logger } = this.#dependencies;
    const hasBytes = watchForBytes(socket);
    const judge = (): void => {
      if (!hasBytes()) {
        // Where the proxy is known to work, silence is normal while a snapshot is sent.
        if (socket.destroyed || !this.#reached.has(url))
          this.#pause(detour, 'its tunnel carries no answer');
      } else if (!this.#reached.has(url)) {
        this.#reached.add(url);
        logger.info('reached a peer through the proxy of the environment', {
          url,
          proxy: proxy.host,
        });
      }
    };
    const cancel = clock.setTimeout(judge, PROXY_TIMEOUT_MS);
    socket.once('close', () => {
      cancel();
      judge();
    });
  }

  #pause(detour: Detour, reason: string): void {
    const untilMs = this.#dependencies.clock.nowMs() + PROXY_PAUSE_MS;
    detour.failure = tunnelFailure(detour.proxy, detour.target, reason);
    this.#pauses.set(detour.url, { untilMs, failure: detour.failure });
  }

  #reasonToPause(url: string): string | undefined {
    const nowMs = this.#dependencies.clock.nowMs();
    for (const [paused, { untilMs }] of this.#pauses) {
      if (untilMs <= nowMs) this.#pauses.delete(paused);
    }
    return this.#pauses.get(url)?.failure;
  }
}

const isRefusal = ({ code }: NodeJS.ErrnoException): boolean => code === 'ECONNREFUSED';
