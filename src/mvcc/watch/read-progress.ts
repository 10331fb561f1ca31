import { knob, relate } from '../../base/knob.js';
import type { Watcher } from './watcher.js';

/** A prefix has one watcher for each API server and version of its resource. Further ones have to ask for progress. */
const MAX_SEARCHED_WATCHERS = knob('read-progress.MAX_SEARCHED_WATCHERS', 64, [1, 2]);
/** Far more than the resources of a cluster, and about 5 MB. */
const MAX_PREFIXES = knob('read-progress.MAX_PREFIXES', 20_000, [0, 1]);
relate('the number of watched prefixes fits into 16 bits', () => MAX_PREFIXES.value < 2 ** 16);

const SLASH = 0x2f;
const SLOTS = 64 * 256;

const slotOf = (length: number, lastByte: number): number => (length * 256 + lastByte) % SLOTS;

/**
 * Returns `a` for kube-apiserver's watcher of the prefix `a/`, and undefined for other watchers. kube-apiserver asks
 * for progress notifications and requires a leader. The npm client etcd3 reads and watches in the same way and passes
 * notifications to its program, but it requires no leader. `prevKv` does not identify kube-apiserver, since 1.38 can
 * watch without it.
 */
function nameOf({ progressNotify, owner, range }: Watcher): string | undefined {
  if (!progressNotify || !owner.sink.requiresLeader || !range.start.endsWith('/')) return undefined;
  const name = range.start.slice(0, -1);
  return range.end === `${name}0` ? name : undefined;
}

/**
 * For a consistent read from its cache, kube-apiserver reads the key `a` to learn the revision. Then it waits until its
 * watch of `a/` has reached that revision, but asks for progress only every 100 ms. So that watch gets it unasked.
 */
export class ReadProgress {
  readonly #watchers = new Map<string, Set<Watcher>>();
  /** Counts names by their length and last byte. A lookup for each missing key would cost its Range 10% more CPU time. */
  readonly #nameCounts = new Uint16Array(SLOTS);

  add(watcher: Watcher): void {
    const name = nameOf(watcher);
    if (name === undefined) return;
    const watchers = this.#watchers.get(name);
    if (watchers !== undefined) watchers.add(watcher);
    else if (this.#watchers.size < MAX_PREFIXES.value) {
      this.#watchers.set(name, new Set([watcher]));
      this.#count(name, 1);
    }
  }

  remove(watcher: Watcher): void {
    const name = nameOf(watcher);
    if (name === undefined) return;
    const watchers = this.#watchers.get(name);
    watchers?.delete(watcher);
    if (watchers?.size !== 0) return;
    this.#watchers.delete(name);
    this.#count(name, -1);
  }

  #count(name: string, change: number): void {
    const slot = slotOf(name.length, name.charCodeAt(name.length - 1) || 0);
    this.#nameCounts[slot] = (this.#nameCounts[slot] ?? 0) + change;
  }

  /**
   * Notifies at most one watcher: that of the reader's connection, or the only one, since a proxy may use several
   * connections. Synced watchers must have been sent all events up to `revision`.
   */
  report(key: Buffer, connection: object | undefined, revision: number): void {
    const length = key.length - (key[key.length - 1] === SLASH ? 1 : 0);
    if (this.#nameCounts[slotOf(length, key[length - 1] ?? 0)] === 0) return;
    const watchers = this.#watchers.get(key.toString('latin1', 0, length));
    if (watchers === undefined) return;
    let searched = 0;
    for (const watcher of watchers) {
      const isOfReader = watchers.size === 1 || watcher.owner.sink.connection === connection;
      if (isOfReader && watcher.knownRevision < revision && watcher.sendProgress(revision)) return;
      if (++searched === MAX_SEARCHED_WATCHERS.value) return;
    }
  }
}
