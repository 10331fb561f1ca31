import { BackupError } from '../../errors.js';
import {
  type ConditionalRecords,
  type Replacement,
  ThrottledError,
  type VersionedRecord,
} from '../records.js';
import { S3Error } from './answers.js';
import type { S3Client } from './client.js';
import { bytesOf, etagOf, payloadOf } from './objects.js';

/** The record has another version, is being written by somebody else, or was deleted. */
const CONFLICT_CODES = ['PreconditionFailed', 'ConditionalRequestConflict', 'NoSuchKey'];
const NO_CONDITIONS = 'a witness needs a service with conditional writes (If-Match, If-None-Match)';
const READ_RIGHTS =
  'a witness needs s3:GetObject, and s3:ListBucket to see that a record is missing';

/**
 * Records as objects, whose versions are their ETags. A service may ignore the conditions, as
 * rclone does: before relying on one, check that a wrong version is a conflict.
 * MinIO ignores the version of a record that was deleted, and creates it again.
 */
export class S3Records implements ConditionalRecords {
  /** Ceph's gateway and DigitalOcean Spaces are reported to match an ETag only without its quotes. */
  readonly respelled: S3Records | undefined;
  readonly #dropsQuotes: boolean;
  readonly #client: Pick<S3Client, 'once' | 'objectOf'>;

  constructor(client: Pick<S3Client, 'once' | 'objectOf'>, dropsQuotes = false) {
    this.respelled = dropsQuotes ? undefined : new S3Records(client, true);
    this.#dropsQuotes = dropsQuotes;
    this.#client = client;
  }

  async read(name: string, signal?: AbortSignal): Promise<VersionedRecord | undefined> {
    try {
      return await this.#client.once(
        'GetObject',
        async (s3, options) => {
          const answer = await s3.getObject(this.#client.objectOf(name), options);
          return { bytes: bytesOf(answer), version: etagOf(answer) };
        },
        signal,
      );
    } catch (error) {
      if (error instanceof S3Error && error.code === 'NoSuchKey') return undefined;
      if (!(error instanceof S3Error && error.code === 'AccessDenied')) throw error;
      throw new BackupError(`${error.message}; ${READ_RIGHTS}`, { cause: error });
    }
  }

  async replace(
    name: string,
    bytes: Buffer,
    version: string | undefined,
    signal?: AbortSignal,
  ): Promise<Replacement> {
    const IfMatch = this.#dropsQuotes ? version?.replace(/^"(.+)"$/, '$1') : version;
    const condition = IfMatch === undefined ? { IfNoneMatch: '*' } : { IfMatch };
    const request = { ...this.#client.objectOf(name), ...payloadOf(bytes), ...condition };
    try {
      const etag = await this.#client.once(
        'PutObject',
        async (s3, options) => etagOf(await s3.putObject(request, options)),
        signal,
      );
      return { outcome: 'replaced', version: etag };
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      const { status, code, message } = error;
      if (status === 412 || CONFLICT_CODES.includes(code)) return { outcome: 'conflict' };
      if (status === 429 || code === 'SlowDown')
        throw new ThrottledError(message, { cause: error });
      if (status === 501) throw new BackupError(`${message}; ${NO_CONDITIONS}`, { cause: error });
      throw error;
    }
  }
}
