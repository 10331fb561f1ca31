import { EtcdError } from '../base/errors.js';
import { backOffMs, type Scope } from '../base/scope.js';

/** After this many wrong passwords in a row, attempts are delayed. Fewer are treated as typing errors. */
export const UNDELAYED_FAILURES = 5;
export const MAX_PAUSE_MS = 3000;
const PAUSES = { firstMs: 200, longestMs: MAX_PAUSE_MS };
/** Limit of waiting attempts from one source; a client that sends more is guessing. */
export const MAX_WAITING = 10;
/** Limit of sources whose failures are remembered. Beyond that, the oldest are forgotten. */
const MAX_SOURCES = 10_000;
const FORGET_MS = 10 * 60_000;

interface Source {
  failures: number;
  waiting: number;
  /** The earliest time of the next attempt. */
  nextMs: number;
  lastMs: number;
}

/**
 * Slows down password guessing. After some failures in a row, attempts on one user from one address are
 * handled one at a time, with pauses that grow to several seconds. The user can still log in from other
 * addresses.
 */
export class LoginThrottle {
  readonly #scope: Scope;
  readonly #sources = new Map<string, Source>();

  constructor(dependencies: { readonly scope: Scope }) {
    this.#scope = dependencies.scope;
  }

  /** Resolves when the attempt may start. Rejects with EtcdError RequestTooManyRequests if too many wait. */
  async turn(address: string, userName: string): Promise<void> {
    const source = this.#sources.get(nameOf(address, userName));
    if (source === undefined || source.failures < UNDELAYED_FAILURES) return;
    if (source.waiting >= MAX_WAITING) throw new EtcdError('RequestTooManyRequests');
    const nowMs = this.#scope.nowMs();
    const startMs = Math.max(nowMs, source.nextMs);
    source.nextMs = startMs + pauseMs(source.failures);
    if (startMs === nowMs) return;
    source.waiting++;
    await this.#scope.sleep(startMs - nowMs);
    source.waiting--;
  }

  failed(address: string, userName: string): void {
    const nowMs = this.#scope.nowMs();
    const name = nameOf(address, userName);
    const source = this.#sources.get(name) ?? { failures: 0, waiting: 0, nextMs: 0, lastMs: 0 };
    source.failures++;
    source.lastMs = nowMs;
    source.nextMs = Math.max(source.nextMs, nowMs + pauseMs(source.failures));
    // Move the source to the end of the map: the first entry is then the one whose last failure is oldest.
    this.#sources.delete(name);
    this.#sources.set(name, source);
    for (const [oldest, { lastMs }] of this.#sources) {
      if (this.#sources.size <= MAX_SOURCES && nowMs - lastMs < FORGET_MS) break;
      this.#sources.delete(oldest);
    }
  }

  succeeded(address: string, userName: string): void {
    this.#sources.delete(nameOf(address, userName));
  }
}

const nameOf = (address: string, userName: string): string => `${address} ${userName}`;

function pauseMs(failures: number): number {
  return backOffMs(PAUSES, Math.max(0, failures + 1 - UNDELAYED_FAILURES));
}
