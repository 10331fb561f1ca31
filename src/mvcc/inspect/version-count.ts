import {
  type HistoryChunk,
  type KeyRows,
  MOD_REVISION,
  NUMBERS_PER_ROW,
  ROWS_PER_CHUNK,
  SIZED_CODE,
} from '../key-index/key-rows.js';
import type { KeySpace } from '../key-space.js';
import { isTombstoneCode } from '../revision-key.js';
import { codeOf, sizeOf } from '../sized-code.js';
import type { Slice, Steps } from '../slice.js';
import type { FolderUsage } from './usage-result.js';

/**
 * Counts the versions of keys, as of the moment when it was created: later versions are ignored, and so are those
 * that a running compaction has not removed yet.
 */
export class VersionCount {
  readonly #rows: KeyRows;
  readonly #slice: Slice;
  readonly #revision: number;
  readonly #compacted: number;
  readonly #writesSince: number;
  /** The newest version of the current key has been counted. */
  #hasNewest = false;

  /** Changes after the revision `writesSince` count as writes. */
  constructor(space: KeySpace, writesSince: number, slice: Slice) {
    this.#rows = space.tree.rows;
    this.#slice = slice;
    this.#revision = space.revision;
    this.#compacted = space.compactedRevision;
    this.#writesSince = writesSince;
  }

  /**
   * Adds the key of a row to its folder. Returns its older versions if there are too many for one step: they must be
   * added before the next key.
   */
  addKey(usage: FolderUsage, row: number): HistoryChunk | undefined {
    const chunk = this.#rows.chunkOf(row);
    const index = row & (ROWS_PER_CHUNK - 1);
    const at = index * NUMBERS_PER_ROW;
    const { numbers } = chunk;
    this.#hasNewest = false;
    this.#slice.countLookups();
    const hasOlder = this.#addVersion(
      usage,
      numbers[at + MOD_REVISION] as number,
      numbers[at + SIZED_CODE] as number,
    );
    const history = chunk.histories?.[index];
    if (!hasOlder || history === undefined || !this.#addVersions(usage, history)) return undefined;
    return history.older;
  }

  *addOlder(usage: FolderUsage, first: HistoryChunk): Steps<void> {
    // The older part of the list never changes, whatever happens to the key.
    for (let chunk: HistoryChunk | undefined = first; chunk !== undefined; chunk = chunk.older) {
      if (this.#slice.isUsedUp) yield;
      if (!this.#addVersions(usage, chunk)) return;
    }
  }

  /** Returns false if older versions need not be counted. */
  #addVersions(usage: FolderUsage, { pairs }: HistoryChunk): boolean {
    this.#slice.countLookups(pairs.length / 2);
    for (let at = pairs.length - 2; at >= 0; at -= 2) {
      if (!this.#addVersion(usage, pairs[at] as number, pairs[at + 1] as number)) return false;
    }
    return true;
  }

  /** Counts one version; call it for the newest first. Returns false if older ones need not be counted. */
  #addVersion(usage: FolderUsage, main: number, sized: number): boolean {
    if (main > this.#revision) return true;
    const isDeletion = isTombstoneCode(codeOf(sized));
    if (isDeletion && main < this.#compacted) return false;
    const sizeBytes = sizeOf(sized);
    if (this.#hasNewest || isDeletion) {
      usage.oldVersions++;
      usage.oldBytes += sizeBytes;
    } else {
      usage.keys++;
      usage.liveBytes += sizeBytes;
    }
    this.#hasNewest = true;
    if (main > this.#writesSince) usage.writes++;
    if (main > usage.newestRevision) usage.newestRevision = main;
    return main > this.#compacted;
  }
}
