import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from 'node:http';
import {
  constants,
  createServer as createHttp2Server,
  type Http2Server,
  type Http2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { Socket } from 'node:net';
import { acceptHold, systemClock } from '../base/clock.js';
import { knob } from '../base/knob.js';
import { TurnQueue } from '../base/turn-queue.js';
import { refuseMalformed, toOriginForm } from './http1-forms.js';
import { PipelinedResponses } from './pipelined-responses.js';

/**
 * Timeouts for slow or silent HTTP/1.1 clients. There is no request timeout, because a watch may keep its
 * request open; code that reads a body has its own time limit. Idle connections stay open for the next
 * request, as in etcd.
 */
const TIMEOUTS = { headersTimeout: 60_000, requestTimeout: 0, keepAliveTimeout: 600_000 };
/** Tokens and cookies can exceed Node's 16 KiB. Go takes 1 MiB, which each unknown client could make us hold. */
export const MAX_HEAD_BYTES = 256 * 1024;
/** Idle HTTP/2 connections without gRPC are closed after this time. */
const HTTP2_IDLE_TIMEOUT_MS = 60_000;
export const MAX_PLAIN_HTTP2_STREAMS = 100;

/**
 * A few milliseconds of work. Handling thousands of clients' requests in one turn would outlast the election timeout.
 */
const REQUESTS_PER_TURN = knob('http-servers.REQUESTS_PER_TURN', 32, [1]);
/**
 * The assumed cost of a request: twice that of a small read. The queue cannot measure it, because a handler returns
 * before it has read the body.
 */
const REQUEST_MS = 0.15;

/** Probes and the like, whose answers come within seconds. */
const BRIEF_PATH = /^(?:\/proxy)?\/(?:health|livez|readyz|metrics|version|findings)(?:[/?]|$)/;

const isBrief = ({ url = '' }: IncomingMessage): boolean => BRIEF_PATH.test(url);

/** Handles plain HTTP requests. */
export interface HttpService {
  readonly handler: RequestListener;
  /**
   * Takes over a connection whose client asks for another protocol. Returns false if the request should be
   * handled normally.
   */
  upgrade?(request: IncomingMessage, socket: Socket, head: Buffer): boolean;
}

/** Lets the requests of a server take turns, in the order of their arrival. */
class RequestQueue {
  readonly #turns = new TurnQueue({ clock: systemClock }, REQUESTS_PER_TURN.value, REQUEST_MS);

  /**
   * Skips `handler` if the client has disconnected while it waited, because the handler would miss the `close` event.
   */
  pace(handler: RequestListener): RequestListener {
    return (request, response) => {
      const handle = (): void => {
        if (!request.socket.destroyed) handler(request, response);
      };
      if (acceptHold.isActive) this.#turns.add(handle);
      else this.#turns.run(handle);
    };
  }

  /** Calls `action` in a turn after that of the last waiting request. */
  afterWaiting(action: () => void): void {
    this.#turns.add(() => systemClock.setImmediate(action));
  }
}

/** Handles HTTP/1.1 on the connections passed to it. */
export function createHttp1Server(service: HttpService): Server {
  // Node asks this function before it gives up the connection, and otherwise reads the request's body itself.
  const options = {
    ...TIMEOUTS,
    maxHeaderSize: MAX_HEAD_BYTES,
    shouldUpgradeCallback: asksForWebSocket,
  };
  const responses = new PipelinedResponses();
  const queue = new RequestQueue();
  const server = createPortlessServer(options, queue.pace(service.handler), responses);
  answerHalfClosed(server, responses, queue);
  if (service.upgrade === undefined) return server;
  server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
    // After an upgrade, Node does not keep the order of the responses. The client could mistake one
    // for the response to another request.
    if (responses.isAnswering(socket)) {
      socket.destroy();
      return;
    }
    const plainHead = headWithoutUpgrade(request);
    toOriginForm(request);
    if (service.upgrade?.(request, socket, head) === true) return;
    // Node has already given up the connection. Pass it in again with the same request but without the `Upgrade`
    // header.
    socket.unshift(Buffer.concat([plainHead, head]));
    server.emit('connection', socket);
  });
  return server;
}

