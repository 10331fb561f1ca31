import { setTimeout as sleep } from 'node:timers/promises';
import { AwsClient } from 'aws4fetch';
import { systemClock } from '../base/clock.js';
import { BackupError } from './errors.js';
import type { FileContent, Place } from './place.js';

/** Larger files are uploaded in parts; one part is in memory at a time. */
const PART_BYTES = 16 << 20;
/** Maximum number of parts of a file in S3. */
const MAX_PARTS = 10_000;
/** Timeout of a part, after which it is sent again. */
const TIMEOUT_MS = 120_000;
/** The number of attempts for each call. */
const ATTEMPTS = 3;
/** The pause after the first attempt; each one after it is longer by as much. */
const RETRY_MS = 200;
/**
 * The calls of an upload in parts are repeated for this long, because a failure loses everything uploaded so far. Even if
 * the last two attempts hang until their timeout, that is less than the time after which a base is given up.
 */
const PART_RETRY_MS = 300_000;
const REMOVED_AT_ONCE = 8;

interface CallOptions {
  readonly headers?: Readonly<Record<string, string>>;
  /** How long to repeat the call, if that is more than the usual attempts. */
  readonly retryMs?: number;
}

interface Answer {
  readonly headers: Headers;
  readonly body: Buffer;
}

const ENTITIES: Readonly<Record<string, string>> = {
  ...{ '&amp;': '&', '&lt;': '<', '&gt;': '>', '&quot;': '"', '&apos;': "'", '&#39;': "'" },
};

