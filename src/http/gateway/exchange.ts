import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '../../base/clock.js';
import { ignoreBody } from '../request-body.js';

/** Receives the events of an exchange with a client. */
export interface ExchangeListener {
  /** A part of the request's body. */
  data(bytes: Buffer): void;
  /** The request's body is complete. */
  ended(): void;
  /** More can be written, after a write that returned false. */
  drained(): void;
  /** The exchange is finished or the client is gone. No other event follows. */
  closed(): void;
}

/** A request and its response, over HTTP or WebSocket. */
export interface Exchange {
  readonly headers: IncomingHttpHeaders;
  readonly socket: Socket;
  listen(listener: ExchangeListener): void;
  /** Sends the whole response. */
  send(status: number, headers: Readonly<Record<string, string>>, body: string): void;
  /** Starts a response that is sent in pieces. */
  begin(status: number, headers: Readonly<Record<string, string>>): void;
  /** Whether the client sees where each piece ends, as a chunk of HTTP/1.1. Known after {@link begin}. */
  readonly isChunked?: boolean;
  /** If {@link isChunked}: the next pieces, with so many bytes in all, form one chunk. */
  beginChunk?(sizeBytes: number): void;
  /** Sends a piece. Returns false if the client reads too slowly. */
  write(text: string): boolean;
  end(): void;
  /** Stops or resumes reading from the client. */
  setPaused(isPaused: boolean): void;
  /** Discards whatever the client still sends. */
  ignoreBody(): void;
  /** Closes the connection. */
  destroy(): void;
}

/** RFC 9112 §7.1. */
const chunkStart = (sizeBytes: number): string => `${sizeBytes.toString(16)}\r\n`;

/** An ordinary request over HTTP/1.1, or over HTTP/2 with Node's compatibility API. */
export class HttpExchange implements Exchange {
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;

  readonly #clock: Clock;
  #isChunked = false;
  /** What is missing of the chunk that {@link beginChunk} has begun. */
  #chunkLeftBytes = 0;

  constructor(request: IncomingMessage, response: ServerResponse, clock: Clock) {
    this.#request = request;
    this.#response = response;
    this.#clock = clock;
  }

  get headers(): IncomingHttpHeaders {
    return this.#request.headers;
  }

  get socket(): Socket {
    return this.#request.socket;
  }

  listen(listener: ExchangeListener): void {
    this.#request.on('data', (bytes: Buffer) => listener.data(bytes));
    this.#request.on('end', () => listener.ended());
    // The response reports errors too, so ignore them here.
    this.#request.on('error', () => {});
    this.#response.on('error', () => {});
    this.#response.on('drain', () => listener.drained());
    this.#response.on('close', () => listener.closed());
  }

  send(status: number, headers: Readonly<Record<string, string>>, body: string): void {
    const length = String(Buffer.byteLength(body));
    this.#response.writeHead(status, { ...headers, 'Content-Length': length });
    this.#response.end(body);
  }

  begin(status: number, headers: Readonly<Record<string, string>>): void {
    this.#response.writeHead(status, headers);
    // Node makes one chunk of all writes of a tick. So chunks are framed here.
    this.#isChunked = this.#response.chunkedEncoding === true;
    if (this.#isChunked) this.#response.chunkedEncoding = false;
  }

  get isChunked(): boolean {
    return this.#isChunked;
  }

  beginChunk(sizeBytes: number): void {
    this.#chunkLeftBytes = sizeBytes;
    this.#response.write(chunkStart(sizeBytes));
  }

  write(text: string): boolean {
    if (!this.#isChunked || text === '') return this.#response.write(text);
    const sizeBytes = Buffer.byteLength(text);
    if (this.#chunkLeftBytes === 0)
      return this.#response.write(`${chunkStart(sizeBytes)}${text}\r\n`);
    this.#chunkLeftBytes -= sizeBytes;
    return this.#response.write(this.#chunkLeftBytes === 0 ? `${text}\r\n` : text);
  }

  end(): void {
    // Node writes the last, empty chunk.
    if (this.#isChunked) this.#response.chunkedEncoding = true;
    this.#response.end();
  }

  setPaused(isPaused: boolean): void {
    if (isPaused) this.#request.pause();
    else this.#request.resume();
  }

  ignoreBody(): void {
    ignoreBody(this.#request, this.#clock);
  }

  destroy(): void {
    this.#response.destroy();
    // A response has no socket while it waits for the one to an earlier request.
    if (this.#response.socket === null) this.#request.socket.destroy();
  }
}