/**
 * `echo … | nc` ends its side right after the request, and Node would drop an answer that is not ready by then. But a
 * client that has gone looks the same, and its watch, its wait for a lock or its profile must end at once.
 */
function answerHalfClosed(
  server: Server,
  responses: PipelinedResponses,
  queue: RequestQueue,
): void {
  Object.assign(server, { httpAllowHalfOpen: true });
  server.on('connection', (socket: Socket) => {
    socket.allowHalfOpen = true;
    const endUnlessBrief = (): void => {
      if (!responses.unfinishedOn(socket).every(({ req }) => isBrief(req))) socket.end();
    };
    socket.once('end', () => queue.afterWaiting(endUnlessBrief));
  });
}

/** Creates a server that does not listen, but receives its connections from `acceptHttp1`. */
export function createPortlessServer(
  options: ServerOptions,
  handler: RequestListener,
  responses = new PipelinedResponses(),
): Server {
  const server = createServer(options, (request, response) => {
    toOriginForm(request);
    if (responses.add(request, response)) handler(request, response);
  });
  server.on('clientError', (error, socket: Socket) =>
    refuseMalformed(error, socket, responses.unfinishedOn(socket)[0]?.headersSent === true),
  );
  // With this event, Node starts to enforce `headersTimeout`, every 30 seconds until `close()`. Before the first
  // connection that would only wake an idle member.
  server.prependOnceListener('connection', () => server.emit('listening'));
  return server;
}

const asksForWebSocket = ({ headers }: IncomingMessage): boolean =>
  headers.upgrade?.toLowerCase() === 'websocket';

function headWithoutUpgrade(request: IncomingMessage): Buffer {
  const { method, url, httpVersion, rawHeaders, headers } = request;
  let text = `${method} ${url} HTTP/${httpVersion}\r\n`;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] ?? '';
    if (!/^(?:upgrade|connection)$/i.test(name)) text += `${name}: ${rawHeaders[at + 1]}\r\n`;
  }
  if (/\bclose\b/i.test(headers.connection ?? '')) text += 'Connection: close\r\n';
  return Buffer.from(`${text}\r\n`, 'latin1');
}

/** The HTTP/2 objects have all HTTP/1.1 methods that handlers use. */
type Http2Request = IncomingMessage & { readonly stream: ServerHttp2Stream };

/**
 * Handles HTTP/2 requests that are not gRPC, such as those of curl and browsers over TLS. The first request of
 * a connection has decided that it comes here. If the client, for example a proxy, then uses it for gRPC too, it
 * is asked to repeat the call over a new connection.
 */
export function createPlainHttp2Server(service: HttpService): Http2Server {
  const handler = new RequestQueue().pace(service.handler);
  const settings = { maxConcurrentStreams: MAX_PLAIN_HTTP2_STREAMS };
  const server = createHttp2Server({ settings });
  const known = new WeakSet<Http2Session>();
  server.on('request' as string, (request: Http2Request, response: ServerResponse) => {
    const { session } = request.stream;
    if (session !== undefined && known.has(session) && isGrpc(request)) {
      // Close the session first: otherwise the client might repeat the call over it.
      session.close();
      request.stream.close(constants.NGHTTP2_REFUSED_STREAM);
      return;
    }
    if (session !== undefined) known.add(session);
    handler(request, response);
  });
  server.on('session', (session) => {
    session.setTimeout(HTTP2_IDLE_TIMEOUT_MS, () => session.close());
    session.on('error', () => session.destroy());
  });
  return server;
}

const isGrpc = ({ headers }: IncomingMessage): boolean =>
  headers['content-type']?.startsWith('application/grpc') === true;
