import { once, setMaxListeners } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { acceptHold, type Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { dial, probeWhenIdle, within } from '../../base/go/net.js';
import { LimitedLog } from '../../base/limited-log.js';
import type { Logger } from '../../base/logger.js';
import type { Random } from '../../base/random.js';
import { joinHostPort, type ServiceRecord } from '../../discovery/srv-lookup.js';
import { BACKLOG, hostToBind } from '../../transport/listener.js';
import { type Backend, Backends } from './backends.js';

export interface GatewayOptions {
  readonly host: string;
  readonly port: number;
  readonly endpoints: readonly ServiceRecord[];
  /** How long to wait before an unreachable server is tried again. */
  readonly retryDelayMs: number;
  /** Further connections are closed at once. */
  readonly maxConnections: number;
}

export interface GatewayDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly random: Random;
}

/** Used if `retryDelayMs` is 0. */
const DEFAULT_RETRY_DELAY_MS = 5 * 60_000;
/** A server that does not accept a connection within this time counts as unreachable. */
const DIAL_TIMEOUT_MS = 5000;
/**
 * A hold accepts this many waiting connections even if its time is up. The gateway holds back only its output, so
 * reading from many busy clients can use up that time.
 */
const MIN_ACCEPTED_PER_HOLD = 128;

/**
 * Forwards TCP connections to the servers of a cluster in turn, whatever protocol they use. Each side is read
 * only as fast as the other side accepts data. The end of one direction is forwarded, and so are resets.
 */
export class TcpGateway {
  readonly #options: GatewayOptions;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #refusals: LimitedLog;
  readonly #backends: Backends;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #beingChecked = new Set<Backend>();
  readonly #stopped = new AbortController();
  #stopRetrying = (): void => {};

