/** Reads a whole WAL without changing it. */

import { ProtoReader } from '../../proto/wire.js';
import { EMPTY_HARD_STATE, type Entry, type HardState } from '../../raft/types.js';
import type { Disk } from '../disk.js';
import { decodeEntry, decodeHardState } from '../raft-codec.js';
import { WalDirectoryError, WalError, WalSnapshotError, WalTornError } from './errors.js';
import {
  RECORD_CRC,
  RECORD_ENTRY,
  RECORD_METADATA,
  RECORD_SNAPSHOT,
  RECORD_STATE,
} from './record-encoder.js';
import { InvalidRecordError, readRecords } from './record-reader.js';
import { listSegments, type Segment, selectSegments } from './segments.js';
import { readMarkedRecords, readSyncMark } from './sync-mark.js';
import type { WalSnapshot } from './wal-snapshot.js';
import { decodeWalSnapshot } from './wal-snapshot.js';

/** The content of a WAL from a snapshot on. */
export interface LogContent {
  /** The metadata with which the WAL was created, etcdserverpb.Metadata in practice. */
  readonly metadata: Uint8Array;
  /** The last hard state; all zero if there is none. */
  readonly hardState: HardState;
  /**
   * The entries after the snapshot, without gaps and without overwritten ones. Their data are views of chunks
   * of about half a megabyte. Entries after `hardState.commit` may not be committed.
   */
  readonly entries: Entry[];
}

/** The start of a WAL without a snapshot. */
export const NO_SNAPSHOT: WalSnapshot = { index: 0, term: 0 };

/**
 * Reads the WAL from `snapshot` on without changing it; ignores an incomplete record at the end. Throws
 * {@link WalDirectoryError}, {@link WalSnapshotError}, WalCorruptError.
 */
export async function readLog(
  disk: Disk,
  directory: string,
  snapshot: WalSnapshot = NO_SNAPSHOT,
): Promise<LogContent> {
  return (await collectLog(disk, directory, snapshot)).content(directory);
}

async function collectLog(
  disk: Disk,
  directory: string,
  snapshot: WalSnapshot,
): Promise<LogCollector> {
  const collector = new LogCollector(snapshot);
  const mark = await readSyncMark(disk, directory);
  const segments = selectSegments(await listSegments(disk, directory), snapshot.index);
  try {
    await readMarkedRecords(disk, segments, mark, collector.visit);
  } catch (error) {
    if (!(error instanceof WalTornError)) throw error;
  }
  return collector;
}

/** The snapshot records of some segments in WAL order, and the commit index of their last hard state. */
interface SnapshotRecords {
  readonly snapshots: readonly WalSnapshot[];
  readonly commit: number;
}

/** Reads consecutive segments up to the first incomplete record. Throws WalCorruptError. */
async function readSnapshotRecords(
  disk: Disk,
  segments: readonly Segment[],
): Promise<SnapshotRecords> {
  const snapshots: WalSnapshot[] = [];
  let commit = 0;
  const fields = new ProtoReader(new Uint8Array(0));
  try {
    await readRecords(disk, segments, (type, data, start, end) => {
      fields.reset(data, start, end);
      if (type === RECORD_SNAPSHOT) snapshots.push(decodeWalSnapshot(fields));
      else if (type === RECORD_STATE) commit = decodeHardState(fields).commit;
    });
  } catch (error) {
    if (!(error instanceof WalTornError)) throw error;
  }
  return { snapshots, commit };
}

/**
 * All snapshot records of the WAL up to its last commit index, in WAL order. Throws {@link
 * WalDirectoryError}, WalCorruptError.
 */
export async function validSnapshotEntries(disk: Disk, directory: string): Promise<WalSnapshot[]> {
  const segments = await listSegments(disk, directory);
  if (segments.length === 0)
    throw new WalDirectoryError(`wal: no segment files found: in ${directory}`);
  const { snapshots, commit } = await readSnapshotRecords(disk, segments);
  return snapshots.filter((snapshot) => snapshot.index <= commit);
}

