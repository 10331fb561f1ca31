import { isText } from '../../base/byte-text.js';
import { asError, GrpcCode } from '../../base/errors.js';
import { Auth, Cluster, KV, Lease, Maintenance } from '../../proto/generated/etcdserverpb.js';
import type { Init } from '../../proto/wire.js';
import { Channel } from './grpc/channel.js';
import { Servers } from './grpc/servers.js';
import { CallError } from './grpc/status.js';
import type { RpcStream } from './grpc/stream.js';
import type { TlsSettings } from './grpc/tls-socket.js';

export { CallError } from './grpc/status.js';

/** One RPC, as the generated services list it under `methods`. */
export interface Method<Request, Response> {
  readonly path: string;
  readonly request: {
    encode(message: Init<NoInfer<Request>>): Buffer;
    /** Never called: the compiler infers `Request` from it. */
    decode?(bytes: Uint8Array): Request;
  };
  readonly response: { decode(bytes: Uint8Array): Response };
}

/** Calls that are safe to repeat. They are retried if a server was unavailable. */
const REPEATABLE: ReadonlySet<object> = new Set([
  KV.methods.range,
  Lease.methods.leaseTimeToLive,
  Lease.methods.leaseLeases,
  Cluster.methods.memberList,
  Maintenance.methods.alarm,
  Maintenance.methods.status,
  Maintenance.methods.hashKv,
  Auth.methods.authStatus,
  Auth.methods.userGet,
  Auth.methods.userList,
  Auth.methods.roleGet,
  Auth.methods.roleList,
]);

/** All methods of kvorum's own service `Inspect` only read. */
const isRepeatable = (method: { readonly path: string }): boolean =>
  REPEATABLE.has(method) || method.path.startsWith('/kvorumpb.Inspect/');

export interface ConnectionOptions {
  readonly endpoints: readonly string[];
  readonly dialTimeoutMs: number;
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  /** 0: 2 MiB. */
  readonly maxRequestBytes: number;
  /** 0: 2 GiB. */
  readonly maxReceiveBytes: number;
  /** Undefined: only endpoints whose scheme says so get TLS, with the system's CAs. */
  readonly tls: TlsSettings | undefined;
  /** Called with the reason if the proxy of the environment was passed over. */
  readonly onDirect?: (reason: string) => void;
}

const DEFAULT_MAXIMUM_REQUEST_BYTES = 2 * 1024 * 1024;
const DEFAULT_MAXIMUM_RECEIVE_BYTES = 2 ** 31 - 1;
const RETRY_PAUSE_MS = 25;
const NO_MESSAGE =
  'cardinality violation: received no response message from non-server-streaming RPC';
const DEFAULT_TLS: TlsSettings = { client: undefined, serverName: undefined };

/** A bidirectional stream: the caller writes requests and iterates over responses. */
export interface DuplexCall<Request, Response> extends AsyncIterable<Response> {
  write(request: Init<Request>): void;
  cancel(): void;
}

/**
 * The errors of a server that has restarted, or whose users and roles have changed since it issued
 * the token. The call had no effect, so any call may be repeated.
 */
const OLD_CALLER: ReadonlySet<string> = new Set([
  'etcdserver: invalid auth token',
  'etcdserver: revision of auth store is old',
  'etcdserver: user name is empty',
]);
/** Users and roles may change as often as there are calls. */
const MAX_LOGINS = 100;

/** A connection to a cluster: to one of the endpoints, made when the first call needs it. */
export class Connection {
  readonly #servers: Servers;
  #token: string | undefined;
  /** Gets a new token; undefined if the connection must not log in again. */
  #logIn: (() => Promise<string>) | undefined;

  constructor(options: ConnectionOptions) {
    const { endpoints, dialTimeoutMs, maxRequestBytes, maxReceiveBytes } = options;
    const connect = (endpoint: string): Channel =>
      new Channel({
        ...options,
        endpoint,
        defaultTls: DEFAULT_TLS,
        maxRequestBytes: maxRequestBytes || DEFAULT_MAXIMUM_REQUEST_BYTES,
        maxReceiveBytes: maxReceiveBytes || DEFAULT_MAXIMUM_RECEIVE_BYTES,
      });
    this.#servers = new Servers({ endpoints, connect, dialTimeoutMs });
  }

  /** Why no server could be reached so far; undefined if one could. */
  get lastFailure(): string | undefined {
    return this.#servers.lastFailure;
  }

  /** Whether a server takes connections within `timeoutMs`. */
  isReachable(timeoutMs: number): Promise<boolean> {
    return this.#servers.isReachable(timeoutMs);
  }

  /**
   * Sends `token` with every call from now on. If given, `logIn` gets a new one when the token
   * becomes invalid.
   */
  authenticate(token: string, logIn?: () => Promise<string>): void {
    this.#token = token;
    this.#logIn = logIn;
  }

