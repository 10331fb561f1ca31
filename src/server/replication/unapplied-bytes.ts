import { type Entry, payloadsSizeBytes } from '../../raft/index.js';
import { ENTRY_OVERHEAD_BYTES } from '../../storage/wal/index.js';

/** Raft's messages and the WAL's callback. Measured at a follower whose disk hangs: 2.4 KB for a put of one byte. */
const APPEND_OVERHEAD_BYTES = 2200;

export const memoryBytesOf = (entries: readonly Entry[]): number =>
  payloadsSizeBytes(entries) + entries.length * ENTRY_OVERHEAD_BYTES;

/** The memory of the entries that are in the log and not both applied and durable yet, counted by whole appends. */
export class UnappliedBytes {
  readonly #doneIndex: () => number;
  readonly #appends: { readonly lastIndex: number; readonly sizeBytes: number }[] = [];
  #sizeBytes = 0;

  /** `doneIndex` gives the last entry that is both. */
  constructor(doneIndex: () => number) {
    this.#doneIndex = doneIndex;
  }

  /** That of the entries, or the overhead of their appends if it is larger. So one limit holds for each of them. */
  get sizeBytes(): number {
    this.#forgetUpTo(this.#doneIndex());
    return Math.max(this.#sizeBytes, this.#appends.length * APPEND_OVERHEAD_BYTES);
  }

  /** The entries replace those from their first index on. */
  add(entries: readonly Entry[]): void {
    const [first] = entries;
    if (first === undefined) return;
    // Nobody asks a leader for the size, so its list would only grow.
    this.#forgetUpTo(this.#doneIndex());
    while ((this.#appends.at(-1)?.lastIndex ?? 0) >= first.index) {
      this.#sizeBytes -= this.#appends.pop()?.sizeBytes ?? 0;
    }
    const sizeBytes = memoryBytesOf(entries);
    this.#appends.push({ lastIndex: first.index + entries.length - 1, sizeBytes });
    this.#sizeBytes += sizeBytes;
  }

  /** A snapshot has replaced the log, also the entries beyond its index. */
  clear(): void {
    this.#forgetUpTo(Number.MAX_SAFE_INTEGER);
  }

  #forgetUpTo(index: number): void {
    while ((this.#appends[0]?.lastIndex ?? Number.POSITIVE_INFINITY) <= index) {
      this.#sizeBytes -= this.#appends.shift()?.sizeBytes ?? 0;
    }
  }
}