  constructor(options: GatewayOptions, { clock, logger, random }: GatewayDependencies) {
    this.#options = options;
    this.#clock = clock;
    this.#logger = logger;
    this.#refusals = new LimitedLog({ clock, logger });
    // Each connection that is being opened listens.
    setMaxListeners(0, this.#stopped.signal);
    this.#backends = new Backends(options.endpoints, random);
    const settings = { allowHalfOpen: true, noDelay: true, pauseOnConnect: true };
    this.#server = createServer(settings, (socket) => void this.#serve(socket));
    this.#server.maxConnections = options.maxConnections;
    this.#server.on('drop', () => {
      this.#refusals.warn('rejected connection: too many open connections', {
        limit: options.maxConnections,
      });
    });
  }

  /** `host:port` with the actual port. */
  get address(): string {
    const bound = this.#server.address();
    if (bound === null || typeof bound === 'string') return '';
    return joinHostPort(bound.address, bound.port);
  }

  /** Starts listening. Rejects with the system's error if the address cannot be used. */
  async start(): Promise<void> {
    const { host, port, retryDelayMs } = this.#options;
    this.#server.listen({
      port,
      host: await hostToBind(host),
      backlog: BACKLOG,
    });
    await once(this.#server, 'listening');
    this.#server.on('error', (error) => {
      this.#logger.error('cannot accept connections', { error: error.message });
    });
    this.#stopRetrying = this.#clock.setInterval(
      () => this.#retry(),
      retryDelayMs || DEFAULT_RETRY_DELAY_MS,
    );
    const endpoints = this.#backends.all.map(addressOf);
    this.#logger.info('ready to proxy client requests', { address: this.address, endpoints });
  }

  /** Closes all connections. */
  async stop(): Promise<void> {
    this.#stopRetrying();
    this.#stopped.abort();
    const closed = once(this.#server, 'close');
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  async #serve(client: Socket): Promise<void> {
    acceptHold.accepted(MIN_ACCEPTED_PER_HOLD);
    this.#track(client);
    for (;;) {
      const backend = this.#backends.pick();
      if (backend === undefined) {
        client.destroy();
        return;
      }
      try {
        join(client, await this.#dial(backend), () => void this.#checkService(backend));
        return;
      } catch (error) {
        if (this.#stopped.signal.aborted) return;
        this.#deactivate(backend, error);
      }
    }
  }

  #deactivate(backend: Backend, error: unknown): void {
    // If many connections fail together, log only one line.
    if (!backend.isActive) return;
    backend.isActive = false;
    const fields = { address: addressOf(backend), 'interval-ms': this.#options.retryDelayMs };
    this.#logger.warn('deactivated endpoint', { ...fields, error: errorText(error) });
  }

  /**
   * A member that is out of service resets its clients' connections, but a bad client can cause a reset anywhere. So the
   * gateway opens a connection and ends it without a byte. Only such a member resets that one too.
   */
  async #checkService(backend: Backend): Promise<void> {
    if (this.#beingChecked.has(backend)) return;
    this.#beingChecked.add(backend);
    const isOut = await this.#dial(backend).then(
      (socket) => resetsSilentEnd(socket, this.#clock),
      () => undefined,
    );
    this.#beingChecked.delete(backend);
    if (isOut === undefined || isOut === backend.isOutOfService) return;
    backend.isOutOfService = isOut;
    const address = addressOf(backend);
    if (!isOut) return this.#logger.info('endpoint is in service again', { address });
    this.#logger.warn('endpoint is out of service, so the others come first', { address });
    this.#checkAgain(backend);
  }

  /** Asks those that were out of service whether they are back. */
  #checkAgain(except?: Backend): void {
    for (const backend of this.#backends.all) {
      if (backend.isOutOfService && backend !== except) void this.#checkService(backend);
    }
  }

  #retry(): void {
    this.#checkAgain();
    for (const backend of this.#backends.all) {
      if (backend.isActive) continue;
      const address = addressOf(backend);
      this.#dial(backend).then(
        (socket) => {
          socket.destroy();
          backend.isActive = true;
          this.#logger.info('activated', { address });
        },
        (error: unknown) => {
          if (this.#stopped.signal.aborted) return;
          const message = 'failed to activate endpoint (stay inactive for another interval)';
          this.#logger.warn(message, { address, error: errorText(error) });
        },
      );
    }
  }

  async #dial({ host, port }: Backend): Promise<Socket> {
    const clock = this.#clock;
    const socket = await within(
      DIAL_TIMEOUT_MS,
      (signal) => dial({ host, port, allowHalfOpen: true }, { signal, clock }),
      { signal: this.#stopped.signal, clock },
    );
    this.#track(socket);
    return socket;
  }

  #track(socket: Socket): void {
    probeWhenIdle(socket);
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    // An error is forwarded to the other side of the connection and not logged.
    socket.on('error', () => {});
  }
}

const addressOf = ({ host, port }: Backend): string => joinHostPort(host, port);

/** Undefined if the server does not answer. */
function resetsSilentEnd(socket: Socket, clock: Clock): Promise<boolean | undefined> {
  return new Promise((resolve) => {
    const cancel = clock.setTimeout(() => socket.destroy(), DIAL_TIMEOUT_MS);
    socket.once('close', (hadError) => {
      cancel();
      resolve(hadError || socket.readableEnded ? hadError : undefined);
    });
    socket.end().resume();
  });
}

/** Connects two sockets with each other. */
function join(client: Socket, server: Socket, serverFailed: () => void): void {
  if (client.destroyed) {
    server.destroy();
    return;
  }
  passResetOn(client, server);
  passResetOn(server, client, serverFailed);
  holdWhileAccepting(client, server);
  holdWhileAccepting(server, client);
  // `pipeline` ends the other side when one side ends, and destroys both if one fails.
  pipeline(client, server, () => {});
  pipeline(server, client, () => {});
}

/**
 * Corks `to` during a hold, so that busy clients wait while connections are accepted. The backpressure of `pipeline`
 * limits what is buffered.
 */
function holdWhileAccepting(from: Socket, to: Socket): void {
  from.on('data', () => {
    if (!acceptHold.isActive || to.writableCorked > 0) return;
    to.cork();
    acceptHold.setImmediate(() => to.uncork());
  });
}

function passResetOn(from: Socket, to: Socket, passed?: () => void): void {
  from.once('error', () => {
    // Flush the corked data first: it may give the reason for the reset.
    to.uncork();
    to.resetAndDestroy();
    passed?.();
  });
}