  /**
   * One call, one answer. Waits for a connection; `timeoutMs` covers all of it.
   * @throws CallError
   */
  async unary<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    timeoutMs = Number.POSITIVE_INFINITY,
  ): Promise<Response> {
    const deadlineMs = performance.now() + timeoutMs;
    for (let logins = 0, isRepeated = false; ;) {
      try {
        return await this.#call(method, request, deadlineMs);
      } catch (error) {
        if (logins++ < MAX_LOGINS && (await this.#isRecognisedAgain(error))) continue;
        if (!isRepeated && error instanceof CallError && error.isSafeToRetry) {
          isRepeated = true;
          continue;
        }
        const isUnavailable = error instanceof CallError && error.code === GrpcCode.unavailable;
        if (!isRepeatable(method) || !isUnavailable) throw error;
        if (performance.now() + RETRY_PAUSE_MS >= deadlineMs) {
          throw new CallError(GrpcCode.deadlineExceeded, '');
        }
        await new Promise((resolve) => setTimeout(resolve, RETRY_PAUSE_MS));
      }
    }
  }

  /**
   * Whether the call failed only because the caller's credentials were outdated, and may now be
   * repeated.
   */
  async #isRecognisedAgain(error: unknown): Promise<boolean> {
    if (!(error instanceof CallError) || !OLD_CALLER.has(error.details)) return false;
    if (this.#logIn !== undefined) {
      this.#token = await this.#logIn();
      return true;
    }
    // With a client certificate, each call is authenticated separately.
    return this.#token === undefined && error.details.endsWith('is old');
  }

  async #call<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    deadlineMs: number,
  ): Promise<Response> {
    const stream = await this.#start(method.path, deadlineMs);
    stream.write(encode(method, request));
    stream.halfClose();
    let answer: Buffer | undefined;
    for await (const message of stream) answer ??= message;
    if (answer === undefined) throw new CallError(GrpcCode.internal, NO_MESSAGE);
    return decode(method, answer);
  }

  /**
   * A stream of answers to one request.
   * @throws CallError, from the iteration too
   */
  async *serverStream<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    timeoutMs = Number.POSITIVE_INFINITY,
  ): AsyncGenerator<Response> {
    const stream = await this.#start(method.path, performance.now() + timeoutMs);
    stream.write(encode(method, request));
    stream.halfClose();
    for await (const message of stream) yield decode(method, message);
  }

  /**
   * Gets a new token before a stream is opened. The server may have restarted or be another member,
   * and a stream cannot be repeated if its token is refused.
   */
  async #logInForStream(): Promise<void> {
    if (this.#logIn === undefined) return;
    try {
      this.#token = await this.#logIn();
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      if (error.details === 'etcdserver: authentication is not enabled') return;
      // If no server answers within the login timeout, still try the stream.
      const isLate = error.code === GrpcCode.deadlineExceeded;
      throw isLate ? new CallError(GrpcCode.unavailable, error.message) : error;
    }
  }

  /**
   * A bidirectional stream. `requireLeader`: the server ends it when its member loses the leader.
   */
  async duplexStream<Request, Response>(
    method: Method<Request, Response>,
    requireLeader: boolean,
  ): Promise<DuplexCall<Request, Response>> {
    await this.#logInForStream();
    const metadata: Record<string, string> = requireLeader ? { hasleader: 'true' } : {};
    const stream = await this.#start(method.path, Number.POSITIVE_INFINITY, metadata);
    return {
      write: (request) => stream.write(encode(method, request)),
      cancel: () => stream.cancel(),
      async *[Symbol.asyncIterator]() {
        for await (const message of stream) yield decode(method, message);
      },
    };
  }

  #start(
    path: string,
    deadlineMs: number,
    metadata: Readonly<Record<string, string>> = {},
  ): Promise<RpcStream> {
    const token = this.#token === undefined ? {} : { token: this.#token };
    return this.#servers.call(path, { deadlineMs, metadata: { ...metadata, ...token } });
  }

  close(): void {
    this.#servers.close();
  }
}

/**
 * Keys and values may be any bytes, but names and passwords must be UTF-8: encoding would turn them into other names.
 * @throws CallError with the text of etcd's client
 */
function encode<Request>(method: Method<Request, unknown>, request: Init<Request>): Buffer {
  if (Object.values(request ?? {}).some((value) => typeof value === 'string' && !isText(value))) {
    const reason = 'grpc: error while marshaling: string field contains invalid UTF-8';
    throw new CallError(GrpcCode.internal, reason);
  }
  return method.request.encode(request);
}

/** @throws CallError */
function decode<Request, Response>(method: Method<Request, Response>, bytes: Buffer): Response {
  try {
    return method.response.decode(bytes);
  } catch (error) {
    const reason = asError(error).message;
    const text = `grpc: failed to unmarshal the received message: ${reason}`;
    throw new CallError(GrpcCode.internal, text);
  }
}
