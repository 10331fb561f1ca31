/**
 * Forms of HTTP/1 that Go's server takes and Node's does not. Health checks in images without curl write them with `echo`.
 * Node's lenient parser does not help: it also takes the ambiguous bodies by which requests are smuggled past a proxy.
 */
import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import { awaitFirstBytes } from '../transport/listener.js';

/** A longer head goes to Node as it is. Nobody writes one by hand. */
const MAX_EXAMINED_BYTES = 16 * 1024;
const HEAD = /^[\r\n]*[^\r\n].*?\n\r?\n/s;
const START_OF_REQUEST = /^[\r\n]*[A-Z]*(?: |$)/;
const BARE_LINE_FEED = /(?<!\r)\n/g;
const ABSOLUTE_TARGET = /^https?:\/\/(?:[^/?#]*@)?([^/?#@]+)\/?(.*)$/is;

const startOf = (bytes: Buffer): string => bytes.toString('latin1', 0, MAX_EXAMINED_BYTES);

/** Passes a connection to a server. The lines of its first request may end with bare line feeds (RFC 9112 §2.2). */
export function acceptHttp1(server: Server, socket: Socket): void {
  const pass = (): void => {
    const first: Buffer | null = socket.read();
    if (first !== null) socket.unshift(withStrictHead(first));
    server.emit('connection', socket);
  };
  const first: Buffer | null = socket.read();
  if (first !== null) socket.unshift(first);
  if (first !== null && isDecided(first)) pass();
  else awaitFirstBytes(socket, (all) => (isDecided(all) ? pass : undefined), server.headersTimeout);
}

/** Whether more bytes would change nothing. */
function isDecided(first: Buffer): boolean {
  const text = startOf(first);
  return text.length === MAX_EXAMINED_BYTES || !START_OF_REQUEST.test(text) || HEAD.test(text);
}

/**
 * A proxy in front may have read bare line feeds in another way, and so have seen another end of the request.
 * Therefore nothing that follows such a request is taken for a further one.
 */
function withStrictHead(first: Buffer): Buffer {
  const [head = ''] = HEAD.exec(startOf(first)) ?? [];
  const lines = head.replace(/^[\r\n]+/, '');
  const strict = lines.replace(BARE_LINE_FEED, '\r\n');
  if (strict === lines) return first;
  const closing = `${strict.slice(0, -2)}Connection: close\r\n\r\n`;
  return Buffer.concat([Buffer.from(closing, 'latin1'), first.subarray(head.length)]);
}

/** If the target is a whole URL, leaves its path. Its host replaces the header `Host` (RFC 9112 §3.2.2), and is checked as that. */
export function toOriginForm(request: IncomingMessage): void {
  const [, host, rest] = ABSOLUTE_TARGET.exec(request.url ?? '') ?? [];
  if (host === undefined) return;
  request.url = `/${rest}`;
  request.headers.host = host;
}

const STATUS_OF_ERROR: Readonly<Record<string, string>> = {
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
  HPE_CHUNK_EXTENSIONS_OVERFLOW: '413 Payload Too Large',
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
};

/** Ends a connection whose bytes are not a request, as Node does. But what follows the last request is ignored, as in Go. */
export function refuseMalformed(
  { code = '' }: NodeJS.ErrnoException,
  socket: Socket,
  hasResponseBegun: boolean,
): void {
  if (code === 'HPE_CLOSED_CONNECTION') return;
  if (socket.writable && !hasResponseBegun) {
    const status = STATUS_OF_ERROR[code] ?? '400 Bad Request';
    socket.write(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`);
  }
  socket.destroy();
}
