import { crc32c } from '../../base/crc32c.js';
import type { KeyValue } from '../../proto/generated/mvccpb.js';
import { LEASE_TIME_TO_LIVE } from '../etcdctl/methods.js';
import { PresentState } from './cluster.js';
import type { Spool } from './spool.js';
import { EMPTY, type Entry, inBatches } from './state.js';
import { shortKey, Tally } from './tally.js';
import { WriteOrder } from './write-order.js';

/** The first three write. */
const ACTIONS = ['create', 'replace', 'delete', 'same', 'changed', 'ended', 'newer'] as const;
export type Action = (typeof ACTIONS)[number];
const isWrite = (action: Action): boolean => ACTIONS.indexOf(action) < 3;

/** What becomes of a key whose lease the cluster lacks. A number grants the lease again, for so many seconds. */
export type EndedLeases = 'skip' | 'permanent' | number;

export interface Change extends Entry {
  readonly action: Action;
  /** The `modRevision` that the key must still have; 0: it must not exist. */
  readonly guard: number;
  /** See {@link WriteOrder}. */
  readonly group: number;
}

/** A key in the cluster. */
interface Found {
  readonly current: KeyValue | undefined;
  readonly hasChanged: boolean;
}

export interface PlanOptions {
  /** Keys that have changed after this revision are left alone. At most that of the present. */
  readonly since: number;
  readonly endedLeases: EndedLeases;
  /** The prefix below which a Kubernetes API server keeps its objects. */
  readonly registry: Buffer;
}

/** Keys that are not in order are searched for duplicates in rounds, each with about this much memory. */
const ROUND_BYTES = 32 * 1024 * 1024;
const SET_ENTRY_BYTES = 64;

export const isSame = (current: Entry | undefined, wanted: Entry): boolean =>
  current?.lease === wanted.lease && current.value.equals(wanted.value);

/**
 * The difference between wanted keys and a cluster. Making it changes nothing. It holds all that is to be written,
 * so a compaction of the source or a change of the file cannot stop the writing halfway.
 */
export class Plan {
  readonly present: PresentState;
  readonly options: PlanOptions;
  readonly order: WriteOrder;
  readonly keys = Object.fromEntries(ACTIONS.map((action) => [action, new Tally()])) as Record<
    Action,
    Tally
  >;
  /** Keys to write that had a lease. */
  readonly leased = { alive: 0, ended: 0 };
  readonly #spool: Spool;
  /** Tells which keys were deleted after {@link PlanOptions.since}. */
  readonly #earlier: PresentState | undefined;

  constructor(present: PresentState, options: PlanOptions, spool: Spool) {
    this.present = present;
    this.options = options;
    this.order = new WriteOrder(options.registry);
    this.#spool = spool;
    if (options.since < present.revision)
      this.#earlier = new PresentState(present.cluster, options.since);
  }

  get writes(): number {
    return this.keys.create.count + this.keys.replace.count + this.keys.delete.count;
  }

  /** @throws Error if a key comes twice */
  async addWanted(
    entries: AsyncIterable<Entry>,
    onProgress: (done: number) => void,
  ): Promise<void> {
    let [done, keyBytes, isAscending, previous] = [0, 0, true, EMPTY];
    for await (const batch of inBatches(entries)) {
      const [ended, answers] = await Promise.all([
        this.#endedLeases(batch),
        Promise.all(batch.map(({ key }) => this.#find(key))),
      ]);
      for (const [at, entry] of batch.entries()) {
        await this.#add(this.#decide(entry, answers[at] as Found, ended.has(entry.lease)));
        isAscending &&= previous.compare(entry.key) < 0;
        previous = entry.key;
        keyBytes += entry.key.length + SET_ENTRY_BYTES;
      }
      done += batch.length;
      onProgress(done);
    }
    if (!isAscending) await this.#refuseDuplicates(Math.ceil(keyBytes / ROUND_BYTES));
  }

  /** Adds a key that the cluster has, but that is not wanted. */
  addNewer(current: KeyValue, deletes: boolean): Promise<void> {
    const found = { ...current, guard: current.modRevision, group: 0 };
    if (!deletes) return this.#add({ ...found, action: 'newer' });
    if (current.modRevision > this.options.since) return this.#add({ ...found, action: 'changed' });
    return this.#add({
      ...found,
      action: 'delete',
      group: this.order.groupOfDeletion(current.key),
    });
  }

