/** Reads and writes the manifest, which lists a database's files (doc/impl.md in LevelDB's repository). */

import { join } from 'node:path';
import { knob } from '../../../base/knob.js';
import { encodeVarint64 } from '../../../base/varint.js';
import { ProtoReader, WireError } from '../../../proto/wire.js';
import type { Disk } from '../../disk.js';
import { hasCode, readFully, readWholeFile } from '../../disk.js';
import { BackendCorruptError } from '../errors.js';
import { BLOCK_BYTES, logFileOf, logRecords } from './log-records.js';

const DEFAULT_CHUNK_BYTES = knob('manifest.DEFAULT_CHUNK_BYTES', 256 << 10, [100]);
/** Size limit of an edit. LevelDB's longest edit lists all tables, with some dozens of bytes each. */
const MAX_EDIT_BYTES = 16 << 20;

/** LevelDB has seven levels. */
const MAX_LEVEL = 6;

/** The comparator that sorts keys by their bytes. */
const COMPARATOR = 'leveldb.BytewiseComparator';

const EDIT_COMPARATOR = 1;
const EDIT_LOG_NUMBER = 2;
const EDIT_NEXT_FILE = 3;
const EDIT_LAST_SEQUENCE = 4;
const EDIT_COMPACT_POINTER = 5;
const EDIT_DELETED_FILE = 6;
const EDIT_NEW_FILE = 7;
const EDIT_PREVIOUS_LOG_NUMBER = 9;

/** A table file. Its first and last key are internal keys, see internal-key.ts. */
export interface TableFile {
  readonly number: number;
  readonly sizeBytes: number;
  readonly firstKey: Uint8Array;
  readonly lastKey: Uint8Array;
}

/** The current files of a database. */
export interface Manifest {
  /** The number of the oldest log that LevelDB would read. */
  readonly logNumber: number;
  /** No record in the tables has a higher sequence number. */
  readonly lastSequence: number;
  /** The tables of each level; those of level 0 overlap. */
  readonly levels: readonly (readonly TableFile[])[];
}

/** Tables that can be read. */
export interface TableSource {
  /** A walk does not verify the blocks with entries. */
  readonly skipsChecksums?: boolean;
  readonly disk: Disk;
  /** The directory of the tables. */
  readonly path: string;
  /** The current tables; undefined if there is no database. */
  read(): Promise<Manifest | undefined>;
}

export interface ManifestOptions {
  /** Bytes per read (default 256 KiB). A longer edit is read at once. */
  readonly chunkBytes?: number;
}

/**
 * Follows the manifest of a database. LevelDB appends an edit for each new or removed table, and starts a new
 * manifest only when it is opened. One that has been open for months can be larger than the
 * available memory. So it is read in chunks, and each call reads only what was added since the last one.
 */
export class ManifestReader implements TableSource {
  readonly disk: Disk;
  /** The directory of the database. */
  readonly path: string;
  readonly #chunkBytes: number;
  /** The name of the manifest and the offset up to which it has been read. */
  #name = '';
  #offset = 0;
  #version = new Version();
  #previous: Promise<unknown> = Promise.resolve();

  constructor(disk: Disk, path: string, options: ManifestOptions = {}) {
    this.disk = disk;
    this.path = path;
    this.#chunkBytes = options.chunkBytes ?? DEFAULT_CHUNK_BYTES.value;
  }

