import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Clock } from '../base/clock.js';
import { Scope } from '../base/scope.js';
import type { ConnectorRequest, PeerConnector } from './connector.js';
import { PeerRequestError } from './errors.js';
import { REQUEST_NUMBER_HEADER } from './headers.js';

/** Default size limit of responses, which are small except for streams. */
const MAX_ANSWER_BYTES = 4 * 1024 * 1024;

export interface RequestTimeouts {
  /** Time limit for connecting. */
  readonly connectMs: number;
  /** How long the connection may be idle. */
  readonly idleMs: number;
  /** Asked after each `idleMs`: whether to wait on, because the body may still be crossing a slow link. */
  readonly mayBeMoving?: () => boolean;
  /** Numbers the request, so that the member can report its end: see {@link RequestScope.expectAnswer}. */
  readonly wantsFeedback?: boolean;
  /** Time limit for the whole exchange; undefined: no limit as long as data is transferred. */
  readonly totalMs?: number | undefined;
}

/** A complete response. */
export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export interface RequestScopeDependencies {
  readonly clock: Clock;
  readonly connector: PeerConnector;
}

/** A scope that also aborts its requests when it closes. */
export class RequestScope extends Scope {
  readonly #connector: PeerConnector;
  /** The open requests that want feedback. */
  readonly #numbered = new Map<number, ClientRequest>();
  #lastNumber = 0;

  constructor(dependencies: RequestScopeDependencies) {
    super(dependencies.clock);
    this.#connector = dependencies.connector;
  }

  /**
   * Starts a request. The caller writes the body, ends it, and listens for `response` and `error`.
   * @throws PeerRequestError if the scope is closed
   */
  open(request: ConnectorRequest, timeouts: RequestTimeouts): ClientRequest {
    if (this.isClosed) throw new PeerRequestError('stopped');
    const opened = timeouts.wantsFeedback
      ? this.#openNumbered(request)
      : this.#connector.request(request);
    const fail = (reason: string) => opened.destroy(new PeerRequestError(reason));
    const forget = this.onClose(() => fail('stopped'));
    const { connectMs, idleMs, totalMs, mayBeMoving } = timeouts;
    const cancelConnect = this.setTimeout(() => fail('dial timeout'), connectMs);
    const cancelTotal =
      totalMs === undefined ? undefined : this.setTimeout(() => fail('deadline exceeded'), totalMs);
    opened.once('socket', (socket) => {
      if (socket.connecting) socket.once('connect', cancelConnect);
      else cancelConnect();
      // The request would report only the first timeout of its socket.
      const onIdle = (): void => {
        if (mayBeMoving?.() === true) socket.setTimeout(idleMs);
        else fail('i/o timeout');
      };
      socket.on('timeout', onIdle);
      opened.once('close', () => socket.off('timeout', onIdle));
    });
    opened.setTimeout(idleMs);
    opened.once('close', () => {
      cancelConnect();
      cancelTotal?.();
      forget();
    });
    return opened;
  }

  #openNumbered(request: ConnectorRequest): ClientRequest {
    // Numbers are based on the time, so that feedback meant for an earlier process matches no request.
    const number = Math.max(this.#lastNumber + 1, Math.floor(this.unixMs()));
    this.#lastNumber = number;
    const headers = { ...request.headers, [REQUEST_NUMBER_HEADER]: String(number) };
    const opened = this.#connector.request({ ...request, headers });
    this.#numbered.set(number, opened);
    return opened.once('close', () => this.#numbered.delete(number));
  }

  /**
   * Call it when feedback says that the member has answered request `number` or hung up. If the answer or the hang-up
   * does not arrive within `withinMs`, the request fails.
   */
  expectAnswer(number: number, withinMs: number): void {
    const request = this.#numbered.get(number);
    if (request === undefined) return;
    this.#numbered.delete(number);
    const fail = () =>
      request.destroy(new PeerRequestError('the connection was closed at the other end'));
    request.once('close', this.setTimeout(fail, withinMs));
  }

  /**
   * Sends a request and reads the response. On a reused connection the request may be sent twice; if that is
   * not safe, the caller must request a new connection.
   * @throws PeerRequestError and the system's errors if there is no response
   */
  async exchange(
    request: ConnectorRequest,
    timeouts: RequestTimeouts,
    body?: Uint8Array,
    maxAnswerBytes = MAX_ANSWER_BYTES,
  ): Promise<Answer> {
    const opened = this.open(request, timeouts);
    try {
      return await send(opened, body, maxAnswerBytes);
    } catch (error) {
      // The other end may close an idle connection at the moment when it is reused. This is not an error, so
      // try again.
      if (!opened.reusedSocket || !isReset(error) || this.isClosed) throw error;
      const again = this.open({ ...request, reuseConnection: false }, timeouts);
      return await send(again, body, maxAnswerBytes);
    }
  }
}

function send(
  request: ClientRequest,
  body: Uint8Array | undefined,
  maxAnswerBytes: number,
): Promise<Answer> {
  const answer = answerOf(request, maxAnswerBytes);
  request.end(body);
  return answer;
}

function isReset(error: unknown): boolean {
  if (!(error instanceof Error) || !('code' in error)) return false;
  return error.code === 'ECONNRESET' || error.code === 'EPIPE';
}

/** The complete response to `request`. */
export function answerOf(
  request: ClientRequest,
  maxAnswerBytes = MAX_ANSWER_BYTES,
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const onClose = () => reject(new PeerRequestError('connection closed'));
    request.on('error', reject);
    request.once('close', onClose);
    request.once('response', (response) => {
      // From here on, the body's events report an early end.
      request.off('close', onClose);
      readBody(response, maxAnswerBytes).then(
        (body) => resolve({ status: response.statusCode ?? 0, headers: response.headers, body }),
        reject,
      );
    });
  });
}

/**
 * Reads the body of a response.
 * @throws PeerRequestError if it is too long, the system's error if it is incomplete
 */
export async function readBody(
  message: IncomingMessage,
  maxBytes = MAX_ANSWER_BYTES,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  for await (const chunk of message) {
    if (!Buffer.isBuffer(chunk)) continue;
    sizeBytes += chunk.length;
    if (sizeBytes > maxBytes) throw new PeerRequestError('the answer is too long');
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, sizeBytes);
}
