import { hostname } from 'node:os';
import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { Scope } from '../../base/scope.js';
import { Cluster, KV, Lease } from '../../proto/generated/etcdserverpb.js';
import type { RpcMethod } from '../../transport/index.js';
import type { Namespace } from './namespace.js';
import { cancellableUnary, relay } from './relay.js';
import type { Upstream } from './upstream.js';
import { Waiter } from './waiter.js';

export interface ProxyMembersOptions {
  /** `--advertise-client-url`; empty: clients get the list of the cluster's members. */
  readonly advertisedUrl: string;
  /** `--resolver-prefix`: equivalent proxies register below it; empty: no registration. */
  readonly prefix: string;
  /** `--resolver-ttl`: how long a stopped proxy is still listed. */
  readonly ttlSeconds: number;
}

export interface ProxyMembersDependencies {
  readonly upstream: Pick<Upstream, 'unary' | 'stream'>;
  readonly namespace: Namespace | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Delay after a failed attempt to register. */
const RETRY_MS = 1000;
/** How often the lease is renewed within its lifetime. */
const RENEWALS = 3;
/** How long a member may take to answer, after at most 5 s to connect. After that, another one is tried. */
const CALL_TIMEOUT_MS = 8000;

/**
 * The members that clients of the proxy see. `MemberList` returns the proxy itself and all others registered
 * below the same prefix. A registration is a key with a lease, in the format of etcd's endpoint resolvers, so
 * clients with such a resolver find the proxies too.
 */
export class ProxyMembers {
  readonly #options: ProxyMembersOptions;
  readonly #upstream: ProxyMembersDependencies['upstream'];
  readonly #namespace: Namespace | undefined;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #leaseId = 0n;
  readonly #renewals: Scope;

  constructor(options: ProxyMembersOptions, dependencies: ProxyMembersDependencies) {
    this.#options = options;
    this.#upstream = dependencies.upstream;
    this.#namespace = dependencies.namespace;
    this.#clock = dependencies.clock;
    this.#renewals = new Scope(dependencies.clock);
    this.#logger = dependencies.logger;
  }

  start(): void {
    if (this.#options.prefix !== '') void this.#renew();
  }

  /** Deletes the registration, if a member can be reached. */
  async stop(): Promise<void> {
    this.#renewals.close();
    if (this.#leaseId !== 0n) await this.#revoke(this.#leaseId);
  }

  method(): RpcMethod {
    const { memberList } = Cluster.methods;
    if (this.#options.advertisedUrl === '') return relay(memberList.path, this.#upstream);
    return cancellableUnary(memberList.path, async () => {
      const registered = this.#options.prefix === '' ? [] : await this.#registered();
      const own = { name: hostname(), clientUrls: [this.#options.advertisedUrl] };
      return memberList.response.encode({ members: registered.length === 0 ? [own] : registered });
    });
  }

  /** Renews the registration or creates a new one. */
  async #renew(): Promise<void> {
    let nextMs = (this.#options.ttlSeconds * 1000) / RENEWALS;
    try {
      if (!(await this.#isAlive())) await this.#register();
    } catch (error) {
      this.#logger.warn('failed to register this proxy', { error: errorText(error) });
      nextMs = Math.min(nextMs, RETRY_MS);
    }
    this.#renewals.setTimeout(() => void this.#renew(), nextMs);
  }

  async #isAlive(): Promise<boolean> {
    if (this.#leaseId === 0n) return false;
    const { path, request, response } = Lease.methods.leaseKeepAlive;
    // With one message in each direction, the stream looks like a unary call on the wire.
    const answer = await this.#call(path, request.encode({ id: this.#leaseId }));
    return response.decode(answer).ttl > 0;
  }

  async #register(): Promise<void> {
    const { advertisedUrl, ttlSeconds } = this.#options;
    const { path, request, response } = Lease.methods.leaseGrant;
    const lease = response.decode(await this.#call(path, request.encode({ ttl: ttlSeconds }))).id;
    try {
      await this.#put(lease);
    } catch (error) {
      await this.#revoke(lease);
      throw error;
    }
    // Only now: a lease without the key must not be renewed.
    this.#leaseId = lease;
    this.#logger.info('registered session with lease', {
      addr: advertisedUrl,
      'lease-ttl': ttlSeconds,
    });
  }

  async #put(lease: bigint): Promise<void> {
    const { advertisedUrl } = this.#options;
    const key = this.#keyOf(`/${advertisedUrl}`);
    const metadata = JSON.stringify({ name: hostname() });
    const value = JSON.stringify({ Op: 0, Addr: advertisedUrl, Metadata: metadata });
    const { path, request } = KV.methods.put;
    await this.#call(path, request.encode({ key, value: Buffer.from(value), lease }));
  }

  /** If it fails, the lease expires later. */
  async #revoke(id: bigint): Promise<void> {
    const { path, request } = Lease.methods.leaseRevoke;
    await this.#call(path, request.encode({ id })).catch(() => {});
  }

  /** Calls a member and gives up after a while: it may have failed without closing its connection. */
  async #call(path: string, request: Buffer): Promise<Buffer> {
    const waiter = new Waiter();
    const cancelTimer = this.#clock.setTimeout(() => waiter.leave(), CALL_TIMEOUT_MS);
    try {
      return await this.#upstream.unary(path, request, {}, { waiter });
    } finally {
      cancelTimer();
    }
  }

  async #registered(): Promise<{ name: string; clientUrls: string[] }[]> {
    const { path, request, response } = KV.methods.range;
    // The range of keys that start with the prefix and a slash; '0' is the character after '/'.
    const range = { key: this.#keyOf('/'), rangeEnd: this.#keyOf('0') };
    const answer = await this.#upstream.unary(
      path,
      request.encode(range),
      {},
      { isRepeatable: true },
    );
    return response.decode(answer).kvs.flatMap(({ value }) => parseRegistration(value.toString()));
  }

  #keyOf(rest: string): Buffer {
    const key = Buffer.from(`${this.#options.prefix}${rest}`);
    return this.#namespace?.add(key) ?? key;
  }
}

/** Parses a registration; returns an empty list if it is invalid. */
function parseRegistration(text: string): { name: string; clientUrls: string[] }[] {
  try {
    const { Addr, Metadata } = JSON.parse(text) as { Addr?: unknown; Metadata?: unknown };
    if (typeof Addr !== 'string') return [];
    const metadata = typeof Metadata === 'string' ? (JSON.parse(Metadata) as unknown) : Metadata;
    const hasName = typeof metadata === 'object' && metadata !== null && 'name' in metadata;
    return [{ name: hasName ? String(metadata.name) : '', clientUrls: [Addr] }];
  } catch {
    return [];
  }
}
