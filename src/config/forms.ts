/** The two forms in which programs write a configuration: with `authToken` as text, or parsed. */
import { misspelledName, sameName } from '../base/spelling.js';
import { formatAuthToken, parseAuthToken } from './auth-token.js';
import type { BackupConfig } from './backup.js';
import type { AuthTokenConfig, Config, DiscoveryConfig } from './config.js';
import { defaultConfig } from './load.js';
import type { ListenUrl } from './urls.js';

/** The `Config` of `kvorum`: `authToken` is the text of `--auth-token`. */
export interface TextConfig extends Omit<Config, 'authToken'> {
  /** `simple`, or `jwt,` and its options. */
  readonly authToken: string;
  /** The lifetime of a `simple` token. */
  readonly authTokenTtlSeconds: number;
}

/** A configuration in either form. A field that is left out has its default. */
export interface AnyConfig extends Partial<Omit<TextConfig, 'authToken' | 'discovery' | 'backup'>> {
  /** By this field, `startServer` tells a configuration from its options. */
  readonly listenClientUrls: Config['listenClientUrls'];
  readonly authToken?: string | AuthTokenConfig;
  readonly discovery?: Partial<DiscoveryConfig>;
  readonly backup?: Partial<BackupConfig>;
}

const TEXT_DEFAULTS = { authTokenTtlSeconds: 300 };

/**
 * The defaults with `fields`, in the form that the server uses.
 * @throws TypeError for a field that is misspelled or of another type; StartError for an invalid `authToken`
 */
export function completeConfig(fields: Partial<AnyConfig> = {}): Config {
  const defaults = defaultConfig();
  checkFields(fields, { ...defaults, ...TEXT_DEFAULTS, authToken: undefined });
  const given = withoutUndefined(fields);
  const { authToken = 'simple', authTokenTtlSeconds = TEXT_DEFAULTS.authTokenTtlSeconds } = given;
  return Object.freeze({
    ...defaults,
    ...given,
    discovery: { ...defaults.discovery, ...given.discovery },
    backup: { ...defaults.backup, ...given.backup },
    authToken:
      typeof authToken === 'string' ? parseAuthToken(authToken, authTokenTtlSeconds) : authToken,
  });
}

/**
 * The defaults with `given`, with `authToken` as text.
 * @throws as {@link completeConfig}
 */
export function textConfig(given: Partial<AnyConfig> = {}): TextConfig {
  const config = completeConfig(given);
  const token = config.authToken;
  return Object.freeze({
    ...TEXT_DEFAULTS,
    ...config,
    ...(token.kind === 'simple' ? { authTokenTtlSeconds: token.ttlMs / 1000 } : {}),
    authToken: typeof given.authToken === 'string' ? given.authToken : formatAuthToken(token),
  });
}

function withoutUndefined<Shape extends object>(fields: Shape): Partial<Shape> {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as Partial<Shape>;
}

/**
 * Does for JavaScript what the compiler does for TypeScript: the text 'false' would be true. A
 * field whose default is undefined may hold anything.
 */
function checkFields(given: object, defaults: object, prefix = ''): void {
  const known = new Map<string, unknown>(Object.entries(defaults));
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    if (!known.has(name)) checkUnknownField(given, name, [...known.keys()], prefix);
    const model = known.get(name);
    if (model === undefined) continue;
    const path = prefix + name;
    const type = typeName(model);
    if (typeName(value) !== type) throw new TypeError(`${path} must be ${type}`);
    if (type === 'an object') checkFields(value, model as object, `${path}.`);
    if (/^listen.*Urls$/.test(path) && !value.every(hasAddress)) {
      throw new TypeError(`${path} takes objects like ${LISTEN_URL_EXAMPLE}`);
    }
  }
}

/**
 * A program may keep settings of its own in the same object. But a misspelled field of ours, such
 * as `trustedCAFile`, must not be ignored.
 */
function checkUnknownField(given: object, name: string, known: string[], prefix: string): void {
  const meant = misspelledName(name, known);
  if (meant === undefined) return;
  const text = `a configuration has no field ${JSON.stringify(prefix + name)}. Did you mean ${meant}?`;
  const isLost =
    sameName(name, known) !== undefined && Reflect.get(given, name) !== Reflect.get(given, meant);
  if (isLost) throw new TypeError(text);
  process.emitWarning(text);
}

function typeName(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'an array';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}

const LISTEN_URL_EXAMPLE =
  "{ kind: 'tcp', text: 'http://127.0.0.1:2379', secure: false, address: '127.0.0.1', port: 2379 }";

/** Without an address, Node.js would listen on all of them. */
const hasAddress = (url: ListenUrl | undefined): boolean =>
  typeof (url?.kind === 'unix' ? url.path : url?.address) === 'string';
