import assert from 'node:assert/strict';
import { Watch } from '../../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../dice.js';
import type { EtcdClient, WatchStream } from '../etcd-client.js';
import { waitUntil } from '../wait.js';
import type { Revisions } from './revisions.js';

export const ALL_KEYS = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
const PROGRESS_EVERY_MS = 150;
const SILENCE_MS = 2500;
const RETRY_MS = 50;

export interface WatcherOptions {
  /** With a time, it moves on to another member at random moments. With `silence`, when no event comes for long. */
  readonly leavesAfter?: 'silence' | readonly [fromMs: number, toMs: number];
  /** Asks for progress now and then: what is told must never be ahead of the events. */
  readonly asksForProgress?: boolean;
  readonly omitsPrevKv?: boolean;
}

interface Watched {
  readonly voters: readonly { readonly client: EtcdClient }[];
}

/**
 * A client that watches the whole store and wants every event once and in order. When its stream ends, it goes on after
 * the last revision it got, at any member.
 */
export class Watcher {
  /** The last revision that it got. */
  last: number;
  /** How many streams it has opened. */
  streams = 0;
  readonly #revisions: Revisions;
  readonly #options: WatcherOptions;
  readonly #running: Promise<void>;
  #failure: unknown;
  #isStopping = false;
  #wake = (): void => {};

  /** Starts at once, after the last of `revisions`, and adds to them. */
  constructor(cluster: Watched, revisions: Revisions, dice: Dice, options: WatcherOptions = {}) {
    this.last = revisions.last;
    this.#revisions = revisions;
    this.#options = options;
    this.#running = this.#run(cluster, dice);
  }

  /** Waits until it has got this revision. Throws what came wrong, if anything. */
  async reach(revision: number, timeoutMs?: number): Promise<void> {
    const isThere = (): boolean => this.#failure !== undefined || this.last >= revision;
    await waitUntil(() => `a watch at ${this.last} to reach ${revision}`, isThere, timeoutMs);
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Throws what came wrong, if anything. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#wake();
    await this.#running;
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #run(cluster: Watched, dice: Dice): Promise<void> {
    while (!this.#isStopping && this.#failure === undefined) {
      const member = dice.pick(cluster.voters);
      if (member !== undefined) await this.#follow(member.client, dice);
      if (!this.#isStopping) await this.#pause(RETRY_MS);
    }
  }

  /** Watches through one member until the stream ends, or it is time to move on. */
  async #follow(client: EtcdClient, dice: Dice): Promise<void> {
    const { leavesAfter, asksForProgress, omitsPrevKv } = this.#options;
    const request = { ...ALL_KEYS, startRevision: this.last + 1, prevKv: !omitsPrevKv };
    const watch = client.watch(request, { metadata: { hasleader: 'true' } });
    this.streams++;
    let isOver = false;
    const stopListening = watch.stream.onChange(() => {
      isOver ||= !this.#take(watch);
      if (isOver) this.#wake();
    });
    const progress = setInterval(() => {
      if (asksForProgress) watch.send({ progressRequest: {} });
    }, PROGRESS_EVERY_MS);
    while (!isOver && !this.#isStopping) {
      const { last } = this;
      const wanders = typeof leavesAfter === 'object';
      await this.#pause(wanders ? dice.between(...leavesAfter) : SILENCE_MS);
      isOver ||= wanders || (leavesAfter === 'silence' && last === this.last);
    }
    clearInterval(progress);
    stopListening();
    watch.cancel();
  }

  /** Returns whether the watch goes on. */
  #take({ stream }: WatchStream): boolean {
    try {
      for (const message of stream.received.splice(0)) {
        const response = Watch.methods.watch.response.decode(message);
        const { canceled, cancelReason, created, compactRevision, events, header } = response;
        assert.equal(compactRevision, 0, 'a watch lags behind a compaction');
        if (canceled) assert.match(cancelReason, /leader/, `a watch is canceled: ${cancelReason}`);
        if (canceled) return false;
        this.last = this.#revisions.append(events, this.last, !this.#options.omitsPrevKv);
        const told = created || events.length > 0 ? 0 : (header?.revision ?? 0);
        assert.ok(told <= this.last, `progress ${told} is ahead of ${this.last}`);
      }
    } catch (error) {
      this.#failure ??= error;
    }
    return stream.ending === undefined && this.#failure === undefined;
  }

  #pause(longestMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, longestMs);
    this.#wake = resolve;
    return promise.finally(() => clearTimeout(timer));
  }
}
