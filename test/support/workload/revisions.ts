import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import type { Event, KeyValue } from '../../../src/proto/generated/mvccpb.js';
import { show } from './operations.js';
import { textOf } from './values.js';

/** What an answer or an event says of a key that exists. */
export interface StoredValue {
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** 0n for none. */
  readonly lease: bigint;
}

export interface Change {
  readonly key: string;
  /** Undefined for a delete. */
  readonly stored: StoredValue | undefined;
  /** What `prev_kv` said. */
  readonly previous: StoredValue | undefined;
}

/** All changes of one main revision, in the order of their sub revisions. */
export interface Revision {
  readonly revision: number;
  readonly changes: readonly Change[];
  /** When this process learned of it. */
  readonly seenAtMs: number;
}

/** The first revision of an empty store; the first change makes the next one. */
export const FIRST_REVISION = 1;

/**
 * Every change of a store, as watchers were told of it: one main revision after the other, none missing, none twice,
 * each following from the ones before.
 */
export class Revisions {
  #first = FIRST_REVISION;
  #revisions: Revision[] = [];
  #byKey = new Map<string, { revision: number; stored: StoredValue | undefined }[]>();

  /** The changes after this one are known. */
  get first(): number {
    return this.#first;
  }

  get last(): number {
    return this.#first + this.#revisions.length;
  }

  /** All keys that there have ever been. */
  get keys(): Iterable<string> {
    return this.#byKey.keys();
  }

  /** Forgets everything, and begins with a store that has these keys at this revision. */
  beginAt(revision: number, kvs: readonly KeyValue[]): void {
    this.#first = revision;
    this.#revisions = [];
    this.#byKey = new Map(kvs.map((kv) => [`${kv.key}`, [{ revision, stored: storedValue(kv) }]]));
  }

  /**
   * Takes the next events of a watch that has come as far as `after`, and returns how far it is then. Throws on a gap, a
   * repetition, a change that does not follow, or one that another watch has told differently.
   */
  append(events: readonly Event[], after = this.last, hasPrevKv = false): number {
    for (const group of groupByRevision(events)) {
      const { revision, changes } = group;
      assert.equal(revision, after + 1, `revision ${revision} came after ${after}`);
      after = revision;
      for (const { key, previous } of hasPrevKv ? changes : []) {
        requireSame(previous, this.valueAt(key, revision - 1), `prev_kv of ${key} at ${revision}`);
      }
      if (revision <= this.last) {
        const told = (all: readonly Change[]) => all.map(({ key, stored }) => [key, stored]);
        requireSame(told(changes), told(this.at(revision)), `another watch of ${revision}`);
        continue;
      }
      for (const change of changes) this.#add(change, revision);
      this.#revisions.push(group);
    }
    return after;
  }

  at(revision: number): readonly Change[] {
    return this.get(revision).changes;
  }

  get(revision: number): Revision {
    const found = this.#revisions[revision - this.#first - 1];
    if (found === undefined) throw new Error(`there is no revision ${revision} of ${this.last}`);
    return found;
  }

  /** What a key holds at a revision, or undefined. */
  valueAt(key: string, revision: number): StoredValue | undefined {
    const list = this.#byKey.get(key) ?? [];
    let [low, high] = [0, list.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((list[middle]?.revision ?? 0) <= revision) low = middle + 1;
      else high = middle;
    }
    return list[low - 1]?.stored;
  }

  /** 0n for none. */
  leaseOf(key: string, revision: number): bigint {
    return this.valueAt(key, revision)?.lease ?? 0n;
  }

  /** The keys that exist at a revision, in order. */
  keysAt(revision: number, isWanted = (_key: string) => true): string[] {
    return [...this.keys].filter((key) => isWanted(key) && this.valueAt(key, revision)).sort();
  }

  /** Those in [start, end); an empty end means one key. */
  keysInRange(revision: number, start: string, end = ''): string[] {
    if (end === '') return this.valueAt(start, revision) ? [start] : [];
    return this.keysAt(revision, (key) => key >= start && key < end);
  }

  keysOfLease(revision: number, lease: bigint): string[] {
    return this.keysAt(revision, (key) => this.leaseOf(key, revision) === lease);
  }

  #add({ key, stored }: Change, revision: number): void {
    const list = this.#byKey.getOrInsert(key, []);
    const before = list.at(-1)?.stored;
    assert.ok(stored ?? before, `revision ${revision} deletes an absent ${key}`);
    const version = (before?.version ?? 0) + 1;
    const createRevision = before?.createRevision ?? revision;
    requireSame(stored, stored && { ...stored, createRevision, version }, `the versions of ${key}`);
    list.push({ revision, stored });
  }
}

export function storedValue(kv: KeyValue): StoredValue {
  const { value, createRevision, modRevision, version, lease } = kv;
  return { value: textOf(value), createRevision, modRevision, version, lease };
}

/** Unlike `assert.deepEqual`, it shows both values beside its message. */
export function requireSame(actual: unknown, expected: unknown, where: string): void {
  if (isDeepStrictEqual(actual, expected)) return;
  assert.fail(`${where}: ${show(actual)} instead of ${show(expected)}`);
}

/** Splits events by main revision. Throws if revisions do not ascend. */
export function groupByRevision(events: readonly Event[]): Revision[] {
  const groups: { revision: number; changes: Change[]; seenAtMs: number }[] = [];
  for (const { type, kv, prevKv } of events) {
    if (kv === undefined) throw new Error('an event without a key');
    const stored = type === 0 ? storedValue(kv) : undefined;
    const change = { key: kv.key.toString(), stored, previous: prevKv && storedValue(prevKv) };
    const group = groups.at(-1);
    if (group?.revision === kv.modRevision) group.changes.push(change);
    else if (group === undefined || group.revision < kv.modRevision) {
      groups.push({ revision: kv.modRevision, changes: [change], seenAtMs: performance.now() });
    } else throw new Error(`revision ${kv.modRevision} came after ${group.revision}`);
  }
  return groups;
}
