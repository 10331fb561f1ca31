import type { Server as HttpServer, IncomingMessage, RequestListener, Server } from 'node:http';
import type { Http2Server } from 'node:http2';
import type { Socket } from 'node:net';
import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import { type ListenUrl, startFailed } from '../config/index.js';
import { answerWhileStarting, isProbe } from '../http/index.js';
import { PEER_SERVER_OPTIONS } from '../peer/index.js';
import type { ServiceState, StartActivity } from '../server/index.js';
import type { GuardedServer } from '../start/index.js';
import {
  type ConnectionHandlers,
  type ConnectionLimit,
  clientIdentity,
  type GrpcTransport,
  type ListenAddress,
  type Listener,
  listen,
  resetConnection,
  sortConnection,
} from '../transport/index.js';
import {
  createHttp1Server,
  createPlainHttp2Server,
  createPortlessServer,
  type HttpService,
} from './http-servers.js';
import { acceptHttp1 } from './http1-forms.js';
import { type ConfiguredFacts, peerHandlerOf } from './peer-handler.js';

type Service = Pick<ServiceState, 'phase' | 'onChange'>;

/** The servers that handle the connections of some listeners. */
interface Answerers {
  /** Undefined: no HTTP/1.1 on these listeners. */
  readonly http1: HttpServer | undefined;
  /** Undefined: no gRPC on these listeners. */
  readonly openGrpc: (() => GrpcTransport) | undefined;
  /** HTTP/2 without gRPC; undefined: not supported on these listeners. */
  readonly plainHttp2: (() => Http2Server) | undefined;
  /** Whether some calls are not answered yet. */
  readonly hasPendingCalls?: () => boolean;
  /** Whether the certificates of clients identify users. */
  readonly certificatesNameUsers: boolean;
}

/** What answers on the client port. */
export interface GrpcService extends Pick<Answerers, 'hasPendingCalls' | 'certificatesNameUsers'> {
  /** A member that returns to service gets a new transport. */
  readonly openGrpc: () => GrpcTransport;
  /** Undefined if plain HTTP has listeners of its own. */
  readonly http: HttpService | undefined;
}

/** How long clients have to close their connections before open streams are cut off. */
const DRAIN_TIMEOUT_MS = 300;

/**
 * The paths that a member still answers while it is out of service. `/version` is left out, because clients use it to
 * choose a member.
 */
const OPERATORS_PATH = /^\/(?:health|livez|readyz|metrics|findings|debug)(?:[/?]|$)/;

const isOfOperator = ({ url = '' }: IncomingMessage): boolean => OPERATORS_PATH.test(url);

/** An address to listen on, and the protocols used there. */
interface ListenPlace {
  readonly address: ListenAddress;
  readonly isSecure: boolean;
  readonly takesPlaintext: boolean;
}

/** An address on which the member listens. */
export interface ServedAddress {
  /** `host:port`, or the path of a unix socket. */
  readonly address: string;
  readonly isUnix: boolean;
  readonly isSecure: boolean;
}

export interface BindDependencies {
  readonly logger: Logger;
  readonly clock: Clock;
  /** Limit of connections, shared with all listeners that have the same object. */
  readonly limit?: ConnectionLimit;
  /** Whether other processes may listen on the same ports (`--socket-reuse-port`). */
  readonly sharesPorts?: boolean;
  /** Open sockets do not keep the process alive. */
  readonly isBackground?: boolean;
  /** Whether health probes are answered here, even while the member is starting. */
  readonly answersProbes?: boolean;
  readonly isRepairing?: () => boolean;
  /** Given for client ports, which report it. */
  readonly activity?: StartActivity | undefined;
  /** Creates the function that performs TLS handshakes; `take` receives the accepted connections. */
  readonly acceptTls?:
    | ((take: (socket: Socket, speaksHttp1: boolean) => void) => { accept(socket: Socket): void })
    | undefined;
}

