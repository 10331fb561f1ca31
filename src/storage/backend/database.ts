/**
 * The interface between the backend and the database below it: LevelDB in the server, memory in a simulation.
 */
import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import type { Disk } from '../disk.js';
import type { FrozenFiles } from './frozen-state.js';
import type { KeyValueStore, StoreRange } from './key-value-store.js';
import type { CheckProgress, RecordVisitor } from './leveldb/index.js';
import type { SnapshotPosition } from './scan.js';

/** An open database: its records, and operations on its files. */
export interface Database extends KeyValueStore {
  /** Copies of the values of some dozen keys, read outside the main thread. */
  getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]>;
  /** Makes everything written so far durable, so that it survives a crash of the machine. */
  sync(): Promise<void>;
  /** Size on disk. */
  sizeBytes(): Promise<number>;
  /** Size of a range in the table files. */
  tableBytes(range: StoreRange): Promise<number>;
  /**
   * Verifies all table files or those of a range, one in each step.
   * @throws BackendCorruptError
   */
  checkTables(range?: StoreRange): AsyncIterable<CheckProgress>;
  /** Frees the space of deleted records; reads and writes continue. */
  rewrite(): Promise<void>;
  /** Does the same for a range of some ten megabytes. */
  rewriteRange(range: StoreRange): Promise<void>;
  /**
   * Writes everything to table files, so that `visitFolder` can read it; returns their folder. The last write must have
   * set `MARK_KEY` to `mark`. Undefined for a database without files.
   */
  writeTables(mark: Buffer): Promise<string | undefined>;
  /**
   * Visits the records of a range in ascending order. Allowed only while nothing has been written since the
   * store was opened.
   */
  visitAll(range: StoreRange, visit: RecordVisitor): Promise<void>;
  /** Whether {@link rewrite} has enough disk space even if all old tables must be kept for a while. */
  hasRoomToRewrite(): Promise<boolean>;
  /**
   * Whether {@link freeze} is possible now. Does the part of its work during which writes can go on.
   */
  prepareFreeze(): Promise<boolean>;
  /**
   * The current state in a form that is fast to read completely, and is not changed by later writes. The last write must
   * have set `MARK_KEY` to `mark`, and nothing may be written until the promise is settled. Undefined if the file system
   * does not support this.
   */
  freeze(position: SnapshotPosition, mark: Buffer): Promise<FrozenFiles | undefined>;
}

export interface DatabaseOptions {
  readonly path: string;
  readonly cacheSizeBytes: number;
}

export interface DatabaseDependencies {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly logger: Logger;
}

/**
 * Opens or creates a database, and repairs its files after a crash if necessary. Throws BackendLockedError,
 * BackendCorruptError or BackendError.
 */
export type OpenDatabase = (
  options: DatabaseOptions,
  dependencies: DatabaseDependencies,
) => Promise<Database>;

/**
 * A disk with its own databases. LevelDB always writes to the real disk, so a simulated disk must provide a
 * replacement for it.
 */
export interface DatabaseDisk extends Disk {
  readonly openDatabase: OpenDatabase;
}

export function hasDatabases(disk: Disk): disk is DatabaseDisk {
  return 'openDatabase' in disk;
}