/**
 * The last snapshot of {@link validSnapshotEntries}, from which a start reads the WAL. {@link NO_SNAPSHOT} if
 * there is none. Reads the newest segment first and older ones only if necessary; otherwise a start would
 * read the whole WAL twice. Throws {@link WalDirectoryError}, and WalCorruptError if a segment that it reads
 * is damaged.
 */
export async function newestSnapshotEntry(disk: Disk, directory: string): Promise<WalSnapshot> {
  const segments = await listSegments(disk, directory);
  if (segments.length === 0)
    throw new WalDirectoryError(`wal: no segment files found: in ${directory}`);
  let lastCommit = 0;
  for (const segment of segments.reverse()) {
    // Each segment starts with the current hard state. So the newest segment that contains one has the
    // latest.
    const { snapshots, commit } = await readSnapshotRecords(disk, [segment]);
    if (lastCommit === 0) lastCommit = commit;
    const newest = snapshots.findLast((snapshot) => snapshot.index <= lastCommit);
    if (newest !== undefined) return newest;
  }
  return NO_SNAPSHOT;
}

/**
 * The snapshot record from which a start reads the WAL, if the store contains everything up to
 * `appliedIndex`. Usually this is the newest one. If the store has not reached it, an older record is used
 * from which on the WAL still has all entries. This happens after a power failure that removed LevelDB's
 * latest records. It also happens if a crash prevented the installation of a leader's snapshot after its
 * record was written, and the member received the entries instead.
 *
 * An empty store is not filled from a WAL that was truncated, even if it starts with entry 1: after a restore
 * from a backup, these entries do not lead to the state at the snapshot. If there is no suitable older
 * record, returns the newest one. Throws the same errors as {@link newestSnapshotEntry}.
 */
export async function startingSnapshot(
  disk: Disk,
  directory: string,
  appliedIndex: number,
): Promise<WalSnapshot> {
  const newest = await newestSnapshotEntry(disk, directory);
  if (newest.index <= appliedIndex) return newest;
  try {
    const valid = await validSnapshotEntries(disk, directory);
    const reached = valid.findLast((snapshot) => snapshot.index <= appliedIndex);
    if (reached === undefined) return newest;
    const collector = await collectLog(disk, directory, reached);
    collector.content(directory);
    return appliedIndex === 0 && collector.wasCut ? newest : reached;
  } catch (error) {
    // Older segments are damaged or missing, or this WAL never had the entries in between.
    if (error instanceof WalError) return newest;
    throw error;
  }
}

/** Combines records to a {@link LogContent}. */
export class LogCollector {
  readonly #start: WalSnapshot;
  readonly #entries: Entry[] = [];
  readonly #fields = new ProtoReader(new Uint8Array(0));
  #metadata: Uint8Array | undefined;
  #hardState: HardState = EMPTY_HARD_STATE;
  #foundStart = false;
  #termAtStart: number | undefined;
  /** The term of the entry at the start index, if the WAL contains it. */
  #startEntryTerm: number | undefined;
  /**
   * The index of a later snapshot from a leader, whose last entry is not in this WAL. It replaces the entries
   * when the commit index reaches it. After a crash before that, its record has no effect.
   */
  #offeredIndex = Number.POSITIVE_INFINITY;
  /** Whether the WAL has a later snapshot of its own, made after one of its entries. */
  wasCut = false;
  /** The index of the last entry record, or the start index if that is higher. */
  lastIndex: number;

  constructor(start: WalSnapshot) {
    this.#start = start;
    this.lastIndex = start.index;
  }

  /** A RecordVisitor. */
  readonly visit = (type: number, data: Uint8Array, start: number, end: number): void => {
    this.#fields.reset(data, start, end);
    if (type === RECORD_ENTRY) this.#takeEntry(decodeEntry(this.#fields));
    else if (type === RECORD_STATE) this.#takeHardState(decodeHardState(this.#fields));
    else if (type === RECORD_METADATA) this.#takeMetadata(data.subarray(start, end));
    else if (type === RECORD_SNAPSHOT) this.#takeSnapshot(decodeWalSnapshot(this.#fields));
    else if (type !== RECORD_CRC) throw new InvalidRecordError('unexpected block type');
  };