/**
 * The listening sockets for one purpose. They are opened before the member opens its data; connections that
 * arrive meanwhile wait until the servers are ready.
 */
export class Listeners {
  readonly #bound: (ListenPlace & { readonly listener: Listener })[] = [];
  readonly #waiting = new Map<Socket, () => void>();
  readonly #probes: ProbesWhileStarting | undefined;
  readonly #limit: ConnectionLimit | undefined;
  #answerers: Answerers | undefined;
  #grpc: GrpcTransport | undefined;
  #phase: Service['phase'] = 'serving';
  #isClosing = false;

  private constructor(dependencies: BindDependencies) {
    const { answersProbes = false, isRepairing, activity, clock, limit } = dependencies;
    this.#probes = answersProbes
      ? new ProbesWhileStarting(clock, isRepairing, activity)
      : undefined;
    this.#limit = limit;
  }

  /**
   * Opens sockets for all URLs; `http` and `https` URLs may share an address. If the system refuses, or TLS
   * is not configured, it rejects and closes all sockets.
   */
  static async bind(
    urls: readonly ListenUrl[],
    dependencies: BindDependencies,
  ): Promise<Listeners> {
    const listeners = new Listeners(dependencies);
    const handlers = {
      http1: (socket: Socket) => listeners.#take(socket, 'http1'),
      http2: (socket: Socket, canReconnect?: boolean) =>
        listeners.#take(socket, 'http2', canReconnect),
      plainHttp2: (socket: Socket) => listeners.#take(socket, 'plainHttp2'),
    };
    try {
      const tls = dependencies.acceptTls?.((socket, speaksHttp1) =>
        sortConnection(socket, handlers, speaksHttp1),
      );
      for (const place of placesOf(urls)) {
        // A URL with https must never be served without TLS.
        if (place.isSecure && tls === undefined) {
          throw startFailed(`TLS key/cert must be provided for ${place.address.kind} listener`);
        }
        const options = {
          address: place.address,
          takesPlaintext: place.takesPlaintext,
          sharesPort: dependencies.sharesPorts === true,
          isBackground: dependencies.isBackground === true,
        };
        const listener = await listen(options, {
          handlers,
          logger: dependencies.logger,
          clock: dependencies.clock,
          limit: dependencies.limit,
          isOutOfService: () => listeners.#isOutOfService,
          tls: place.isSecure ? tls : undefined,
        });
        listeners.#bound.push({ ...place, listener });
      }
    } catch (error) {
      await listeners.close();
      throw error;
    }
    return listeners;
  }