/** What an element of an answer holds. The few answers that are read have no attributes there. */
function textsOf(xml: string, element: string): string[] {
  const elements = xml.matchAll(new RegExp(`<${element}>([^<]*)</${element}>`, 'g'));
  return [...elements].map(([, text = '']) =>
    text.replaceAll(/&[#\w]+;/g, (entity) => ENTITIES[entity] ?? entity),
  );
}

/**
 * A backup in a bucket of any S3 service. The endpoint and credentials come from the standard
 * `AWS_*` variables.
 */
export class S3Place implements Place {
  readonly url: string;
  readonly #client: AwsClient;
  readonly #bucketUrl: string;
  readonly #prefix: string;

  /** @throws BackupError if a variable is missing */
  constructor(url: string, variables: NodeJS.ProcessEnv) {
    const { hostname: bucket, pathname, username, search } = new URL(url);
    if (username !== '' || search !== '') {
      // The URL appears in the log and in the list of processes.
      throw new BackupError(
        `an s3:// URL for backups is s3://bucket/prefix: credentials belong in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`,
      );
    }
    const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = variables;
    if (!accessKeyId || !secretAccessKey) {
      throw new BackupError(`${url} needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`);
    }
    const region = variables.AWS_REGION || variables.AWS_DEFAULT_REGION || 'us-east-1';
    const endpoint =
      variables.AWS_ENDPOINT_URL_S3 ||
      variables.AWS_ENDPOINT_URL ||
      `https://s3.${region}.amazonaws.com`;
    const sessionToken = variables.AWS_SESSION_TOKEN;
    this.url = url;
    this.#client = new AwsClient({
      ...{ accessKeyId, secretAccessKey, service: 's3', region, retries: 0 },
      ...(sessionToken ? { sessionToken } : {}),
    });
    this.#bucketUrl = `${endpoint.replace(/\/+$/, '')}/${bucket}`;
    const prefix = decodeURIComponent(pathname).replaceAll(/^\/+|\/+$/g, '');
    this.#prefix = prefix === '' ? '' : `${prefix}/`;
  }

  async *list(folder: string, after = ''): AsyncGenerator<string> {
    const prefix = this.#prefix + (folder === '' ? '' : `${folder}/`);
    const query = new URLSearchParams({ 'list-type': '2', prefix });
    if (after !== '') query.set('start-after', this.#prefix + after);
    for (;;) {
      const xml = (await this.#call('GET', `?${query}`)).body.toString();
      for (const key of textsOf(xml, 'Key')) yield key.slice(this.#prefix.length);
      const [token] = textsOf(xml, 'NextContinuationToken');
      if (token === undefined) {
        if (textsOf(xml, 'IsTruncated')[0] !== 'true') return;
        throw new BackupError(
          'the S3 service lists only a part of the files, and not how to get the rest',
        );
      }
      query.set('continuation-token', token);
    }
  }

  async write(name: string, content: FileContent, sizeBytes: number): Promise<void> {
    const partBytes = Math.max(PART_BYTES, Math.ceil(sizeBytes / MAX_PARTS));
    const parts = partsOf(content, partBytes);
    if (sizeBytes <= partBytes) {
      for await (const part of parts) await this.#call('PUT', this.#pathOf(name), part);
    } else await this.#writeParts(this.#pathOf(name), parts);
  }

  /** Reads in parts, because downloading a large base takes longer than the timeout of a call. */
  async *read(name: string): AsyncGenerator<Buffer> {
    for (let position = 0, sizeBytes = 1; position < sizeBytes; ) {
      const range = `bytes=${position}-${position + PART_BYTES - 1}`;
      const options = { headers: { range } };
      const { headers, body } = await this.#call('GET', this.#pathOf(name), undefined, options);
      if (body.length === 0) return;
      yield body;
      position += body.length;
      sizeBytes = Number(/\/(\d+)$/.exec(headers.get('content-range') ?? '')?.[1] ?? position);
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    for (let start = 0; start < names.length; start += REMOVED_AT_ONCE) {
      const some = names.slice(start, start + REMOVED_AT_ONCE);
      await Promise.all(some.map((name) => this.#call('DELETE', this.#pathOf(name))));
    }
  }

  /** Uploads a file in parts. It appears when it is complete. */
  async #writeParts(path: string, parts: AsyncIterable<Buffer>): Promise<void> {
    const begun = await this.#call('POST', `${path}?uploads=`);
    const [uploadId = ''] = textsOf(begun.body.toString(), 'UploadId');
    const upload = `uploadId=${encodeURIComponent(uploadId)}`;
    const patient = { retryMs: PART_RETRY_MS };
    try {
      const written: string[] = [];
      for await (const part of parts) {
        const number = written.length + 1;
        const partPath = `${path}?partNumber=${number}&${upload}`;
        const { headers } = await this.#call('PUT', partPath, part, patient);
        const tag = headers.get('etag') ?? '';
        written.push(`<Part><PartNumber>${number}</PartNumber><ETag>${tag}</ETag></Part>`);
      }
      const list = `<CompleteMultipartUpload>${written.join('')}</CompleteMultipartUpload>`;
      const answer = await this.#call('POST', `${path}?${upload}`, Buffer.from(list), patient);
      // This call can fail although its status says that it succeeded.
      const text = answer.body.toString();
      if (text.includes('<Error>')) throw new BackupError(`${this.url}: ${failureIn(text)}`);
    } catch (error) {
      await this.#call('DELETE', `${path}?${upload}`).catch(() => {});
      throw error;
    }
  }

  #pathOf(name: string): string {
    return `/${(this.#prefix + name).split('/').map(encodeURIComponent).join('/')}`;
  }

  /**
   * Makes a call, and repeats it if the service is unavailable, fails, or interrupts its response.
   * @throws BackupError with the error of the service
   */
  async #call(
    method: string,
    path: string,
    body?: Buffer,
    { headers = {}, retryMs = 0 }: CallOptions = {},
  ): Promise<Answer> {
    const endMs = systemClock.nowMs() + retryMs;
    for (let attempt = 1; ; attempt++) {
      const isLast = attempt >= ATTEMPTS && systemClock.nowMs() >= endMs;
      try {
        const signal = AbortSignal.timeout(TIMEOUT_MS);
        const init = { method, signal, headers, ...(body === undefined ? {} : { body }) };
        const response = await this.#client.fetch(this.#bucketUrl + path, init);
        const answer = Buffer.from(await response.arrayBuffer());
        const isGone = method === 'DELETE' && response.status === 404;
        if (response.ok || isGone) return { headers: response.headers, body: answer };
        const reason = failureIn(answer.toString()) || response.statusText;
        const text = `${this.url}: ${method} was answered ${response.status} ${reason}`;
        if (response.status < 500 || isLast) throw new BackupError(text);
      } catch (error) {
        if (error instanceof BackupError || isLast) throw error;
      }
      // A program whose member has stopped does not wait minutes for an upload.
      await sleep(attempt * RETRY_MS, undefined, { ref: retryMs === 0 });
    }
  }
}

function failureIn(xml: string): string {
  return [...textsOf(xml, 'Code'), ...textsOf(xml, 'Message')].join(': ');
}

/** Splits the content into blocks of equal size; the last one can be smaller. */
async function* partsOf(content: FileContent, partBytes: number): AsyncGenerator<Buffer> {
  let blocks: Buffer[] = [];
  let waitingBytes = 0;
  for await (const block of content) {
    let rest = block;
    while (waitingBytes + rest.length >= partBytes) {
      const fitting = partBytes - waitingBytes;
      yield Buffer.concat([...blocks, rest.subarray(0, fitting)]);
      rest = rest.subarray(fitting);
      blocks = [];
      waitingBytes = 0;
    }
    blocks.push(rest);
    waitingBytes += rest.length;
  }
  if (waitingBytes > 0) yield Buffer.concat(blocks);
}
