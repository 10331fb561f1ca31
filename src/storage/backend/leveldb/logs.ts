/**
 * Checks and repairs LevelDB's own log files, which contain the data that is not in tables yet.
 *
 * The store writes without fsync. After a crash, it expects to find all batches up to some point. This holds
 * when the process was killed. After a power failure, however, a log may have lost earlier pages but kept
 * later ones, or the end of a log may be missing while the next log exists. LevelDB skips the damaged part
 * and uses the rest, so a batch in the middle would be missing unnoticed. Each batch has a sequence number
 * that continues where the previous batch ended. So the logs are read here before LevelDB opens them, and
 * truncated at the first gap. The result is a prefix of the written data, in complete batches, and the
 * consistent index in it shows how far it reaches.
 */

import { join } from 'node:path';
import { knob } from '../../../base/knob.js';
import type { Logger } from '../../../base/logger.js';
import type { Disk } from '../../disk.js';
import { hasCode, promised, readFully } from '../../disk.js';
import { BLOCK_BYTES, type Fragment, logFragments } from './log-records.js';
import type { ManifestReader } from './manifest.js';

const BATCH_HEADER_BYTES = 12;
/** Bytes per read of a log. */
const CHUNK_BYTES = knob('logs.CHUNK_BYTES', 32 * BLOCK_BYTES, [BLOCK_BYTES]);

export interface LogFile {
  readonly name: string;
  readonly number: number;
}

/** LevelDB's log files, ordered by number; empty if the directory does not exist. */
export async function listLogs(disk: Disk, path: string): Promise<LogFile[]> {
  if (!(await disk.exists(path))) return [];
  const logs: LogFile[] = [];
  for (const name of await disk.readDirectory(path)) {
    const match = /^(\d+)\.log$/.exec(name);
    if (match !== null) logs.push({ name, number: Number(match[1]) });
  }
  return logs.sort((a, b) => a.number - b.number);
}

/** The total size of the log files; one that disappears meanwhile is left out. */
export async function logSizeBytes(disk: Disk, path: string): Promise<number> {
  let sizeBytes = 0;
  for (const { name } of await listLogs(disk, path)) {
    try {
      sizeBytes += await disk.fileSizeBytes(join(path, name));
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
    }
  }
  return sizeBytes;
}

/**
 * Makes all data in the logs durable, and on macOS that in the tables too. There, LevelDB's own fsync leaves data in the
 * drive's cache, and Node's flushes the whole drive (F_FULLFSYNC). So the directory is synced last, and always.
 */
export async function syncLogs(disk: Disk, path: string): Promise<void> {
  for (const { name } of await listLogs(disk, path)) {
    try {
      await using file = await disk.open(join(path, name), 'write');
      await promised((done) => file.sync(done));
    } catch (error) {
      // If a log is missing, its data is in a table, which LevelDB syncs before it deletes the log.
      if (!hasCode(error, 'ENOENT')) throw error;
    }
  }
  await disk.syncDirectory(path);
}

/**
 * Truncates the logs of a closed database after the last batch before a gap. Logs without any usable data are
 * renamed to `<name>.broken`, and stay until the next damage. Does nothing if there is no damage.
 */
export async function repairLogs(reader: ManifestReader, logger: Logger): Promise<void> {
  const { disk, path } = reader;
  const manifest = await reader.read();
  if (manifest === undefined) return;
  const { logNumber } = manifest;
  const logs = (await listLogs(disk, path)).filter((log) => log.number >= logNumber);
  let nextSequence: number | undefined;
  for (const [position, log] of logs.entries()) {
    const file = join(path, log.name);
    const sizeBytes = await disk.fileSizeBytes(file);
    // Only the log named in the manifest is known to continue where the tables end. If it is empty or
    // missing, later logs may come after a gap. (If the process is killed right after LevelDB has replaced an
    // empty memtable, the files look the same although there is no gap. Then the write-ahead log restores
    // what is removed here.)
    const isAnchored = nextSequence !== undefined || log.number === logNumber;
    const chain = isAnchored
      ? await followChain(disk, file, nextSequence)
      : { end: 0, nextSequence };
    nextSequence = chain.nextSequence;
    if (chain.end === sizeBytes) continue;
    const fields = { path: file, offset: chain.end, sizeBytes };
    logger.warn('backend: truncating damaged logs of LevelDB', fields);
    for (const name of await disk.readDirectory(path)) {
      if (name.endsWith('.log.broken')) await disk.remove(join(path, name));
    }
    if (chain.end > 0) await cutFile(disk, file, chain.end);
    for (const later of logs.slice(chain.end > 0 ? position + 1 : position)) {
      const laterFile = join(path, later.name);
      await disk.rename(laterFile, `${laterFile}.broken`);
    }
    await disk.syncDirectory(path);
    return;
  }
}

