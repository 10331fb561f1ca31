import { BackupError } from '../errors.js';

/** The service wants fewer writes. */
export class ThrottledError extends BackupError {}

/** The content of a record, and the version that a replacement has to name. */
export interface VersionedRecord {
  readonly bytes: Buffer;
  /** Opaque. Equal bytes can have equal versions, so put a counter into a record that may recur. */
  readonly version: string;
}

/** `conflict`: nothing was written, because somebody else has changed the record or is doing so. */
export type Replacement =
  { readonly outcome: 'replaced'; readonly version: string } | { readonly outcome: 'conflict' };

/**
 * Small records in a bucket or directory, which are replaced by compare-and-swap. They are not
 * encrypted. Each call makes one attempt, and rejects at once when its signal is aborted.
 */
export interface ConditionalRecords {
  /**
   * The same records, with conditions spelled as some services need them. Others may ignore such a
   * condition, so check that a wrong version is a conflict before you use this.
   */
  readonly respelled?: ConditionalRecords | undefined;
  /** Undefined if there is no such record. */
  read(name: string, signal?: AbortSignal): Promise<VersionedRecord | undefined>;
  /**
   * Writes a record if it still has `version`; with undefined, if it does not exist.
   * @throws if the outcome is unknown: the record may have been written, or may still be
   */
  replace(
    name: string,
    bytes: Buffer,
    version: string | undefined,
    signal?: AbortSignal,
  ): Promise<Replacement>;
}
