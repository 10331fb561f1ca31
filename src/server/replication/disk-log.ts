import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import {
  type Entry,
  type EvictedEntries,
  fittingCount,
  type MemoryStorage,
} from '../../raft/index.js';
import type { LogPiece, Wal } from '../../storage/wal/index.js';

/** Bytes per read: about ten milliseconds of work, spread over several turns. */
export const PIECE_BYTES = knob('disk-log.PIECE_BYTES', 2 << 20, [1, 1000]);
/** This many lagging members can be served at once without evicting each other's cached entries. */
export const MAX_PIECES = knob('disk-log.MAX_PIECES', 6, [2]);
/** The cache is emptied when nothing was read for this long. */
const KEEP_MS = knob('disk-log.KEEP_MS', 10_000, [50]);

export interface DiskLogDependencies {
  readonly storage: MemoryStorage;
  readonly wal: Pick<Wal, 'readPiece'>;
  /** Is notified when a read has ended, so that Raft asks again. */
  readonly driver: { resumeAppends(): void };
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Piece {
  readonly entries: readonly Entry[];
  readonly next: LogPiece['next'];
}

/**
 * Gives Raft the entries that have left the memory, from the write-ahead log. Raft does not wait:
 * it gets nothing at first, and asks again when they are read. If they cannot be read, the storage
 * forgets them, so that whoever needs them gets a snapshot.
 */
export class DiskLog implements EvictedEntries {
  readonly #dependencies: DiskLogDependencies;
  /** The most recently read last. */
  #pieces: Piece[] = [];
  /** By the index of the first entry. */
  readonly #reads = new Map<number, Promise<void>>();
  #cancelExpiry: (() => void) | undefined;

  constructor(dependencies: DiskLogDependencies) {
    this.#dependencies = dependencies;
  }

  entries(low: number, maxSizeBytes: number): readonly Entry[] | undefined {
    for (const { entries } of this.#pieces) {
      const start = low - (entries[0] as Entry).index;
      if (start < 0 || start >= entries.length) continue;
      return entries.slice(
        start,
        start + fittingCount(entries, start, entries.length, maxSizeBytes),
      );
    }
    if (this.#reads.size < MAX_PIECES.value) void this.#load(low);
    return undefined;
  }

  /** Like {@link entries}, but waits. Undefined if the entry is not among the evicted ones. */
  async read(low: number, maxSizeBytes: number): Promise<readonly Entry[] | undefined> {
    const { storage } = this.#dependencies;
    while (low >= storage.oldestIndex() && low < storage.firstIndex()) {
      const entries = this.entries(low, maxSizeBytes);
      if (entries !== undefined) return entries;
      await Promise.race(this.#reads.values());
    }
    return undefined;
  }

  /** Resolves when no file is being read. */
  async whenIdle(): Promise<void> {
    await Promise.all(this.#reads.values());
  }

  #load(first: number): void {
    if (this.#reads.has(first)) return;
    const { storage, driver, logger } = this.#dependencies;
    const last = storage.firstIndex() - 1;
    const reading = this.#readPiece(first, last)
      .catch((error: unknown) => {
        // A truncation or a snapshot may have made them needless meanwhile.
        if (first < storage.oldestIndex()) return;
        logger.warn('cannot read past entries from the WAL', { first, error: errorText(error) });
        storage.compact(last);
      })
      .then(() => {
        this.#reads.delete(first);
        driver.resumeAppends();
      });
    this.#reads.set(first, reading);
  }

  async #readPiece(first: number, last: number): Promise<void> {
    const { storage, wal, clock } = this.#dependencies;
    const before = this.#pieces.find(({ entries }) => entries.at(-1)?.index === first - 1);
    const termOf = (index: number): number | undefined => storage.term(index);
    const request = { first, last, limitBytes: PIECE_BYTES.value, termOf };
    const { entries, next } = await wal.readPiece(request, before?.next);
    const others = this.#pieces.filter((piece) => piece !== before).slice(1 - MAX_PIECES.value);
    this.#pieces = [...others, { entries, next }];
    this.#cancelExpiry?.();
    this.#cancelExpiry = clock.setTimeout(() => this.#pieces.splice(0), KEEP_MS.value);
  }
}
