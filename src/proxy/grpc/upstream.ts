import { type ClientDuplexStream, Metadata, type ServiceError } from '@grpc/grpc-js';
import type { Clock } from '../../base/clock.js';
import { DETAILS_TRAILER, EtcdError, GrpcCode, RpcError } from '../../base/errors.js';
import type { CallContext, TlsConnector } from '../../transport/index.js';
import { Endpoint, type EndpointOptions } from './endpoint.js';
import { Waiter } from './waiter.js';

export interface UpstreamOptions extends Omit<EndpointOptions, 'text'> {
  readonly endpoints: readonly string[];
  /** Size limit of requests that are passed on. */
  readonly maxSendBytes: number;
}

export interface UpstreamDependencies {
  readonly clock: Clock;
  readonly tls: TlsConnector | undefined;
  readonly defaultTls: TlsConnector;
}

export interface UnaryOptions {
  /** The call only reads, so it can be repeated at another member if the first one fails. */
  readonly isRepeatable?: boolean;
  readonly waiter?: Waiter;
  /** The client's deadline. A member that a cancellation does not reach must still know when to drop a write. */
  readonly timeoutMs?: number | undefined;
}

/** A bidirectional stream to a member of the cluster. */
export type UpstreamStream = ClientDuplexStream<Buffer, Buffer>;

/** The headers of a client that are passed on. */
export type CallerHeaders = Readonly<Record<string, string>>;

const PASSED_HEADERS = ['token', 'hasleader', 'client-api-version'];
/** How long a call waits for a reachable member. */
const CONNECT_TIMEOUT_MS = 5000;
/** So that the proxy's own timer answers the client first, with etcd's text. */
const DEADLINE_SLACK_MS = 50;
/** grpc-js throws for the longest timeouts that a client can send. */
const MAX_TIMEOUT_MS = 24 * 3_600_000;
/** How long a learner gets no more calls after it has refused one. It may be promoted meanwhile. */
const LEARNER_PAUSE_MS = 10_000;
const LEARNER_REFUSAL = new EtcdError('NotSupportedForLearner').message;
/** grpc-js's text for REFUSED_STREAM: the member has not processed anything of the call (RFC 9113 §8.7). */
const STREAM_REFUSAL = 'Stream refused by server';
/**
 * Memory limit for requests in progress, including the overhead of each call. Beyond it, new requests are
 * refused.
 */
const MAX_IN_FLIGHT_BYTES = 256 * 1024 * 1024;
const CALL_BYTES = 8 * 1024;

const identity = (bytes: Buffer): Buffer => bytes;

/** The client's headers that are passed on to members. */
export function callerHeaders(call: CallContext): CallerHeaders {
  const headers: Record<string, string> = {};
  for (const name of PASSED_HEADERS) {
    const value = call.metadata(name);
    // Go's clients may send any bytes, but grpc-js throws for some of them. No valid token contains these
    // bytes or a `?`, so replacing them cannot create a valid token.
    if (value !== undefined) headers[name] = value.replace(/[^ -~]/g, '?');
  }
  return headers;
}

/**
 * The cluster behind the proxy. Calls are distributed over the reachable members in turn. Learners refuse most calls, so
 * they are left out as far as they are known.
 */
export class Upstream {
  readonly endpoints: readonly Endpoint[];
  readonly #options: UpstreamOptions;
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();
  /** Members that have refused a call as learners, and until when others are preferred. */
  readonly #learnersUntilMs = new Map<Endpoint, number>();
  #turn = 0;
  #inFlightBytes = 0;

