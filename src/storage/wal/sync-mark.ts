/**
 * A WAL whose end was zeroed, truncated or deleted looks like one whose last write was interrupted. A small
 * file beside the segments distinguishes the two: it records how far the WAL has been durable.
 *
 * It is written only after the WAL was synced, so whichever version of it is on the disk is true.
 * A mark that is missing, damaged or old only proves less; etcd leaves it alone.
 */
import { join } from 'node:path';
import type { Clock } from '../../base/clock.js';
import { crc32c } from '../../base/crc32c.js';
import { errorText } from '../../base/errors.js';
import { invariant } from '../../base/invariant.js';
import { SYNC_MARK } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import { type Disk, hasCode, promised } from '../disk.js';
import { WalDirectoryError, WalTornError } from './errors.js';
import { type LogEnd, type RecordVisitor, readRecords } from './record-reader.js';
import type { Segment } from './segments.js';

/** Sequence number, offset, and their CRC-32C: within one sector, so no write tears it. */
const MARK_BYTES = 20;
const CRC_AT = 16;
/** How long the mark may lag behind entries, so that no append pays for it. */
const MARK_DELAY_MS = 100;
/** A deleted mark comes back only after this time. At once, it would make a running "rm -r" of its directory fail. */
const RETURN_DELAY_MS = 2000;

export const syncMarkPath = (directory: string): string => join(directory, SYNC_MARK);

/** The WAL has been durable up to this offset of this segment. */
export class SyncMark {
  readonly sequence: number;
  readonly offset: number;

  constructor(sequence: number, offset: number) {
    this.sequence = sequence;
    this.offset = offset;
  }

  /** Undefined if the bytes are damaged. */
  static decode(bytes: Buffer): SyncMark | undefined {
    if (bytes.length < MARK_BYTES) return undefined;
    if (bytes.readUInt32BE(CRC_AT) !== crc32c(bytes, 0, 0, CRC_AT)) return undefined;
    return new SyncMark(Number(bytes.readBigUInt64BE(0)), Number(bytes.readBigUInt64BE(8)));
  }

  encode(): Buffer {
    const bytes = Buffer.alloc(MARK_BYTES);
    bytes.writeBigUInt64BE(BigInt(this.sequence), 0);
    bytes.writeBigUInt64BE(BigInt(this.offset), 8);
    bytes.writeUInt32BE(crc32c(bytes, 0, 0, CRC_AT), CRC_AT);
    return bytes;
  }

  isAfter(sequence: number, offset: number): boolean {
    return this.sequence === sequence ? this.offset > offset : this.sequence > sequence;
  }
}

/** If the WAL is in use, read the mark before the segments are listed. */
export async function readSyncMark(disk: Disk, directory: string): Promise<SyncMark | undefined> {
  const path = syncMarkPath(directory);
  if (!(await disk.exists(path))) return undefined;
  await using file = await disk.open(path, 'read');
  const bytes = Buffer.alloc(MARK_BYTES);
  return SyncMark.decode(bytes.subarray(0, await file.read(bytes, 0, MARK_BYTES, 0)));
}

/** Like {@link readRecords}, but throws {@link WalDirectoryError} if they end before the mark. */
export async function readMarkedRecords(
  disk: Disk,
  segments: readonly Segment[],
  mark: SyncMark | undefined,
  visit: RecordVisitor,
): Promise<LogEnd> {
  const end = await readRecords(disk, segments, visit).catch((error: unknown) => {
    if (error instanceof WalTornError) return error;
    throw error;
  });
  const last = segments.at(-1);
  if (last !== undefined && mark?.isAfter(last.sequence, end.offset)) {
    throw new WalDirectoryError(
      `wal: the end of the WAL is missing: it ends in file '${last.path}' at position ` +
        `${end.offset}, but was synced up to position ${mark.offset} of segment ${mark.sequence}; ` +
        `only a cluster of one may go on without those writes, after ` +
        `'${syncMarkPath(join(last.path, '..'))}' is deleted`,
    );
  }
  if (end instanceof WalTornError) throw end;
  return end;
}

