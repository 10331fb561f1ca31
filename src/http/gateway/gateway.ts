import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { GrpcCode, RpcError } from '../../base/errors.js';
import { Semaphore } from '../../base/semaphore.js';
import { TurnQueue } from '../../base/turn-queue.js';
import { METHOD_TYPES } from '../../proto/generated/descriptors.js';
import { MessageType } from '../../proto/json/message-type.js';
import type { RpcMethod } from '../../transport/index.js';
import { unexpected } from '../../transport/index.js';
import { isFromForeignPage } from '../access.js';
import type { CallDependencies, CallSetup } from './call.js';
import { sendError } from './errors.js';
import { type Exchange, HttpExchange } from './exchange.js';
import { RequestContext } from './request-context.js';
import { GATEWAY_ROUTES } from './routes.js';
import { GatewayStream } from './stream-call.js';
import { UnaryCall } from './unary-call.js';
import { WebSockets } from './web-socket.js';

export interface GatewayOptions {
  /** Size limit of messages from clients. */
  readonly maxReceiveBytes: number;
  /** Limit of open calls of all clients together. */
  readonly maxConcurrentCalls: number;
  /** Whether the certificates of clients identify users. */
  readonly certificatesNameUsers: boolean;
}

/** All paths of the gateway start with this. */
export const GATEWAY_PREFIX = '/v3/';

/** Provides the methods of the gRPC API as JSON over HTTP, like etcd's grpc-gateway. */
export class Gateway {
  readonly #options: GatewayOptions;
  readonly #dependencies: CallDependencies;
  readonly #methods = new Map<string, RpcMethod>();
  readonly #webSockets: WebSockets;
  #trustedOrigins: ReadonlySet<string> = new Set();

  constructor(
    options: GatewayOptions,
    methods: readonly RpcMethod[],
    { clock, memory }: Pick<CallDependencies, 'clock' | 'memory'>,
  ) {
    this.#options = options;
    const { maxReceiveBytes, maxConcurrentCalls } = options;
    this.#dependencies = {
      clock,
      memory,
      maxReceiveBytes,
      // etcd's gateway is a client of its member, so --max-concurrent-streams limits it. Connections limit what waits.
      slots: new Semaphore(maxConcurrentCalls),
      turns: new TurnQueue({ clock }),
    };
    this.#webSockets = new WebSockets({ maxFrameBytes: maxReceiveBytes * 2 });
    const byPath = new Map(methods.map((method) => [method.path, method]));
    for (const [route, { path }] of Object.entries(GATEWAY_ROUTES)) {
      const method = byPath.get(path);
      if (method !== undefined) this.#methods.set(`${GATEWAY_PREFIX}${route}`, method);
    }
  }

  /** Lets web pages of these origins act as the user whom the client's certificate names. */
  trustPagesOf(origins: ReadonlySet<string>): void {
    this.#trustedOrigins = origins;
  }

  /** Handles a request whose path starts with {@link GATEWAY_PREFIX}. */
  handle(request: IncomingMessage, response: ServerResponse, path: string): void {
    const exchange = new HttpExchange(request, response, this.#dependencies.clock);
    if (
      !this.#methods.has(path) ||
      (request.method === 'POST' && !isFormWithGetOverride(request))
    ) {
      this.#call(path, exchange, request.headers);
      return;
    }
    refuse(exchange, new RpcError(GrpcCode.unimplemented, 'Method Not Allowed'));
  }

  /** Handles a request to switch to WebSocket. */
  upgrade(request: IncomingMessage, socket: Socket, head: Buffer, path: string): void {
    const accepted = this.#webSockets.accept(request, socket, head, (exchange) =>
      this.#call(path, exchange, request.headers),
    );
    accepted.catch(() => socket.destroy());
  }

  /** Starts the call for a path. `headers`: all of the HTTP request; a WebSocket's exchange has only a token. */
  #call(path: string, exchange: Exchange, headers: IncomingHttpHeaders): void {
    const method = this.#methods.get(path);
    const types = METHOD_TYPES[method?.path ?? ''];
    if (method === undefined || types === undefined) {
      refuse(exchange, new RpcError(GrpcCode.notFound, 'Not Found'));
      return;
    }
    const context = new RequestContext(exchange, this.#certificateNamesUser(headers));
    let setup: CallSetup;
    try {
      const request = MessageType.named(types.request);
      const response = MessageType.named(types.response);
      const { timeoutMs } = context;
      setup = { method, request, response, exchange, context, timeoutMs };
    } catch (error) {
      refuse(exchange, unexpected(error));
      return;
    }
    if (method.kind === 'unary' || method.isUnaryForClients === true) {
      new UnaryCall(setup, this.#dependencies);
    } else {
      new GatewayStream({ ...setup, method }, this.#dependencies);
    }
  }

  /** Browsers add the client's certificate to requests of any web page, even of one that wants to do harm. */
  #certificateNamesUser(headers: IncomingHttpHeaders): boolean {
    return this.#options.certificatesNameUsers && !isFromForeignPage(headers, this.#trustedOrigins);
  }
}

function refuse(exchange: Exchange, error: RpcError): void {
  exchange.ignoreBody();
  sendError(exchange, error);
}

/**
 * Whether a form submission should be treated as a GET request. This is the only method override that
 * grpc-gateway supports.
 */
function isFormWithGetOverride({ headers }: IncomingMessage): boolean {
  return (
    headers['content-type'] === 'application/x-www-form-urlencoded' &&
    headers['x-http-method-override'] === 'GET'
  );
}
