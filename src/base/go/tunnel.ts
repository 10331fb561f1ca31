/** Connections through a forward proxy, with CONNECT (RFC 9110 §9.3.6). */
import { type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import { type DialDependencies, dial, type TcpTarget, unlessAborted } from './net.js';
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

/** Like Go's gRPC client, this speaks no TLS to the proxy, whatever its URL says. */
function dialProxy(proxy: URL, target: TcpTarget, dependencies: DialDependencies): Promise<Socket> {
  const host = proxy.hostname.replace(/^\[|\]$/g, '');
  const port = Number(proxy.port || (proxy.protocol === 'http:' ? 80 : 443));
  return dial({ ...target, host, port }, dependencies);
}

/** Asks a proxy for a connection. Word its errors with {@link tunnelFailure}. */
export async function tunnel(
  proxy: URL,
  target: TcpTarget,
  dependencies: DialDependencies,
): Promise<Socket> {
  const socket = await dialProxy(proxy, target, dependencies);
  try {
    await unlessAborted(askToConnect(socket, proxy, target), dependencies.signal);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/**
 * Some proxies grant every tunnel, so only bytes from the server show that one works. Call this when the tunnel is
 * granted. The result tells whether bytes have arrived since, whoever has read them.
 */
export function watchForBytes(socket: Socket): () => boolean {
  const ofProxyBytes = socket.bytesRead - socket.readableLength;
  return () => socket.bytesRead > ofProxyBytes;
}

/** `socket` is connected to the proxy. It has no TLS, so the password of an `https` proxy is not sent. */
export function askToConnect(socket: Socket, proxy: URL, target: TcpTarget): Promise<void> {
  const path = authorityOf(target);
  const user = Buffer.from(percentDecode(`${proxy.username}:${proxy.password}`)).toString('base64');
  const hasLogin = proxy.protocol === 'http:' && proxy.username !== '';
  const login = hasLogin ? { 'Proxy-Authorization': `Basic ${user}` } : {};
  return new Promise((resolve, reject) => {
    const headers = { Host: path, Connection: 'keep-alive', ...login };
    request({ method: 'CONNECT', path, headers, createConnection: () => socket })
      .on('error', reject)
      .on('connect', ({ statusCode = 0 }: IncomingMessage, _: Socket, head: Buffer) => {
        if (head.length > 0) socket.unshift(head);
        if (statusCode >= 200 && statusCode < 300) resolve();
        else reject(new Error(`it answers with status ${statusCode}`));
      })
      .end();
  });
}
