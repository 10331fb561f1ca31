import type { Event, KeyValue } from '../../../src/proto/generated/mvccpb.js';
import type { StoredValue } from './operations.js';

type Versions = Omit<StoredValue, 'value'>;

/** One change; `stored` is undefined for a delete. */
export interface Change<Stored = StoredValue> {
  readonly key: string;
  readonly stored: Stored | undefined;
}

/** All changes of one main revision, in the order of their sub revisions. */
export interface Revision<Kept> {
  readonly revision: number;
  readonly changes: readonly Kept[];
  /** When this process learned of it. */
  readonly seenAtMs: number;
}

/** Chooses what a test keeps of an event. */
type ReadChange<Kept> = (kv: KeyValue, event: Event) => Kept;

/** The first revision of an empty store; the first change makes the next one. */
export const FIRST_REVISION = 1;

/**
 * Every change of a store from its beginning, as a watcher was told of it: one main revision after the
 * other, none missing, none twice, each following from the ones before.
 */
export class RevisionLog<Kept extends Change<Versions>> {
  private readonly revisions: Revision<Kept>[] = [];
  private readonly byKey = new Map<string, { revision: number; change: Kept }[]>();
  private readonly read: ReadChange<Kept>;

  constructor(read: ReadChange<Kept>) {
    this.read = read;
  }

  get last(): number {
    return FIRST_REVISION + this.revisions.length;
  }

  /** All keys that there have ever been. */
  get keys(): Iterable<string> {
    return this.byKey.keys();
  }

  /** Takes events in order. Throws on a gap, a repetition, or a change that does not follow. */
  append(events: readonly Event[]): void {
    for (const group of groupEvents(events, this.read)) {
      const { revision, changes } = group;
      if (revision !== this.last + 1) {
        throw new Error(`revision ${revision} came after ${this.last}`);
      }
      for (const change of changes) this.requireFollows(change, revision);
      this.revisions.push(group);
    }
  }

  at(revision: number): readonly Kept[] {
    return this.get(revision).changes;
  }

  get(revision: number): Revision<Kept> {
    const found = this.revisions[revision - FIRST_REVISION - 1];
    if (found === undefined) throw new Error(`there is no revision ${revision} of ${this.last}`);
    return found;
  }

  /** What a key holds at a revision, or undefined. */
  valueAt(key: string, revision: number): Kept['stored'] | undefined {
    const list = this.byKey.get(key) ?? [];
    let [low, high] = [0, list.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((list[middle]?.revision ?? 0) <= revision) low = middle + 1;
      else high = middle;
    }
    return list[low - 1]?.change.stored;
  }

  private requireFollows(change: Kept, revision: number): void {
    const { key, stored } = change;
    const list = this.byKey.get(key) ?? [];
    const before = list.at(-1)?.change.stored;
    if (stored === undefined) {
      if (before === undefined) throw new Error(`revision ${revision} deletes an absent ${key}`);
    } else {
      const version = (before?.version ?? 0) + 1;
      const createRevision = before?.createRevision ?? revision;
      const { modRevision } = stored;
      if (
        modRevision !== revision ||
        stored.version !== version ||
        stored.createRevision !== createRevision
      ) {
        const wanted = { createRevision, modRevision: revision, version };
        throw new Error(`${key}: ${JSON.stringify(stored)} rather than ${JSON.stringify(wanted)}`);
      }
    }
    list.push({ revision, change });
    this.byKey.set(key, list);
  }
}

/** Keeps whole values, as text. */
export class Revisions extends RevisionLog<Change> {
  readonly #leases = new Map<string, bigint>();

  constructor() {
    super(({ key, value, createRevision, modRevision, version }, { type }) => {
      const stored = { value: value.toString(), createRevision, modRevision, version };
      return { key: key.toString(), stored: type === 0 ? stored : undefined };
    });
  }

  override append(events: readonly Event[]): void {
    super.append(events);
    for (const { kv } of events) {
      if (kv?.lease) this.#leases.set(`${kv.modRevision} ${kv.key}`, kv.lease);
    }
  }

  /** The lease with which a revision has put a key; 0n for none. */
  leaseOf(key: string, revision: number): bigint {
    return this.#leases.get(`${revision} ${key}`) ?? 0n;
  }
}

/** Splits events by main revision. Throws if revisions do not ascend. */
export function groupEvents<Kept>(
  events: readonly Event[],
  read: ReadChange<Kept>,
): Revision<Kept>[] {
  const groups: { revision: number; changes: Kept[]; seenAtMs: number }[] = [];
  for (const event of events) {
    const { kv } = event;
    if (kv === undefined) throw new Error('an event without a key');
    const change = read(kv, event);
    const group = groups.at(-1);
    if (group?.revision === kv.modRevision) group.changes.push(change);
    else if (group === undefined || group.revision < kv.modRevision) {
      groups.push({ revision: kv.modRevision, changes: [change], seenAtMs: performance.now() });
    } else throw new Error(`revision ${kv.modRevision} came after ${group.revision}`);
  }
  return groups;
}
