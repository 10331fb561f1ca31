import type { Watcher } from './watcher.js';

/** A prefix has one watcher for each API server and version of its resource. Further ones have to ask for progress. */
const MAX_SEARCHED_WATCHERS = 64;
/** Far more than the resources of a cluster, and about 5 MB. */
const MAX_PREFIXES = 20_000;

const withoutSlash = (key: string): string => (key.endsWith('/') ? key.slice(0, -1) : key);

/** `a` for a watcher of the prefix `a/` that wants progress notifications. */
function nameOf({ progressNotify, range }: Watcher): string | undefined {
  if (!progressNotify || !range.start.endsWith('/')) return undefined;
  const name = withoutSlash(range.start);
  return range.end === `${name}0` ? name : undefined;
}

/**
 * For a consistent read from its cache, kube-apiserver reads the key `a` to learn the revision. Then it waits until its
 * watch of `a/` has reached that revision, but asks for progress only every 100 ms. So that watch gets it unasked.
 */
export class ReadProgress {
  readonly #watchers = new Map<string, Set<Watcher>>();

  add(watcher: Watcher): void {
    const name = nameOf(watcher);
    if (name === undefined) return;
    const watchers = this.#watchers.get(name);
    if (watchers !== undefined) watchers.add(watcher);
    else if (this.#watchers.size < MAX_PREFIXES) this.#watchers.set(name, new Set([watcher]));
  }

  remove(watcher: Watcher): void {
    const name = nameOf(watcher);
    if (name === undefined) return;
    const watchers = this.#watchers.get(name);
    watchers?.delete(watcher);
    if (watchers?.size === 0) this.#watchers.delete(name);
  }

  /**
   * Notifies at most one watcher: that of the reader's connection, or the only one, since a proxy may use several
   * connections. Synced watchers must have been sent all events up to `revision`.
   */
  report(key: string, connection: object | undefined, revision: number): void {
    const watchers = this.#watchers.size === 0 ? undefined : this.#watchers.get(withoutSlash(key));
    if (watchers === undefined) return;
    let searched = 0;
    for (const watcher of watchers) {
      const isOfReader = watchers.size === 1 || watcher.owner.sink.connection === connection;
      if (isOfReader && watcher.knownRevision < revision && watcher.sendProgress(revision)) return;
      if (++searched === MAX_SEARCHED_WATCHERS) return;
    }
  }
}
