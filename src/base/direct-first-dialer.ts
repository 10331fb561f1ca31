import type { Socket } from 'node:net';
import type { Clock } from './clock.js';
import { errorText } from './errors.js';
import {
  type Attempt,
  dial,
  firstConnected,
  lookUpAhead,
  type Resolve,
  type TcpTarget,
  within,
} from './go/net.js';
import { tunnel, tunnelFailure, watchForBytes } from './go/tunnel.js';

/** The direct way's head start begins after its lookup, or after this time: the proxy may be the only one with DNS. */
const LOOKUP_PATIENCE_MS = 1000;
/** Then the proxy is asked as well. By default the dial of a peer has two seconds in all. */
const DIRECT_HEAD_START_MS = 400;
/** A member that is down is dialled ten times a second. Its proxy is asked only so often. */
const PROXY_PAUSE_MS = 5000;

interface Options {
  readonly target: TcpTarget;
  readonly proxy: URL;
  /** For the proxy's answer, and again for the first byte from the server. */
  readonly proxyTimeoutMs: number;
  /** Called when the server answers through the proxy for the first time. */
  readonly onProxied?: () => void;
}

/**
 * Connects a member to one server by the rule of docs/proxies.md. etcd uses only the proxy. Here that is the second
 * choice, because deployments set its variable for their backup, and Raft must not depend on it.
 */
export class DirectFirstDialer {
  readonly #options: Options;
  readonly #dependencies: { readonly clock: Clock; readonly resolve: Resolve };
  #hasAnsweredDirectly = false;
  #hasAnsweredByProxy = false;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #proxyFailure: string | undefined;

  constructor(options: Options, dependencies: { clock: Clock; resolve: Resolve }) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** @throws the error of the direct attempt, with that of the proxy in its message */
  async dial(signal: AbortSignal): Promise<Socket> {
    const { proxy, target } = this.#options;
    try {
      const isPaused = this.#dependencies.clock.nowMs() < this.#pausedUntilMs;
      return await (isPaused ? this.#direct(signal) : this.#race(signal));
    } catch (error) {
      if (!this.#proxyFailure || !(error instanceof Error) || this.#isDown(error)) throw error;
      // A copy with the same class and code. Dials that wait for the same lookup share its error.
      const copy = new Error(
        `${error.message}; ${tunnelFailure(proxy, target, this.#proxyFailure)}`,
      );
      throw Object.setPrototypeOf(Object.assign(copy, error), Object.getPrototypeOf(error));
    }
  }

  /** Where the direct way has never worked, the refusal may be a firewall's. */
  #isDown({ code }: NodeJS.ErrnoException): boolean {
    return code === 'ECONNREFUSED' && this.#hasAnsweredDirectly;
  }

  async #direct(signal: AbortSignal, resolve = this.#dependencies.resolve): Promise<Socket> {
    const socket = await dial(this.#options.target, { ...this.#dependencies, signal, resolve });
    this.#hasAnsweredDirectly = true;
    return socket;
  }

  async #race(signal: AbortSignal): Promise<Socket> {
    const { clock } = this.#dependencies;
    const dependencies = { ...this.#dependencies, signal };
    // Otherwise slow DNS would let the proxy win.
    const resolve = await lookUpAhead(this.#options.target, LOOKUP_PATIENCE_MS, dependencies);
    signal.throwIfAborted();
    // An election waits for the news that the leader is down.
    const abortOnRefusal = new AbortController();
    signal.addEventListener('abort', () => abortOnRefusal.abort(signal.reason));
    const direct: Attempt = (ending) =>
      this.#direct(ending, resolve).catch((error: Error) => {
        if (this.#isDown(error)) abortOnRefusal.abort(error);
        throw error;
      });
    let asked: Promise<Socket> | undefined;
    const throughProxy: Attempt = (ending) => (asked = this.#tunnel(ending));
    // The server may start while the proxy is silent. The proxy's timeout ends the repetition.
    const directAgain: Attempt = async (ending) => {
      ending.throwIfAborted();
      const pause = new Promise<void>((goOn) => clock.setTimeout(goOn, DIRECT_HEAD_START_MS));
      await Promise.race([asked, pause]);
      return direct(ending).catch(() => directAgain(ending));
    };
    const ways = [direct, throughProxy, directAgain];
    return firstConnected(ways, DIRECT_HEAD_START_MS, { signal: abortOnRefusal.signal, clock });
  }

  async #tunnel(signal: AbortSignal): Promise<Socket> {
    const { proxy, target, proxyTimeoutMs } = this.#options;
    const ask: Attempt = (end) => tunnel(proxy, target, { ...this.#dependencies, signal: end });
    const unanswered = 'it has not answered in time';
    this.#proxyFailure = unanswered;
    try {
      const socket = await within(proxyTimeoutMs, ask, { ...this.#dependencies, signal });
      this.#proxyFailure = undefined;
      this.#pauseUnlessAnswered(socket);
      return socket;
    } catch (error) {
      this.#pause(signal.aborted ? unanswered : errorText(error));
      throw error;
    }
  }

  /** The caller's own timeouts close a silent tunnel. */
  #pauseUnlessAnswered(socket: Socket): void {
    const hasBytes = watchForBytes(socket);
    const check = (): void => {
      if (hasBytes()) {
        if (!this.#hasAnsweredByProxy) this.#options.onProxied?.();
        this.#hasAnsweredByProxy = true;
      } else if (socket.destroyed || !this.#hasAnsweredByProxy) {
        // Where the proxy is known to work, silence is normal while a snapshot is sent.
        this.#pause('its tunnel carries no answer');
      }
    };
    const cancel = this.#dependencies.clock.setTimeout(check, this.#options.proxyTimeoutMs);
    socket.once('close', cancel).once('close', check);
  }

  #pause(reason: string): void {
    this.#pausedUntilMs = this.#dependencies.clock.nowMs() + PROXY_PAUSE_MS;
    this.#proxyFailure = reason;
  }
}
