/**
 * Finds keys whose versions are in two tables of the same level. LevelDB 1.20 creates such tables if it merges while there
 * is a snapshot, which early builds of 0.1.0 had. It may later move only the first table, with the newest
 * version, so that an older one is visible again.
 */
import type { KeyValueStore } from '../key-value-store.js';
import { isDeletion, sequenceOf, userKeyOf } from './internal-key.js';
import type { TableFile, TableSource } from './manifest.js';
import type { BlockEntries } from './table-block.js';
import { type EntrySink, walkTables } from './table-walk.js';

/** The newest version of a key. */
export interface KeyState {
  /** With the prefix of its bucket. */
  readonly key: Buffer;
  readonly sequence: number;
  /** Undefined if the key is deleted. */
  readonly value: Buffer | undefined;
}

/** The newest versions of all keys that are in two tables of a level. */
export async function splitKeys(source: TableSource): Promise<KeyState[]> {
  const { levels = [] } = (await source.read()) ?? {};
  // Tables of level 0 overlap anyway, and are always merged together.
  const keys = levels.slice(1).flatMap(sharedKeys);
  const states: KeyState[] = [];
  for (const key of keys) {
    const state = await newestState(source, key);
    if (state !== undefined) states.push(state);
  }
  return states;
}

/** The keys at which one table ends and another one begins. */
function sharedKeys(tables: readonly TableFile[]): Buffer[] {
  const ends = new Set(tables.map(({ lastKey }) => userKeyOf(lastKey).toString('latin1')));
  return tables
    .filter(({ firstKey, lastKey }) => !userKeyOf(firstKey).equals(userKeyOf(lastKey)))
    .map(({ firstKey }) => userKeyOf(firstKey))
    .filter((key) => ends.has(key.toString('latin1')));
}

/** The newest version of a key in the tables; undefined if there is none. */
async function newestState(source: TableSource, key: Buffer): Promise<KeyState | undefined> {
  const finder = new NewestState(key);
  const below = Buffer.concat([key, Buffer.alloc(1)]);
  for await (const _ of walkTables(source, { from: key, below }, finder));
  return finder.found;
}

class NewestState implements EntrySink {
  readonly position = Buffer.alloc(0);
  found: KeyState | undefined;
  readonly #key: Buffer;

  constructor(key: Buffer) {
    this.#key = key;
  }

  take({ key, keyLength, source, valueStart, valueEnd }: BlockEntries): void {
    const sequence = sequenceOf(key, keyLength);
    if (this.found !== undefined && this.found.sequence >= sequence) return;
    const value = isDeletion(key, keyLength)
      ? undefined
      : Buffer.from(source.subarray(valueStart, valueEnd));
    this.found = { key: this.#key, sequence, value };
  }
}

/** Writes the newest versions of keys again, unless its logs had later ones. Older versions then stay invisible. */
export async function writeAgain(
  store: Pick<KeyValueStore, 'batch'>,
  manifest: TableSource,
  states: readonly KeyState[],
): Promise<void> {
  const batch = store.batch();
  for (const { key, sequence, value } of states) {
    // After opening, everything is in tables.
    const newest = await newestState(manifest, key);
    // If there is none, a log deleted the key, and a merge has already removed the deletion.
    if (newest === undefined || newest.sequence > sequence) continue;
    if (value === undefined) batch.del(key);
    else batch.put(key, value);
  }
  await batch.write();
}
