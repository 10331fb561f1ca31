import { lstatSync } from 'node:fs';
import { unlink } from 'node:fs/promises';
import { connect, createServer, isIP, type Server, type Socket } from 'node:net';
import { acceptHold, type Clock, systemClock } from '../base/clock.js';
import { probeWhenIdle } from '../base/go/net.js';
import { LimitedLog } from '../base/limited-log.js';
import type { Logger } from '../base/logger.js';
import { systemNames } from '../base/system-names.js';
import type { ConnectionLimit } from './connection-limit.js';
import { HpackDecoder, HpackError } from './http2/hpack/decoder.js';
import type { HeaderField } from './http2/hpack/header-field.js';
import { DEFAULT_HEADER_TABLE_BYTES } from './http2/protocol.js';
import { resetConnection } from './reset.js';

/** The address of a listener. */
export type ListenAddress =
  | { readonly kind: 'tcp'; readonly address: string; readonly port: number }
  | { readonly kind: 'unix'; readonly path: string };

/** Receives connections, sorted by the protocol of their first bytes. */
export interface ConnectionHandlers {
  /**
   * HTTP/2 connections. `canReconnect`: the client may open a new connection for plain HTTP, which is then sorted by
   * its first request.
   */
  http2(socket: Socket, canReconnect?: boolean): void;
  http1(socket: Socket): void;
  /** HTTP/2 connections whose first request is not gRPC. */
  plainHttp2?(socket: Socket): void;
}

export interface ListenerOptions {
  readonly address: ListenAddress;
  /** Whether connections without TLS are accepted; default: true. */
  readonly takesPlaintext?: boolean;
  /**
   * Set SO_REUSEPORT if Node.js supports it, so that other processes with this option can use the same port.
   */
  readonly sharesPort?: boolean;
  /** The listener and its connections do not keep the process alive. */
  readonly isBackground?: boolean;
}

export interface ListenerDependencies {
  readonly handlers: ConnectionHandlers;
  readonly logger: Logger;
  readonly clock?: Clock;
  /** Limit of connections, possibly shared with other listeners; undefined: no limit. */
  readonly limit?: ConnectionLimit | undefined;
  /** While it is true, a connection that ends without a byte is reset. That tells a TCP proxy to use other servers. */
  readonly isOutOfService?: () => boolean;
  /** Performs TLS handshakes; undefined: TLS connections are refused. */
  readonly tls?: { accept(socket: Socket): void } | undefined;
}

/** A listening socket. */
export interface Listener {
  /** `host:port` with the actual port, or the path of a Unix socket. */
  readonly boundAddress: string;
  /** Closes the socket and every connection. */
  close(): Promise<void>;
}

/** The first bytes of an HTTP/2 client with prior knowledge (RFC 9113 §3.4). */
const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1');
/** The first bytes of the preface are enough, because no HTTP/1.1 method starts like this. */
const PREFACE_START_BYTES = 4;
/** The first byte of a TLS handshake, its record type (RFC 8446 §5.1). No other protocol starts with it. */
const TLS_HANDSHAKE = 0x16;
/** How long to wait for the first request after the preface if the client may want plain HTTP. */
const FIRST_REQUEST_TIMEOUT_MS = 50;
/** A connection without any data is closed after this time. */
export const FIRST_BYTES_TIMEOUT_MS = 60_000;
/**
 * Connections that may wait to be accepted: as many as the system allows (`net.core.somaxconn`), as in Go. Beyond
 * Node's 511, clients that return together would wait for seconds, or be refused on a Unix socket.
 */
export const BACKLOG = 65_535;

/**
 * Listens on an address and sorts connections by their first bytes, so that TLS and plaintext, gRPC and plain
 * HTTP can share one port. Rejects with the system's error if the address cannot be used.
 */
export async function listen(
  options: ListenerOptions,
  dependencies: ListenerDependencies,
): Promise<Listener> {
  const { logger, limit, isOutOfService, clock = systemClock } = dependencies;
  const { isBackground = false } = options;
  const connections = new Set<Socket>();
  const sort = sorter(options, dependencies);
  const log = new LimitedLog({ clock, logger });
  const server = createServer({ noDelay: true }, (socket) => {
    if (limit !== undefined && !admit(socket, limit, log)) return;
    acceptHold.accepted();
    probeWhenIdle(socket);
    if (isBackground) socket.unref();
    connections.add(socket);
    socket.once('close', () => connections.delete(socket));
    socket.on('error', (error) => logger.debug('connection failed', { error: error.message }));
    if (isOutOfService?.() === true) resetIfSilent(socket, sort);
    else sort(socket);
  });
  await bind(server, options);
  server.on('error', (error) => logger.error('listener failed', { error: error.message }));
  if (isBackground) server.unref();
  return {
    boundAddress: boundAddress(server, options.address),
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        for (const socket of connections) socket.destroy();
      }),
  };
}

