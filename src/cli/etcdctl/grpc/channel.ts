/**
 * A minimal gRPC client. Loading a full gRPC library takes 60 to 100 ms, which is more than
 * everything else that `etcdctl get` does before its first output.
 */

import { addAbortListener } from 'node:events';
import type { Socket } from 'node:net';
import { asError, GrpcCode } from '../../../base/errors.js';
import { type Address, hostOf, parseEndpoint } from './endpoint.js';
import { Http2Client, PrefaceError } from './http2-client.js';
import { keepAlive } from './keep-alive.js';
import { connectionFailureText, RouteError, reach } from './route.js';
import { CallError } from './status.js';
import { RpcStream } from './stream.js';
import { encodeTimeout, MAX_TIMER_MS } from './timeouts.js';
import type { TlsSettings } from './tls-socket.js';
import { speaksPlain, speaksTls, WrongTransportError } from './wrong-transport.js';

export interface ChannelOptions {
  readonly endpoint: string;
  /** Undefined: plain text, unless the endpoint's scheme says otherwise. */
  readonly tls: TlsSettings | undefined;
  /** Used where the scheme asks for TLS and no TLS option was given. */
  readonly defaultTls: TlsSettings;
  readonly dialTimeoutMs: number;
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly maxRequestBytes: number;
  readonly maxReceiveBytes: number;
  /** Called with the reason if the proxy of the environment was passed over. */
  readonly onDirect?: (reason: string) => void;
}

export interface CallOptions {
  /** On the monotonic clock (`performance.now()`); infinity for none. */
  readonly deadlineMs: number;
  readonly metadata: Readonly<Record<string, string>>;
}

const FIRST_RETRY_PAUSE_MS = 20;
const MAX_RETRY_PAUSE_MS = 1000;
const TIMED_OUT = 'i/o timeout';
/** OpenSSL's errors for an answer that is not TLS. */
const NOT_TLS_CODES = ['ERR_SSL_WRONG_VERSION_NUMBER', 'ERR_SSL_PACKET_LENGTH_TOO_LONG'];

/** The connection to one server: made at the first call, made again when it is lost. */
export class Channel {
  readonly options: ChannelOptions;
  readonly #address: Address;
  #tls: TlsSettings | undefined;
  /** One probe is enough, and after a connection none is needed. */
  #mayProbe = true;
  #client: Promise<Http2Client> | undefined;
  #isConnected = false;
  #isClosed = false;
  /** Why the last attempt to connect failed; undefined if it did not. */
  lastFailure: string | undefined;
  /** Set when it is known that the server expects TLS and this does not use it, or the reverse. */
  wrongTransport: WrongTransportError | undefined;

  constructor(options: ChannelOptions) {
    this.options = options;
    const { address, secure } = parseEndpoint(options.endpoint);
    this.#address = address;
    const wantsTls = secure ?? options.tls !== undefined;
    this.#tls = wantsTls ? (options.tls ?? options.defaultTls) : undefined;
  }

  get isConnected(): boolean {
    return this.#isConnected;
  }

