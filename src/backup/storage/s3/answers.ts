/** Distinguishes S3's answers from those of proxies and login pages, and classifies failures. */

import { errorText } from '../../../base/errors.js';
import { BackupError } from '../../errors.js';
import { type HttpResponse, StallError, type WholeBody } from './http.js';
import { CREDENTIALS_ADVICE, type S3Settings } from './settings.js';

/** Codes of temporary errors, although their status is 400 or 403. */
const PASSING_CODES: ReadonlySet<string> = new Set([
  'RequestTimeout',
  'RequestTimeTooSkewed',
  'BadDigest',
  'IncompleteBody',
  'OperationAborted',
  'SlowDown',
  'InternalError',
  'Throttling',
  'ThrottlingException',
]);
const EXPIRED_CODES: ReadonlySet<string> = new Set(['ExpiredToken', 'TokenRefreshRequired']);
const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)/;
/** The root element of a document. S3 may send spaces first, to keep the connection alive. */
const ROOT = /^\s*(?:<\?xml[^>]*>\s*)?<([\w:]+)[^>]*?(\/?)>/;

/** An answer that S3 would not give: that of a login page or a proxy, or one that was cut. */
export class ForeignAnswerError extends Error {
  override readonly name = 'ForeignAnswerError';

  constructor(what: string) {
    super(`the answer is not S3's: ${what}`);
  }
}

/**
 * The SDK takes any status below 300 for a success, whatever the body is.
 * @throws ForeignAnswerError
 */
export function checkAnswer(command: string, { statusCode, headers, body }: HttpResponse): void {
  if (statusCode >= 400 || (headers['x-amz-bucket-region'] !== undefined && statusCode >= 300))
    return;
  if (statusCode >= 300) {
    // Its query may hold a secret.
    const target = headers.location?.replace(/\?.*/, '') ?? 'another address';
    throw new ForeignAnswerError(`${statusCode}, a redirect to ${target}`);
  }
  const { bytes }: WholeBody = body;
  if (bytes.length > 0 && headers['content-type']?.startsWith('text/html')) {
    throw new ForeignAnswerError(`${statusCode} with a web page`);
  }
  if (command === 'GetObjectCommand') return;
  const text = bytes.toString().trimEnd();
  if (text === '') return;
  const [, root, selfClosing] = ROOT.exec(text) ?? [];
  if (root === undefined || root.toLowerCase() === 'html') {
    throw new ForeignAnswerError(`${statusCode} with a body that is not a document of S3`);
  }
  if (selfClosing === '' && !text.endsWith(`</${root}>`)) {
    throw new ForeignAnswerError(`${statusCode} with a body that ends too early`);
  }
  if (root === 'Error') {
    const code = /<Code>(\w+)</.exec(text)?.[1] ?? 'an error';
    throw new Error(`${statusCode} with ${code} in its body`);
  }
}

/** What the errors of the SDK and of Node.js may have. */
interface Details {
  readonly name?: string;
  readonly code?: string;
  readonly Region?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly $response?: Partial<HttpResponse>;
}

/** A failed call of S3. */
export class S3Error extends BackupError {
  /** Undefined if there was no valid answer. */
  readonly status: number | undefined;
  /** S3's code, such as `NoSuchKey`. */
  readonly code: string;
  /** Whether another attempt may succeed. */
  readonly isPassing: boolean;
  readonly isStall: boolean;
  /** Whether other credentials are needed. */
  readonly isExpired: boolean;

  constructor(settings: S3Settings, operation: string, cause: unknown) {
    const details: Details = cause instanceof Error ? cause : {};
    const status = details.$metadata?.httpStatusCode;
    const { name = '' } = details;
    const what = status === undefined ? 'failed:' : `was answered ${status} ${name}:`;
    const advice = adviceFor(details, settings);
    const text = `${operation} ${what} ${reasonOf(cause)}${advice ? `; ${advice}` : ''}`;
    super(`${settings.url}: ${text}`, { cause });
    this.status = status;
    this.code = name;
    this.isStall = cause instanceof StallError;
    this.isExpired = EXPIRED_CODES.has(name) && settings.keys === undefined;
    this.isPassing =
      this.isExpired ||
      PASSING_CODES.has(name) ||
      (status === undefined ? !UNTRUSTED.test(details.code ?? '') : isPassingStatus(status));
  }
}

const isPassingStatus = (status: number): boolean =>
  status < 300 || status === 408 || status === 429 || (status >= 500 && status !== 501);

function reasonOf(error: unknown): string {
  // A host with several addresses fails with one error for each, and no message of its own.
  if (error instanceof AggregateError) return error.errors.map(errorText).join(', ');
  return errorText(error).split('\n', 1).join();
}

function adviceFor(details: Details, settings: S3Settings): string | undefined {
  if (details.name === 'CredentialsProviderError') return CREDENTIALS_ADVICE;
  if (UNTRUSTED.test(details.code ?? '')) return 'name its CA in AWS_CA_BUNDLE';
  const region = details.$response?.headers?.['x-amz-bucket-region'] ?? details.Region;
  if (!region || region === settings.region) return undefined;
  return `the bucket is in another region: set AWS_REGION=${region}`;
}
