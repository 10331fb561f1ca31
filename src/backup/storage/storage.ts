import type { ConditionalRecords } from './records.js';

/** The blocks of a file in order. */
export type FileContent = Iterable<Buffer> | AsyncIterable<Buffer>;

/** Where a backup is kept: files that are written once, under unique names. */
export interface BackupStorage {
  /** Its URL, for messages. */
  readonly url: string;
  /** Undefined if this kind of storage has none. */
  readonly records?: ConditionalRecords | undefined;
  /** With encryption: the same location without it. */
  readonly plain?: BackupStorage;
  /** Names in `directory` and its subdirectories, ascending, starting after `after`. */
  list(directory: string, after?: string): AsyncIterable<string>;
  /** All names that begin with `start`, also outside the layout of a backup. Undefined with encryption. */
  listAll?(start: string): AsyncIterable<string>;
  /** Writes a file, which appears only when it is complete. Replaces an existing file. */
  write(name: string, content: FileContent, sizeBytes: number): Promise<void>;
  /** @throws MissingFileError if the storage answers that there is no such file */
  read(name: string): AsyncIterable<Buffer>;
  /** Removes files; it is not an error if some no longer exist. */
  remove(names: readonly string[]): Promise<void>;
  /** Ends calls that wait for a network, so that they do not keep the process alive. */
  close?(): void;
}
