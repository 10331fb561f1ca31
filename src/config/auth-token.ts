import { formatDuration, parseDurationNanoseconds } from '../base/go/duration.js';
import type { AuthTokenConfig } from './config.js';
import { startFailed } from './errors.js';

/** Signing methods, by their names in tokens (RFC 7518 §3.1, RFC 8037 §3.1). */
const SIGNING_METHODS: ReadonlySet<string> = new Set([
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
  'HS256',
  'HS384',
  'HS512',
]);
const JWT_OPTIONS: ReadonlySet<string> = new Set(['sign-method', 'priv-key', 'pub-key', 'ttl']);
const DEFAULT_JWT_TTL = '5m';
/** The same error text for every mistake; the log says which one it was. */
const INVALID_OPTIONS = 'auth: invalid auth options';

/**
 * Parses `--auth-token`. `simpleTtlSeconds` is the lifetime of simple tokens.
 * @throws StartError
 */
export function parseAuthToken(text: string, simpleTtlSeconds: number): AuthTokenConfig {
  const [kind = '', ...parts] = text.split(',');
  const options = new Map<string, string>();
  for (const part of parts) {
    const [name = '', value, ...rest] = part.split('=');
    if (value === undefined || rest.length > 0 || options.has(name)) {
      throw startFailed(INVALID_OPTIONS);
    }
    options.set(name, value);
  }
  if (kind === '') return { kind: 'none' };
  if (kind === 'simple') return { kind, ttlMs: (simpleTtlSeconds || 300) * 1000 };
  if (kind !== 'jwt') throw startFailed(INVALID_OPTIONS);
  const signMethod = options.get('sign-method') ?? '';
  if (signMethod === 'none') {
    throw startFailed('unsupported signing method: *jwt.signingMethodNone');
  }
  if (!SIGNING_METHODS.has(signMethod)) throw startFailed(INVALID_OPTIONS);
  return {
    kind,
    signMethod,
    privateKeyFile: options.get('priv-key') ?? '',
    publicKeyFile: options.get('pub-key') ?? '',
    ttlMs: parseTtlMs(options.get('ttl') || DEFAULT_JWT_TTL),
    unknownOptions: [...options.keys()].filter((name) => !JWT_OPTIONS.has(name)),
  };
}

/** The text from which {@link parseAuthToken} makes this token, but for a simple one's lifetime. */
export function formatAuthToken(token: AuthTokenConfig): string {
  if (token.kind !== 'jwt') return token.kind === 'none' ? '' : token.kind;
  const options = [
    ['sign-method', token.signMethod],
    ['priv-key', token.privateKeyFile],
    ['pub-key', token.publicKeyFile],
    ['ttl', formatDuration(token.ttlMs)],
  ];
  const given = options.filter(([, value]) => value !== '').map((option) => option.join('='));
  return ['jwt', ...given].join(',');
}

function parseTtlMs(text: string): number {
  try {
    return Number(parseDurationNanoseconds(text)) / 1e6;
  } catch {
    throw startFailed(INVALID_OPTIONS);
  }
}
