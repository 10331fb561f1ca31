/**
 * Makes sure that LevelDB takes over its own logs. If it cannot open or read one of them at its start, for example because
 * the process has too many open files, it continues without it and deletes it. The position in a later log would then hide
 * that entries are missing. So each log gets a second path until LevelDB has certainly read it:
 *
 * 1. Before the start, `link` adds the logs to the directory `held-logs`.
 * 2. After it, LevelDB's file `LOG` shows what it has read. If that is everything, the directory is removed.
 * 3. Otherwise everything in it is written again, in order. The database contains a mixture meanwhile.
 *
 * Nothing else may be written before the directory is gone. So if a start finds it, the last one was interrupted, and it writes
 * the logs again.
 */
import { join } from 'node:path';
import { asError, isNoSpace } from '../../../base/errors.js';
import { ProtoReader, WireError } from '../../../proto/wire.js';
import type { Disk } from '../../disk.js';
import { hasCode, readWholeFile } from '../../disk.js';
import type { StoreBatch } from '../key-value-store.js';
import { logRecords } from './log-records.js';
import { type LogFile, listLogs, syncLogs } from './logs.js';
import type { TableSource } from './manifest.js';

export const LINKED = 'held-logs';
/** The directory while it is filled, and while it is removed. */
const INCOMPLETE = 'held-logs.part';
/** LevelDB starts a new `LOG` each time it is opened. */
const MAX_REPORT_BYTES = 1 << 20;
/** The largest log that fits into a buffer. LevelDB itself needs several times as much memory to read it. */
const MAX_LOG_BYTES = 2 ** 32;
/** The sequence number and record count at the start of each batch. */
const BATCH_HEADER_BYTES = 12;
const DELETION = 0;
const PUT = 1;

/** The logs of one database. Use it once for each start of LevelDB, after the logs are repaired. */
export class LinkedLogs {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #tables: TableSource;
  #logs: readonly LogFile[] = [];
  /** A start was interrupted before it had written everything again. */
  #isInterrupted = false;

  constructor(tables: TableSource) {
    this.#disk = tables.disk;
    this.#path = tables.path;
    this.#tables = tables;
  }

  /** Keeps what LevelDB will read. Call it right before LevelDB is opened. */
  async link(): Promise<void> {
    const disk = this.#disk;
    const manifest = await this.#tables.read();
    if (manifest === undefined) return;
    this.#isInterrupted = await disk.exists(this.#pathOf(LINKED));
    // Since then, LevelDB has received nothing but the same data again.
    if (this.#isInterrupted) return;
    const logs = await listLogs(disk, this.#path);
    this.#logs = logs.filter(({ number }) => number >= manifest.logNumber);
    const directory = this.#pathOf(INCOMPLETE);
    await disk.removeTree(directory);
    if (this.#logs.length === 0) return;
    await disk.makeDirectory(directory);
    try {
      for (const { name } of this.#logs) {
        await disk.link(join(this.#path, name), join(directory, name));
      }
    } catch (error) {
      if (hasCode(error, 'EIO') || isNoSpace(asError(error))) throw error;
      // Systems report in many ways that they have no links, or do not allow them.
      this.#logs = [];
      await disk.removeTree(directory);
      return;
    }
    // After a power loss, a damaged log would stop the repair.
    await syncLogs(disk, directory);
    await disk.rename(directory, this.#pathOf(LINKED));
  }

  /**
   * Writes the logs again if LevelDB has not read all of them. Call it right after LevelDB was opened, before anything else
   * is written. Resolves to whether that was necessary.
   */
  async complete(store: { batch(): StoreBatch }): Promise<boolean> {
    const disk = this.#disk;
    if (!this.#isInterrupted && this.#logs.length === 0) return false;
    const wereRead = !this.#isInterrupted && (await this.#wereRead());
    const linked = this.#pathOf(LINKED);
    if (!wereRead) {
      for (const { name } of await listLogs(disk, linked)) {
        await writeAgain(await readWholeFile(disk, join(linked, name), MAX_LOG_BYTES), store);
      }
      await syncLogs(disk, this.#path);
    }
    // Its name must be gone at once and for good: written again later, the logs would replace newer data.
    const directory = this.#pathOf(INCOMPLETE);
    await disk.removeTree(directory);
    await disk.rename(linked, directory);
    await disk.syncDirectory(this.#path);
    await disk.removeTree(directory);
    return !wereRead;
  }

  /** LevelDB could not be opened, so it has not deleted a log. Another process may go on with them. */
  async release(): Promise<void> {
    if (this.#isInterrupted || this.#logs.length === 0) return;
    await this.#disk.removeTree(this.#pathOf(INCOMPLETE));
    await this.#disk.rename(this.#pathOf(LINKED), this.#pathOf(INCOMPLETE));
    await this.#disk.removeTree(this.#pathOf(INCOMPLETE));
  }

  async #wereRead(): Promise<boolean> {
    try {
      const bytes = await readWholeFile(this.#disk, this.#pathOf('LOG'), MAX_REPORT_BYTES);
      // On Windows, its lines end with CR LF.
      const report = Buffer.from(bytes).toString('latin1').replaceAll('\r', '');
      const isComplete = !/ignoring error/i.test(report);
      return isComplete && this.#logs.every((log) => report.includes(`log #${log.number}\n`));
    } catch {
      // LevelDB continues without this file, too.
      return false;
    }
  }

  #pathOf(name: string): string {
    return join(this.#path, name);
  }
}

/** Writes all batches of a log. */
async function writeAgain(log: Uint8Array, store: { batch(): StoreBatch }): Promise<void> {
  for (const { data } of logRecords(log)) {
    if (data === undefined) throw new WireError('a damaged log of LevelDB');
    const batch = store.batch();
    copyRecords(data, batch);
    await batch.write();
  }
}

/** Copies the records of a logged batch (db/write_batch.cc in LevelDB's repository). Throws WireError. */
function copyRecords(logged: Uint8Array, batch: StoreBatch): void {
  const reader = new ProtoReader(logged, BATCH_HEADER_BYTES);
  while (!reader.isAtEnd) {
    const type = reader.exactNumber();
    const key = viewOf(reader.bytes());
    if (type === PUT) batch.put(key, viewOf(reader.bytes()));
    else if (type === DELETION) batch.del(key);
    else throw new WireError(`unknown type ${type} of a record`);
  }
}

const viewOf = ({ buffer, byteOffset, length }: Uint8Array): Buffer =>
  Buffer.from(buffer, byteOffset, length);