  /** Throws {@link WalSnapshotError} with the name of the WAL if the start snapshot is not recorded in it. */
  content(directory: string): LogContent {
    const { index, term } = this.#start;
    if (this.#termAtStart !== undefined) {
      throw new WalSnapshotError(
        `wal: snapshot mismatch: index ${index} has term ${this.#termAtStart}, not ${term}: in ${directory}`,
      );
    }
    if (!this.#foundStart) {
      throw new WalSnapshotError(
        `wal: snapshot not found: index ${index}, term ${term}: in ${directory}`,
      );
    }
    return {
      metadata: this.#metadata ?? new Uint8Array(0),
      hardState: this.#hardState,
      entries: this.#entries,
    };
  }

  #takeEntry(entry: Entry): void {
    const position = entry.index - this.#start.index - 1;
    if (entry.index > this.#offeredIndex) this.#refuseReplaced();
    this.#offeredIndex = Number.POSITIVE_INFINITY;
    if (position >= 0) {
      if (position > this.#entries.length) {
        throw new InvalidRecordError(
          `entry ${entry.index} leaves a gap after snapshot ${this.#start.index} ` +
            `and ${this.#entries.length} entries`,
        );
      }
      // Terms increase along the log. In the file they may also decrease, because replaced entries can be
      // newer.
      const before = this.#entries[position - 1]?.term ?? 0;
      if (entry.term < before) {
        throw new InvalidRecordError(`entry ${entry.index} goes back to term ${entry.term}`);
      }
      // A later record with the same index overwrites an uncommitted entry and all entries after it.
      this.#entries.length = position;
      this.#entries.push(entry);
    } else {
      // An entry before the start also replaces all later entries.
      this.#entries.length = 0;
      this.#startEntryTerm = position === -1 ? entry.term : undefined;
    }
    this.lastIndex = Math.max(entry.index, this.#start.index);
  }

  #refuseReplaced(): never {
    throw new InvalidRecordError(
      `the entries up to ${this.#offeredIndex} came as a snapshot, which is not among those after ` +
        `snapshot ${this.#start.index}`,
    );
  }

  /**
   * Term and commit index never decrease, and a vote never changes within a term (Raft §5.2, §5.3). The term
   * may be lower than that of the entries, because a crash can remove a state that was written after them.
   */
  #takeHardState(state: HardState): void {
    const known = this.#hardState;
    const sameTerm = state.term === known.term;
    const revokes = sameTerm && known.vote !== 0n && state.vote !== known.vote;
    if (state.commit >= this.#offeredIndex) this.#refuseReplaced();
    if (state.term < known.term || state.commit < known.commit || revokes) {
      throw new InvalidRecordError(
        `state with term ${state.term}, commit ${state.commit} contradicts what stands before it`,
      );
    }
    this.#hardState = state;
  }

  #takeMetadata(metadata: Uint8Array): void {
    if (this.#metadata !== undefined && Buffer.compare(this.#metadata, metadata) !== 0) {
      throw new InvalidRecordError('conflicting metadata found');
    }
    this.#metadata = metadata.slice();
  }

  #takeSnapshot(snapshot: WalSnapshot): void {
    if (snapshot.index < this.#start.index) return;
    if (snapshot.index > this.#start.index) {
      const entry = this.#entries[snapshot.index - this.#start.index - 1];
      if (entry?.term === snapshot.term) this.wasCut = true;
      else this.#offeredIndex = snapshot.index;
      return;
    }
    if (snapshot.term !== this.#start.term) {
      this.#termAtStart = snapshot.term;
      return;
    }
    this.#foundStart = true;
    if (this.#startEntryTerm === snapshot.term) return;
    // The snapshot came from a leader and replaced a log that did not contain its last entry. The later
    // entries of that log were never committed, and must not be treated as part of this one.
    this.#entries.length = 0;
    this.lastIndex = snapshot.index;
  }
}
