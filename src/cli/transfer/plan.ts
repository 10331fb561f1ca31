import { crc32c } from '../../base/crc32c.js';
import {
  NO_OBJECT,
  type ObjectWrite,
  objectOf,
  type Place,
  readable,
  WriteOrder,
} from '../../kubernetes/restore/index.js';
import { Lease } from '../../proto/generated/etcdserverpb.js';
import type { KeyValue } from '../../proto/generated/mvccpb.js';
import { ACTIONS, type Action, type Change, decode, encode, isWrite } from './change.js';
import type { PresentState } from './cluster.js';
import { type CheckOptions, ObjectChecks } from './object-checks.js';
import type { Spool } from './spool.js';
import { EMPTY, type Entry, inBatches, rangeOfKey, type State, type Wanted } from './state.js';
import { EVENT, shortKey, Tally } from './tally.js';
import { WriteSummary } from './write-summary.js';

/** What becomes of a key whose lease the cluster lacks. A number grants the lease again, for so many seconds. */
export type EndedLeases = 'skip' | 'permanent' | number;

export interface Stage {
  readonly writes: AsyncIterable<Change>;
  readonly needsPause: boolean;
}

type Decision = Omit<Change, 'place'>;

/** A key in the cluster. */
interface Found {
  readonly current: KeyValue | undefined;
  readonly hasChanged: boolean;
}

export interface PlanOptions extends CheckOptions {
  /** Keys that have changed after this revision are left alone. At most that of the present. */
  readonly since: number;
  readonly endedLeases: EndedLeases;
}

/** Keys that are not in order are searched for duplicates in rounds, each with about this much memory. */
const ROUND_BYTES = 32 * 1024 * 1024;
const SET_ENTRY_BYTES = 64;

const isSame = (current: Entry | undefined, wanted: Entry): boolean =>
  current?.lease === wanted.lease && current.value.equals(wanted.value);

function objectWriteOf(decision: Decision, current: Entry | undefined): ObjectWrite {
  const deletes = decision.action === 'delete';
  const wanted = deletes ? undefined : objectOf(decision);
  return { key: decision.key, deletes, current: objectOf(current), wanted };
}

/**
 * The difference between wanted keys and a cluster. Making it changes nothing. It holds all that is to be written,
 * so a compaction of the source or a change of the file cannot stop the writing halfway.
 */
export class Plan {
  readonly present: PresentState;
  readonly options: PlanOptions;
  readonly order = new WriteOrder();
  readonly summary = new WriteSummary();
  readonly objects: ObjectChecks;
  readonly keys = Object.fromEntries(ACTIONS.map((action) => [action, new Tally()])) as Record<
    Action,
    Tally
  >;
  /** Keys to write that had a lease. */
  readonly leased = { alive: 0, ended: 0 };
  readonly #spool: Spool;

  constructor(present: PresentState, options: PlanOptions, spool: Spool) {
    this.present = present;
    this.options = options;
    this.#spool = spool;
    this.objects = new ObjectChecks(present, options);
  }

  get writes(): number {
    return this.keys.create.count + this.keys.replace.count + this.keys.delete.count;
  }

