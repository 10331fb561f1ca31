import type { CompletedPart } from '@aws-sdk/client-s3';
import { systemClock } from '../../../base/clock.js';
import { BackupError, MissingFileError } from '../../errors.js';
import type { ConditionalRecords } from '../records.js';
import type { BackupStorage, FileContent } from '../storage.js';
import { ForeignAnswerError, S3Error } from './answers.js';
import { S3Client } from './client.js';
import { S3Http } from './http.js';
import { S3Listing } from './listing.js';
import { bytesOf, etagOf, type Payload, partsOf } from './objects.js';
import { S3Records } from './s3-records.js';
import { readS3Settings } from './settings.js';

/** Larger files are written and read in parts; one part is in memory at a time. */
const PART_BYTES = 16 << 20;
/** Maximum number of parts of a file in S3. */
const MAX_PARTS = 10_000;
/**
 * How long a small call is repeated. After that, the member reports the failure and tries again
 * later.
 */
const PATIENCE_MS = 5000;
/** A failed read ends a restore. */
const READ_PATIENCE_MS = 30_000;
/**
 * A failed part loses the whole upload, so it is repeated for longer, but not until the full backup
 * is abandoned.
 */
const PART_PATIENCE_MS = 300_000;
const REMOVED_AT_ONCE = 8;

const hasCode = (error: unknown, code: string): boolean =>
  error instanceof S3Error && error.code === code;

/** A backup in a bucket of an S3 service. */
export class S3Storage implements BackupStorage {
  readonly url: string;
  readonly records: ConditionalRecords;
  readonly #client: S3Client;
  readonly #listing: S3Listing;

  constructor(client: S3Client) {
    this.url = client.settings.url;
    this.records = new S3Records(client);
    this.#client = client;
    this.#listing = new S3Listing(client);
  }

  /**
   * Roles, profiles and proxies are those of the process, whatever `variables` says.
   * @throws BackupError for invalid settings
   */
  static async open(url: string, variables: NodeJS.ProcessEnv): Promise<S3Storage> {
    const settings = await readS3Settings(url, variables);
    const http = new S3Http(settings.cas, systemClock);
    return new S3Storage(new S3Client(settings, { http, clock: systemClock }));
  }

  async *list(directory: string, after = ''): AsyncGenerator<string> {
    const { prefix } = this.#client.settings;
    const within = directory === '' ? prefix : `${prefix}${directory}/`;
    for await (const key of this.#listing.keys(within, after === '' ? '' : prefix + after)) {
      yield key.slice(prefix.length);
    }
  }

  async *listAll(start: string): AsyncGenerator<string> {
    const { prefix } = this.#client.settings;
    for await (const key of this.#listing.keys(prefix + start, '')) yield key.slice(prefix.length);
  }

  async write(name: string, content: FileContent, sizeBytes: number): Promise<void> {
    const partBytes = Math.max(PART_BYTES, Math.ceil(sizeBytes / MAX_PARTS));
    const parts = partsOf(content, partBytes);
    if (sizeBytes > partBytes) return this.#writeParts(name, parts, sizeBytes);
    const object = this.#client.objectOf(name);
    for await (const part of parts) {
      await this.#client.repeat('PutObject', PATIENCE_MS, async (s3, options) =>
        etagOf(await s3.putObject({ ...object, ...part }, options)),
      );
    }
  }

  async *read(name: string): AsyncGenerator<Buffer> {
    for (let position = 0, sizeBytes = 1; position < sizeBytes;) {
      const part = await this.#readPart(name, position);
      yield part.bytes;
      position += part.bytes.length;
      sizeBytes = part.sizeBytes;
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    const removeOne = (name: string): Promise<unknown> =>
      this.#client
        .repeat('DeleteObject', PATIENCE_MS, (s3, options) =>
          s3.deleteObject(this.#client.objectOf(name), options),
        )
        .catch((error: unknown) => {
          if (!hasCode(error, 'NoSuchKey')) throw error;
        });
    for (let start = 0; start < names.length; start += REMOVED_AT_ONCE) {
      await Promise.all(names.slice(start, start + REMOVED_AT_ONCE).map(removeOne));
    }
  }

  close(): void {
    this.#client.close();
  }

  /** A part of a file, and the size of the whole. */
  async #readPart(name: string, position: number): Promise<{ bytes: Buffer; sizeBytes: number }> {
    const Range = `bytes=${position}-${position + PART_BYTES - 1}`;
    const request = { ...this.#client.objectOf(name), Range };
    try {
      return await this.#client.repeat('GetObject', READ_PATIENCE_MS, async (s3, options) => {
        const answer = await s3.getObject(request, options);
        const bytes = bytesOf(answer);
        if (answer.ContentRange === undefined && position === 0) {
          etagOf(answer);
          return { bytes, sizeBytes: bytes.length };
        }
        const [, first, last, size] = /(\d+)-(\d+)\/(\d+)$/.exec(answer.ContentRange ?? '') ?? [];
        const isAsked = Number(first) === position && Number(last) + 1 === position + bytes.length;
        if (isAsked && bytes.length > 0) return { bytes, sizeBytes: Number(size) };
        throw new ForeignAnswerError('it has other bytes than were asked for');
      });
    } catch (error) {
      if (hasCode(error, 'NoSuchKey')) throw new MissingFileError(`${name} is missing`);
      // An empty object has no range.
      if (hasCode(error, 'InvalidRange')) return { bytes: Buffer.alloc(0), sizeBytes: position };
      throw error;
    }
  }

  async #writeParts(name: string, parts: AsyncIterable<Payload>, sizeBytes: number): Promise<void> {
    const client = this.#client;
    const object = client.objectOf(name);
    const upload = await client.repeat(
      'CreateMultipartUpload',
      PATIENCE_MS,
      async (s3, options) => {
        const { UploadId } = await s3.createMultipartUpload(object, options);
        if (!UploadId) throw new ForeignAnswerError('it names no upload');
        return { ...object, UploadId };
      },
    );
    try {
      const Parts: CompletedPart[] = [];
      for await (const part of parts) {
        const PartNumber = Parts.length + 1;
        const ETag = await client.repeat('UploadPart', PART_PATIENCE_MS, async (s3, options) =>
          etagOf(await s3.uploadPart({ ...upload, PartNumber, ...part }, options)),
        );
        Parts.push({ PartNumber, ETag });
      }
      await client
        .repeat('CompleteMultipartUpload', PART_PATIENCE_MS, (s3, options) =>
          s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } }, options),
        )
        .catch((error: unknown) => {
          // An attempt whose answer was lost may have completed it.
          if (!hasCode(error, 'NoSuchUpload')) throw error;
        });
      await this.#checkStored(name, sizeBytes);
    } catch (error) {
      await client
        .once('AbortMultipartUpload', (s3, options) => s3.abortMultipartUpload(upload, options))
        .catch(() => {});
      throw error;
    }
  }

  async #checkStored(name: string, sizeBytes: number): Promise<void> {
    const stored = await this.#client.repeat('HeadObject', PART_PATIENCE_MS, (s3, options) =>
      s3.headObject(this.#client.objectOf(name), options),
    );
    if (stored.ContentLength === sizeBytes) return;
    const sizes = `${stored.ContentLength} of ${sizeBytes} bytes`;
    throw new BackupError(`${this.url}: the service has stored ${sizes} of ${name}`);
  }
}
