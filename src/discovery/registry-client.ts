import { type CallOptions, type Client, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { splitEndpoint } from '../base/go/endpoint.js';
import { prefixEnd } from '../base/prefix-end.js';
import type { DiscoveryConfig } from '../config/index.js';
import { Auth, KV, Watch, type WatchResponse } from '../proto/generated/etcdserverpb.js';
import { Event_EventType, type KeyValue } from '../proto/generated/mvccpb.js';
import { grpcClient } from '../transport/grpc-js-client.js';
import { readTlsClient, type TlsClient, tlsDialer } from '../transport/index.js';
import type { Registry, RegistryEntry, RegistryListing } from './registry.js';

/** One RPC, as the generated services list it under `methods`. */
interface Method<Request, Response> {
  readonly path: string;
  readonly request: { encode(message: Request): Buffer };
  readonly response: { decode(bytes: Uint8Array): Response };
}

/** Servers close connections with more frequent pings. Go's client has the same minimum. */
const MIN_KEEPALIVE_TIME_MS = 10_000;

/** The registry of a discovery service: an etcd server that is accessed by gRPC (`--discovery-endpoints`). */
export class RegistryClient implements Registry {
  readonly #config: DiscoveryConfig;
  readonly #clients: readonly Client[];
  readonly #metadata = new Metadata();
  #isAuthenticated = false;
  /** The endpoint to try first: the one that answered last. */
  #preferred = 0;

  /** Does not connect yet. Throws if a certificate cannot be read. */
  constructor(config: DiscoveryConfig) {
    this.#config = config;
    const keepalive = {
      'grpc.keepalive_time_ms': Math.max(config.keepaliveTimeMs, MIN_KEEPALIVE_TIME_MS),
      'grpc.keepalive_timeout_ms': config.keepaliveTimeoutMs,
    };
    let tls: TlsClient | undefined;
    this.#clients = config.endpoints.map((endpoint) => {
      const { target, isSecure } = parseEndpoint(endpoint, usesTls(config));
      if (!isSecure) return grpcClient(target, undefined, keepalive);
      tls ??= tlsClientOf(config);
      const dial = tlsDialer(tls, { host: config.serverName || hostOf(target) });
      return grpcClient(target, dial, keepalive);
    });
  }

  async get(key: string): Promise<string | undefined> {
    const { kvs } = await this.#call(KV.methods.range, { key: Buffer.from(key) });
    return kvs[0]?.value.toString();
  }

  async list(prefix: string): Promise<RegistryListing> {
    const request = { key: Buffer.from(prefix), rangeEnd: prefixEnd(Buffer.from(prefix)) };
    const { kvs, header } = await this.#call(KV.methods.range, request);
    return { entries: kvs.map(entryOf), revision: header?.revision ?? 0 };
  }

  async put(key: string, value: string): Promise<void> {
    await this.#call(KV.methods.put, { key: Buffer.from(key), value: Buffer.from(value) });
  }

  /**
   * Passes each new entry below a prefix, from a revision on, to `take`, until `take` returns true or the
   * stream breaks.
   */
  watch(
    prefix: string,
    startRevision: number,
    take: (entry: RegistryEntry) => boolean,
  ): Promise<void> {
    const { path, request, response } = Watch.methods.watch;
    const stream = this.#client(0).makeBidiStreamRequest(
      path,
      request.encode,
      response.decode,
      this.#metadata.clone(),
    );
    const createRequest = {
      key: Buffer.from(prefix),
      rangeEnd: prefixEnd(Buffer.from(prefix)),
      startRevision,
    };
    return new Promise((resolve) => {
      stream.on('error', () => resolve());
      stream.on('end', () => resolve());
      stream.on('data', ({ events, canceled }: WatchResponse) => {
        if (canceled || takeAll(events, take)) {
          stream.cancel();
          resolve();
        }
      });
      stream.write({ createRequest });
    });
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  #client(offset: number): Client {
    const client = this.#clients[(this.#preferred + offset) % this.#clients.length];
    if (client === undefined) throw new Error('there is no discovery endpoint');
    return client;
  }

  async #call<Request, Response>(
    method: Method<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    if (!this.#isAuthenticated) await this.#authenticate();
    return await this.#send(method, request);
  }

  async #authenticate(): Promise<void> {
    const { name, password } = userOf(this.#config);
    if (name !== '' && password !== '') {
      const { dialTimeoutMs } = this.#config;
      const { token } = await this.#send(
        Auth.methods.authenticate,
        { name, password },
        dialTimeoutMs,
      );
      this.#metadata.set('token', token);
    }
    this.#isAuthenticated = true;
  }

  /** Tries the endpoints one after the other until one can be reached. */
  async #send<Request, Response>(
    method: Method<Request, Response>,
    request: NoInfer<Request>,
    timeoutMs = this.#config.requestTimeoutMs,
  ): Promise<Response> {
    const deadline = Date.now() + timeoutMs;
    for (let attempt = 0; ; attempt++) {
      try {
        const answer = await this.#unary(attempt, method, request, { deadline });
        this.#preferred = (this.#preferred + attempt) % this.#clients.length;
        return answer;
      } catch (error) {
        const { code } = error as ServiceError;
        // A firewall drops packets in silence, and that takes all the time. The next call begins elsewhere.
        if (code === status.DEADLINE_EXCEEDED) this.#preferred += attempt + 1;
        const isUnreachable = code === status.UNAVAILABLE;
        if (!isUnreachable || attempt >= this.#clients.length - 1) throw error;
      }
    }
  }

  #unary<Request, Response>(
    attempt: number,
    method: Method<Request, Response>,
    request: Request,
    options: CallOptions,
  ): Promise<Response> {
    const metadata = this.#metadata.clone();
    return new Promise((resolve, reject) => {
      this.#client(attempt).makeUnaryRequest(
        method.path,
        method.request.encode,
        method.response.decode,
        request,
        metadata,
        options,
        (error, answer) => {
          if (error !== null || answer === undefined) reject(error ?? new Error('no answer'));
          else resolve(answer);
        },
      );
    });
  }
}

