/** Reads entries of a WAL while it is in use. */

import { ProtoReader } from '../../proto/wire.js';
import type { Entry } from '../../raft/types.js';
import { type Disk, hasCode } from '../disk.js';
import { decodeEntry } from '../raft-codec.js';
import { WalError, WalTornError } from './errors.js';
import { RECORD_ENTRY, RECORD_SNAPSHOT } from './record-encoder.js';
import { listSegments, selectSegments } from './segments.js';
import { readMarkedRecords, readSyncMark } from './sync-mark.js';
import { decodeWalSnapshot, type WalSnapshot } from './wal-snapshot.js';

export interface EntryRange {
  readonly first: number;
  readonly last: number;
  /** Size limit of the returned data; at least one entry is returned. */
  readonly limitBytes: number;
}

/**
 * Returns a range of entries, which must be committed, because others may be overwritten. Reads the WAL to
 * its end, because older, overwritten entries are in the file too. Undefined if the WAL no longer contains
 * the first entry, or is damaged. Throws the disk's error.
 */
export async function readEntries(
  disk: Disk,
  directory: string,
  range: EntryRange,
): Promise<Entry[] | undefined> {
  const collected = new EntryCollector(range);
  const fields = new ProtoReader(new Uint8Array(0));
  try {
    const mark = await readSyncMark(disk, directory);
    const segments = selectSegments(await listSegments(disk, directory), range.first);
    await readMarkedRecords(disk, segments, mark, (type, data, start, end) => {
      if (type !== RECORD_ENTRY && type !== RECORD_SNAPSHOT) return;
      fields.reset(data, start, end);
      if (type === RECORD_ENTRY) collected.add(decodeEntry(fields));
      else collected.addSnapshot(decodeWalSnapshot(fields));
    });
  } catch (error) {
    // A file may be removed meanwhile, and the last record may be only partly written.
    if (hasCode(error, 'ENOENT')) return undefined;
    if (!(error instanceof WalError)) throw error;
    if (!(error instanceof WalTornError)) return undefined;
  }
  return collected.entries.length === 0 ? undefined : collected.entries;
}

class EntryCollector {
  readonly entries: Entry[] = [];
  readonly #range: EntryRange;
  #sizeBytes = 0;
  /** The terms of the entries read so far, each with the first index of that term. */
  readonly #terms: { readonly index: number; readonly term: number }[] = [];

  constructor(range: EntryRange) {
    this.#range = range;
  }

  /** An entry replaces those with the same or a higher index. */
  add(entry: Entry): void {
    this.#noteTerm(entry);
    const { first, last, limitBytes } = this.#range;
    const place = entry.index - first;
    while (this.entries.length > Math.max(0, place)) {
      this.#sizeBytes -= this.entries.pop()?.data.length ?? 0;
    }
    const fits = place === 0 || this.#sizeBytes + entry.data.length <= limitBytes;
    if (place !== this.entries.length || entry.index > last || !fits) return;
    this.entries.push(entry);
    this.#sizeBytes += entry.data.length;
  }
  /**
   * A snapshot of the member's own state does not change the log. A snapshot from the leader replaces the log, and the
   * entries before it may never have been committed.
   */
  addSnapshot({ index, term }: WalSnapshot): void {
    const known = this.#terms.findLast((run) => run.index <= index);
    if (known === undefined || known.term === term) return;
    this.entries.length = 0;
    this.#sizeBytes = 0;
  }

  #noteTerm({ index, term }: Entry): void {
    while ((this.#terms.at(-1)?.index ?? -1) >= index) this.#terms.pop();
    if (this.#terms.at(-1)?.term !== term) this.#terms.push({ index, term });
  }
}
