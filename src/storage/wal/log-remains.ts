import { crc32c } from '../../base/crc32c.js';
import { ProtoReader, WireError } from '../../proto/wire.js';
import type { Entry } from '../../raft/types.js';
import { type Disk, hasCode } from '../disk.js';
import { decodeEntry, decodeHardState } from '../raft-codec.js';
import { isUnreadable, readPastErrors } from '../read-past-errors.js';
import { RESTORED_TERM } from './log-reach.js';
import { RECORD_CRC, RECORD_ENTRY, RECORD_SNAPSHOT, RECORD_STATE } from './record-encoder.js';
import { FRAME_BYTES, readHead } from './record-reader.js';
import { listSegments, type Segment } from './segments.js';
import { readSyncMark, syncMarkPath } from './sync-mark.js';
import { decodeWalSnapshot } from './wal-snapshot.js';

/** A segment is read at once. It has 64 MB and its last write. */
const CHUNK_BYTES = 1 << 30;
/** Field 4, which only an entry has. */
const ENTRY_DATA_TAG = 0x22;

/** Entries of one term that follow each other. */
interface Run {
  readonly first: number;
  last: number;
  readonly term: number;
}

/**
 * The entries that can still be read in a WAL, also behind damage. Later records replace earlier ones, so
 * the files are read twice: for the term of each entry, and then for the entries. It changes nothing.
 */
export class LogRemains {
  readonly #disk: Disk;
  readonly #segments: readonly Segment[];
  readonly #runs: Run[] = [];
  #end = { sequence: 0, offset: 0 };
  /** The running checksum of the last record that was read. */
  #crc = 0;
  #hasDamageAfterEntry = false;
  /** A snapshot of a leader, and what was committed before it. */
  #offered: { readonly index: number; readonly commit: number } | undefined;
  readonly damagedFiles = new Set<string>();
  commit = 0;
  /** Its entries follow a restored store, not an empty one. */
  isRestored = false;
  /** The WAL was once durable beyond its last readable record. */
  isCutShort = false;
  /** Damage after the last readable entry, or of the sync mark, may hide further entries. */
  isEndInDoubt = false;

  private constructor(disk: Disk, segments: readonly Segment[]) {
    this.#disk = disk;
    this.#segments = segments;
  }

  static async read(disk: Disk, directory: string): Promise<LogRemains> {
    const mark = await readSyncMark(disk, directory).catch(() => undefined);
    const log = new LogRemains(disk, await listSegments(disk, directory));
    for await (const records of log.#files())
      for (const [type, fields] of records) log.#take(type, fields);
    log.isCutShort = mark?.isAfter(log.#end.sequence, log.#end.offset) ?? false;
    const markPath = syncMarkPath(directory);
    // A kill can leave an empty mark.
    const isMarkDamaged = mark === undefined && (await mayHaveContent(disk, markPath));
    if (isMarkDamaged) log.damagedFiles.add(markPath);
    log.isEndInDoubt = log.#hasDamageAfterEntry || isMarkDamaged;
    return log;
  }

  /** 0 if it has no entry. */
  get lastIndex(): number {
    return this.#runs.at(-1)?.last ?? 0;
  }

  /** Undefined if it lacks the entry. */
  termOf(index: number): number | undefined {
    const run = this.#runs.findLast(({ first }) => first <= index);
    return run !== undefined && index <= run.last ? run.term : undefined;
  }

  /** Ascending; there may be gaps. */
  async *entriesAfter(index: number): AsyncGenerator<Entry> {
    let last = index;
    if (last >= this.lastIndex) return;
    for await (const records of this.#files()) {
      for (const [type, fields] of records) {
        if (type !== RECORD_ENTRY) continue;
        const entry = decodeEntry(fields);
        if (entry.index <= last || entry.term !== this.termOf(entry.index)) continue;
        last = entry.index;
        yield entry;
      }
    }
  }

  #take(type: number, fields: ProtoReader): void {
    if (type === RECORD_STATE) {
      this.commit = decodeHardState(fields).commit;
      // The snapshot has replaced entries that were never committed.
      if (this.#offered && this.commit >= this.#offered.index) this.#cutAfter(this.#offered.commit);
    } else if (type === RECORD_SNAPSHOT) {
      const { index, term } = decodeWalSnapshot(fields);
      this.isRestored ||= term === RESTORED_TERM;
      if (index > this.commit && this.termOf(index) !== term)
        this.#offered = { index, commit: this.commit };
    } else if (type === RECORD_ENTRY) {
      const { index, term } = decodeEntry(fields);
      this.#hasDamageAfterEntry = false;
      this.#cutAfter(
        this.#offered && index > this.#offered.index ? this.#offered.commit : index - 1,
      );
      const run = this.#runs.at(-1);
      if (run?.term === term && run.last === index - 1) run.last = index;
      else this.#runs.push({ first: index, last: index, term });
    }
  }

  #cutAfter(index: number): void {
    this.#offered = undefined;
    while ((this.#runs.at(-1)?.first ?? -1) > index) this.#runs.pop();
    const run = this.#runs.at(-1);
    if (run !== undefined) run.last = Math.min(run.last, index);
  }

  async *#files(): AsyncGenerator<Iterable<[number, ProtoReader]>> {
    this.#crc = 0;
    for (const segment of this.#segments) {
      try {
        let unreadableEnd = 0;
        const chunks = readPastErrors(this.#disk, segment.path, CHUNK_BYTES, (offset) => {
          unreadableEnd = offset;
        });
        for await (const bytes of chunks) yield this.#recordsOf(segment, bytes);
        const readEnd = this.#end.sequence === segment.sequence ? this.#end.offset : 0;
        if (unreadableEnd > readEnd) this.#noteDamage(segment.path);
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        this.#noteDamage(segment.path);
      }
    }
  }

