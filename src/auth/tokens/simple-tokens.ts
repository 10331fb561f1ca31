import type { Clock } from '../../base/clock.js';
import type { Random } from '../../base/random.js';
import type { Requester } from '../../proto/internal-request.js';
import type { AuthState } from '../auth-state.js';
import type { Login, Tokens } from './tokens.js';

const LETTERS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
/** Random letters per token: 91 bits. */
const SECRET_LETTERS = 16;
/**
 * Limit of tokens, which take about 300 MB. Beyond that, the tokens that were unused for longest are removed.
 */
export const MAX_TOKENS = 1_000_000;
/** A token is moved to the end of the map at most this often, so the order may be wrong by this much. */
const REORDER_MS = 1000;

interface Session {
  requester: Requester;
  usedMs: number;
  /** When the token was last moved to the end. */
  placedMs: number;
}

export interface SimpleTokensOptions {
  /** A token expires when it is unused for this long. */
  readonly ttlMs: number;
}

export interface SimpleTokensDependencies {
  readonly auth: Pick<AuthState, 'revision'>;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Random tokens without content. Each member keeps a table of their users, which it loses when it restarts. A
 * token is a random word chosen by the member that handled the login, followed by the log index of the login,
 * at which all members learn about it.
 */
export class SimpleTokens implements Tokens {
  readonly #ttlMs: number;
  readonly #dependencies: SimpleTokensDependencies;
  /** Roughly in the order of their last use. */
  readonly #sessions = new Map<string, Session>();

  constructor({ ttlMs }: SimpleTokensOptions, dependencies: SimpleTokensDependencies) {
    this.#ttlMs = ttlMs;
    this.#dependencies = dependencies;
  }

  get count(): number {
    return this.#sessions.size;
  }

  newSecret(): string {
    const { random } = this.#dependencies;
    return Array.from({ length: SECRET_LETTERS }, () => LETTERS[random.below(LETTERS.length)]).join(
      '',
    );
  }

  remember(login: Login): void {
    // The member that handled the login uses another type of token and chose no random word. The rest of such
    // a token would be easy to guess.
    if (login.secret === '') return;
    const nowMs = this.#dependencies.clock.nowMs();
    this.#forgetUnused(nowMs);
    const { userName, authRevision } = login;
    const requester = { userName, authRevision };
    this.#sessions.set(this.tokenOf(login), { requester, usedMs: nowMs, placedMs: nowMs });
  }

  tokenOf({ secret, index }: Login): string {
    return `${secret}.${index}`;
  }

  requesterOf(token: string): Requester | undefined {
    const session = this.#sessions.get(token);
    if (session === undefined) return undefined;
    const { auth, clock } = this.#dependencies;
    const nowMs = clock.nowMs();
    if (nowMs - session.usedMs > this.#ttlMs) {
      this.#sessions.delete(token);
      return undefined;
    }
    session.usedMs = nowMs;
    if (nowMs - session.placedMs > REORDER_MS) {
      session.placedMs = nowMs;
      this.#sessions.delete(token);
      this.#sessions.set(token, session);
    }
    // Permissions are looked up for each request, so tokens remain valid when permissions change.
    if (session.requester.authRevision !== auth.revision) {
      session.requester = { ...session.requester, authRevision: auth.revision };
    }
    return session.requester;
  }

  forgetUser(userName: string): void {
    for (const [token, { requester }] of this.#sessions) {
      if (requester.userName === userName) this.#sessions.delete(token);
    }
  }

  forgetAll(): void {
    this.#sessions.clear();
  }

  #forgetUnused(nowMs: number): void {
    for (const [token, { usedMs }] of this.#sessions) {
      const isUnused = nowMs - usedMs > this.#ttlMs;
      if (!isUnused && this.#sessions.size < MAX_TOKENS) break;
      this.#sessions.delete(token);
    }
  }
}
