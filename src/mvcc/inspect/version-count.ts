import { knob } from '../../base/knob.js';
import { KeyEntry } from '../key-index/key-entry.js';
import type { KeyRows } from '../key-index/key-rows.js';
import type { KeySpace } from '../key-space.js';
import { isTombstoneCode } from '../revision-key.js';
import { codeOf, sizeOf } from '../sized-code.js';
import type { Slice, Steps } from '../slice.js';
import type { PrefixUsage } from './usage-result.js';

const VERSIONS_PER_STEP = knob('version-count.VERSIONS_PER_STEP', 512, [1, 3]);

/** The versions of a key before the one that was counted last. */
export interface OlderVersions {
  readonly entry: KeyEntry;
  readonly main: number;
  readonly sized: number;
}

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
   * Adds the key of a row to its prefix. Returns its older versions if there are too many for one step: they must be
   * added before the next key.
   */
  addKey(usage: PrefixUsage, row: number): OlderVersions | undefined {
    const entry = new KeyEntry(this.#rows, row);
    this.#hasNewest = false;
    return this.#addVersions(usage, entry, entry.olderCount + 1);
  }

  /** The key has versions after the compacted revision, so its row stays while they are counted. */
  *addOlder(usage: PrefixUsage, first: OlderVersions): Steps<void> {
    for (let older: OlderVersions | undefined = first; older !== undefined;) {
      if (this.#slice.isUsedUp) yield;
      const { entry, main, sized }: OlderVersions = older;
      older = this.#addVersions(usage, entry, entry.countBefore(main, sized));
    }
  }

  /** Counts some of the versions below a position, newest first; returns those that remain. */
  #addVersions(usage: PrefixUsage, entry: KeyEntry, below: number): OlderVersions | undefined {
    for (let at = below - 1; at >= 0; at--) {
      const main = entry.mainAt(at);
      const sized = entry.sizedAt(at);
      this.#slice.countLookups();
      if (!this.#addVersion(usage, main, sized)) break;
      if (below - at === VERSIONS_PER_STEP.value) return { entry, main, sized };
    }
    return undefined;
  }

  /** Counts one version; call it for the newest first. Returns false if older ones need not be counted. */
  #addVersion(usage: PrefixUsage, main: number, sized: number): boolean {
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