  /** Each record stores the running checksum, so the one before it is enough to verify it. */
  *#recordsOf({ path, sequence }: Segment, bytes: Buffer): Generator<[number, ProtoReader]> {
    let start = FRAME_BYTES;
    for (; start < bytes.length; start += FRAME_BYTES) {
      const sizeBytes = bytes.readUInt32LE(start - FRAME_BYTES);
      if (sizeBytes === 0) continue;
      const end = start + sizeBytes;
      const head = end <= bytes.length ? readHead(bytes, start, end) : undefined;
      if (head?.dataEnd !== end) {
        this.#noteDamage(path);
        continue;
      }
      const { type, dataStart } = head;
      const isSound = type === RECORD_CRC || crc32c(bytes, this.#crc, dataStart, end) === head.crc;
      // A segment begins with the checksum at which the one before it ended.
      if (type === RECORD_CRC && head.crc !== this.#crc && path !== this.#segments[0]?.path)
        this.#hasDamageAfterEntry = true;
      this.#crc = head.crc;
      start = Math.ceil(end / FRAME_BYTES) * FRAME_BYTES;
      if (isSound && hasShapeOf(type, bytes.subarray(dataStart, end))) {
        this.#end = { sequence, offset: start };
        yield [type, new ProtoReader(bytes, dataStart, end)];
      } else this.#noteDamage(path);
    }
    if (bytes.subarray(start - FRAME_BYTES).some((byte) => byte !== 0)) this.#noteDamage(path);
  }

  #noteDamage(path: string): void {
    this.damagedFiles.add(path);
    this.#hasDamageAfterEntry = true;
  }
}

function mayHaveContent(disk: Disk, path: string): Promise<boolean> {
  return disk.fileSizeBytes(path).then(
    (sizeBytes) => sizeBytes > 0,
    (error: unknown) => !hasCode(error, 'ENOENT'),
  );
}

/** No checksum covers the type of a record. */
function hasShapeOf(type: number, data: Buffer): boolean {
  const fields = new ProtoReader(data);
  try {
    if (type === RECORD_STATE) decodeHardState(fields);
    if (type === RECORD_SNAPSHOT) decodeWalSnapshot(fields);
    if (type === RECORD_ENTRY) decodeEntry(fields);
    return type === RECORD_ENTRY || !hasEntryData(new ProtoReader(data));
  } catch (error) {
    if (error instanceof WireError) return false;
    throw error;
  }
}

function hasEntryData(fields: ProtoReader): boolean {
  while (!fields.isAtEnd) {
    const tag = fields.tag();
    if (tag === ENTRY_DATA_TAG) return true;
    fields.skip(tag);
  }
  return false;
}
