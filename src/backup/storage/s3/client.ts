import { S3 } from '@aws-sdk/client-s3';
import { unlessAborted } from '../../../base/abort.js';
import type { Clock } from '../../../base/clock.js';
import { type BackOff, backOffMs, Scope } from '../../../base/scope.js';
import { checkAnswer, S3Error } from './answers.js';
import type { HttpOptions, HttpRequest, HttpResponse, S3Http } from './http.js';
import type { S3Settings } from './settings.js';

/**
 * A call fails after this time without progress. It doubles with each such failure of a call:
 * buffers hide the end of a slow upload, and some services are silent while they join parts.
 */
const FIRST_STALL_MS = 10_000;
const MAX_STALL_MS = 80_000;
const MIN_ATTEMPTS = 3;
const RETRY: BackOff = { firstMs: 100, longestMs: 2000 };

/** One call of the SDK, with the checks of its result. */
export type Call<Result> = (s3: S3, options: HttpOptions) => Promise<Result>;

export interface S3ClientDependencies {
  readonly http: Pick<S3Http, 'handle' | 'destroy'>;
  readonly clock: Clock;
}

/**
 * Calls S3 with the SDK. Repeating is done here: the SDK counts attempts instead of time, and does
 * not know the failures that `answers.ts` finds.
 */
export class S3Client {
  readonly settings: S3Settings;
  readonly #dependencies: S3ClientDependencies;
  readonly #scope: Scope;
  #s3: S3;

  constructor(settings: S3Settings, dependencies: S3ClientDependencies) {
    this.settings = settings;
    this.#dependencies = dependencies;
    this.#scope = new Scope(dependencies.clock);
    this.#s3 = this.#createSdk();
  }

  /** Where the SDK finds a file. */
  objectOf(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.settings.bucket, Key: this.settings.prefix + name };
  }

  /**
   * Makes one attempt.
   * @throws S3Error
   */
  async once<Result>(
    operation: string,
    call: Call<Result>,
    signal?: AbortSignal,
    stallMs = FIRST_STALL_MS,
  ): Promise<Result> {
    const s3 = this.#s3;
    try {
      return await this.#abortable(signal, (abortSignal) =>
        call(s3, { abortSignal, requestTimeout: stallMs }),
      );
    } catch (cause) {
      const error = new S3Error(this.settings, operation, cause);
      // The SDK caches credentials until their stated expiry. If they expire early, only a new
      // client gets new ones.
      if (error.isExpired && s3 === this.#s3) this.#s3 = this.#createSdk();
      throw error;
    }
  }

  /**
   * Repeats a call for `patienceMs`, and at least twice, while its failures are temporary. @throws
   * S3Error
   */
  async repeat<Result>(operation: string, patienceMs: number, call: Call<Result>): Promise<Result> {
    const { clock } = this.#dependencies;
    const endMs = clock.nowMs() + patienceMs;
    let stallMs = FIRST_STALL_MS;
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.once(operation, call, undefined, stallMs);
      } catch (error) {
        const isLast = this.#scope.isClosed || (attempt >= MIN_ATTEMPTS && clock.nowMs() >= endMs);
        if (isLast || !(error instanceof S3Error && error.isPassing)) throw error;
        if (error.isStall) stallMs = Math.min(2 * stallMs, MAX_STALL_MS);
      }
      // If the storage is closed, the next attempt says so.
      await this.#scope.sleep(backOffMs(RETRY, attempt)).catch(() => {});
    }
  }

  /** Fails all calls, also later ones. */
  close(): void {
    this.#scope.close();
    this.#dependencies.http.destroy();
  }

  /** Does not wait for `work` after an abort: the SDK ignores that while it gets credentials. */
  async #abortable<Result>(
    signal: AbortSignal | undefined,
    work: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    if (this.#scope.isClosed) throw new Error('the storage is closed');
    signal?.throwIfAborted();
    const running = new AbortController();
    const abort = (): void => running.abort(signal?.reason);
    signal?.addEventListener('abort', abort);
    const forget = this.#scope.onClose(() => running.abort(new Error('the storage is closed')));
    try {
      return await unlessAborted(work(running.signal), running.signal);
    } finally {
      forget();
      signal?.removeEventListener('abort', abort);
    }
  }

  #createSdk(): S3 {
    const { region, endpoint, isPathStyle, keys } = this.settings;
    const s3 = new S3({
      region,
      forcePathStyle: isPathStyle,
      maxAttempts: 1,
      expectContinueHeader: false,
      ...(endpoint === undefined ? {} : { endpoint }),
      ...(keys === undefined ? {} : { credentials: { ...keys } }),
      requestHandler: this.#dependencies.http,
      // Many services refuse the SDK's CRC trailers. All take Content-MD5, which writes send.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
    });
    s3.middlewareStack.add(
      (next) => (args) => {
        // The signature covers Content-MD5. The SDK would hash a whole part in one turn.
        (args.request as HttpRequest).headers['x-amz-content-sha256'] = 'UNSIGNED-PAYLOAD';
        return next(args);
      },
      { step: 'build' },
    );
    s3.middlewareStack.add(
      (next, { commandName = '' }) =>
        async (args) => {
          const result = await next(args);
          checkAnswer(commandName, result.response as HttpResponse);
          return result;
        },
      { step: 'deserialize', priority: 'low' },
    );
    return s3;
  }
}
