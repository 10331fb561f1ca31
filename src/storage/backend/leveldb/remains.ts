import { join } from 'node:path';
import { ProtoReader, WireError } from '../../../proto/wire.js';
import type { Disk } from '../../disk.js';
import { isUnreadable, readPastErrors } from '../../read-past-errors.js';
import { isDeletion, sequenceOf, userKeyLength } from './internal-key.js';
import { BLOCK_BYTES, type Fragment, logFragments, maskedChecksum } from './log-records.js';
import { listLogs } from './logs.js';
import { ManifestReader } from './manifest.js';
import { BlockEntries } from './table-block.js';
import { tableName } from './table-cursor.js';
import { OpenTable } from './table-file.js';

const ALL_KEYS = { from: Buffer.alloc(0), below: Buffer.from([0xff]) };
/** A batch begins with its sequence number and count (db/write_batch.cc in LevelDB's repository). */
const BATCH_HEADER_BYTES = 12;
const CHUNK_BYTES = 32 * BLOCK_BYTES;

/** A put or deletion as a file has it. A key can have several, in any order. */
export interface FoundWrite {
  readonly key: Buffer;
  readonly sequence: number;
  /** Undefined for a deletion. */
  readonly value: Buffer | undefined;
  /** The checksum of its block holds. */
  readonly isSound: boolean;
}

/** Reads what is left in the files of a database, past any damage, and without LevelDB. It changes nothing. */
export class DatabaseRemains {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #isStrict: boolean;
  #nextSequence: number | undefined;
  /** Files that were not read completely. */
  readonly damagedFiles = new Set<string>();
  /** Batches were yielded although earlier ones are missing. */
  hasGap = false;

  /** With `isStrict`, only what LevelDB would use: the files of the manifest, and logs up to their first gap. */
  constructor(disk: Disk, path: string, isStrict: boolean) {
    this.#disk = disk;
    this.#path = path;
    this.#isStrict = isStrict;
  }

  async *writes(): AsyncGenerator<readonly FoundWrite[]> {
    const [disk, path] = [this.#disk, this.#path];
    const manifest = await new ManifestReader(disk, path).read().catch(() => undefined);
    // A copy that gets its records in ascending order has no overlapping tables.
    const tables = manifest?.levels.flat().sort((a, b) => Buffer.compare(a.firstKey, b.firstKey));
    const listed = tables?.map(tableName) ?? [];
    const others = this.#isStrict ? [] : await disk.readDirectory(path);
    for (const name of new Set([...listed, ...others.filter((each) => each.endsWith('.ldb'))])) {
      yield* this.#guarded(name, this.#ofTable(name));
    }
    this.#nextSequence = undefined;
    const logs = (await listLogs(disk, path)).filter(
      ({ number }) => number >= (manifest?.logNumber ?? 0),
    );
    // Without this log, nothing shows that later ones continue the tables.
    if (manifest?.logNumber && logs[0]?.number !== manifest.logNumber) {
      this.damagedFiles.add(`${String(manifest.logNumber).padStart(6, '0')}.log`);
      this.hasGap ||= logs.length > 0 && !this.#isStrict;
    }
    for (const { name } of logs) {
      if (this.#isStrict && this.damagedFiles.size > 0) return;
      yield* this.#guarded(name, this.#ofLog(name));
    }
  }

  async *#guarded<T>(name: string, content: AsyncIterable<T>): AsyncGenerator<T> {
    try {
      yield* content;
    } catch (error) {
      this.#note(name, error);
    }
  }

  /** Records the file as damaged. Rethrows an error that has another cause, such as a missing permission. */
  #note(name: string, error: unknown): void {
    if (!(error instanceof WireError) && !isUnreadable(error)) throw error;
    this.damagedFiles.add(name);
  }

