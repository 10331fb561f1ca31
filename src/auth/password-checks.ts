import { createHash } from 'node:crypto';
import { EtcdError } from '../base/errors.js';
import { memoryLimitBytes } from '../base/process-limits.js';
import type { Scope } from '../base/scope.js';
import { LoginThrottle } from './login-throttle.js';
import type { PasswordWork } from './password-work.js';

/** Different passwords that one address may have under way for one account. More are guesses. */
export const MAX_GUESSES = 16;
/** Limit of the memory of waiting logins, also of those whose clients have given up. */
export const MAX_WAITING_BYTES = memoryLimitBytes(128 << 20, 1 / 16);
/** An allowance for a waiting call, without its name and password. */
const LOGIN_BYTES = 2048;
/** A client that has given up waiting finds its result when it returns within this time. */
const KEPT_MS = 60_000;
/** More than four threads can check in that time at the usual cost, and more than can wait. */
const MAX_KEPT = 10_000;

export interface PasswordAttempt {
  readonly address: string;
  /** Whose failures this counts for. */
  readonly account: string;
  readonly userName: string;
  readonly password: string;
  readonly hash: string;
}

export interface PasswordChecksDependencies {
  readonly scope: Scope;
  readonly passwords: Pick<PasswordWork, 'isCorrect'>;
}

/**
 * Lets many clients log in together, and keeps guessing slow:
 *
 * 1. Equal attempts from one address are one attempt.
 * 2. That waits for the {@link LoginThrottle}, even if its result is known: a fast answer to the right
 *    password would tell a guesser that the slow ones are wrong.
 * 3. Equal attempts from all addresses share one comparison. A match is kept for a while.
 */
export class PasswordChecks {
  readonly #dependencies: PasswordChecksDependencies;
  readonly #throttle: LoginThrottle;
  /** By address and account, then by digest. */
  readonly #attempts = new Map<string, Map<string, Promise<boolean>>>();
  /** By digest. That covers the stored hash, so nothing here outlives a change of the password. */
  readonly #comparisons = new Map<string, Promise<boolean>>();
  #waitingBytes = 0;

  constructor(dependencies: PasswordChecksDependencies) {
    this.#dependencies = dependencies;
    this.#throttle = new LoginThrottle(dependencies);
  }

  /** @throws EtcdError RequestTooManyRequests, Stopped */
  async isCorrect(attempt: PasswordAttempt): Promise<boolean> {
    const sizeBytes = LOGIN_BYTES + 2 * (attempt.userName.length + attempt.password.length);
    this.#waitingBytes += sizeBytes;
    try {
      if (this.#waitingBytes > MAX_WAITING_BYTES) throw new EtcdError('RequestTooManyRequests');
      return await this.#join(attempt);
    } finally {
      this.#waitingBytes -= sizeBytes;
    }
  }

  #join(attempt: PasswordAttempt): Promise<boolean> {
    const digest = digestOf(attempt);
    const source = `${attempt.address} ${attempt.account}`;
    const attempts = this.#attempts.get(source) ?? new Map<string, Promise<boolean>>();
    const equal = attempts.get(digest);
    if (equal !== undefined) return equal;
    if (attempts.size >= MAX_GUESSES) throw new EtcdError('RequestTooManyRequests');
    const result = this.#checkInTurn(attempt, digest).finally(() => {
      attempts.delete(digest);
      if (attempts.size === 0) this.#attempts.delete(source);
    });
    this.#attempts.set(source, attempts.set(digest, result));
    return result;
  }

  async #checkInTurn(attempt: PasswordAttempt, digest: string): Promise<boolean> {
    const { address, account } = attempt;
    await this.#throttle.turn(address, account);
    const isCorrect = await (this.#comparisons.get(digest) ?? this.#compare(attempt, digest));
    if (isCorrect) this.#throttle.succeeded(address, account);
    else this.#throttle.failed(address, account);
    return isCorrect;
  }

  #compare({ password, hash }: PasswordAttempt, digest: string): Promise<boolean> {
    const { passwords, scope } = this.#dependencies;
    const result = passwords.isCorrect(password, hash);
    this.#comparisons.set(digest, result);
    const forget = (): void => void this.#comparisons.delete(digest);
    result.then((isCorrect) => {
      if (isCorrect && this.#comparisons.size <= MAX_KEPT) scope.setTimeout(forget, KEPT_MS);
      else forget();
    }, forget);
    return result;
  }
}

/** With the name: all unknown users have one hash, and a shared comparison would reveal them. */
function digestOf({ userName, password, hash }: PasswordAttempt): string {
  return createHash('sha256')
    .update(JSON.stringify([hash, userName, password]))
    .digest('base64');
}
