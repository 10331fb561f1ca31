/** Connections through a forward proxy, with CONNECT (RFC 9110 §9.3.6). */
import { EventEmitter } from 'node:events';
import type { ClientRequest } from 'node:http';
import type { Socket } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import {
  CAN_SPACE_PROBES,
  type DialDependencies,
  dial,
  probeWhenIdle,
  type TcpTarget,
} from './net.js';
import { proxyFor } from './proxy.js';

const authorityOf = ({ host, port }: TcpTarget): string =>
  `${host.includes(':') ? `[${host}]` : host}:${port}`;

/** The proxy that Go would choose. For gRPC it chooses as for `https`, also without TLS. */
export function tunnelProxyFor(
  scheme: 'http' | 'https',
  target: TcpTarget,
  environment: NodeJS.ProcessEnv,
): URL | undefined {
  const url = `${scheme}://${authorityOf(target)}`;
  if (!URL.canParse(url)) return undefined;
  const proxy = proxyFor(new URL(url), { ...environment, ALL_PROXY: '', all_proxy: '' });
  return proxy !== undefined && /^https?:$/.test(proxy.protocol) ? proxy : undefined;
}

/** Names the proxy, without its password. */
export const tunnelFailure = (proxy: URL, target: TcpTarget, reason: string): string =>
  `the proxy ${proxy.host} does not connect to ${authorityOf(target)}: ${reason}`;

/**
 * Asks a proxy for a connection. Word its errors with {@link tunnelFailure}. Like Go's gRPC client, this speaks no TLS to
 * the proxy, so the password in an `https` URL is not sent.
 */
export function tunnel(
  proxy: URL,
  target: TcpTarget,
  dependencies: DialDependencies,
): Promise<Socket> {
  const isPlain = proxy.protocol === 'http:';
  const host = proxy.hostname.replace(/^\[|\]$/g, '');
  const port = Number(proxy.port || (isPlain ? 80 : 443));
  const user = Buffer.from(percentDecode(`${proxy.username}:${proxy.password}`)).toString('base64');
  const headers = isPlain && proxy.username ? { 'Proxy-Authorization': `Basic ${user}` } : {};
  return dial({ ...target, host, port }, dependencies, async (address, signal) => {
    const { HttpsProxyAgent } = await import('https-proxy-agent');
    signal.throwIfAborted();
    // A socket obeys its signal for life, and ours is aborted when any attempt has won.
    const asking = new AbortController();
    const abort = (): void => asking.abort();
    signal.addEventListener('abort', abort);
    const options = { ...address, headers, keepAlive: true, noDelay: true, signal: asking.signal };
    const agent = new HttpsProxyAgent(`http://${authorityOf(address)}`, options);
    let status = 0;
    // The library needs a request only to emit events on it.
    const events = new EventEmitter().on('proxyConnect', ({ statusCode }) => {
      status = statusCode;
    });
    const socket = await agent
      .connect(events as ClientRequest, { ...target, secureEndpoint: false })
      .catch((error: unknown) => Promise.reject(signal.reason ?? error))
      .finally(() => signal.removeEventListener('abort', abort));
    if (status !== 200) throw new Error(`it answers with status ${status}`);
    if (CAN_SPACE_PROBES) probeWhenIdle(socket);
    else socket.setKeepAlive(false);
    return socket.on('error', () => {});
  });
}

/**
 * Some proxies grant every tunnel, so only bytes from the server show that one works. Call this when the tunnel is
 * granted. The result tells whether bytes have arrived since, whoever has read them.
 */
export function watchForBytes(socket: Socket): () => boolean {
  const ofProxyBytes = socket.bytesRead - socket.readableLength;
  return () => socket.bytesRead > ofProxyBytes;
}
