import assert from 'node:assert/strict';
import { status } from '@grpc/grpc-js';
import { Auth, KV } from '../../../src/proto/generated/etcdserverpb.js';
import type { EtcdClient } from '../../support/etcd-client.js';
import type { GrpcCallOptions, GrpcError } from '../../support/grpc.js';
import { waitUntil } from '../../support/wait.js';

export const ROOT = { name: 'root', password: 'secret-of-root' };
export const USER = { name: 'app', password: 'secret-of-app' };
/** What USER may read and write. */
export const PREFIX = 'app/';
const INTERVAL_MS = 100;
const DEADLINE = { timeoutMs: 2000 };

/** Returns the options for this user's calls. */
export async function logIn(
  client: EtcdClient,
  user: typeof USER,
  options: GrpcCallOptions = {},
): Promise<GrpcCallOptions> {
  const { token } = await client.call(Auth.methods.authenticate, user, options);
  return { ...options, metadata: { token } };
}

/** Begins ten writes a second on one connection, whether or not earlier ones have been answered. */
export class Writer {
  /** When each key was acknowledged. */
  readonly acknowledged = new Map<string, number>();
  readonly #connect: () => EtcdClient;
  readonly #timer: NodeJS.Timeout;
  #client: EtcdClient | undefined;
  #login: Promise<GrpcCallOptions> | undefined;
  #lastMs: number | undefined;
  #pause = { lengthMs: 0, end: new Date() };
  #errors: string[] = [];

  constructor(prefix: string, connect: () => EtcdClient) {
    this.#connect = connect;
    let count = 0;
    this.#timer = setInterval(() => this.#write(`${prefix}${count++}`), INTERVAL_MS);
  }

  /** Waits for two seconds' worth of writes; returns the longest pause and the errors since the last call. */
  async measure(): Promise<{ lengthMs: number; end: Date; errors: string[] }> {
    const wanted = this.acknowledged.size + 20;
    await waitUntil(
      () => `writes: ${this.#errors.at(-1)}`,
      () => this.acknowledged.size >= wanted,
    );
    const result = { ...this.#pause, errors: this.#errors.splice(0) };
    this.#pause.lengthMs = 0;
    return result;
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#client?.close();
  }

  async #write(key: string): Promise<void> {
    this.#client ??= this.#connect();
    this.#login ??= logIn(this.#client, USER, DEADLINE);
    const [client, login] = [this.#client, this.#login];
    let options: GrpcCallOptions | undefined;
    try {
      options = await login;
      await client.put(key, key, options);
      const nowMs = performance.now();
      const lengthMs = Math.round(nowMs - (this.#lastMs ?? nowMs));
      if (lengthMs > this.#pause.lengthMs) this.#pause = { lengthMs, end: new Date() };
      this.#lastMs = nowMs;
      this.acknowledged.set(key, nowMs);
    } catch (error) {
      const { code, message } = error as GrpcError;
      this.#errors.push(`${new Date().toISOString()} ${message}`);
      // The errors after which etcd's own client logs in again.
      const isStale = code === status.UNAUTHENTICATED || /auth store is old/.test(message);
      if ((isStale || options === undefined) && login === this.#login) this.#login = undefined;
      if (isStale || client !== this.#client) return;
      client.close();
      this.#client = undefined;
    }
  }
}

/** Tries to read without a user at each pod that it is shown, ready or not. */
export class AnonymousReader {
  readonly #connect: (address: string) => EtcdClient;
  readonly #clients = new Map<string, EtcdClient>();
  readonly #servedBy = new Set<string>();
  #refusals = 0;

  constructor(connect: (address: string) => EtcdClient) {
    this.#connect = connect;
  }

  /** Also closes the connections to all other addresses. */
  tryAt(addresses: readonly string[]): void {
    for (const [address, client] of this.#clients) {
      if (addresses.includes(address)) continue;
      client.close();
      this.#clients.delete(address);
    }
    for (const address of addresses) {
      const client = this.#clients.get(address) ?? this.#connect(address);
      this.#clients.set(address, client);
      client
        .call(KV.methods.range, { key: Buffer.from(PREFIX), serializable: true }, DEADLINE)
        .then(
          () => this.#servedBy.add(address),
          ({ message }) => {
            if (/user name is empty|permission denied/.test(message)) this.#refusals++;
          },
        );
    }
  }

  /** The pods that have served it since the last call. */
  takeServers(): string[] {
    assert.ok(this.#refusals + this.#servedBy.size > 0, 'the anonymous client has reached no pod');
    const servers = [...this.#servedBy];
    this.#servedBy.clear();
    this.#refusals = 0;
    return servers;
  }
}
