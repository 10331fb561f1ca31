/** The errors of a write-ahead log; all extend {@link WalError}. */
export class WalError extends Error {
  override readonly name: string = 'WalError';
}

/**
 * The WAL is damaged, but not by an interrupted write, or required data is missing. It cannot be repaired
 * automatically.
 */
export class WalCorruptError extends WalError {
  override readonly name = 'WalCorruptError';
  readonly path: string;
  /** The file offset of the first byte that is not a valid record. */
  readonly offset: number;

  constructor(reason: string, path: string, offset: number, cause?: unknown) {
    super(`wal: ${reason}: in file '${path}' at position: ${offset}`, { cause });
    this.path = path;
    this.offset = offset;
  }
}

/**
 * The last segment ends with an incomplete record, because a write was interrupted by a crash. `repairWal`
 * removes the record.
 */
export class WalTornError extends WalError {
  override readonly name = 'WalTornError';
  readonly path: string;
  /** The offset after the last complete record. */
  readonly offset: number;

  constructor(reason: string, path: string, offset: number) {
    super(`wal: ${reason}: in file '${path}' at position: ${offset}`);
    this.path = path;
    this.offset = offset;
  }
}

/** The WAL has no segment, no record or no matching term for the snapshot at which it should be opened. */
export class WalSnapshotError extends WalError {
  override readonly name = 'WalSnapshotError';
}

/** The directory contains no WAL, or already contains one, or its segments are not consecutive. */
export class WalDirectoryError extends WalError {
  override readonly name = 'WalDirectoryError';
}

/** The limit of waiting data is reached. Try again when earlier appends have finished. */
export class WalQueueFullError extends WalError {
  override readonly name = 'WalQueueFullError';
}

/** A write or sync has failed; the WAL accepts no more data in this process. */
export class WalFailedError extends WalError {
  override readonly name = 'WalFailedError';
}

/** The WAL was closed. */
export class WalClosedError extends WalError {
  override readonly name = 'WalClosedError';
}
