import { accessSync, constants } from 'node:fs';
import { asError } from '../../base/errors.js';
import { splitAddresses } from '../../base/go/endpoint.js';
import { Auth } from '../../proto/generated/etcdserverpb.js';
import { badArguments, CommandError, EXIT } from '../framework/exit.js';
import type { OptionValues } from '../framework/options.js';
import type { Terminal } from '../framework/terminal.js';
import type { Connection } from './connection.js';
import { GLOBAL_OPTIONS, variableName } from './global-options.js';
import type { TlsSettings } from './grpc/tls-socket.js';
import { writeInBlocks } from './output/pieces.js';
import { createPrinter, type Printer } from './output/printer.js';
import type { Result } from './output/result.js';

/** The server to connect to, and the user's credentials. */
export interface Destination {
  readonly endpoints: readonly string[];
  readonly tls: TlsSettings | undefined;
  readonly user: string;
  readonly password: string;
  /** The question if a user but no password is given. */
  readonly prompt: string;
}

/** Options that are not shown with the other settings. */
const SECRETS = ['password', 'auth-jwt-token', 'user'];

/** The environment of a command: connections, output, and global options. */
export class Session {
  readonly options: OptionValues;
  readonly terminal: Terminal;
  /** Whether prompts go to standard output, as those of etcd's etcdctl do. */
  readonly promptsLikeEtcd: boolean;
  readonly #checkEnvironment: () => void;
  readonly #open = new Set<Connection>();
  #hasWarnedOfProxy = false;
  #printer: Printer | undefined;
  #prepared: Promise<void> | undefined;
  #endpoints: Promise<string[]> | undefined;
  #password: Promise<string> | undefined;

  /** `checkEnvironment` reports wrong variables. Like etcdctl, this happens only when connecting. */
  constructor(
    options: OptionValues,
    terminal: Terminal,
    checkEnvironment: () => void,
    promptsLikeEtcd = true,
  ) {
    this.promptsLikeEtcd = promptsLikeEtcd;
    this.options = options;
    this.terminal = terminal;
    this.#checkEnvironment = checkEnvironment;
  }

  /** The timeout of short commands in milliseconds. */
  get commandTimeoutMs(): number {
    return this.options.duration('command-timeout');
  }

  get isSimple(): boolean {
    return this.options.text('write-out') === 'simple';
  }

  /**
   * The endpoints of --endpoints, or those found with --discovery-srv.
   * @throws CommandError
   */
  endpoints(): Promise<string[]> {
    this.#endpoints ??= this.#findEndpoints();
    return this.#endpoints;
  }

