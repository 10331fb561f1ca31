import type { ConditionalRecords, Replacement, VersionedRecord } from '../records.js';
import { S3Error } from './answers.js';
import type { S3Client } from './client.js';
import { bytesOf, etagOf, payloadOf } from './objects.js';

/** The record has another version, is being written by somebody else, or was deleted. */
const CONFLICT_CODES = ['PreconditionFailed', 'ConditionalRequestConflict', 'NoSuchKey'];

/**
 * Records as objects, whose versions are their ETags. A service may ignore the conditions, as
 * rclone does: before relying on one, check that a wrong version is a conflict.
 * MinIO ignores the version of a record that was deleted, and creates it again.
 */
export class S3Records implements ConditionalRecords {
  readonly #client: Pick<S3Client, 'once' | 'objectOf'>;

  constructor(client: Pick<S3Client, 'once' | 'objectOf'>) {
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
      throw error;
    }
  }

  async replace(
    name: string,
    bytes: Buffer,
    version: string | undefined,
    signal?: AbortSignal,
  ): Promise<Replacement> {
    const condition = version === undefined ? { IfNoneMatch: '*' } : { IfMatch: version };
    const request = { ...this.#client.objectOf(name), ...payloadOf(bytes), ...condition };
    try {
      const etag = await this.#client.once(
        'PutObject',
        async (s3, options) => etagOf(await s3.putObject(request, options)),
        signal,
      );
      return { outcome: 'replaced', version: etag };
    } catch (error) {
      const isConflict = error instanceof S3Error && CONFLICT_CODES.includes(error.code);
      if (isConflict) return { outcome: 'conflict' };
      throw error;
    }
  }
}
