/** Connections through a forward proxy, with CONNECT (RFC 9110 §9.3.6). */
import { type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import { errorText } from '../errors.js';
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

/**
 * Asks a proxy for a connection. Like Go's gRPC client, this speaks no TLS to the proxy, whatever its URL says. So
 * the password of an `https` proxy is not sent.
 * @throws Error that names the proxy, without its password
 */
export async function tunnel(
  proxy: URL,
  target: TcpTarget,
  dependencies: DialDependencies,
): Promise<Socket> {
  const isPlain = proxy.protocol === 'http:';
  const host = proxy.hostname.replace(/^\[|\]$/g, '');
  const port = Number(proxy.port || (isPlain ? 80 : 443));
  const path = authorityOf(target);
  const user = Buffer.from(percentDecode(`${proxy.username}:${proxy.password}`)).toString('base64');
  const login = isPlain && proxy.username !== '' ? { 'Proxy-Authorization': `Basic ${user}` } : {};
  let socket: Socket | undefined;
  try {
    socket = await dial({ ...target, host, port }, dependencies);
    await unlessAborted(askToConnect(socket, path, login), dependencies.signal);
    return socket;
  } catch (error) {
    socket?.destroy();
    const reason = errorText(error);
    throw new Error(`the proxy ${proxy.host} does not connect to ${path}: ${reason}`);
  }
}

function askToConnect(socket: Socket, path: string, login: Record<string, string>): Promise<void> {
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
