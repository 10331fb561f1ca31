/**
 * The interface between the backend and the database below it: LevelDB in the server, memory in a simulation.
 */
import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import type { Disk } from '../disk.js';
import type { Work } from '../space-budget.js';
import type { DeletedKeys } from './deleted-keys.js';
import type { FrozenFiles } from './frozen-state.js';
import type { KeyValueStore, StoreRange } from './key-value-store.js';
import type { CheckProgress, RecordVisitor } from './leveldb/index.js';
import type { SnapshotPosition } from './scan.js';

/** A merge ends a table at this size. */
export const MAX_TABLE_BYTES = 8 << 20;
/** Tables of the metadata overlap, so smaller ones keep its merges small. */
export const METADATA_TABLE_BYTES = 2 << 20;

/** A table file; both keys are inclusive. */
export interface Table {
  readonly firstKey: Buffer;
  readonly lastKey: Buffer;
  readonly sizeBytes: number;
}

/** A merge that is under way. */
export interface Merge {
  readonly ended: Promise<void>;
}

/**
 * An open database: its records, and operations on its files. A written batch survives a crash of the process.
 * Nothing may be written during {@link writeTables}, {@link beginMerge}, {@link freeze} and {@link reopen}.
 */
export interface Database extends KeyValueStore {
  /** Copies of the values of some dozen keys, read outside the main thread. */
  getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]>;
  /** Makes everything written so far durable, so that it survives a crash of the machine. */
  sync(): Promise<void>;
  /** Size on disk. */
  sizeBytes(): Promise<number>;
  /** How much this work may write to its disk. */
  freeSpaceFor(work: Work): Promise<number>;
  tables(): Promise<Table[]>;
  /** Size of a range in the table files. */
  tableBytes(range: StoreRange): Promise<number>;
  /**
   * Verifies all table files or those of a range, one in each step.
   * @throws BackendCorruptError
   */
  checkTables(range?: StoreRange): AsyncIterable<CheckProgress>;
  /** Writes everything to table files; returns their directory. Undefined for a database without files. */
  writeTables(): Promise<string | undefined>;
  /** Does the same, and then merges the tables that reach into a range, while reads and writes continue. */
  beginMerge(range: StoreRange): Promise<Merge>;
  /**
   * Visits the records of a range in ascending order. It sees only what is in tables: everything, when the
   * database has been opened and after {@link writeTables}.
   */
  visitAll(range: StoreRange, visit: RecordVisitor): Promise<void>;
  /** Whether {@link freeze} is possible now. */
  prepareFreeze(): Promise<boolean>;
  /**
   * The current state in a form that is fast to read completely, and is not changed by later writes. Its
   * visits skip the `deleted` keys. Undefined if the file system does not support this.
   */
  freeze(position: SnapshotPosition, deleted?: DeletedKeys): Promise<FrozenFiles | undefined>;
  /** Whether the files that grow while it is open have reached their limit, and at most views prevent {@link reopen}. */
  needsReopening(): Promise<boolean>;
  /**
   * Recreates these files, while reads continue. No batch may be open. It does nothing while a view is open or a
   * merge runs. If it rejects, the database works as before; if it calls `onLost`, the database is closed.
   */
  reopen(onLost: (cause: unknown) => void): Promise<void>;
}

export interface DatabaseOptions {
  readonly path: string;
  readonly cacheSizeBytes: number;
  readonly memtableBytes?: number;
  /** A merge ends a table at this size (default {@link MAX_TABLE_BYTES}). */
  readonly tableBytes?: number;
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
  /** Gives a closed database the records of another, in one durable step. */
  moveDatabase(from: string, to: string): Promise<void>;
}

export function hasDatabases(disk: Disk): disk is DatabaseDisk {
  return 'openDatabase' in disk;
}