interface WriterDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Keeps the mark of an open WAL up to date. The WAL works without it, so nothing here rejects. */
export class SyncMarkWriter {
  readonly #directory: string;
  readonly #dependencies: WriterDependencies;
  #mark: SyncMark;
  /** The last queued write. At most four are queued: one for the timer, one for a segment and two for votes. */
  #writing: Promise<void> = Promise.resolve();
  /** Set until the timer's write is over. */
  #cancelTimer: (() => void) | undefined;
  #voteSyncCount = 0;
  #isStopped = false;
  #hasFailed = false;
  #hasWritten = false;
  #missingSinceMs: number | undefined;

  constructor(directory: string, mark: SyncMark, dependencies: WriterDependencies) {
    this.#directory = directory;
    this.#mark = mark;
    this.#dependencies = dependencies;
  }

  /** Records that the WAL is durable up to here. The file is written soon, but not synced. */
  advance(sequence: number, offset: number): void {
    if (sequence === this.#mark.sequence && offset === this.#mark.offset) return;
    invariant(
      (sequence - this.#mark.sequence || offset - this.#mark.offset) > 0,
      'the sync mark never goes back',
    );
    this.#mark = new SyncMark(sequence, offset);
    this.#writeSoon();
  }

  /** Makes the mark durable now. */
  sync(): Promise<void> {
    return this.#enqueue(true);
  }

  /**
   * Like {@link sync}, but waits at most {@link MARK_DELAY_MS}: on a slow disk, a vote that waited for this second sync
   * would lose the election. If the syncs of two votes are pending already, the later one also writes this vote's mark,
   * and this resolves at once.
   */
  syncForVote(): Promise<void> {
    if (this.#voteSyncCount >= 2) return Promise.resolve();
    this.#voteSyncCount++;
    return new Promise((resolve) => {
      const cancel = this.#dependencies.clock.setTimeout(resolve, MARK_DELAY_MS);
      void this.sync().then(() => {
        this.#voteSyncCount--;
        cancel();
        resolve();
      });
    });
  }

  /** Resolves when the file is no longer in use. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTimer?.();
    return this.#writing;
  }

  #writeSoon(): void {
    if (this.#cancelTimer !== undefined || this.#isStopped) return;
    this.#cancelTimer = this.#dependencies.clock.setTimeout(() => {
      const mark = this.#mark;
      void this.#enqueue(false).then(() => {
        this.#cancelTimer = undefined;
        if (this.#mark !== mark) this.#writeSoon();
      });
    }, MARK_DELAY_MS);
  }

  #enqueue(mustSync: boolean): Promise<void> {
    this.#writing = this.#writing.then(async () => {
      try {
        await this.#write(mustSync);
        this.#hasFailed = false;
      } catch (error) {
        const fields = { path: syncMarkPath(this.#directory), error: errorText(error) };
        if (!this.#hasFailed)
          this.#dependencies.logger.warn('cannot mark the end of the WAL', fields);
        this.#hasFailed = true;
      }
    });
    return this.#writing;
  }

  /** The file is opened each time, so that one that was deleted comes back. */
  async #write(mustSync: boolean): Promise<void> {
    const { disk, clock } = this.#dependencies;
    const path = syncMarkPath(this.#directory);
    const existing = await disk.open(path, 'write').catch((error: unknown) => {
      if (!hasCode(error, 'ENOENT')) throw error;
    });
    if (existing === undefined && this.#hasWritten && !mustSync) {
      this.#missingSinceMs ??= clock.nowMs();
      if (clock.nowMs() - this.#missingSinceMs < RETURN_DELAY_MS) return;
    }
    this.#hasWritten = true;
    this.#missingSinceMs = undefined;
    const file = existing ?? (await disk.open(path, 'create'));
    try {
      await promised((done) => file.write(this.#mark.encode(), MARK_BYTES, 0, done));
      if (mustSync) await promised((done) => file.sync(done));
    } finally {
      await file.close();
    }
    if (existing === undefined) await disk.syncDirectory(this.#directory);
  }
}
