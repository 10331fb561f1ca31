import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { WebSocket, WebSocketServer } from 'ws';
import type { Exchange, ExchangeListener } from './exchange.js';

/** When more than this waits for the client, writing pauses until it has read. */
const HIGH_WATER_BYTES = 64 * 1024;
const NEWLINE = Buffer.from('\n');
const SCHEME = 'Bearer';

/**
 * Switches connections to WebSocket. Frames from the client are parts of the request's body; each line of the
 * response is sent as a frame.
 */
export class WebSockets {
  readonly #maxFrameBytes: number;
  #server: Promise<WebSocketServer> | undefined;

  constructor(options: { readonly maxFrameBytes: number }) {
    this.#maxFrameBytes = options.maxFrameBytes;
  }

  async accept(
    request: IncomingMessage,
    socket: Socket,
    head: Buffer,
    call: (exchange: Exchange) => void,
  ): Promise<void> {
    // If the client disconnects early, there is nothing else to do.
    socket.on('error', () => socket.destroy());
    // Loaded on first use, which is rare.
    this.#server ??= this.#createServer();
    const server = await this.#server;
    server.handleUpgrade(request, socket, head, (webSocket) => {
      call(new WebSocketExchange(webSocket, request));
    });
  }

  async #createServer(): Promise<WebSocketServer> {
    const { WebSocketServer } = await import('ws');
    return new WebSocketServer({
      noServer: true,
      clientTracking: false,
      maxPayload: this.#maxFrameBytes,
      // Web pages pass a token as a subprotocol; the server must then confirm one of the subprotocols.
      handleProtocols: (protocols) => protocols.has(SCHEME) && SCHEME,
    });
  }
}

class WebSocketExchange implements Exchange {
  readonly headers: IncomingHttpHeaders;
  readonly socket: Socket;
  readonly #webSocket: WebSocket;
  #listener: ExchangeListener | undefined;
  #isFull = false;

  constructor(webSocket: WebSocket, request: IncomingMessage) {
    this.#webSocket = webSocket;
    this.socket = request.socket;
    const authorization = tokenOf(request.headers);
    // All other headers of the request are ignored.
    this.headers = authorization === undefined ? {} : { authorization };
  }

  listen(listener: ExchangeListener): void {
    this.#listener = listener;
    this.#webSocket.on('message', (data: Buffer) => {
      listener.data(Buffer.concat([data, NEWLINE]));
    });
    this.#webSocket.on('error', () => this.#webSocket.terminate());
    this.#webSocket.on('close', () => listener.closed());
  }

  send(_status: number, _headers: Readonly<Record<string, string>>, body: string): void {
    this.write(`${body}\n`);
    this.end();
  }

  begin(): void {}

  write(text: string): boolean {
    const isLine = text.endsWith('\n');
    const part = isLine ? text.slice(0, -1) : text;
    this.#webSocket.send(part, { binary: false, fin: isLine }, () => this.#onSent());
    this.#isFull = this.#webSocket.bufferedAmount > HIGH_WATER_BYTES;
    return !this.#isFull;
  }

  end(): void {
    // The connection ends only when the client's close frame has been read.
    this.#webSocket.resume();
    this.#webSocket.close();
  }

  setPaused(isPaused: boolean): void {
    if (isPaused) this.#webSocket.pause();
    else this.#webSocket.resume();
  }

  ignoreBody(): void {}

  destroy(): void {
    this.#webSocket.terminate();
  }

  #onSent(): void {
    if (!this.#isFull || this.#webSocket.bufferedAmount > HIGH_WATER_BYTES) return;
    this.#isFull = false;
    this.#listener?.drained();
  }
}

/**
 * A web page cannot set headers. Its token is the subprotocol after `Bearer`, or in a cookie, which takes
 * precedence.
 */
function tokenOf({
  cookie = '',
  'sec-websocket-protocol': protocols = '',
}: IncomingHttpHeaders): string | undefined {
  const token =
    /(?:^|;\s*)token=([^;]*)/.exec(cookie)?.[1] ?? /^Bearer\s*,(.*)$/.exec(protocols)?.[1]?.trim();
  return token === undefined ? undefined : `${SCHEME} ${token}`;
}
