import { dirname, join } from 'node:path';
import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { type Disk, type DiskFile, promised } from '../../storage/disk.js';
import { freeSpaceIn, spaceGuard } from '../../storage/free-bytes.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import { convertDatabase, type ExpectedPosition } from './convert.js';
import { SnapshotRefusedError } from './errors.js';
import { sniffFiles, stageFiles } from './file-snapshot.js';
import type { StagingDirectory } from './staging.js';

export interface IncomingSnapshotOptions {
  /** `<data-dir>/member/snap`. */
  readonly snapDirectory: string;
}

/**
 * If this many snapshots are waiting to be installed, further ones are refused, and the leader sends them
 * again.
 */
export const MAX_AWAITED = 2;

/** The steps of receiving a database. Each is reported when it is done. */
export type IncomingStep = 'body stored' | 'backend written' | 'backend staged';

export interface IncomingSnapshotDependencies {
  readonly staging: StagingDirectory;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Knows which snapshots Raft has accepted that are not installed yet. */
  readonly driver: Pick<RaftDriver, 'awaitsSnapshot'>;
  /** Is told when a snapshot does not fit, so that the member frees what it can. */
  readonly freeSpace?: { snapshotEnded(hasFitted: boolean): void };
  readonly space?: { readonly rewritingBytes: number };
  readonly step?: (name: IncomingStep) => void;
}

/**
 * Receives the databases of a leader's snapshots. Each one becomes a complete, durable backend in the
 * staging directory before Raft learns about the snapshot: a kvorum's files as they are, a bbolt file by conversion. That file is temporary and needs no
 * sync: after a crash during the conversion, the leader sends the snapshot again.
 */
export class IncomingSnapshots {
  readonly #options: IncomingSnapshotOptions;
  readonly #dependencies: IncomingSnapshotDependencies;
  readonly #stopping = new AbortController();
  /** The next database waits for both. */
  #saving = Promise.resolve();
  #removing = Promise.resolve();
  /** A removal that has not begun yet, and so also serves what is delivered meanwhile. */
  #nextRemoval: Promise<void> | undefined;
  /** The index of the newest staged backend of which Raft does not know yet; 0 if there is none. */
  #lastStaged = 0;
  /** The index of the last snapshot that this process has installed. */
  #lastInstalled = 0;