  /** The manifest that was read last, and the size of its edits up to the first damaged or incomplete one. */
  get position(): { readonly file: string; readonly validBytes: number } {
    return { file: join(this.path, this.#name), validBytes: this.#offset };
  }

  /**
   * The current files, without an edit that is still being written; undefined if there is no database. Throws
   * {@link BackendCorruptError} if the manifest, which LevelDB syncs, is damaged.
   */
  read(): Promise<Manifest | undefined> {
    const reading = this.#previous.then(() => this.#read());
    this.#previous = reading.catch(() => {});
    return reading;
  }

  async #read(): Promise<Manifest | undefined> {
    const name = await this.#currentName();
    if (name === undefined) return undefined;
    if (name !== this.#name) this.#begin(name);
    const manifestPath = join(this.path, name);
    try {
      await this.#readEdits(manifestPath);
    } catch (error) {
      this.#begin('');
      // This is not damage: the system may lack handles or memory, or a network disk may be unavailable.
      if (isSystemError(error) && !hasCode(error, 'ENOENT')) throw error;
      // LevelDB was opened meanwhile, and has replaced its manifest.
      if (isSystemError(error) && (await this.#currentName()) !== name) return await this.#read();
      throw new BackendCorruptError(`backend: cannot read ${manifestPath}`, { cause: error });
    }
    return this.#version.files();
  }

  async #currentName(): Promise<string | undefined> {
    const currentPath = join(this.path, 'CURRENT');
    if (!(await this.disk.exists(currentPath))) return undefined;
    const current = await readWholeFile(this.disk, currentPath, 4096);
    const name = Buffer.from(current).toString('latin1').trimEnd();
    if (/^MANIFEST-\d{1,20}$/.test(name)) return name;
    throw new BackendCorruptError(`backend: ${currentPath} names no manifest`);
  }

  #begin(name: string): void {
    this.#name = name;
    this.#offset = 0;
    this.#version = new Version();
  }

  async #readEdits(path: string): Promise<void> {
    await using file = await this.disk.open(path, 'read');
    const sizeBytes = await file.sizeBytes();
    let chunkBytes = this.#chunkBytes;
    while (this.#offset < sizeBytes) {
      const start = this.#offset - (this.#offset % BLOCK_BYTES);
      const buffer = new Uint8Array(Math.min(chunkBytes, sizeBytes - start));
      const chunk = buffer.subarray(0, await readFully(file, buffer, start));
      const isLast = start + chunk.length >= sizeBytes || chunkBytes >= MAX_EDIT_BYTES;
      if (this.#apply(chunk, start)) chunkBytes = this.#chunkBytes;
      else if (isLast) return;
      else chunkBytes *= 2;
    }
  }

  /**
   * Applies the complete edits in a chunk that starts at offset `start`; returns false if there were none.
   */
  #apply(chunk: Uint8Array, start: number): boolean {
    const before = this.#offset;
    for (const { data, end } of logRecords(chunk, this.#offset - start)) {
      // Before LevelDB is opened, `repairManifest` removes a damaged edit. Later, it is still being written.
      if (data === undefined) break;
      this.#version.apply(data);
      this.#offset = start + end;
    }
    return this.#offset > before;
  }
}

/** The content of a manifest that lists these files. LevelDB numbers its next file `nextNumber`. */
export function encodeManifest(
  { levels, logNumber, lastSequence }: Manifest,
  nextNumber: number,
): Buffer {
  const varints = (...numbers: number[]): Uint8Array[] =>
    numbers.map((each) => encodeVarint64(BigInt(each)));
  const text = (bytes: Uint8Array): Uint8Array[] => [...varints(bytes.length), bytes];
  const head = [
    ...varints(EDIT_COMPARATOR),
    ...text(Buffer.from(COMPARATOR)),
    ...varints(EDIT_LOG_NUMBER, logNumber, EDIT_NEXT_FILE, nextNumber),
    ...varints(EDIT_LAST_SEQUENCE, lastSequence),
  ];
  const tables = levels.flatMap((ofLevel, level) =>
    ofLevel.flatMap((table) => [
      ...varints(EDIT_NEW_FILE, level, table.number, table.sizeBytes),
      ...text(table.firstKey),
      ...text(table.lastKey),
    ]),
  );
  return logFileOf(Buffer.concat([...head, ...tables]));
}

/** The files according to the edits read so far. */
class Version {
  #logNumber = 0;
  #lastSequence = 0;
  readonly #levels: Map<number, TableFile>[] = [];

  files(): Manifest {
    return {
      logNumber: this.#logNumber,
      lastSequence: this.#lastSequence,
      levels: this.#levels.map((tables) => [...tables.values()]),
    };
  }

  /** Throws WireError if the bytes are not a valid edit. */
  apply(edit: Uint8Array): void {
    const reader = new ProtoReader(edit);
    while (!reader.isAtEnd) this.#applyField(reader.exactNumber(), reader);
  }

  #applyField(tag: number, reader: ProtoReader): void {
    switch (tag) {
      case EDIT_LOG_NUMBER:
        this.#logNumber = reader.exactNumber();
        return;
      case EDIT_NEW_FILE: {
        const level = reader.exactNumber();
        const [number, sizeBytes] = [reader.exactNumber(), reader.exactNumber()];
        // Copy the keys: they are kept as long as the table exists, and views would keep the whole chunk in
        // memory.
        const firstKey = Uint8Array.from(reader.bytes());
        const lastKey = Uint8Array.from(reader.bytes());
        this.#level(level).set(number, { number, sizeBytes, firstKey, lastKey });
        return;
      }
      case EDIT_DELETED_FILE:
        this.#level(reader.exactNumber()).delete(reader.exactNumber());
        return;
      case EDIT_COMPACT_POINTER:
        reader.exactNumber();
        reader.bytes();
        return;
      case EDIT_COMPARATOR: {
        const name = Buffer.from(reader.bytes()).toString('latin1');
        if (name !== COMPARATOR) throw new WireError(`keys in the order of ${name}`);
        return;
      }
      case EDIT_LAST_SEQUENCE:
        this.#lastSequence = reader.exactNumber();
        return;
      case EDIT_NEXT_FILE:
      case EDIT_PREVIOUS_LOG_NUMBER:
        reader.exactNumber();
        return;
      default:
        throw new WireError(`unknown tag ${tag} of a version edit`);
    }
  }

  #level(level: number): Map<number, TableFile> {
    if (level > MAX_LEVEL) throw new WireError(`level ${level} of a version edit`);
    while (this.#levels.length <= level) this.#levels.push(new Map());
    return this.#levels[level] as Map<number, TableFile>;
  }
}

const isSystemError = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && /^E[A-Z]+$/.test(String(error.code));
