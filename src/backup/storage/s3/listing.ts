import { BackupError } from '../../errors.js';
import { ForeignAnswerError } from './answers.js';
import type { S3Client } from './client.js';

const PATIENCE_MS = 5000;
/** S3 sends empty pages while it skips deleted objects, a thousand or more for each. */
const MAX_EMPTY_PAGES = 2000;
/** Keys that are sorted in memory, at about 200 bytes each. */
const MAX_UNSORTED_KEYS = 2_000_000;

/** Lists keys in ascending order, also if the service does not sort or ignores `start-after`. */
export class S3Listing {
  readonly #client: Pick<S3Client, 'repeat' | 'settings'>;
  /**
   * The service has returned keys out of order. From then on, all pages are read and sorted first.
   */
  #isUnsorted = false;

  constructor(client: Pick<S3Client, 'repeat' | 'settings'>) {
    this.#client = client;
  }

  /** @throws BackupError if the listing does not advance */
  async *keys(prefix: string, after: string): AsyncGenerator<string> {
    // A page is held until the next one has shown that the order holds.
    let held: string[] = [];
    let lastSeen = '';
    let lastGiven = '';
    for await (const page of this.#pages(prefix, after)) {
      for (const key of page) {
        if (key < lastSeen) this.#isUnsorted = true;
        lastSeen = key;
      }
      const wanted = page.filter((key) => key.startsWith(prefix) && key > after);
      if (wanted.some((key) => key < lastGiven)) throw this.#failure('is not sorted: try again');
      if (!this.#isUnsorted && wanted.length > 0) {
        yield* held;
        lastGiven = held.at(-1) ?? lastGiven;
        held = [];
      }
      for (const key of wanted) held.push(key);
      if (held.length > MAX_UNSORTED_KEYS) throw this.#failure('is too long to be sorted here');
    }
    yield* new Set(held.sort());
  }

  async *#pages(prefix: string, after: string): AsyncGenerator<string[]> {
    const query = { Bucket: this.#client.settings.bucket, Prefix: prefix };
    const firstKeys = new Set<string>();
    let emptyPages = 0;
    for (let token: string | undefined; ;) {
      const request = { ...query, StartAfter: after || undefined, ContinuationToken: token };
      const page = await this.#client.repeat('ListObjectsV2', PATIENCE_MS, async (s3, options) => {
        const answer = await s3.listObjectsV2(request, options);
        if ((answer.IsTruncated ?? answer.Name) !== undefined) return answer;
        throw new ForeignAnswerError('it is not a listing');
      });
      const keys = (page.Contents ?? []).flatMap(({ Key }) => Key ?? []);
      const [first] = keys;
      emptyPages = first === undefined ? emptyPages + 1 : 0;
      if (emptyPages > MAX_EMPTY_PAGES || (first !== undefined && firstKeys.has(first))) {
        throw this.#failure('does not advance');
      }
      if (first !== undefined) firstKeys.add(first);
      yield keys;
      const next = page.NextContinuationToken;
      if (!(page.IsTruncated ?? Boolean(next))) return;
      if (!next) throw this.#failure('has only a part of the files, and no token for the rest');
      if (next === token) throw this.#failure('does not advance');
      token = next;
    }
  }

  #failure(what: string): BackupError {
    return new BackupError(`${this.#client.settings.url}: the service's listing ${what}`);
  }
}