  constructor(options: IncomingSnapshotOptions, dependencies: IncomingSnapshotDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /**
   * Reads a database to its end, after those before it, and stages its state. If the promise rejects, nothing is left
   * behind. It rejects with SnapshotRefusedError if the database is not the expected one, with BoltCorruptError or
   * BackendError, or with the error of the sender or the disk.
   */
  save(expected: ExpectedPosition, database: AsyncIterable<Buffer>): Promise<void> {
    const saving = Promise.all([this.#saving, this.#removing]).then(() => {
      this.#stopping.signal.throwIfAborted();
      return this.#save(expected, database);
    });
    this.#saving = saving.catch(() => {});
    return saving;
  }

  /**
   * Raft has received the message of the snapshot at `index`. If it does not need the snapshot, nobody would install
   * the staged backend, which may be large. So it is removed. Never rejects.
   */
  delivered(index: number): Promise<void> {
    if (index === this.#lastStaged) this.#lastStaged = 0;
    return this.#removeSoon(index);
  }

  /**
   * The snapshot at `index` is installed. If another leader has sent the same one while its state
   * was loaded, that copy was mistaken for the one that Raft awaits, and is removed now. Never
   * rejects.
   */
  installed(index: number): Promise<void> {
    this.#lastInstalled = index;
    return this.#removeSoon(index);
  }

  #removeSoon(index: number): Promise<void> {
    this.#nextRemoval ??= Promise.all([this.#removing, this.#saving])
      .then(() => {
        this.#nextRemoval = undefined;
        return this.#removeUnneeded();
      })
      .catch((error: unknown) => {
        const fields = { 'snapshot-index': index, error: errorText(error) };
        this.#dependencies.logger.warn('failed to remove an unneeded snapshot', fields);
      });
    this.#removing = this.#nextRemoval;
    return this.#removing;
  }

  async #removeUnneeded(): Promise<void> {
    const { staging, driver } = this.#dependencies;
    if (this.#stopping.signal.aborted) return;
    const awaited = (await staging.indexes()).filter(
      (staged) => staged > this.#lastInstalled && driver.awaitsSnapshot(staged),
    );
    await staging.clean([...awaited, this.#lastStaged]);
  }

  /** Aborts the transfer in progress; resolves when its files are no longer used. */
  async stop(): Promise<void> {
    this.#stopping.abort(new SnapshotRefusedError('the member is stopping'));
    await this.#saving;
    await this.#removing;
  }

  async #save(expected: ExpectedPosition, database: AsyncIterable<Buffer>): Promise<void> {
    const { index } = expected;
    const { staging, disk, clock, logger, freeSpace, step = () => {} } = this.#dependencies;
    const { signal } = this.#stopping;
    const bodyPath = join(this.#options.snapDirectory, `tmp-${index.toString(16)}.snap.db`);
    await this.#makeSpace(index);
    try {
      const takeSpace = this.#spaceGuard();
      const startMs = clock.nowMs();
      const { areFiles, body } = await sniffFiles(this.#limited(database, takeSpace));
      const part = staging.partPath(index);
      const tools = { disk, clock, logger, signal, takeSpace };
      if (areFiles) await stageFiles(body, part, expected, tools);
      else await this.#storeBody(bodyPath, body);
      step('body stored');
      if (await staging.has(index)) {
        this.#lastStaged = index;
        return;
      }
      if (!areFiles) await convertDatabase(bodyPath, part, expected, tools);
      step('backend written');
      await staging.finish(index);
      this.#lastStaged = index;
      freeSpace?.snapshotEnded(true);
      step('backend staged');
      const fields = { 'snapshot-index': index, 'took-ms': Math.round(clock.nowMs() - startMs) };
      logger.info('staged the database of a snapshot', {
        ...fields,
        form: areFiles ? 'files' : 'bbolt',
      });
    } finally {
      await disk.removeTree(bodyPath);
      await disk.removeTree(staging.partPath(index));
    }
  }

  /** A snapshot that filled the disk, even for a moment, would stop the member at its next vote. */
  #spaceGuard(): (sizeBytes: number) => Promise<void> {
    const { disk, freeSpace, space } = this.#dependencies;
    const directory = dirname(this.#options.snapDirectory);
    return spaceGuard(
      async () => (await freeSpaceIn(disk, directory, 'deletion')) - (space?.rewritingBytes ?? 0),
      () => {
        freeSpace?.snapshotEnded(false);
        return new SnapshotRefusedError('no space left for the snapshot beside the store');
      },
    );
  }

  /** Removes staged backends that are no longer needed. */
  async #makeSpace(index: number): Promise<void> {
    const { staging, driver } = this.#dependencies;
    const others = (await staging.indexes()).filter((staged) => staged !== index);
    const awaited = others.filter((staged) => driver.awaitsSnapshot(staged));
    if (awaited.length >= MAX_AWAITED) {
      throw new SnapshotRefusedError(
        `snapshots at ${awaited.join(' and ')} must be installed first`,
      );
    }
    // Raft may be about to learn about the last one, so keep it.
    await staging.clean([...awaited, this.#lastStaged, index]);
  }

  /** Ends the stream when the member stops, or the disk has no space for it. */
  async *#limited(
    database: AsyncIterable<Buffer>,
    takeSpace: (sizeBytes: number) => Promise<void>,
  ): AsyncGenerator<Buffer> {
    for await (const chunk of database) {
      this.#stopping.signal.throwIfAborted();
      await takeSpace(chunk.length);
      yield chunk;
    }
  }

  async #storeBody(path: string, database: AsyncIterable<Buffer>): Promise<void> {
    const file = await this.#dependencies.disk.open(path, 'create');
    try {
      let sizeBytes = 0;
      for await (const chunk of database) {
        await writeAt(file, chunk, sizeBytes);
        sizeBytes += chunk.length;
      }
    } finally {
      await file.close();
    }
  }
}

function writeAt(file: DiskFile, bytes: Buffer, position: number): Promise<void> {
  return promised((done) => file.write(bytes, bytes.length, position, done));
}