const remoteAddress = (socket: Socket): string => `${socket.remoteAddress}:${socket.remotePort}`;

function resetIfSilent(socket: Socket, sort: ConnectionHandler): void {
  const reset = (): void => resetConnection(socket);
  socket.once('end', reset);
  awaitFirstBytes(socket, () => {
    socket.removeListener('end', reset);
    return sort;
  });
}

/** Counts a new connection. If there are too many, closes a silent one for it, or else the new one. */
function admit(socket: Socket, limit: ConnectionLimit, log: LimitedLog): boolean {
  if (limit.isFull) {
    const silent = limit.takeQuietest();
    const closed = silent ?? socket;
    const action = silent === undefined ? 'rejected connection' : 'closed silent connection';
    const fields = { 'remote-addr': remoteAddress(closed), limit: limit.maxConnections };
    log.warn(`${action}: too many open connections`, fields);
    closed.destroy();
    if (closed === socket) return false;
  }
  limit.add(socket);
  return true;
}

/** Returns the function for new connections, depending on the accepted protocols. */
function sorter(
  { takesPlaintext = true }: ListenerOptions,
  { handlers, tls, logger, clock = systemClock }: ListenerDependencies,
): (socket: Socket) => void {
  // OpenSSL itself detects clients without TLS.
  if (tls !== undefined && !takesPlaintext) return (socket) => tls.accept(socket);
  const log = new LimitedLog({ clock, logger });
  const rejectConnection = (socket: Socket): void => {
    const fields = { 'remote-addr': remoteAddress(socket) };
    log.warn('rejected connection: TLS on a port for plaintext', fields);
    socket.destroy();
  };
  return (socket) => {
    awaitFirstBytes(socket, (first) => {
      if (first[0] !== TLS_HANDSHAKE) return sortPlaintext(first, handlers);
      return tls === undefined ? rejectConnection : (secured) => tls.accept(secured);
    });
  };
}

/**
 * Sorts a connection by its first bytes. It has no TLS, or the handshake is finished. A client that also
 * supports HTTP/1.1 (`speaksHttp1`) but starts with HTTP/2 may want either plain HTTP (like curl) or gRPC;
 * then its first request decides. Clients that support only gRPC may wait for the server's first frame before
 * they send a request, so there we do not wait.
 */
export function sortConnection(
  socket: Socket,
  handlers: ConnectionHandlers,
  speaksHttp1 = false,
): void {
  const { http2, plainHttp2 } = handlers;
  const grpc: ConnectionHandler = (begun) => http2(begun, true);
  const both: ConnectionHandler = (begun) => awaitFirstRequest(begun, grpc, plainHttp2 ?? http2);
  const sorted = speaksHttp1 && plainHttp2 !== undefined ? { ...handlers, http2: both } : handlers;
  awaitFirstBytes(socket, (first) => sortPlaintext(first, sorted));
}

/** Lets the first request of an HTTP/2 connection decide who receives it. */
function awaitFirstRequest(
  socket: Socket,
  grpc: ConnectionHandler,
  plain: ConnectionHandler,
): void {
  let late = false;
  const choose = (first: Buffer): ConnectionHandler | undefined => {
    const isPlain = late ? false : beginsWithPlainRequest(first);
    if (isPlain === undefined) return undefined;
    return isPlain ? plain : grpc;
  };
  const decide = awaitFirstBytes(socket, choose);
  const timer = setTimeout(() => {
    late = true;
    decide();
  }, FIRST_REQUEST_TIMEOUT_MS);
  timer.unref();
}

type ConnectionHandler = (socket: Socket) => void;

/** The receiver of a connection that starts with these bytes; undefined if more bytes are needed. */
function sortPlaintext(first: Buffer, handlers: ConnectionHandlers): ConnectionHandler | undefined {
  const known = Math.min(first.length, PREFACE_START_BYTES);
  if (first.compare(PREFACE, 0, known, 0, known) !== 0) return (socket) => handlers.http1(socket);
  if (first.length < PREFACE_START_BYTES) return undefined;
  return (socket) => handlers.http2(socket);
}

/**
 * Reads until `choose` returns a receiver, which then gets the connection with all data still unread. Call
 * the returned function to ask `choose` again.
 */
export function awaitFirstBytes(
  socket: Socket,
  choose: (first: Buffer) => ConnectionHandler | undefined,
  timeoutMs = FIRST_BYTES_TIMEOUT_MS,
): () => void {
  let isOver = false;
  let first: Buffer = Buffer.alloc(0);
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  // The socket, not this timer, decides whether the process stays alive.
  timer.unref();
  const onReadable = (): void => {
    const chunk: Buffer | null = socket.read();
    if (chunk === null) return;
    first = first.length === 0 ? chunk : Buffer.concat([first, chunk]);
    decide();
  };
  const decide = (): void => {
    const handler = isOver ? undefined : choose(first);
    if (handler === undefined) return;
    done();
    socket.unshift(first);
    handler(socket);
  };
  const done = (): void => {
    isOver = true;
    clearTimeout(timer);
    socket.removeListener('readable', onReadable);
    socket.removeListener('close', done);
    socket.removeListener('end', done);
  };
  socket.on('readable', onReadable);
  socket.once('close', done);
  socket.once('end', done);
  return decide;
}

