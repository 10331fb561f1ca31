import type { Clock } from '../../base/clock.js';
import { GrpcCode, RpcError } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import type { Requester } from '../../proto/internal-request.js';
import type { AuthState } from '../auth-state.js';
import type { JwtSigning } from './jwt-signing.js';
import type { Login, Tokens } from './tokens.js';

/** Limit of cached tokens with a valid signature. Verifying one takes as long as several reads. */
const MAX_VERIFIED = knob('jwt-tokens.MAX_VERIFIED', 10_000, [1]);
/** Limit of users whose older tokens are refused. Beyond that, the oldest changes are forgotten. */
const MAX_CHANGED = 10_000;
/** Real tokens have a few hundred bytes; longer ones than this are refused unread. */
export const MAX_TOKEN_LENGTH = 8192;
const SEGMENTS = /^([\w-]+)\.([\w-]+)\.([\w-]+)$/;

/** The content of a token with a valid signature. */
interface VerifiedToken {
  readonly requester: Requester;
  readonly notBeforeMs: number;
  readonly expiresMs: number;
}

export interface JwtTokensOptions {
  readonly ttlMs: number;
  readonly signing: JwtSigning;
}

export interface JwtTokensDependencies {
  readonly auth: Pick<AuthState, 'revision' | 'hasUser'>;
  readonly clock: Clock;
}

/**
 * JSON Web Tokens (RFC 7519). A token contains the user's name and the revision of users and roles at login.
 * Members do not store tokens, so a token stays valid when they restart. After any change of users or roles,
 * the client must log in again to access keys. After the user is deleted or its password changes, the token
 * is invalid. Members forget such a change when they restart; then they accept the token again if a user with
 * this name exists.
 */
export class JwtTokens implements Tokens {
  readonly #options: JwtTokensOptions;
  readonly #dependencies: JwtTokensDependencies;
  readonly #verified = new Map<string, VerifiedToken>();
  /** The revision at which a user's password changed, or the user was deleted. */
  readonly #changed = new Map<string, number>();

  constructor(options: JwtTokensOptions, dependencies: JwtTokensDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  newSecret(): string {
    return '';
  }

  remember(): void {}

  tokenOf({ userName, authRevision }: Login): string {
    const { signing, ttlMs } = this.#options;
    if (signing.sign === undefined) {
      const text = 'auth: token signing attempted with verify-only key';
      throw new RpcError(GrpcCode.unknown, text);
    }
    const exp = Math.floor((this.#dependencies.clock.unixMs() + ttlMs) / 1000);
    const header = encodeSegment({ alg: signing.algorithm, typ: 'JWT' });
    const claims = encodeSegment({ exp, revision: authRevision, username: userName });
    const text = `${header}.${claims}`;
    return `${text}.${signing.sign(Buffer.from(text)).toString('base64url')}`;
  }

  requesterOf(token: string): Requester | undefined {
    const verified = this.#verified.get(token) ?? this.#verify(token);
    if (verified === undefined) return undefined;
    const { auth, clock } = this.#dependencies;
    const nowMs = clock.unixMs();
    if (nowMs < verified.notBeforeMs || nowMs >= verified.expiresMs) return undefined;
    const { requester } = verified;
    // The token is from another cluster with the same key, or from before this cluster's data was restored.
    if (requester.authRevision > auth.revision) return undefined;
    if (requester.authRevision < (this.#changed.get(requester.userName) ?? 0)) return undefined;
    return auth.hasUser(requester.userName) ? requester : undefined;
  }

  forgetUser(userName: string): void {
    this.#changed.delete(userName);
    const [first] = this.#changed.keys();
    if (first !== undefined && this.#changed.size >= MAX_CHANGED) this.#changed.delete(first);
    this.#changed.set(userName, this.#dependencies.auth.revision);
  }

  forgetAll(): void {}

  #verify(token: string): VerifiedToken | undefined {
    const segments = token.length > MAX_TOKEN_LENGTH ? null : SEGMENTS.exec(token);
    if (segments === null) return undefined;
    const [, header = '', claims = '', signature = ''] = segments;
    const { signing } = this.#options;
    const { alg, crit } = decodeSegment(header);
    // The token requires an extension that is not supported: RFC 7515 §4.1.11.
    if (alg !== signing.algorithm || crit !== undefined) return undefined;
    const text = Buffer.from(`${header}.${claims}`);
    if (!signing.verify(text, Buffer.from(signature, 'base64url'))) return undefined;
    const verified = readClaims(decodeSegment(claims));
    if (verified === undefined) return undefined;
    const [oldest] = this.#verified.keys();
    if (oldest !== undefined && this.#verified.size >= MAX_VERIFIED.value)
      this.#verified.delete(oldest);
    this.#verified.set(token, verified);
    return verified;
  }
}

function readClaims(claims: Readonly<Record<string, unknown>>): VerifiedToken | undefined {
  const { username, revision, exp = Number.POSITIVE_INFINITY, nbf = 0 } = claims;
  if (typeof username !== 'string' || typeof revision !== 'number' || revision < 1) {
    return undefined;
  }
  if (typeof exp !== 'number' || typeof nbf !== 'number') return undefined;
  return {
    requester: { userName: username, authRevision: Math.trunc(revision) },
    notBeforeMs: nbf * 1000,
    expiresMs: exp * 1000,
  };
}

const encodeSegment = (value: object): string =>
  Buffer.from(JSON.stringify(value)).toString('base64url');

/** If the JSON value is not an object, it has no fields. */
function decodeSegment(segment: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(Buffer.from(segment, 'base64url').toString());
    return typeof value === 'object' && value !== null ? { ...value } : {};
  } catch {
    return {};
  }
}