  async #findEndpoints(): Promise<string[]> {
    const { options } = this;
    const domain = options.text('discovery-srv');
    const given = splitAddresses(options.text('endpoints'));
    if (domain !== '') {
      const { discoverEndpoints } = await import('./discovery.js');
      const serviceName = options.text('discovery-srv-name');
      const insecure = options.boolean('insecure-discovery');
      const found = await discoverEndpoints({ domain, serviceName, insecure }, (line) =>
        this.terminal.writeError(line),
      );
      if (found.length > 0) return found;
    }
    // A command over all endpoints must not succeed because there are none.
    return given.length > 0 ? given : [''];
  }

  /** Makes all checks that etcdctl makes before it connects, without connecting. */
  prepare(): Promise<void> {
    this.#prepared ??= this.#prepareOnce();
    return this.#prepared;
  }

  async #prepareOnce(): Promise<void> {
    this.#checkEnvironment();
    if (this.options.boolean('debug')) this.#showSettings();
    for (const name of ['cert', 'key', 'cacert']) {
      if (this.options.isGiven(name) && this.options.text(name) === '') {
        throw badArguments(`empty string is passed to --${name} option`);
      }
    }
    const format = this.options.text('write-out');
    this.#printer = await createPrinter(format, this.options.boolean('hex'));
  }

  #showSettings(): void {
    for (const name of GLOBAL_OPTIONS.map((spec) => spec.name).sort()) {
      const value = this.options.text(name);
      const shown = SECRETS.includes(name) && value !== '' ? '<hidden>' : value;
      this.terminal.writeError(`${variableName(name)}=${shown}\n`);
    }
  }

  /** A connection to one of `endpoints`, authenticated if a user or token was given. */
  async connect(endpoints?: readonly string[]): Promise<Connection> {
    await this.prepare();
    const connection = await this.#dial(
      endpoints ?? (await this.endpoints()),
      await this.tlsSettings(),
    );
    const jwt = this.options.text('auth-jwt-token');
    if (jwt !== '') connection.authenticate(jwt);
    else await this.#authenticate(connection, this.#ownUser());
    return connection;
  }

  /** A connection to another cluster than that of the global options. */
  async connectTo(destination: Destination): Promise<Connection> {
    const connection = await this.#dial(destination.endpoints, destination.tls);
    await this.#authenticate(connection, {
      ...destination,
      ask: () => this.#ask(destination.prompt),
    });
    return connection;
  }

  /** Prints a result. Call it only after connecting or after {@link prepare}. */
  print(result: Result): void {
    writeInBlocks(
      (block) => this.terminal.write(block),
      (write) => this.#printer?.(result, write),
    );
  }

  /** Like {@link print}, for commands whose work must not wait until somebody reads about it. */
  printOrDrop(result: Result): void {
    // Such a result is shorter than a block, so it is dropped whole.
    writeInBlocks(
      (block) => this.terminal.writeOrDrop(block),
      (write) => this.#printer?.(result, write),
    );
  }

  /** Why servers could not be reached; empty if there were no failures. */
  get connectionFailures(): string[] {
    return [...this.#open].flatMap(({ lastFailure }) => lastFailure ?? []);
  }

  close(): void {
    for (const connection of this.#open) connection.close();
  }

  async #dial(endpoints: readonly string[], tls: TlsSettings | undefined): Promise<Connection> {
    // Loaded only here, so that `version` and errors in arguments are fast.
    const { Connection } = await import('./connection.js');
    const { options } = this;
    // Of several endpoints empty ones are skipped like dead ones.
    if (endpoints.every((endpoint) => endpoint === '')) {
      throw new CommandError(EXIT.badConnection, 'etcdclient: no available endpoints');
    }
    const connection = new Connection({
      endpoints,
      tls,
      dialTimeoutMs: options.duration('dial-timeout'),
      keepaliveTimeMs: options.duration('keepalive-time'),
      keepaliveTimeoutMs: options.duration('keepalive-timeout'),
      maxRequestBytes: options.integer('max-request-bytes'),
      maxReceiveBytes: options.integer('max-recv-bytes'),
      onDirect: (reason) => this.#warnOfProxy(reason),
    });
    this.#open.add(connection);
    return connection;
  }

  #warnOfProxy(reason: string): void {
    if (this.#hasWarnedOfProxy) return;
    this.#hasWarnedOfProxy = true;
    this.terminal.writeError(`Warning: ${reason}. Connected directly; add the host to NO_PROXY.\n`);
  }

  /** Undefined: only endpoints whose scheme says so get TLS. */
  async tlsSettings(): Promise<TlsSettings | undefined> {
    const { options } = this;
    const isPlain =
      options.boolean('insecure-transport') && !options.boolean('insecure-skip-tls-verify');
    const files = ['cert', 'key', 'cacert'].some((name) => options.text(name) !== '');
    const serverName = options.boolean('insecure-discovery') ? '' : options.text('discovery-srv');
    if (isPlain && !files && serverName === '') return kubeadmTls(options);
    const { tlsSettings } = await import('./tls.js');
    return tlsSettings({
      certFile: options.text('cert'),
      keyFile: options.text('key'),
      caFile: options.text('cacert'),
      insecureTransport: options.boolean('insecure-transport'),
      insecureSkipVerify: options.boolean('insecure-skip-tls-verify'),
      serverName,
    });
  }

  #ownUser(): User {
    return {
      user: this.options.text('user'),
      password: this.options.text('password'),
      // Commands that connect several times ask for the password only once.
      ask: () => {
        this.#password ??= this.#ask('Password: ');
        return this.#password;
      },
    };
  }

  async #ask(prompt: string): Promise<string> {
    const { askPassword } = await import('./passwords.js');
    // Without a password, etcdctl does not log in, which is enough for a server without authentication.
    return askPassword(this, prompt, '');
  }

  async #authenticate(connection: Connection, given: User): Promise<void> {
    if (given.user === '') return;
    const colon = given.password === '' ? given.user.indexOf(':') : -1;
    const name = colon < 0 ? given.user : given.user.slice(0, colon);
    let { password } = given;
    if (password === '') password = colon < 0 ? await given.ask() : given.user.slice(colon + 1);
    if (password === '') return;
    const timeoutMs = this.options.duration('dial-timeout') || Number.POSITIVE_INFINITY;
    try {
      const request = { name, password };
      const logIn = async (): Promise<string> =>
        (await connection.unary(Auth.methods.authenticate, request, timeoutMs)).token;
      connection.authenticate(await logIn(), logIn);
    } catch (error) {
      const message = asError(error).message;
      // Servers without authentication need no token.
      if (message === 'etcdserver: authentication is not enabled') return;
      throw new CommandError(EXIT.badConnection, message);
    }
  }
}

interface User {
  readonly user: string;
  readonly password: string;
  ask(): Promise<string>;
}

const DIRECTORY = '/etc/kubernetes/pki/etcd';

/** The client certificate that kubeadm puts into the pod of etcd. */
const FILES = {
  caFile: `${DIRECTORY}/ca.crt`,
  certFile: `${DIRECTORY}/healthcheck-client.crt`,
  keyFile: `${DIRECTORY}/healthcheck-client.key`,
};

/**
 * A user who sets one of these has chosen a server or an identity, so kubeadm's certificate is not
 * used.
 */
const CHOICES = [
  'endpoints',
  'discovery-srv',
  'cert',
  'key',
  'cacert',
  'insecure-transport',
  'insecure-skip-tls-verify',
];

/**
 * The TLS settings for the member on this machine if kubeadm has set it up, so that `kubectl exec`
 * needs no options. Undefined if the user has chosen anything, or may not read the files.
 * @throws CommandError if they are damaged
 */
async function kubeadmTls(options: OptionValues): Promise<TlsSettings | undefined> {
  if (CHOICES.some((name) => options.isSet(name))) return undefined;
  if (!Object.values(FILES).every(isReadable)) return undefined;
  const { tlsSettings } = await import('./tls.js');
  const checks = { insecureTransport: false, insecureSkipVerify: false, serverName: '' };
  const settings = tlsSettings({ ...FILES, ...checks });
  return settings && { ...settings, isGuess: true };
}

function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}