  async *#ofTable(name: string): AsyncGenerator<FoundWrite[]> {
    const table = await OpenTable.open(this.#disk, join(this.#path, name), ALL_KEYS);
    try {
      for (const piece of table.pieces) {
        const bytes = Buffer.alloc(piece.sizeBytes);
        await table.read(piece, bytes).catch((error: unknown) => this.#note(name, error));
        for (let at = 0; at < piece.blocks.length; at += 2) {
          yield this.#ofBlock(name, bytes, piece.blocks[at] ?? 0, piece.blocks[at + 1] ?? 0);
        }
      }
    } finally {
      await table.close();
    }
  }

  #ofBlock(name: string, bytes: Buffer, start: number, end: number): FoundWrite[] {
    const isSound = maskedChecksum(bytes, start, end + 1) === bytes.readUInt32LE(end + 1);
    if (!isSound) this.damagedFiles.add(name);
    const found: FoundWrite[] = [];
    const entries = new BlockEntries();
    try {
      for (entries.enter(bytes, start, end); entries.step();) {
        const { key, keyLength, valueStart, valueEnd } = entries;
        if (userKeyLength(keyLength) === 0) continue;
        found.push({
          key: Buffer.from(key.subarray(0, userKeyLength(keyLength))),
          sequence: sequenceOf(key, keyLength),
          value: isDeletion(key, keyLength) ? undefined : bytes.subarray(valueStart, valueEnd),
          isSound,
        });
      }
    } catch (error) {
      this.#note(name, error);
    }
    return found;
  }

  async *#ofLog(name: string): AsyncGenerator<FoundWrite[]> {
    for await (const writes of writesOfLog(this.#disk, join(this.#path, name))) {
      if (writes === undefined) {
        this.damagedFiles.add(name);
        if (this.#isStrict) return;
        continue;
      }
      const sequence = writes[0]?.sequence;
      if (sequence === undefined) continue;
      if (sequence !== (this.#nextSequence ?? sequence)) {
        this.damagedFiles.add(name);
        if (this.#isStrict) return;
        this.hasGap = true;
      }
      this.#nextSequence = sequence + writes.length;
      yield writes;
    }
  }
}

/** The complete batches of a log. Undefined stands for damage between them. */
export async function* writesOfLog(
  disk: Disk,
  path: string,
): AsyncGenerator<FoundWrite[] | undefined> {
  let parts: Uint8Array[] | undefined;
  let isInDamage = false;
  for await (const chunk of readPastErrors(disk, path, CHUNK_BYTES)) {
    for (const fragment of fragmentsOf(chunk)) {
      if (fragment === undefined && !isInDamage) yield undefined;
      isInDamage = fragment === undefined;
      if (fragment === undefined) {
        parts = undefined;
        continue;
      }
      if (fragment.startsRecord) parts = [];
      parts?.push(fragment.data);
      if (!fragment.endsRecord || parts === undefined) continue;
      const batch = Buffer.concat(parts);
      parts = undefined;
      yield writesOf(batch);
    }
  }
}

/** Undefined stands for each byte at which no fragment begins. */
function* fragmentsOf(chunk: Buffer): Generator<Fragment | undefined> {
  for (let offset = 0; offset < chunk.length; offset++) {
    for (const fragment of logFragments(chunk, offset)) {
      offset = fragment?.end ?? offset;
      yield fragment;
    }
  }
}

function writesOf(batch: Buffer): FoundWrite[] {
  const writes: FoundWrite[] = [];
  if (batch.length < BATCH_HEADER_BYTES) return writes;
  const reader = new ProtoReader(batch, BATCH_HEADER_BYTES);
  for (let sequence = Number(batch.readBigUInt64LE()); !reader.isAtEnd; sequence++) {
    const isPut = reader.exactNumber() !== 0;
    const key = Buffer.from(reader.bytes());
    writes.push({
      key,
      sequence,
      value: isPut ? Buffer.from(reader.bytes()) : undefined,
      isSound: true,
    });
  }
  return writes;
}