  /** Every key that was added. */
  async *changes(): AsyncGenerator<Change> {
    for await (const record of this.#spool.records()) yield decode(record);
  }

  /** The writes of some groups. */
  async *writesOf(groups: ReadonlySet<number>): AsyncGenerator<Change> {
    for await (const change of this.changes()) {
      if (isWrite(change.action) && groups.has(change.group)) yield change;
    }
  }

  async #find(key: Buffer): Promise<Found> {
    const [current] = (await this.present.range({ key })).kvs;
    if (current !== undefined)
      return { current, hasChanged: current.modRevision > this.options.since };
    const before = await this.#earlier?.range({ key, countOnly: true });
    return { current, hasChanged: before?.count === 1 };
  }

  #decide(entry: Entry, { current, hasChanged }: Found, hasEnded: boolean): Change {
    const { endedLeases } = this.options;
    const lease = hasEnded && endedLeases === 'permanent' ? 0n : entry.lease;
    const wanted = { key: entry.key, value: entry.value, lease, guard: current?.modRevision ?? 0 };
    if (hasEnded && endedLeases === 'skip') return { ...wanted, action: 'ended', group: 0 };
    if (isSame(current, wanted)) return { ...wanted, action: 'same', group: 0 };
    if (hasChanged) return { ...wanted, action: 'changed', group: 0 };
    if (entry.lease !== 0n) this.leased[hasEnded ? 'ended' : 'alive']++;
    const action = current === undefined ? 'create' : 'replace';
    return { ...wanted, action, group: this.order.groupOf(entry, current) };
  }

  #add(change: Change): Promise<void> {
    this.keys[change.action].add(change.key);
    return this.#spool.add(encode(change));
  }

  async #endedLeases(batch: readonly Entry[]): Promise<ReadonlySet<bigint>> {
    const ids = [...new Set(batch.map(({ lease }) => lease))].filter((id) => id !== 0n);
    const answers = await Promise.all(
      ids.map((id) => this.present.cluster.call(LEASE_TIME_TO_LIVE, { id })),
    );
    return new Set(ids.filter((_, at) => (answers[at]?.ttl ?? 0) < 0));
  }

  async #refuseDuplicates(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      const seen = new Set<string>();
      for await (const { key } of this.changes()) {
        if (crc32c(key) % rounds !== round) continue;
        const name = key.toString('latin1');
        if (seen.has(name)) throw new Error(`the key ${shortKey(key)} is given twice`);
        seen.add(name);
      }
    }
  }
}

/** Where the fields of a spooled change begin. */
const AT = { action: 0, group: 1, guard: 3, lease: 11, keyBytes: 19, key: 23 } as const;

function encode({ action, group, guard, lease, key, value }: Change): Buffer {
  const head = Buffer.allocUnsafe(AT.key);
  head.writeUInt8(ACTIONS.indexOf(action), AT.action);
  head.writeUInt16LE(group, AT.group);
  head.writeDoubleLE(guard, AT.guard);
  head.writeBigInt64LE(lease, AT.lease);
  head.writeUInt32LE(key.length, AT.keyBytes);
  return Buffer.concat([head, key, isWrite(action) ? value : EMPTY]);
}

function decode(record: Buffer): Change {
  const keyEnd = AT.key + record.readUInt32LE(AT.keyBytes);
  return {
    action: ACTIONS[record.readUInt8(AT.action)] as Action,
    group: record.readUInt16LE(AT.group),
    guard: record.readDoubleLE(AT.guard),
    lease: record.readBigInt64LE(AT.lease),
    key: record.subarray(AT.key, keyEnd),
    value: record.subarray(keyEnd),
  };
}