  constructor(options: UpstreamOptions, { clock, tls, defaultTls }: UpstreamDependencies) {
    this.#options = options;
    this.#clock = clock;
    const onReady = (): void => {
      for (const wake of [...this.#waiting]) wake();
    };
    this.endpoints = options.endpoints.map(
      (text) => new Endpoint({ ...options, text }, { tls, defaultTls, onReady }),
    );
  }

  /**
   * Sends one request and returns the response.
   * @throws RpcError
   */
  async unary(
    path: string,
    request: Buffer,
    headers: CallerHeaders = {},
    { isRepeatable = false, waiter = new Waiter(), timeoutMs = Infinity }: UnaryOptions = {},
  ): Promise<Buffer> {
    this.#checkSize(request);
    const sizeBytes = request.length + CALL_BYTES;
    if (this.#inFlightBytes + sizeBytes > MAX_IN_FLIGHT_BYTES) {
      throw new EtcdError('RequestTooManyRequests');
    }
    this.#inFlightBytes += sizeBytes;
    const hasDeadline = !isRepeatable && timeoutMs <= MAX_TIMEOUT_MS;
    const deadline = hasDeadline ? this.#clock.unixMs() + timeoutMs + DEADLINE_SLACK_MS : Infinity;
    try {
      for (let attempt = 1, needsVoter = false; ; attempt++) {
        const endpoint = await this.#ready(CONNECT_TIMEOUT_MS, waiter, needsVoter);
        refuseIfClientGone(waiter);
        try {
          return await exchange(endpoint, path, request, headers, { waiter, deadline });
        } catch (error) {
          if (!(error instanceof RpcError) || attempt > this.endpoints.length) throw error;
          const isGone = error.code === GrpcCode.unavailable;
          // Repeat writes only once, because the members may be overloaded.
          const wasRefused = error.message === STREAM_REFUSAL && attempt === 1;
          if (error.message === LEARNER_REFUSAL) {
            this.#preferOthers(endpoint);
            needsVoter = true;
          } else if (!(isRepeatable && isGone) && !wasRefused) throw error;
        }
      }
    } finally {
      this.#inFlightBytes -= sizeBytes;
    }
  }

  /**
   * Opens a stream to a member as soon as one can be reached. If it is refused by a learner, it fails with Unavailable, so
   * that the caller opens it again, at another member.
   * @throws RpcError if none is reachable in time, or the client has given up
   */
  async stream(
    path: string,
    headers: CallerHeaders,
    waiter: Waiter,
    connectTimeoutMs = CONNECT_TIMEOUT_MS,
  ): Promise<UpstreamStream> {
    const endpoint = await this.#ready(connectTimeoutMs, waiter, true);
    refuseIfClientGone(waiter);
    const stream = endpoint
      .clientForCall()
      .makeBidiStreamRequest(path, identity, identity, metadataOf(headers));
    // The caller's listeners come after this one, so they see the changed code.
    stream.on('error', (error: ServiceError) => {
      if (error.details !== LEARNER_REFUSAL) return;
      this.#preferOthers(endpoint);
      if (this.#hasVoters) error.code = GrpcCode.unavailable;
    });
    return stream;
  }

  /** @throws RpcError if the request is too large */
  #checkSize(request: Buffer): void {
    const { maxSendBytes } = this.#options;
    if (maxSendBytes <= 0 || request.length <= maxSendBytes) return;
    const sizes = `(${request.length} vs. ${maxSendBytes})`;
    const text = `trying to send message larger than max ${sizes}`;
    throw new RpcError(GrpcCode.resourceExhausted, text);
  }

  close(): void {
    for (const endpoint of this.endpoints) endpoint.close();
  }

  async #ready(timeoutMs: number, waiter: Waiter, needsVoter: boolean): Promise<Endpoint> {
    const deadlineMs = this.#clock.nowMs() + timeoutMs;
    for (;;) {
      refuseIfClientGone(waiter);
      const endpoint = this.#pick(needsVoter);
      if (endpoint !== undefined) return endpoint;
      const remainingMs = deadlineMs - this.#clock.nowMs();
      if (remainingMs <= 0) {
        const text = `no member can be reached: ${this.#options.endpoints.join(', ')}`;
        throw new RpcError(GrpcCode.unavailable, text);
      }
      await this.#wait(remainingMs, waiter);
    }
  }

  /**
   * The next reachable member; a learner only if no other can be reached, because it answers some reads. With `needsVoter`,
   * a learner only if there are no others at all.
   */
  #pick(needsVoter: boolean): Endpoint | undefined {
    const { endpoints } = this;
    let learner: Endpoint | undefined;
    for (let tried = 0; tried < endpoints.length; tried++) {
      const endpoint = endpoints[this.#turn++ % endpoints.length];
      if (endpoint?.isReady !== true) continue;
      if (!this.#isLearner(endpoint)) return endpoint;
      learner = endpoint;
    }
    return needsVoter && this.#hasVoters ? undefined : learner;
  }

  #preferOthers(learner: Endpoint): void {
    this.#learnersUntilMs.set(learner, this.#clock.nowMs() + LEARNER_PAUSE_MS);
  }

  #isLearner(endpoint: Endpoint): boolean {
    return this.#clock.nowMs() < (this.#learnersUntilMs.get(endpoint) ?? Number.NEGATIVE_INFINITY);
  }

  /** Whether any member, reachable or not, may be a voter. */
  get #hasVoters(): boolean {
    return this.endpoints.some((endpoint) => !this.#isLearner(endpoint));
  }

  /**
   * Resolves when a member is reachable, the timeout has passed, or the client has given up. Also after a while, because a
   * learner may be a voter by then.
   */
  #wait(timeoutMs: number, waiter: Waiter): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.#waiting.delete(wake);
        waiter.whenGone = undefined;
        resolve();
      };
      const cancel = this.#clock.setTimeout(wake, Math.min(timeoutMs, LEARNER_PAUSE_MS));
      this.#waiting.add(wake);
      waiter.whenGone = wake;
    });
  }
}

/**
 * A client may give up while a reachable member is being searched. Then do not start a call: grpc-js ignores
 * a cancellation in the same moment, and the member would work for nothing.
 */
function refuseIfClientGone(waiter: Waiter): void {
  if (waiter.isGone) throw new EtcdError('Canceled');
}

function exchange(
  endpoint: Endpoint,
  path: string,
  request: Buffer,
  headers: CallerHeaders,
  { waiter, deadline }: { readonly waiter: Waiter; readonly deadline: number },
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const metadata = metadataOf(headers);
    const { stackTraceLimit } = Error;
    // The library creates an error for every call in case it fails; its stack trace is never used.
    Error.stackTraceLimit = 0;
    const call = endpoint
      .clientForCall()
      .makeUnaryRequest<Buffer, Buffer>(
        path,
        identity,
        identity,
        request,
        metadata,
        { deadline },
        (error, response) => {
          waiter.whenGone = undefined;
          if (error !== null) reject(toRpcError(error));
          else resolve(response ?? Buffer.alloc(0));
        },
      );
    Error.stackTraceLimit = stackTraceLimit;
    waiter.whenGone = () => call.cancel();
  });
}

function metadataOf(headers: CallerHeaders): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
  return metadata;
}

/** Converts the status of a member's response to the client's status. */
export function toRpcError({ code, details, metadata }: ServiceError): RpcError {
  return new RpcError(code, details, metadata?.get(DETAILS_TRAILER)[0]?.toString());
}