/** Truncates a file durably. */
export async function cutFile(disk: Disk, path: string, sizeBytes: number): Promise<void> {
  await using file = await disk.open(path, 'write');
  await file.truncate(sizeBytes);
  await promised((done) => file.sync(done));
}

/**
 * Reads the batches of a log as long as they are complete and their sequence numbers continue from
 * `nextSequence` (undefined: any number). `end` is the offset after the last valid batch, or the file's size
 * if all are valid.
 *
 * One Raft entry is one batch, even if it deletes all keys. So a log, and a single batch, may have several
 * GiB. This keeps only `chunkBytes` in memory, which must be a multiple of {@link BLOCK_BYTES}.
 */
export async function followChain(
  disk: Disk,
  path: string,
  nextSequence: number | undefined,
  chunkBytes = CHUNK_BYTES.value,
): Promise<{ readonly end: number; readonly nextSequence: number | undefined }> {
  const header = new BatchHeader();
  let expected = nextSequence;
  let isInBatch = false;
  let end = 0;
  let position = 0;
  for await (const chunk of readChunks(disk, path, chunkBytes)) {
    for (const fragment of logFragments(chunk)) {
      if (fragment === undefined || fragment.startsRecord === isInBatch) {
        return { end, nextSequence: expected };
      }
      header.take(fragment);
      isInBatch = !fragment.endsRecord;
      if (isInBatch) continue;
      if (!header.continues(expected)) return { end, nextSequence: expected };
      expected = header.nextSequence;
      end = position + fragment.end;
    }
    position += chunk.length;
  }
  return { end: isInBatch ? end : position, nextSequence: expected };
}

/** The sequence number and record count at the start of a batch. They may be spread over two fragments. */
class BatchHeader {
  readonly #bytes = Buffer.alloc(BATCH_HEADER_BYTES);
  #filledBytes = 0;

  take({ startsRecord, data }: Fragment): void {
    if (startsRecord) this.#filledBytes = 0;
    const missingBytes = BATCH_HEADER_BYTES - this.#filledBytes;
    if (missingBytes === 0) return;
    this.#bytes.set(data.subarray(0, missingBytes), this.#filledBytes);
    this.#filledBytes += Math.min(missingBytes, data.length);
  }

  /** Whether the header is complete and the batch has this sequence number (undefined: any number). */
  continues(sequence: number | undefined): boolean {
    if (this.#filledBytes < BATCH_HEADER_BYTES) return false;
    return sequence === undefined || sequence === this.#sequence;
  }

  get nextSequence(): number {
    return this.#sequence + this.#bytes.readUInt32LE(8);
  }

  get #sequence(): number {
    return this.#bytes.readUInt32LE(0) + this.#bytes.readUInt32LE(4) * 0x1_0000_0000;
  }
}

/** Yields a file in chunks of this size; the last one may be shorter. A chunk is valid until the next one. */
async function* readChunks(
  disk: Disk,
  path: string,
  chunkBytes: number,
): AsyncGenerator<Uint8Array> {
  await using file = await disk.open(path, 'read');
  const sizeBytes = await file.sizeBytes();
  const buffer = new Uint8Array(Math.min(chunkBytes, sizeBytes));
  for (let position = 0; position < sizeBytes; position += buffer.length) {
    yield buffer.subarray(0, await readFully(file, buffer, position));
  }
}