  /** The addresses in use. An address with and without TLS occurs twice. */
  get served(): ServedAddress[] {
    return this.#bound.flatMap(({ listener, isSecure, takesPlaintext, address }) => {
      const one = { address: listener.boundAddress, isUnix: address.kind === 'unix' };
      return [
        ...(takesPlaintext ? [{ ...one, isSecure: false }] : []),
        ...(isSecure ? [{ ...one, isSecure: true }] : []),
      ];
    });
  }

  /** Serves gRPC, and plain HTTP on the same port if `http` is given. */
  serveGrpc({ http: given, ...rest }: GrpcService): void {
    const http = given && this.#whileInService(given);
    const http1 = http && createHttp1Server(http);
    this.#serve({ http1, plainHttp2: http && plainHttp2ServerOf(http), ...rest });
  }

  /**
   * Serves `/findings`, while all but probes still wait. From now on, gRPC is served only while the member is in service.
   * Otherwise a connection is reset before the server's first frame, so that no balancer takes it for ready.
   */
  follow(service: Service, { handler }: HttpService): void {
    this.#probes?.attach(handler, service);
    const changed = (phase: ServiceState['phase']): void => {
      this.#phase = phase;
      if (phase === 'leaving') void this.#drain();
      else this.#renewGrpc();
      if (this.#isOutOfService) this.#takeWaiting();
    };
    service.onChange(changed);
    if (service.phase !== 'serving') changed(service.phase);
  }

  /** Serves only plain HTTP. */
  serveHttp(given: HttpService): void {
    const service = this.#whileInService(given);
    const http1 = createHttp1Server(service);
    const plainHttp2 = plainHttp2ServerOf(service);
    this.#serve({ http1, openGrpc: undefined, plainHttp2, certificatesNameUsers: false });
  }

  /** Serves other members. */
  servePeers(server: GuardedServer, configured: ConfiguredFacts): void {
    const handler = peerHandlerOf(server, (socket) => this.#limit?.keep(socket), configured);
    const http1 = createPortlessServer(PEER_SERVER_OPTIONS, handler);
    this.#serve({
      http1,
      openGrpc: undefined,
      plainHttp2: undefined,
      certificatesNameUsers: false,
    });
  }

  /**
   * Ends all calls and connections. First, gRPC clients are asked to disconnect, and calls in progress are
   * answered.
   */
  async close(): Promise<void> {
    this.#isClosing = true;
    await this.#drain();
    this.#answerers?.http1?.closeAllConnections();
    this.#answerers?.http1?.close();
    this.#probes?.close();
    await Promise.all(this.#bound.map(({ listener }) => listener.close()));
  }

  get #isOutOfService(): boolean {
    return this.#phase !== 'serving';
  }

  /** An error would leave a client of the JSON gateway on its connection, and a TCP proxy would send further ones. */
  #whileInService(service: HttpService): HttpService {
    const turnAway = (request: IncomingMessage): boolean => {
      if (this.#phase !== 'out' || isOfOperator(request)) return false;
      resetConnection(request.socket);
      return true;
    };
    const { handler, upgrade } = service;
    return {
      handler: (request, response) => turnAway(request) || handler(request, response),
      ...(upgrade && {
        upgrade: (request, ...rest) => turnAway(request) || upgrade.call(service, request, ...rest),
      }),
    };
  }

  async #drain(): Promise<void> {
    await this.#grpc?.drain(DRAIN_TIMEOUT_MS, this.#answerers?.hasPendingCalls);
  }

  #renewGrpc(): void {
    this.#grpc?.close();
    this.#grpc =
      this.#isOutOfService || this.#isClosing ? undefined : this.#answerers?.openGrpc?.();
  }

  #serve(answerers: Answerers): void {
    this.#answerers = answerers;
    this.#renewGrpc();
    this.#takeWaiting();
  }

  #takeWaiting(): void {
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const take of waiting) take();
  }

  #take(socket: Socket, protocol: keyof ConnectionHandlers, canReconnect = false): void {
    const hasGrpc = this.#answerers === undefined || this.#answerers.openGrpc !== undefined;
    if (protocol === 'http2' && hasGrpc && this.#isOutOfService) {
      resetConnection(socket);
      return;
    }
    if (this.#answerers === undefined && this.#isOutOfService) {
      this.#probes?.take(socket, protocol);
      return;
    }
    if (this.#answerers === undefined) {
      this.#waiting.set(socket, () => this.#take(socket, protocol, canReconnect));
      socket.once('close', () => this.#waiting.delete(socket));
      this.#probes?.expect(socket, protocol, () => this.#waiting.delete(socket));
      return;
    }
    const { http1, plainHttp2, certificatesNameUsers } = this.#answerers;
    if (protocol === 'http1' && http1 !== undefined) acceptHttp1(http1, socket);
    else if (protocol === 'http2' && this.#grpc !== undefined) {
      const client = clientIdentity(socket, certificatesNameUsers);
      this.#grpc.accept(socket, client, canReconnect && plainHttp2 !== undefined);
    } else if (protocol !== 'http1' && plainHttp2 !== undefined)
      plainHttp2().emit('connection', socket);
    else socket.destroy();
  }
}

