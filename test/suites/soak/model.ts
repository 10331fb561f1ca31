import { randomBytes } from 'node:crypto';
import { indexBytesOf, MIB, OLD_VERSION_BYTES } from './limits.js';

/** Each value is a part of this, so the model need not keep it. It cannot be compressed. */
const POOL = randomBytes(4 * MIB);
/** More than a record takes beside its key and value: its revisions, version, lease and lengths. */
const RECORD_BYTES = 60;

export interface Lease {
  readonly id: bigint;
  /** It must not expire before this time of `performance.now()`. */
  readonly earliestEndMs: number;
}

export interface Put {
  readonly key: string;
  readonly sizeBytes: number;
  readonly lease?: Lease;
}

export interface Entry extends Put {
  readonly offset: number;
  modRevision: number;
}

/** What a state costs, by the manual's figures. */
export interface Cost {
  readonly dataBytes: number;
  readonly indexBytes: number;
}

/** A revision to compact at. `freed` is the cost of all versions that were outdated by then. */
export interface Mark {
  readonly revision: number;
  readonly freed: Cost;
}

export function bytesOf({ offset, sizeBytes }: Entry): Buffer {
  return POOL.subarray(offset, offset + sizeBytes);
}

const dataBytesOf = ({ key, sizeBytes }: Put): number => key.length + sizeBytes + RECORD_BYTES;

/** What the member has acknowledged, and how much of its quotas that takes. */
export class Model {
  readonly entries = new Map<string, Entry>();
  /** The highest one that the member has reported. */
  revision = 0;
  compacted: Mark = { revision: 0, freed: { dataBytes: 0, indexBytes: 0 } };
  readonly #added = { dataBytes: 0, indexBytes: 0 };
  readonly #outdated = { dataBytes: 0, indexBytes: 0 };
  #offset = 0;

  /** With the history since the last compaction. */
  get inUse(): Cost {
    const { freed } = this.compacted;
    return {
      dataBytes: this.#added.dataBytes - freed.dataBytes,
      indexBytes: this.#added.indexBytes - freed.indexBytes,
    };
  }

  get writtenBytes(): number {
    return this.#added.dataBytes;
  }

  mark(): Mark {
    return { revision: this.revision, freed: { ...this.#outdated } };
  }

  /** Gives a put its value. Nothing is stored yet. */
  prepare(put: Put): Entry {
    this.#offset = (this.#offset + 7919) % (POOL.length - put.sizeBytes);
    return { ...put, offset: this.#offset, modRevision: 0 };
  }

  costOf(puts: readonly Put[]): Cost {
    const cost = { dataBytes: 0, indexBytes: 0 };
    for (const put of puts) {
      cost.dataBytes += dataBytesOf(put);
      cost.indexBytes += this.entries.has(put.key)
        ? OLD_VERSION_BYTES
        : indexBytesOf(put.key, put.lease !== undefined);
    }
    return cost;
  }

  put(entries: readonly Entry[], revision: number): void {
    const { dataBytes, indexBytes } = this.costOf(entries);
    this.#added.dataBytes += dataBytes;
    this.#added.indexBytes += indexBytes;
    for (const entry of entries) {
      const old = this.entries.get(entry.key);
      if (old !== undefined) {
        this.#outdated.dataBytes += dataBytesOf(old);
        this.#outdated.indexBytes += OLD_VERSION_BYTES;
      }
      entry.modRevision = revision;
      this.entries.set(entry.key, entry);
    }
    this.revision = Math.max(this.revision, revision);
  }

  under(prefix: string): Entry[] {
    const found: Entry[] = [];
    for (const entry of this.entries.values()) if (entry.key.startsWith(prefix)) found.push(entry);
    return found;
  }

  delete(entries: readonly Entry[], revision: number): void {
    for (const entry of entries) {
      const tombstoneBytes = entry.key.length + RECORD_BYTES;
      this.#added.dataBytes += tombstoneBytes;
      this.#added.indexBytes += OLD_VERSION_BYTES;
      this.#outdated.dataBytes += dataBytesOf(entry) + tombstoneBytes;
      this.#outdated.indexBytes +=
        indexBytesOf(entry.key, entry.lease !== undefined) + OLD_VERSION_BYTES;
      this.entries.delete(entry.key);
    }
    this.revision = Math.max(this.revision, revision);
  }
}
