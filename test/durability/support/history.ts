import type { Event, KeyValue } from '../../../src/proto/generated/mvccpb.js';
import {
  FIRST_REVISION,
  groupEvents,
  RevisionLog,
  type Revision as RevisionOf,
} from '../../cluster/support/revisions.js';
import { tokenOf } from './operations.js';

/** The current record of a key. */
export interface StoredKey {
  readonly key: string;
  readonly token: string;
  readonly valueSizeBytes: number;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
}

/** One change of a revision; `stored` is undefined for a delete. */
export interface Change {
  readonly key: string;
  readonly stored: StoredKey | undefined;
  /** What `prev_kv` said. */
  readonly previous: StoredKey | undefined;
}

export type Revision = RevisionOf<Change>;
export type State = Map<string, StoredKey>;

/** Keeps tokens instead of values, which can be large, and also leases and `prev_kv`. */
export class History extends RevisionLog<Change> {
  constructor() {
    super(readChange);
  }

  /** The store as it was at a revision. */
  stateAt(revision: number): State {
    const state: State = new Map();
    for (let next = FIRST_REVISION + 1; next <= revision; next++) apply(state, this.get(next));
    return state;
  }
}

/** Makes the changes of a revision of a {@link History}. Throws if a `prev_kv` is not what the state has. */
export function apply(state: State, { revision, changes }: Revision): void {
  for (const { key, previous } of changes) {
    requireSame(previous, state.get(key), `revision ${revision}, key ${key}: prev_kv`);
  }
  for (const { key, stored } of changes) {
    if (stored === undefined) state.delete(key);
    else state.set(key, stored);
  }
}

/** Splits events by main revision. Throws if revisions do not ascend. */
export function groupByRevision(events: readonly Event[]): Revision[] {
  return groupEvents(events, readChange);
}

function readChange(kv: KeyValue, { type, prevKv }: Event): Change {
  const stored = type === 0 ? storedKey(kv) : undefined;
  return { key: kv.key.toString('latin1'), stored, previous: prevKv && storedKey(prevKv) };
}

/** A record of the store as it was read. */
export function storedKey(kv: KeyValue): StoredKey {
  return {
    key: kv.key.toString('latin1'),
    token: tokenOf(kv.value),
    valueSizeBytes: kv.value.length,
    createRevision: kv.createRevision,
    modRevision: kv.modRevision,
    version: kv.version,
    lease: kv.lease,
  };
}

/** Throws unless both are the same record, or both none. */
export function requireSame(
  actual: StoredKey | undefined,
  expected: StoredKey | undefined,
  where: string,
): void {
  const [got, wanted] = [describe(actual), describe(expected)];
  if (got !== wanted) throw new Error(`${where}: ${got} instead of ${wanted}`);
}

function describe(stored: StoredKey | undefined): string {
  if (stored === undefined) return 'nothing';
  const { key, token, valueSizeBytes, createRevision, modRevision, version, lease } = stored;
  const revisions = `created ${createRevision} modified ${modRevision} version ${version}`;
  return `${key}=${token} (${valueSizeBytes} bytes, ${revisions}, lease ${lease})`;
}

/** The keys of [start, end) in byte order; an empty end means one key. */
export function keysInRange(state: State, start: string, end: string): string[] {
  if (end === '') return state.has(start) ? [start] : [];
  return [...state.keys()].filter((key) => key >= start && key < end).sort();
}

/** The keys that carry a lease, in byte order. */
export function keysOfLease(state: State, lease: bigint): string[] {
  return [...state.values()]
    .filter((stored) => stored.lease === lease)
    .map((stored) => stored.key)
    .sort();
}
