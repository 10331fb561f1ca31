import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { asError } from '../../../base/errors.js';
import {
  type Attempt,
  dial,
  firstConnected,
  type TcpTarget,
  within,
} from '../../../base/go/net.js';
import { tunnel, tunnelFailure, tunnelProxyFor } from '../../../base/go/tunnel.js';
import type { Address } from './endpoint.js';

/** Then the server is tried directly as well. Half of the default `--dial-timeout`. */
const PROXY_HEAD_START_MS = 1000;

/**
 * The servers that took a direct connection after their proxy had failed, with that failure. They are tried directly
 * first from then on, also by requests that have no `greet`. A command has only a few endpoints.
 */
const passedOver = new Map<string, string>();

export interface RouteOptions {
  readonly timeoutMs: number;
  readonly environment?: NodeJS.ProcessEnv;
  /** Called with the reason if a proxy was passed over. */
  readonly onDirect?: ((reason: string) => void) | undefined;
  /**
   * Waits for the server's first answer, since some proxies grant every tunnel. It has its own time limit, and must close
   * the socket and reject if it fails or the signal is aborted.
   */
  readonly greet?: (socket: Socket, signal: AbortSignal) => Promise<void>;
}

/** Both ways have failed. The `cause` is the direct error if the server took that connection, or else the proxy's. */
export class RouteError extends Error {}

/**
 * Connects to a server, through the proxy of `HTTPS_PROXY` if there is one for it. If the proxy fails, the server is
 * tried directly: a variable that is set for the web must not cut a script off from its cluster.
 */
export async function reach(address: Address, options: RouteOptions): Promise<Socket> {
  const { timeoutMs, environment = process.env, greet } = options;
  let socket: Socket;
  if (address.kind === 'unix') {
    socket = connect(address.path);
    await once(socket, 'connect');
  } else {
    if (environment.HTTPS_PROXY || environment.https_proxy) {
      const proxy = tunnelProxyFor('https', address, environment);
      if (proxy !== undefined) return reachEitherWay(address, proxy, options);
    }
    socket = await within(timeoutMs, (signal) => dial(address, { signal }));
  }
  await greet?.(socket, new AbortController().signal);
  return socket;
}

async function reachEitherWay(
  target: TcpTarget,
  proxy: URL,
  { timeoutMs, onDirect, greet }: RouteOptions,
): Promise<Socket> {
  const key = `${proxy.host} ${target.host} ${target.port}`;
  const endMs = performance.now() + timeoutMs;
  const errors = new Map<Attempt, unknown>();
  const greeted =
    (open: Attempt): Attempt =>
    async (signal) => {
      try {
        const socket = await within(Math.max(endMs - performance.now(), 0), open, { signal });
        await greet?.(socket, signal);
        return socket;
      } catch (error) {
        if (!signal.aborted) errors.set(open, error);
        throw error;
      }
    };
  const throughProxy: Attempt = (signal) => tunnel(proxy, target, { signal });
  const proxyFailure = (): string =>
    tunnelFailure(proxy, target, connectionFailureText(errors.get(throughProxy) ?? 'i/o timeout'));
  let directSocket: Socket | undefined;
  const direct: Attempt = async (signal) => {
    directSocket = await dial(target, { signal });
    return directSocket;
  };
  const earlierFailure = passedOver.get(key);
  const ways = earlierFailure === undefined ? [throughProxy, direct] : [direct, throughProxy];
  const headStartMs = Math.min(PROXY_HEAD_START_MS, timeoutMs / 2);
  const { signal } = new AbortController();
  const socket = await firstConnected(ways.map(greeted), headStartMs, { signal }).catch(() => {
    if (directSocket !== undefined) passedOver.set(key, proxyFailure());
    const cause = errors.get(directSocket === undefined ? throughProxy : direct);
    throw new RouteError(
      `${proxyFailure()}; directly: ${connectionFailureText(errors.get(direct))}`,
      { cause },
    );
  });
  if (socket === directSocket) {
    const failure = earlierFailure ?? proxyFailure();
    passedOver.set(key, failure);
    onDirect?.(failure);
  }
  return socket;
}

/**
 * Why there is no connection. OpenSSL's text around its reason is removed, because it does not help
 * users.
 */
export function connectionFailureText(error: unknown): string {
  const { message } = asError(error);
  const [, alert, reason] =
    /SSL routines:[^:]*:(?:(?:ssl|tls)v\d+ (alert) )?([^:]+):/.exec(message) ?? [];
  if (reason === undefined) return message;
  return `${alert === undefined ? '' : 'remote error: '}tls: ${reason}`;
}