  /**
   * Starts a call, once there is a connection: it is tried until the deadline.
   * @throws CallError when the deadline passes before, or at once a {@link WrongTransportError}
   */
  async call(path: string, options: CallOptions): Promise<RpcStream> {
    const client = await this.#ready(options.deadlineMs);
    const headers: Record<string, string> = {
      ':method': 'POST',
      ':scheme': this.#tls === undefined ? 'http' : 'https',
      ':path': path,
      ':authority': authorityOf(this.#address),
      'content-type': 'application/grpc',
      te: 'trailers',
      'user-agent': 'etcdctl',
      ...options.metadata,
    };
    const { maxReceiveBytes, maxRequestBytes } = this.options;
    const remainingMs = options.deadlineMs - performance.now();
    if (Number.isFinite(remainingMs)) headers['grpc-timeout'] = encodeTimeout(remainingMs);
    const limits = { maxReceiveBytes, maxRequestBytes };
    return new RpcStream(client, { headers, deadlineMs: options.deadlineMs, limits });
  }

  /** Whether a connection was made within `timeoutMs`. */
  async isReachable(timeoutMs: number): Promise<boolean> {
    try {
      await this.#ready(performance.now() + timeoutMs);
      return true;
    } catch {
      return false;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#client?.then(
      (client) => client.close(new Error('the connection is closing')),
      () => {},
    );
  }

  async #ready(deadlineMs: number): Promise<Http2Client> {
    for (
      let pauseMs = FIRST_RETRY_PAUSE_MS;
      ;
      pauseMs = Math.min(2 * pauseMs, MAX_RETRY_PAUSE_MS)
    ) {
      if (this.wrongTransport !== undefined) throw this.wrongTransport;
      const attempt = this.#client ?? this.#connectOrExplain(deadlineMs);
      this.#client = attempt;
      try {
        const client = await attempt;
        if (client.isAvailable) return client;
        throw new Error('the server closed the connection');
      } catch (error) {
        if (this.#client === attempt) this.#client = undefined;
        const failure = connectionFailureText(error);
        // The deadline cuts the last attempt short, so the error of an earlier attempt is more
        // useful.
        if (!isTimeout(error) || this.lastFailure === undefined) this.lastFailure = failure;
      }
      if (this.#isClosed) throw new CallError(GrpcCode.canceled, 'the connection is closing');
      const remainingMs = deadlineMs - performance.now();
      if (remainingMs <= 0) throw new CallError(GrpcCode.deadlineExceeded, '');
      await new Promise((resolve) => setTimeout(resolve, Math.min(pauseMs, remainingMs)));
    }
  }

  /** If the server does not understand the attempt, finds out whether TLS is the reason. */
  async #connectOrExplain(deadlineMs: number): Promise<Http2Client> {
    try {
      return await this.#connect(deadlineMs);
    } catch (error) {
      if (!this.#mayProbe || !isNotUnderstood(error)) throw error;
      this.#mayProbe = false;
      const address = this.#address;
      const isPlain = this.#tls === undefined;
      const timeoutMs = this.#dialTimeoutMs(deadlineMs);
      const open = (): Promise<Socket> => reach(address, { timeoutMs });
      const probe = isPlain
        ? speaksTls(open, hostOf(address), timeoutMs)
        : speaksPlain(open, timeoutMs);
      if (!(await probe.catch(() => false))) throw error;
      try {
        // A port can serve both kinds, and may have dropped the first attempt for another reason.
        return await this.#connect(deadlineMs);
      } catch (again) {
        if (!isNotUnderstood(again)) throw again;
      }
      if (this.#tls?.isGuess === true) {
        this.#tls = undefined;
        return this.#connect(deadlineMs);
      }
      const isUnix = address.kind === 'unix';
      const authority = isUnix ? address.path : authorityOf(address);
      this.wrongTransport = new WrongTransportError(authority, isUnix, isPlain);
      throw this.wrongTransport;
    }
  }

  #dialTimeoutMs(deadlineMs: number): number {
    const remainingMs = Math.max(deadlineMs - performance.now(), 0);
    return Math.min(this.options.dialTimeoutMs || Infinity, remainingMs, MAX_TIMER_MS);
  }

  async #connect(deadlineMs: number): Promise<Http2Client> {
    const secure = await this.#securing();
    const greeted = new Map<Socket, Http2Client>();
    const greet = async (socket: Socket, signal: AbortSignal): Promise<void> => {
      const client = new Http2Client(secure(socket));
      const giveUp = (): void => client.close(new Error(TIMED_OUT));
      using _timer = setTimeout(giveUp, this.#dialTimeoutMs(deadlineMs));
      using _listener = addAbortListener(signal, giveUp);
      await client.opened;
      greeted.set(socket, client);
    };
    const { onDirect } = this.options;
    const route = { timeoutMs: this.#dialTimeoutMs(deadlineMs), onDirect, greet };
    const client = greeted.get(await reach(this.#address, route));
    if (client === undefined) throw new Error('the server has not been greeted');
    client.onUnavailable = () => {
      this.#client = undefined;
      this.#isConnected = false;
    };
    this.#isConnected = client.isAvailable;
    this.lastFailure = undefined;
    this.#mayProbe = false;
    keepAlive(client, this.options);
    return client;
  }

  /** A function that adds TLS to a connection, if this channel uses it. */
  async #securing(): Promise<(socket: Socket) => Socket> {
    const tls = this.#tls;
    if (tls === undefined) return (socket) => socket;
    // Loaded here, since it takes as long as half of a short command.
    const { dialTls } = await import('./tls-socket.js');
    return (socket) => dialTls({ host: hostOf(this.#address), socket }, tls);
  }
}

/** The `:authority` of requests. A Unix socket may be named like a host and port, as etcd's are. */
function authorityOf(address: Address): string {
  if (address.kind === 'unix') return address.path.includes('/') ? 'localhost' : address.path;
  const { host, port } = address;
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

const isTimeout = (error: unknown): boolean => asError(error).message.endsWith(TIMED_OUT);

/** Whether a connection has failed in the way it does if only one side uses TLS. */
function isNotUnderstood(error: unknown): boolean {
  if (error instanceof RouteError) return isNotUnderstood(error.cause);
  const { code = '' } = asError(error) as NodeJS.ErrnoException;
  return error instanceof PrefaceError || NOT_TLS_CODES.includes(code);
}