/** The server of these connections is made for the first of them: most members never see one. */
function plainHttp2ServerOf(service: HttpService): () => Http2Server {
  let server: Http2Server | undefined;
  return () => {
    server ??= createPlainHttp2Server(service);
    return server;
  };
}

/** The addresses for all URLs; URLs with the same address share a socket. */
function placesOf(urls: readonly ListenUrl[]): ListenPlace[] {
  const places = new Map<string, ListenPlace>();
  urls.forEach((url, index) => {
    const isFree = url.kind === 'tcp' && url.port === 0;
    const key = url.kind === 'unix' ? url.path : `${url.address} ${isFree ? -index : url.port}`;
    const known = places.get(key);
    places.set(key, {
      address: addressOf(url),
      isSecure: url.secure || known?.isSecure === true,
      takesPlaintext: !url.secure || known?.takesPlaintext === true,
    });
  });
  return [...places.values()];
}

function addressOf(url: ListenUrl): ListenAddress {
  if (url.kind === 'unix') return { kind: 'unix', path: url.path };
  return { kind: 'tcp', address: url.address, port: url.port };
}

/** Most starts finish before this; then the member itself answers the probes. */
const PATIENCE_MS = 500;

/** Answers health checks while the member is starting. All other connections wait. */
class ProbesWhileStarting {
  readonly #clock: Clock;
  readonly #isRepairing: () => boolean;
  readonly #activity: StartActivity | undefined;
  readonly #handler: RequestListener = (request, response) => {
    if ((this.#service?.phase ?? 'serving') === 'serving') {
      answerWhileStarting(request, response, this.#isRepairing(), this.#member, this.#activity);
    } else if (isOfOperator(request)) {
      if (request.httpVersionMajor === 1) response.setHeader('Connection', 'close');
      this.#member?.(request, response);
    } else resetConnection(request.socket);
  };
  #service: Service | undefined;
  #member: RequestListener | undefined;
  #http1: Server | undefined;
  #http2: Http2Server | undefined;

  constructor(clock: Clock, isRepairing: () => boolean = () => false, activity?: StartActivity) {
    this.#activity = activity;
    this.#clock = clock;
    this.#isRepairing = isRepairing;
  }

  /**
   * After a delay, examines a connection that nobody has read from. `claim` removes it from the waiting
   * connections and returns whether it was still waiting.
   */
  expect(socket: Socket, protocol: keyof ConnectionHandlers, claim: () => boolean): void {
    // gRPC has its own health service; its clients wait for the member.
    if (protocol === 'http2') return;
    const cancel = this.#clock.setTimeout(() => {
      socket.removeListener('close', cancel);
      if (protocol === 'http1' && !beginsWithProbe(socket, this.#isRepairing())) return;
      if (claim()) this.take(socket, protocol);
    }, PATIENCE_MS);
    socket.once('close', cancel);
  }

  take(socket: Socket, protocol: keyof ConnectionHandlers): void {
    if (protocol === 'http1') acceptHttp1(this.#serverOfHttp1(), socket);
    else this.#serverOfHttp2().emit('connection', socket);
  }

  attach(member: RequestListener, service: Service): void {
    this.#service = service;
    this.#member = member;
  }

  close(): void {
    this.#http1?.closeAllConnections();
    this.#http1?.close();
  }

  #serverOfHttp1(): Server {
    this.#http1 ??= createHttp1Server({ handler: this.#handler });
    return this.#http1;
  }

  #serverOfHttp2(): Http2Server {
    if (this.#http2 === undefined) {
      this.#http2 = createPlainHttp2Server({ handler: this.#handler });
      // Close the connection after this request, so that the next one can reach the member itself.
      this.#http2.on('session', (session) => session.once('stream', () => session.close()));
    }
    return this.#http2;
  }
}

function beginsWithProbe(socket: Socket, isRepairing: boolean): boolean {
  const first: Buffer | null = socket.read();
  if (first === null) return false;
  socket.unshift(first);
  return isProbe(first, isRepairing);
}
