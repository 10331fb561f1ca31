import { readFileSync } from 'node:fs';
import { connect as connectPlain, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { systemClock } from '../../src/base/clock.js';
import type { LogFields, Logger } from '../../src/base/logger.js';
import type { ConnectionLimit } from '../../src/transport/connection-limit.js';
import { type Listener, listen, sortConnection } from '../../src/transport/listener.js';
import { TlsAcceptor, type TlsAcceptorOptions } from '../../src/transport/tls/acceptor.js';
import type { NameService } from '../../src/transport/tls/certificate-rules.js';
import type { TlsConnector } from '../../src/transport/tls/connector.js';
import { type Dialer, secured } from '../../src/transport/tls/dialer.js';
import type { TlsOptions } from '../../src/transport/tls/options.js';
import { type CertificateFiles, TestCa } from '../support/certificates.js';

/** Options that are not set. */
export const PLAIN: TlsOptions = {
  certFile: '',
  keyFile: '',
  clientCertFile: '',
  clientKeyFile: '',
  trustedCaFile: '',
  clientCertAuth: false,
  revocationListFile: '',
  allowedCommonNames: [],
  allowedHostnames: [],
  cipherSuites: [],
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.3',
  isSelfSigned: false,
};

/** The fields of one line, and its message. */
type Line = LogFields & { readonly message: string; readonly error: string };

/** Keeps what a server warns of and who takes its connections, and lets a test wait for the next. */
export class LogLines implements Logger {
  readonly lines: Line[] = [];
  /** By whom connections were taken that nobody has asked for yet. */
  readonly taken: string[] = [];
  #seen = 0;

  debug(): void {}
  info(): void {}
  error(): void {}

  warn(message: string, fields: LogFields = {}): void {
    this.lines.push({ ...fields, message, error: String(fields.error ?? '') });
  }

  child(): Logger {
    return this;
  }

  async nextTaken(): Promise<string> {
    for (;;) {
      const taker = this.taken.shift();
      if (taker !== undefined) return taker;
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  /** The next line nobody has asked for. */
  async line(): Promise<Line> {
    for (;;) {
      const line = this.lines[this.#seen];
      if (line !== undefined) {
        this.#seen++;
        return line;
      }
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }
}

export function serverOptions(authority: TestCa): TlsOptions {
  return { ...PLAIN, ...authority.issue('server') };
}

export const pair = ({ certFile, keyFile }: CertificateFiles) => ({
  cert: readFileSync(certFile),
  key: readFileSync(keyFile),
});

/** What a client is told: whom to trust, and what to show. */
export function trusting(authority: TestCa, files?: CertificateFiles) {
  return { ca: readFileSync(authority.caFile), ...(files === undefined ? {} : pair(files)) };
}

export function acceptor(
  tls: TlsOptions,
  take: (socket: Socket, speaksHttp1: boolean) => void,
  logger: Logger,
  more: Partial<TlsAcceptorOptions> = {},
  names?: NameService,
): TlsAcceptor {
  return new TlsAcceptor(
    { tls, endpoint: 'client', protocols: ['h2', 'http/1.1'], checksAddress: false, ...more },
    { clock: systemClock, logger, take, ...(names === undefined ? {} : { names }) },
  );
}

/** A server that answers what it is told. Whom it answers it keeps, if there is a limit of connections. */
export async function start(
  t: TestContext,
  tls: TlsOptions | undefined,
  { limit, ...listening }: { takesPlaintext?: boolean; limit?: ConnectionLimit } = {},
  more: Partial<TlsAcceptorOptions> = {},
  names?: NameService,
): Promise<{ server: LogLines; port: number; listener: Listener }> {
  const server = new LogLines();
  const answer = (socket: Socket): void => {
    limit?.keep(socket);
    socket.on('error', () => {});
    socket.pipe(socket);
  };
  const noted =
    (taker: string) =>
    (socket: Socket): void => {
      server.taken.push(taker);
      answer(socket);
    };
  const handlers = { http1: answer, http2: noted('gRPC'), plainHttp2: noted('plain HTTP/2') };
  const take = (socket: Socket, speaksHttp1: boolean): void =>
    sortConnection(socket, handlers, speaksHttp1);
  const tlsAcceptor = tls === undefined ? undefined : acceptor(tls, take, server, more, names);
  const listener = await listen(
    {
      address: { kind: 'tcp', address: '127.0.0.1', port: 0 },
      takesPlaintext: false,
      ...listening,
    },
    { handlers, logger: server, limit, tls: tlsAcceptor },
  );
  t.after(() => listener.close());
  return { server, listener, port: Number(listener.boundAddress.split(':').at(-1)) };
}

/** A server that demands certificates, and what a client needs. */
export async function setUp(
  t: TestContext,
  options: Partial<TlsOptions> = {},
  listening: { takesPlaintext?: boolean } = {},
) {
  const authority = TestCa.create(t);
  const tls = { ...serverOptions(authority), trustedCaFile: authority.caFile, ...options };
  const started = await start(t, tls, listening);
  return { ...started, authority, client: trusting(authority, authority.issue('client')) };
}

/** A connection after its handshake, as the client sees it. */
export function dial(t: TestContext, port: number, options: ConnectionOptions): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port, ...options });
    t.after(() => socket.destroy());
    socket.once('secureConnect', () => resolve(socket));
    socket.once('error', reject);
    socket.once('close', () => reject(new Error('closed')));
  });
}

/** The same with one of our own clients. */
export function dialWith(t: TestContext, port: number, dialer: Dialer): Promise<TLSSocket> {
  const socket = dialer({ host: '127.0.0.1', port });
  t.after(() => socket.destroy());
  return secured(socket);
}

export function plain(t: TestContext, port: number): Socket {
  const socket = connectPlain(port, '127.0.0.1');
  t.after(() => socket.destroy());
  return socket;
}

/** Says hello, and resolves with the answer. */
export function echo(socket: Socket): Promise<string> {
  return new Promise((resolve, reject) => {
    socket.once('data', (data: Buffer) => resolve(data.toString()));
    socket.once('error', reject);
    socket.once('close', () => reject(new Error('closed')));
    socket.write('hello');
  });
}

/** With TLS 1.3 a client learns only behind its handshake that it was turned away. */
export async function exchange(
  t: TestContext,
  port: number,
  options: ConnectionOptions,
): Promise<string> {
  return echo(await dial(t, port, options));
}

/** Runs the check for changed files that a member runs every second. */
export function checkFiles(connector: TlsConnector): Promise<unknown> {
  return new Promise((resolve) => connector.follow({ every: (_, check) => resolve(check()) }));
}
