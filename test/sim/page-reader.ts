import assert from 'node:assert/strict';
import { KV, type RangeResponse } from '../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../support/dice.js';
import type { Revisions } from '../support/workload/revisions.js';
import type { SimClient } from './client.js';
import type { Scheduler } from './scheduler.js';

const PAGE_KEYS = 4;
const LONGEST_PAUSE_MS = 1000;
const FROM_FIRST = Buffer.from([0]);

/** All keys as they were at a revision. */
interface Listed {
  readonly revision: number;
  readonly records: readonly string[];
  /** What each page has counted, with the keys before it. */
  readonly totals: ReadonlySet<number>;
}

/** Lists all keys in pages, each from another member, and all as they were at the time of the first one. */
export class PageReader {
  readonly #clients: () => readonly SimClient[];
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #lists: Listed[] = [];
  #isStopped = false;
  failure: unknown;

  constructor(clients: () => readonly SimClient[], dice: Dice, scheduler: Scheduler) {
    this.#clients = clients;
    this.#dice = dice;
    this.#scheduler = scheduler;
    void this.#run();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Throws if a list was not what the store held; `whole` must be complete. */
  checkAll(whole: Revisions): void {
    for (const { revision, records, totals } of this.#lists) {
      const wanted = [...whole.keys].sort().flatMap((key) => {
        const stored = whole.valueAt(key, revision);
        return stored === undefined ? [] : [`${key}=${stored.value}`];
      });
      assert.deepEqual(records, wanted, `a list of all keys at revision ${revision}`);
      assert.deepEqual([...totals], [wanted.length], `the counts at revision ${revision}`);
    }
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      await this.#scheduler.sleep(this.#dice.below(LONGEST_PAUSE_MS));
      await this.#list().catch((error: unknown) => {
        // A member may be gone, or a compaction have passed. None may be behind what another one has told.
        if (String(error).includes('future revision')) this.failure ??= error;
      });
    }
  }

  async #list(): Promise<void> {
    const records: string[] = [];
    const totals = new Set<number>();
    let revision = 0;
    for (let key = FROM_FIRST; ;) {
      const { header, kvs, more, count } = await this.#page(key, revision);
      totals.add(records.length + count);
      revision ||= header?.revision ?? 0;
      for (const kv of kvs) records.push(`${kv.key.toString()}=${kv.value.toString()}`);
      const last = kvs.at(-1);
      if (!more || last === undefined) break;
      key = Buffer.concat([last.key, FROM_FIRST]);
      await this.#scheduler.sleep(this.#dice.below(LONGEST_PAUSE_MS));
    }
    this.#lists.push({ revision, records, totals });
  }

  #page(key: Buffer, revision: number): Promise<RangeResponse> {
    const client = this.#dice.pick(this.#clients());
    if (client === undefined) throw new Error('there are no members');
    const request = { key, rangeEnd: FROM_FIRST, limit: PAGE_KEYS, revision };
    return client.call(KV.methods.range, request);
  }
}
