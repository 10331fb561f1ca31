/** What readers see of the two parts of a {@link SplitDatabase}. */
import { METADATA_DIRECTORY } from '../../base/layout.js';
import type { DeletedKeys } from './deleted-keys.js';
import type { FrozenFiles } from './frozen-state.js';
import type { StoreView } from './key-value-store.js';

type Pair = [key: Buffer, value: Buffer];

/** A view of the revisions without the deleted records. */
export function withoutDeleted(view: StoreView, deleted: DeletedKeys): StoreView {
  if (deleted.isEmpty) return view;
  let isDeleted = deleted.ascending();
  return {
    seek(key) {
      isDeleted = deleted.ascending();
      view.seek(key);
    },
    async nextv(size) {
      for (;;) {
        const pairs = await view.nextv(size);
        const living = pairs.filter(([key]) => !isDeleted(key.subarray(1)));
        if (living.length > 0 || pairs.length === 0) return living;
      }
    },
    close: () => view.close(),
  };
}

/** A view of the metadata with changes that are not committed: latin1 keys, and no value for a deletion. */
export function withChanges(
  view: StoreView,
  changes: readonly (readonly [string, Buffer | undefined])[],
): StoreView {
  if (changes.length === 0) return view;
  let waiting = changes;
  let ready: Pair[] = [];
  return {
    seek(key) {
      const first = key.toString('latin1');
      waiting = changes.filter(([name]) => name >= first);
      ready = [];
      view.seek(key);
    },
    async nextv(size) {
      while (ready.length === 0) {
        const pairs = await view.nextv(size);
        const last = pairs.at(-1)?.[0].toString('latin1');
        const due = waiting.filter(([name]) => last === undefined || name <= last);
        waiting = waiting.filter(([name]) => last !== undefined && name > last);
        ready = merged(pairs, due);
        if (last === undefined) break;
      }
      return ready.splice(0, size);
    },
    close: () => view.close(),
  };
}

function merged(
  pairs: readonly Pair[],
  changes: readonly (readonly [string, Buffer | undefined])[],
): Pair[] {
  const stored = pairs.map(([key, value]) => [key.toString('latin1'), value] as const);
  return [...new Map([...stored, ...changes])]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([name, value]): Pair[] => (value ? [[Buffer.from(name, 'latin1'), value]] : []));
}

/** One frozen state of both parts. It takes them over. */
export function joinFrozen(revisions: FrozenFiles, metadata: FrozenFiles): FrozenFiles {
  let ending: Promise<void> | undefined;
  const endBoth = (end: (part: FrozenFiles) => Promise<void>): Promise<void> => {
    const ended = Promise.all([end(revisions), end(metadata)]);
    ending ??= ended.then(() => joined.onClosed());
    return ending;
  };
  const joined: FrozenFiles = {
    consistentIndex: revisions.consistentIndex,
    term: revisions.term,
    visit: (bucket, visit, needsOnlySizes) =>
      (bucket === 'key' ? revisions : metadata).visit(bucket, visit, needsOnlySizes),
    releaseAsRead: () => revisions.releaseAsRead?.(),
    get releasedKey() {
      return revisions.releasedKey;
    },
    get files() {
      const inDirectory = metadata.files.map((file) => ({
        ...file,
        name: `${METADATA_DIRECTORY}/${file.name}`,
      }));
      return [...revisions.files, ...inDirectory];
    },
    onClosed() {},
    end: (reason) => endBoth((part) => part.end(reason)),
    close: () => endBoth((part) => part.close()),
  };
  return joined;
}