  /**
   * Call it once, with all wanted keys.
   * @throws Error if a key comes twice
   */
  async addWanted(
    entries: AsyncIterable<Wanted>,
    onProgress: (done: number) => void,
  ): Promise<void> {
    let [done, keyBytes, isAscending, previous] = [0, 0, true, EMPTY];
    for await (const batch of inBatches(entries)) {
      const [ended, answers] = await Promise.all([
        this.#endedLeases(batch),
        Promise.all(batch.map(({ key }) => this.#find(key))),
      ]);
      for (const [at, entry] of batch.entries()) {
        const found = answers[at] as Found;
        const decision = await this.#decide(entry, found, ended.has(entry.lease));
        await this.#add(decision, found.current, entry);
        isAscending &&= previous.compare(entry.key) < 0;
        previous = entry.key;
        keyBytes += entry.key.length + SET_ENTRY_BYTES;
      }
      done += batch.length;
      onProgress(done);
    }
    if (this.keys.waiting.count > 0) await this.#decideWaiting();
    if (!isAscending) await this.#refuseDuplicates(Math.ceil(keyBytes / ROUND_BYTES));
  }

  /** Adds a key that the cluster has, but `past` lacks. To delete it, `current` must have its value. */
  async addNewer(current: KeyValue, past: State, deletes: boolean): Promise<void> {
    const action = deletes ? await this.#decideDeletion(current, past) : 'newer';
    return this.#add({ ...current, value: EMPTY, guard: current.modRevision, action }, current);
  }

  /** Adds keys that must not exist, whether or not they still do. */
  async addUnwanted(entries: AsyncIterable<Entry>, past: State): Promise<void> {
    for await (const batch of inBatches(entries)) {
      const answers = await Promise.all(batch.map(({ key }) => this.present.range({ key })));
      for (const [at, { key }] of batch.entries()) {
        const current = answers[at]?.kvs[0];
        const absent = { key, value: EMPTY, lease: 0n, guard: 0, action: 'same' } as const;
        await (current === undefined
          ? this.#add(absent, undefined)
          : this.addNewer(current, past, true));
      }
    }
  }

  /** Every key that was added. */
  async *changes(): AsyncGenerator<Change> {
    for await (const record of this.#spool.records()) {
      const change = decode(record);
      if (change.action !== 'waiting') yield change;
    }
  }

  /** The writes in stages. A stage may begin when the one before it is complete. */
  async *stages(): AsyncGenerator<Stage> {
    let previous: number | undefined;
    for (const stage of await this.order.stages(() => this.#places())) {
      const needsPause = previous !== undefined && this.order.needsPause(previous, stage);
      yield { writes: this.#writesOf(stage), needsPause };
      previous = stage;
    }
  }

  /** For a key that has changed meanwhile: whether it has become what was to be written. */
  async hasBecome(wanted: Entry, current: Entry | undefined): Promise<boolean> {
    if (current?.lease !== wanted.lease) return false;
    return isSame(current, wanted) || this.objects.controllers.hasBecome(wanted, current.value);
  }

  /** For a write whose key has changed since the plan was made: the same write again, unless people have changed it. */
  async renew(change: Change, current: KeyValue): Promise<Change | undefined> {
    if (change.guard === 0 || (await this.#hasChanged(current, this.present.revision)))
      return undefined;
    const value =
      change.action === 'delete'
        ? EMPTY
        : await this.objects.controllers.valueFor(change, current.value);
    return value && { ...change, value, guard: current.modRevision };
  }

  /** A controller reports in an object's status all the time. That is not a change which an undo would destroy. */
  async #hasChanged(current: KeyValue, since: number): Promise<boolean> {
    if (current.modRevision <= since) return false;
    const earlier = () => this.present.valueAt(current.key, since);
    return (
      current.createRevision > since ||
      !(await this.objects.controllers.areOnlyWriters(current, earlier))
    );
  }

  async #decideDeletion(current: KeyValue, past: State): Promise<Action> {
    const namespace = await this.objects.controllers.namespaceKeeping(current);
    if (namespace !== undefined) {
      const key = Buffer.from(namespace, 'latin1');
      // Otherwise the namespace goes too, with all that is in it.
      const isOld = (await past.probe(rangeOfKey(key))).count > 0;
      if (isOld || (await this.objects.sparesNamespace(key))) return 'running';
    }
    return (await this.#hasChanged(current, this.options.since)) ? 'changed' : 'delete';
  }

  async *#places(): AsyncGenerator<Place> {
    for await (const { action, place } of this.changes()) if (isWrite(action)) yield place;
  }

  async *#writesOf(stage: number): AsyncGenerator<Change> {
    for await (const change of this.changes()) {
      if (isWrite(change.action) && this.order.stageOf(change.place) === stage)
        yield { ...change, value: this.objects.controllers.withOwners(change.value) };
    }
  }

  async #find(key: Buffer): Promise<Found> {
    const [current] = (await this.present.range({ key })).kvs;
    const { since } = this.options;
    if (current !== undefined)
      return { current, hasChanged: await this.#hasChanged(current, since) };
    return { current, hasChanged: await this.present.wasDeletedAfter(key, since) };
  }

  async #decide(
    entry: Wanted,
    { current, hasChanged }: Found,
    hasEnded: boolean,
  ): Promise<Decision> {
    const { endedLeases } = this.options;
    const lease = hasEnded && endedLeases === 'permanent' ? 0n : entry.lease;
    const wanted = { key: entry.key, value: entry.value, lease, guard: current?.modRevision ?? 0 };
    if (hasEnded && endedLeases === 'skip') return { ...wanted, action: 'ended' };
    if (isSame(current, wanted)) return { ...wanted, action: 'same' };
    const value = await this.objects.controllers.valueFor(entry, current?.value);
    if (value === undefined) return { ...wanted, action: 'running' };
    // The API server gives an Event that recurs a later lease.
    const hasRecurred = value === current?.value && readable(objectOf(current))?.kind === EVENT;
    if (hasRecurred || isSame(current, { ...wanted, value })) return { ...wanted, action: 'same' };
    if (hasChanged)
      return { ...wanted, action: (await this.hasBecome(wanted, current)) ? 'same' : 'changed' };
    if (!(await this.objects.admits(entry, current))) return { ...wanted, action: 'unsafe' };
    if (entry.lease !== 0n) this.leased[hasEnded ? 'ended' : 'alive']++;
    return { ...wanted, value, action: current === undefined ? 'create' : 'replace' };
  }

  async #add(decision: Decision, current: KeyValue | undefined, source?: Wanted): Promise<void> {
    if (decision.action === 'same') await this.objects.keep(decision);
    if (!isWrite(decision.action)) return this.#addUnwritten(decision);
    const write = objectWriteOf(decision, current);
    const verdict = await this.objects.judge(write, source, current);
    if (verdict === 'allowed') return this.#addWrite(decision, current, write);
    if (verdict === 'spared') return this.#addUnwritten({ ...decision, action: 'spared' });
    this.keys.waiting.add(decision.key);
    return this.#spool.add(encode({ ...decision, action: 'waiting', place: NO_OBJECT }));
  }

  /** Adds each waiting write again, now that all owners are known. */
  async #decideWaiting(): Promise<void> {
    const orphans = await this.objects.findOrphans();
    for await (const batch of inBatches(this.#waiting())) {
      const answers = await Promise.all(
        batch.map(({ key, guard }) => (guard === 0 ? undefined : this.present.range({ key }))),
      );
      for (const [at, change] of batch.entries()) {
        const current = answers[at]?.kvs[0];
        await (orphans.has(change.key.toString('latin1'))
          ? this.#addUnwritten({ ...change, action: 'spared' })
          : this.#addWrite(change, current, objectWriteOf(change, current)));
      }
    }
  }

  async *#waiting(): AsyncGenerator<Change> {
    for await (const record of this.#spool.records()) {
      const change = decode(record);
      if (change.action === 'waiting') yield change;
    }
  }

  async #addUnwritten(decision: Decision): Promise<void> {
    this.keys[decision.action].add(decision.key, await this.objects.kindOf(decision.key));
    return this.#spool.add(encode({ ...decision, place: NO_OBJECT }));
  }

  async #addWrite(
    decision: Decision,
    current: Entry | undefined,
    write: ObjectWrite,
  ): Promise<void> {
    const { key, value, guard } = decision;
    const action = write.deletes ? 'delete' : guard === 0 ? 'create' : 'replace';
    const object = write.wanted ?? write.current;
    const kind = object && (await this.objects.kindOf(key, object));
    this.keys[action].add(key);
    this.summary.add(action, key, [current?.value, write.deletes ? undefined : value], kind);
    this.objects.addWrite(write);
    return this.#spool.add(encode({ ...decision, action, place: this.order.placeOf(write) }));
  }

  async #endedLeases(batch: readonly Entry[]): Promise<ReadonlySet<bigint>> {
    const ids = [...new Set(batch.map(({ lease }) => lease))].filter((id) => id !== 0n);
    const answers = await Promise.all(
      ids.map((id) => this.present.cluster.call(Lease.methods.leaseTimeToLive, { id })),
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
