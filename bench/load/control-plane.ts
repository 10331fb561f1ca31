import { randomBytes } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import {
  Compare_CompareTarget,
  KV,
  Lease,
  type TxnResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { waitUntil } from '../../test/support/wait.js';
import { callMethod } from '../call.js';
import type { LoadConnection } from './connection.js';
import { Connections, type Endpoint } from './connections.js';
import { Histogram } from './histogram.js';
import type { KeySet } from './jobs.js';
import { createWatchers } from './watches.js';
import { endOfPrefix, keyName } from './workloads.js';

/** One kind of Kubernetes' objects. */
export interface Resource extends KeySet {
  updatesPerSecond: number;
  isLeased?: boolean;
}

export interface ControlPlaneOptions extends Endpoint {
  /** One for each client. */
  ports: readonly number[];
  resources: readonly Resource[];
  /** So many objects are created at once. */
  fillStreams: number;
  /** The first value of {@link ControlPlane.speed}; default 1. */
  speed?: number;
  /** Decides when the fill runs; by default at once. */
  scheduleFill?: (fill: () => Promise<void>) => Promise<void>;
  /** Runs between the fill and the first update. */
  afterFill?: () => Promise<void>;
  /** A write that fails is sent again for so long, as an API server's clients do. By default it fails the load. */
  retryForMs?: number;
  /** An update counts as due when its timer fires, which can be a millisecond late. For latencies beside their limit. */
  excludesTimerDelay?: boolean;
  /** What else the clients do after an update; its time is not in the latency. */
  afterUpdate?: (plane: ControlPlane, update: Update) => Promise<void>;
}

export interface Update {
  /** Counts from 1. */
  number: number;
  key: Buffer;
  revision: number;
}

interface StoredObject {
  readonly resource: Resource;
  readonly index: number;
  modRevision: number;
  /** The next update waits for this one, whose revision is its guard. */
  lastUpdate?: Promise<void>;
}

/** Values are slices of so many random bytes, and do not compress. */
const NOISE_BYTES = 1 << 24;
const LEASE_SECONDS = 3600;
const RETRY_PAUSE_MS = 500;

/**
 * What API servers ask of their store: updates guarded by mod_revision, and a watch with prev_kv from each client on
 * each resource. The load is open: updates come at random moments, whether or not earlier ones were answered.
 */
export class ControlPlane {
  /** Multiplies the rates of all resources. */
  speed: number;
  retriedWrites = 0;
  readonly #options: ControlPlaneOptions;
  readonly #connections: Connections;
  readonly #clients: LoadConnection[] = [];
  readonly #objects: StoredObject[][];
  readonly #noise = randomBytes(NOISE_BYTES);
  /** Of each update, in the order in which they were due. */
  readonly #timings: { dueMs: number; latencyMs: Promise<number> }[] = [];
  readonly #watchers: { readonly resource: Resource; updates: number; events: number }[] = [];
  #lease = 0n;
  #finished = 0;
  #events = 0;
  /** One for each resource, so that its updates go on after a pause instead of repeating themselves. */
  #randoms: (() => number)[] = [];
  #updating: AbortController | undefined;

  private constructor(options: ControlPlaneOptions) {
    this.#options = options;
    this.speed = options.speed ?? 1;
    this.#connections = new Connections(options);
    this.reseed(0);
    this.#objects = options.resources.map((resource) =>
      Array.from({ length: resource.keys }, (_, index) => ({ resource, index, modRevision: 0 })),
    );
  }

  /** Creates all objects, then runs `work` under the load. Rejects if a call fails or an event is missing. */
  static run<T>(
    options: ControlPlaneOptions,
    work: (plane: ControlPlane) => Promise<T>,
  ): Promise<T> {
    const plane = new ControlPlane(options);
    return plane.#connections
      .within(async () => {
        await plane.#start();
        plane.startUpdates();
        const result = await work(plane);
        await plane.stopUpdates();
        return result;
      })
      .finally(() => plane.#updating?.abort());
  }

  /** Creates all objects and watches, but starts no updates. The caller heeds {@link failed}, and closes it. */
  static async open(options: ControlPlaneOptions): Promise<ControlPlane> {
    const plane = new ControlPlane(options);
    try {
      await Promise.race([plane.#start(), plane.failed]);
    } catch (error) {
      plane.close();
      throw error;
    }
    return plane;
  }

  /** Rejects when a call or a connection fails. */
  get failed(): Promise<never> {
    return this.#connections.failed;
  }

  close(): void {
    this.#updating?.abort();
    this.#connections.close();
  }

  /** Decides the objects and moments of the updates after the next {@link startUpdates}. */
  reseed(seed: number): void {
    const { length } = this.#options.resources;
    this.#randoms = Array.from({ length }, (_, index) => randomNumbers(seed * length + index + 1));
  }

  /** The clients take turns. */
  client(turn: number): LoadConnection {
    const client = this.#clients[turn % this.#clients.length];
    if (client === undefined) throw new Error('no connection');
    return client;
  }

  /** Leased objects get a new lease from now on. */
  async grantLease(): Promise<void> {
    const { id } = await callMethod(this.client(0), Lease.methods.leaseGrant, {
      ttl: LEASE_SECONDS,
    });
    this.#lease = id;
  }

  /** Of the updates that were due in the last `seconds`, from then to their answers, for which it waits. */
  latenciesOfLast(seconds: number): Promise<Histogram> {
    return this.latenciesBetween(performance.now() - seconds * 1000, Number.POSITIVE_INFINITY);
  }

  /** The same for the updates that were due between two times of `performance.now()`. */
  async latenciesBetween(fromMs: number, toMs: number): Promise<Histogram> {
    const latencies = new Histogram();
    for (const { latencyMs } of this.#timings.filter(
      ({ dueMs }) => dueMs >= fromMs && dueMs < toMs,
    )) {
      latencies.add((await latencyMs) * 1000);
    }
    return latencies;
  }

  /** Waits until the watchers have all present revisions. A compaction would cancel one that lags. */
  async untilWatched(): Promise<void> {
    const begun = this.#watchers.map(({ updates }) => updates);
    await waitUntil('the events so far', () =>
      this.#watchers.every(({ events }, at) => events >= (begun[at] ?? 0)),
    );
  }

  /** Goes on after {@link stopUpdates}. */
  startUpdates(): void {
    this.#updating?.abort();
    this.#updating = new AbortController();
    for (const [index, random] of this.#randoms.entries()) {
      void this.#keepUpdating(this.#objects[index] ?? [], random, this.#updating.signal);
    }
  }

  /** Waits for the last answers and events; the watches stay open. */
  async stopUpdates(): Promise<void> {
    this.#updating?.abort();
    const updates = this.#timings.length;
    await waitUntil(
      () => `the end of ${updates} updates: ${this.#finished} answers, ${this.#events} events`,
      () => this.#finished === updates && this.#events === updates * this.#clients.length,
    );
  }

  async #start(): Promise<void> {
    const { ports, resources } = this.#options;
    for (const port of ports) this.#clients.push(...(await this.#connections.open(1, port)));
    if (resources.some(({ isLeased }) => isLeased)) await this.grantLease();
    await (this.#options.scheduleFill?.(() => this.#fill()) ?? this.#fill());
    await this.#options.afterFill?.();
    await this.#watch();
  }

  async #fill(): Promise<void> {
    const random = randomNumbers(0);
    const shuffled = this.#objects
      .flat()
      .map((object) => ({ object, rank: random() }))
      .sort((a, b) => a.rank - b.rank)
      .values();
    const streams = Array.from({ length: this.#options.fillStreams }, async (_, turn) => {
      for (const { object } of shuffled) await this.#write(object, turn);
    });
    await Promise.all(streams);
  }

  async #watch(): Promise<void> {
    const { resources } = this.#options;
    const clients = this.#clients;
    // A linearizable read: a follower that lags would tell events of the fill.
    for (const client of clients)
      await callMethod(client, KV.methods.range, { key: Buffer.from('/') });
    let created = 0;
    for (const resource of resources) {
      for (const client of clients) {
        const watcher = { resource, updates: 0, events: 0 };
        this.#watchers.push(watcher);
        const onEvent = (): void => {
          watcher.events++;
          this.#events++;
        };
        createWatchers(
          [client],
          { connections: 1, streamsPerConnection: 1, watchersPerStream: 1 },
          { key: resource.prefix, rangeEnd: endOfPrefix(resource.prefix), prevKv: true },
          { onCreated: () => created++, onEvent, fail: this.#connections.fail },
        );
      }
    }
    await waitUntil('the watchers', () => created === clients.length * resources.length);
  }

  async #keepUpdating(
    objects: readonly StoredObject[],
    random: () => number,
    signal: AbortSignal,
  ): Promise<void> {
    for (let dueMs = performance.now(); ;) {
      const object = objects[Math.floor(random() * objects.length)];
      if (object === undefined) return;
      dueMs -= (Math.log(random()) * 1000) / (object.resource.updatesPerSecond * this.speed);
      // A timer may fire early, which would shorten the latency.
      while (performance.now() < dueMs) await setTimeout(Math.max(1, dueMs - performance.now()));
      if (signal.aborted) return;
      const sinceMs = this.#options.excludesTimerDelay ? performance.now() : dueMs;
      this.#update(object, sinceMs).catch(this.#connections.fail);
    }
  }

  async #update(object: StoredObject, dueMs: number): Promise<void> {
    const number = this.#timings.length + 1;
    for (const watcher of this.#watchers)
      if (watcher.resource === object.resource) watcher.updates++;
    object.lastUpdate = Promise.resolve(object.lastUpdate).then(() => this.#write(object, number));
    const latencyMs = object.lastUpdate.then(() => performance.now() - dueMs);
    this.#timings.push({ dueMs, latencyMs });
    await latencyMs;
    const update = { number, key: keyOf(object), revision: object.modRevision };
    await this.#options.afterUpdate?.(this, update);
    this.#finished++;
  }

  async #write(object: StoredObject, turn: number): Promise<void> {
    const { resource, modRevision } = object;
    const key = keyOf(object);
    const offset = Math.floor(Math.random() * (NOISE_BYTES - resource.valueBytes));
    const value = this.#noise.subarray(offset, offset + resource.valueBytes);
    const request = {
      compare: [{ key, target: Compare_CompareTarget.MOD, modRevision }],
      success: [{ requestPut: { key, value, lease: resource.isLeased ? this.#lease : 0n } }],
      failure: [{ requestRange: { key } }],
    };
    const { response, wasRetried } = await this.#send(request, turn);
    if (response.succeeded) object.modRevision = response.header?.revision ?? 0;
    // A write that timed out may still have been applied. Its guard then refuses the second one.
    else if (wasRetried)
      object.modRevision = response.responses[0]?.responseRange?.kvs[0]?.modRevision ?? 0;
    else throw new Error(`${key} is not at revision ${modRevision}`);
  }

  async #send(
    request: Parameters<typeof KV.methods.txn.request.encode>[0],
    turn: number,
  ): Promise<{ response: TxnResponse; wasRetried: boolean }> {
    const deadlineMs = performance.now() + (this.#options.retryForMs ?? 0);
    for (let wasRetried = false; ; wasRetried = true) {
      try {
        return {
          response: await callMethod(this.client(turn), KV.methods.txn, request),
          wasRetried,
        };
      } catch (error) {
        if (performance.now() >= deadlineMs) throw error;
        if (!wasRetried) this.retriedWrites++;
        await setTimeout(RETRY_PAUSE_MS);
      }
    }
  }
}

function keyOf({ resource, index }: StoredObject): Buffer {
  return Buffer.from(keyName(resource.prefix, index));
}

/** Between 0 and 1, and the same for both servers: Park and Miller's generator. */
function randomNumbers(seed: number): () => number {
  const modulus = 2 ** 31 - 1;
  let state = 12_345 + seed * 1_000_003;
  return () => {
    state = (state * 48_271) % modulus;
    return state / modulus;
  };
}