function entryOf({ key, value, createRevision }: KeyValue): RegistryEntry {
  return { key: key.toString(), value: value.toString(), createRevision };
}

/** Passes the events on; returns whether `take` wants no more. */
function takeAll(
  events: WatchResponse['events'],
  take: (entry: RegistryEntry) => boolean,
): boolean {
  let isEnough = false;
  for (const { kv, type } of events) {
    if (kv !== undefined && type !== Event_EventType.DELETE) isEnough = take(entryOf(kv));
  }
  return isEnough;
}

/**
 * Parses `http`, `https` and `unix` URLs, and `host:port`, for which the flags decide whether TLS is used.
 */
function parseEndpoint(
  endpoint: string,
  isSecureByDefault: boolean,
): { target: string; isSecure: boolean } {
  const { address, isUnix, isSecure = isSecureByDefault } = splitEndpoint(endpoint.trim());
  return { target: isUnix ? `unix:${address}` : address, isSecure };
}

/** Whether TLS is used for endpoints whose text does not say it. */
function usesTls(config: DiscoveryConfig): boolean {
  const { certFile, keyFile, trustedCaFile, serverName } = config;
  const isGiven = [certFile, keyFile, trustedCaFile, serverName].some((text) => text !== '');
  return isGiven || !config.insecureTransport || config.insecureSkipTlsVerify;
}

/** The name that the certificate of the server behind a target must have. */
function hostOf(target: string): string {
  if (target.startsWith('unix:')) return 'localhost';
  return target.replace(/:\d*$/, '').replace(/^\[|\]$/g, '');
}

function tlsClientOf(config: DiscoveryConfig): TlsClient {
  const { certFile, keyFile, trustedCaFile: caFile, insecureSkipTlsVerify } = config;
  return readTlsClient({ certFile, keyFile, caFile, skipsVerification: insecureSkipTlsVerify });
}

/** `--discovery-user` may also contain the password. */
function userOf({ user, password }: DiscoveryConfig): { name: string; password: string } {
  const colon = user.indexOf(':');
  if (password !== '' || colon < 0) return { name: user, password };
  return { name: user.slice(0, colon), password: user.slice(colon + 1) };
}
