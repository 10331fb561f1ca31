import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/**
 * Requests of one connection that wait for the first one. Node would read more and more as long as none is answered, such
 * as a watch.
 */
export const MAX_WAITING = 100;

/** How long a client may take to read a complete response, and how much longer for each kilobyte of it. */
const READ_TIMEOUT_MS = 60_000;
const READ_TIMEOUT_PER_KILOBYTE_MS = 250;

export interface PipelinedResponsesOptions {
  readonly readTimeoutMs?: number;
  readonly readTimeoutPerKilobyteMs?: number;
}

/**
 * The responses of each connection that are not completely sent: the current one, and those behind it if the client has
 * sent several requests at once. Node emits `close` only for the current one; the others would never end, and would
 * keep what they use.
 */
export class PipelinedResponses {
  readonly #unfinished = new WeakMap<Socket, Set<ServerResponse>>();
  readonly #options: Required<PipelinedResponsesOptions>;

  constructor({
    readTimeoutMs = READ_TIMEOUT_MS,
    readTimeoutPerKilobyteMs = READ_TIMEOUT_PER_KILOBYTE_MS,
  }: PipelinedResponsesOptions = {}) {
    this.#options = { readTimeoutMs, readTimeoutPerKilobyteMs };
  }

  /**
   * Call it for each request before it is handled. Returns false if it must not be handled, because the client has sent
   * too many: Node passes on all requests that have arrived together, also when the connection is already closed.
   */
  add({ socket }: IncomingMessage, response: ServerResponse): boolean {
    if (socket.destroyed) return false;
    const unfinished = this.#unfinished.get(socket) ?? this.#watch(socket);
    if (unfinished.size > MAX_WAITING) {
      socket.destroy();
      return false;
    }
    unfinished.add(response);
    for (const end of ['finish', 'close']) response.once(end, () => unfinished.delete(response));
    response.once('prefinish', () => this.#limitReading(socket, response));
    return true;
  }

  /** Whether a response on this connection is not completely sent. */
  isAnswering(socket: Socket): boolean {
    return (this.#unfinished.get(socket)?.size ?? 0) > 0;
  }

  unfinishedOn(socket: Socket): ServerResponse[] {
    return [...(this.#unfinished.get(socket) ?? [])];
  }

  #watch(socket: Socket): Set<ServerResponse> {
    const unfinished = new Set<ServerResponse>();
    this.#unfinished.set(socket, unfinished);
    // Node gives the socket to one response at a time.
    const waiting = (): ServerResponse[] =>
      [...unfinished].filter((response) => response.socket === null);
    socket.once('close', () => {
      for (const response of waiting()) response.destroy();
      // Some versions of Node do it by themselves now and then.
      setImmediate(() => {
        for (const response of waiting()) response.emit('close');
      });
    });
    return unfinished;
  }

  /** The whole response was passed to the socket, where it takes memory until the client has read it. */
  #limitReading(socket: Socket, response: ServerResponse): void {
    const kilobytes = socket.writableLength / 1024;
    if (kilobytes === 0) return;
    const { readTimeoutMs, readTimeoutPerKilobyteMs } = this.#options;
    const timeoutMs = readTimeoutMs + kilobytes * readTimeoutPerKilobyteMs;
    const timer = setTimeout(() => socket.destroy(), timeoutMs).unref();
    for (const end of ['finish', 'close']) response.once(end, () => clearTimeout(timer));
  }
}