async function bind(server: Server, options: ListenerOptions): Promise<void> {
  const { address } = options;
  try {
    await tryToBind(server, options);
  } catch (error) {
    const isInUse = (error as NodeJS.ErrnoException).code === 'EADDRINUSE';
    if (address.kind === 'tcp' || !isInUse || !(await isLeftOver(address.path))) throw error;
    await unlink(address.path);
    await tryToBind(server, options);
  }
}

/** As in Go, no host and 0.0.0.0 mean all IPv4 and IPv6 addresses, and a name means its IPv4 address if it has one. */
export async function hostToBind(host: string): Promise<string | undefined> {
  if (host === '' || host === '0.0.0.0') return undefined;
  return isIP(host) === 0 ? (await systemNames.addresses(host))[0] : host;
}

async function tryToBind(
  server: Server,
  { address, sharesPort = false }: ListenerOptions,
): Promise<void> {
  const host = address.kind === 'tcp' ? await hostToBind(address.address) : undefined;
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    const bound = (): void => {
      server.removeListener('error', reject);
      resolve();
    };
    if (address.kind === 'unix') {
      server.listen(address.path, BACKLOG, bound);
      return;
    }
    const options = { port: address.port, host, reusePort: sharesPort, backlog: BACKLOG };
    server.listen(options, bound);
  });
}

/** Whether the process that listened on this Unix socket has ended, and could not remove it any more. */
async function isLeftOver(path: string): Promise<boolean> {
  // Connecting to any other file fails in the same way, but it must not be removed.
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() !== true) return false;
  return new Promise((resolve) => {
    const attempt = connect(path);
    attempt.once('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED'));
    attempt.once('connect', () => {
      attempt.destroy();
      resolve(false);
    });
  });
}

function boundAddress(server: Server, address: ListenAddress): string {
  const bound = server.address();
  if (typeof bound !== 'object' || bound === null) {
    return address.kind === 'unix' ? address.path : '';
  }
  const host = bound.family === 'IPv6' ? `[${bound.address}]` : bound.address;
  return `${host}:${bound.port}`;
}

/** The length of the preface at the start of an HTTP/2 connection (RFC 9113 §3.4). */
const PREFACE_BYTES = 24;
const FRAME_HEAD_BYTES = 9;
const HEADERS_FRAME = 1;
const FLAG_END_HEADERS = 0x4;
const FLAG_PADDED = 0x8;
const FLAG_PRIORITY = 0x20;
/** If the first request is larger, do not wait for the rest of it. */
const MAX_BYTES = 64 * 1024;

/**
 * Whether the first request of an HTTP/2 connection is plain HTTP and not gRPC. `bytes` is the data received
 * so far, including the preface. Undefined while the request is incomplete. Invalid data counts as gRPC,
 * because that transport reports errors correctly.
 */
function beginsWithPlainRequest(bytes: Buffer): boolean | undefined {
  let at = PREFACE_BYTES;
  while (bytes.length >= at + FRAME_HEAD_BYTES) {
    const end = at + FRAME_HEAD_BYTES + bytes.readUIntBE(at, 3);
    if (end > MAX_BYTES) return false;
    if (bytes.length < end) return undefined;
    if (bytes[at + 3] === HEADERS_FRAME) {
      return isPlain(bytes.subarray(at + FRAME_HEAD_BYTES, end), bytes[at + 4] ?? 0);
    }
    at = end;
  }
  return undefined;
}

function isPlain(payload: Buffer, flags: number): boolean {
  if ((flags & FLAG_END_HEADERS) === 0) return false;
  const paddingBytes = (flags & FLAG_PADDED) === 0 ? 0 : (payload[0] ?? 0);
  const start = ((flags & FLAG_PADDED) === 0 ? 0 : 1) + ((flags & FLAG_PRIORITY) === 0 ? 0 : 5);
  const end = payload.length - paddingBytes;
  if (start > end) return false;
  const fields: HeaderField[] = [];
  try {
    new HpackDecoder(DEFAULT_HEADER_TABLE_BYTES).decode(payload, start, end, fields, MAX_BYTES);
  } catch (error) {
    if (error instanceof HpackError) return false;
    throw error;
  }
  const isGrpc = ({ name, value }: HeaderField): boolean =>
    name === 'content-type' && value.startsWith('application/grpc');
  return !fields.some(isGrpc);
}
