import assert from 'node:assert/strict';
import { Watch, WatchRequest, WatchResponse } from '../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../support/dice.js';
import { Revisions } from '../support/workload/revisions.js';
import type { SimClient } from './client.js';
import type { Scheduler } from './scheduler.js';
import type { SimStream } from './stream.js';

const EVERYTHING = Buffer.from([0]);
const RETRY_MS = 50;
/** As often does a Kubernetes API server ask while somebody waits for a consistent read. */
const PROGRESS_MS = 100;
const PROGRESS_REQUEST = WatchRequest.encode({ progressRequest: {} });

/** Asks for progress all the time; no answer may come before the events. */
export function askForProgress(stream: SimStream | undefined): void {
  stream?.sendEvery(PROGRESS_MS, PROGRESS_REQUEST);
}

/**
 * Watches the whole store from its first revision on, and goes on at another member when its stream ends, and
 * now and then without a reason. It wants every event once and in order, and no progress ahead of them.
 */
export class SimWatcher {
  readonly revisions = new Revisions();
  readonly #clients: () => readonly SimClient[];
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  #stream: SimStream | undefined;
  #isStopped = false;
  failure: unknown;

  constructor(clients: () => readonly SimClient[], dice: Dice, scheduler: Scheduler) {
    this.#clients = clients;
    this.#dice = dice;
    this.#scheduler = scheduler;
    this.#open();
  }

  stop(): void {
    this.#isStopped = true;
    this.#stream?.cancel();
  }

  #open(): void {
    if (this.#isStopped || this.failure !== undefined) return;
    let isOver = false;
    const again = (): void => {
      if (isOver) return;
      isOver = true;
      this.#stream?.cancel();
      this.#scheduler.after(RETRY_MS, () => this.#open());
    };
    this.#stream = this.#dice.pick(this.#clients())?.open(Watch.methods.watch.path, {
      take: (message) => {
        if (!isOver) this.#take(WatchResponse.decode(message), again);
      },
      ended: again,
    });
    const range = { key: EVERYTHING, rangeEnd: EVERYTHING };
    const startRevision = this.revisions.last + 1;
    const createRequest = { ...range, startRevision, progressNotify: true };
    this.#stream?.send(WatchRequest.encode({ createRequest }));
    askForProgress(this.#stream);
    if (this.#stream === undefined) again();
    else this.#scheduler.after(this.#dice.between(100, 5000), again);
  }

  #take(response: WatchResponse, again: () => void): void {
    const { canceled, created, events, header } = response;
    try {
      if (canceled) again();
      else this.revisions.append(events);
      if (canceled || created || events.length > 0) return;
      const told = header?.revision ?? 0;
      assert.ok(
        told <= this.revisions.last,
        `told ${told} before the events after ${this.revisions.last}`,
      );
    } catch (error) {
      this.failure ??= error;
    }
  }
}
