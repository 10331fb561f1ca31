import { BUCKET_NAMES, BUCKET_PREFIXES } from './buckets.js';

/** The errors of the backend; all extend {@link BackendError}. */
export class BackendError extends Error {
  override readonly name: string = 'BackendError';
}

/** The directory is already open in another process, or in another Backend of this one. */
export class BackendLockedError extends BackendError {
  override readonly name = 'BackendLockedError';
}

/** The store's files are damaged. */
export class BackendCorruptError extends BackendError {
  override readonly name = 'BackendCorruptError';
}

/** A record is not what was written. */
export class RecordDamagedError extends BackendCorruptError {
  /** With the prefix of its bucket. */
  readonly key: Buffer;

  constructor(prefix: number, key: Buffer) {
    const bucket = BUCKET_NAMES.find((name) => BUCKET_PREFIXES[name] === prefix) ?? 'local';
    const isRevision = bucket === 'key' && key.length >= 8;
    const name = isRevision ? `revision ${key.readBigUInt64BE()}` : `the bucket ${bucket}`;
    super(`backend: a record of ${name} has a wrong checksum`);
    this.key = Buffer.concat([Buffer.from([prefix]), key]);
  }
}

/** The key bucket has fewer or more records than the metadata has counted. */
export class RecordCountError extends BackendCorruptError {
  constructor(found: number, counted: number) {
    super(
      found < counted
        ? `backend: ${counted - found} record(s) of keys are missing`
        : `backend: ${found - counted} deleted record(s) of keys are back`,
    );
  }
}

/** The damage that has caused an error, if any. */
export function damageBehind(error: unknown): BackendCorruptError | undefined {
  if (error instanceof BackendCorruptError) return error;
  return error instanceof BackendFailedError ? damageBehind(error.cause) : undefined;
}

/** The data was written by a later version, and this one cannot read it. */
export class BackendFormatError extends BackendError {
  override readonly name = 'BackendFormatError';
}

/** A write has failed; the backend accepts no more writes in this process. */
export class BackendFailedError extends BackendError {
  override readonly name = 'BackendFailedError';
}

/** The backend was closed. */
export class BackendClosedError extends BackendError {
  override readonly name = 'BackendClosedError';
}

/** The content is being replaced, or was replaced while a view of the old content was open. */
export class BackendReplacedError extends BackendError {
  override readonly name = 'BackendReplacedError';
}
