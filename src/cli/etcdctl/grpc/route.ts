import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { errorText } from '../../../base/errors.js';
import { type Attempt, dial, firstConnected, within } from '../../../base/go/net.js';
import type { Address } from './endpoint.js';

/** Then the server is tried directly as well. Half of the default `--dial-timeout`. */
const PROXY_HEAD_START_MS = 1000;

export interface RouteOptions {
  readonly timeoutMs: number;
  readonly environment?: NodeJS.ProcessEnv;
  /** Called with the reason if a proxy was passed over. */
  readonly onDirect?: ((reason: string) => void) | undefined;
}

/**
 * Connects to a server, through the proxy of `HTTPS_PROXY` if there is one for it. If the proxy fails, the server is
 * tried directly: a variable that is set for the web must not cut a script off from its cluster.
 */
export async function reach(address: Address, options: RouteOptions): Promise<Socket> {
  if (address.kind === 'unix') {
    const socket = connect(address.path);
    await once(socket, 'connect');
    return socket;
  }
  const { timeoutMs, environment = process.env, onDirect } = options;
  const direct: Attempt = (signal) => dial(address, { signal });
  if (!environment.HTTPS_PROXY && !environment.https_proxy) return within(timeoutMs, direct);
  // Loaded only here, since Node's HTTP client would slow down every command.
  const { tunnel, tunnelProxyFor } = await import('../../../base/go/tunnel.js');
  const proxy = tunnelProxyFor('https', address, environment);
  if (proxy === undefined) return within(timeoutMs, direct);
  let failure = `the proxy ${proxy.host} does not connect to ${address.host}: i/o timeout`;
  let tunneled: Socket | undefined;
  const throughProxy: Attempt = async (signal) => {
    try {
      tunneled = await tunnel(proxy, address, { signal });
      return tunneled;
    } catch (error) {
      if (!signal.aborted) failure = errorText(error);
      throw error;
    }
  };
  const headStartMs = Math.min(PROXY_HEAD_START_MS, timeoutMs / 2);
  const socket = await within(timeoutMs, (signal) =>
    firstConnected([throughProxy, direct], headStartMs, { signal }),
  ).catch(() => {
    throw new Error(failure);
  });
  if (socket !== tunneled) onDirect?.(failure);
  return socket;
}
