import { ConnectionError, ErrorCode } from '../../../transport/http2/protocol.js';

/** Why a stream ended before its answer did. */
export interface StreamFailure {
  readonly reason: string;
  /** The server has ended this stream alone, with this code. */
  readonly resetCode?: number;
  /** The server has done nothing of the request, so that it may be sent again (RFC 9113 §8.7). */
  readonly isSafeToRetry?: boolean;
}

/** The events that a stream reports to its call. */
export interface StreamEvents {
  /** The headers or the trailers of the response. */
  headers(fields: ReadonlyMap<string, string>): void;
  data(bytes: Buffer): void;
  /**
   * The last event, unless the call itself has reset the stream. `failure` is set if the server did
   * not end it normally.
   */
  closed(failure: StreamFailure | undefined): void;
}

/** What a stream needs from its connection. */
export interface StreamLink {
  /** There is something to send. */
  pump(): void;
  /** The server may send so many more bytes. */
  credit(bytes: number): void;
  reset(code: ErrorCode): void;
}

/** One request and its answer on a connection. */
export class ClientStream {
  readonly id: number;
  /** How many bytes the server accepts now. */
  sendWindow: number;
  readonly #events: StreamEvents;
  readonly #link: StreamLink;
  readonly #receiveWindow: number;
  #waiting: Buffer[] = [];
  #isEnding = false;
  #isSent = false;
  #isPaused = false;
  /** Bytes received since the last WINDOW_UPDATE. */
  #uncreditedBytes = 0;

  constructor(
    options: { readonly id: number; readonly sendWindow: number; readonly receiveWindow: number },
    events: StreamEvents,
    link: StreamLink,
  ) {
    this.id = options.id;
    this.sendWindow = options.sendWindow;
    this.#receiveWindow = options.receiveWindow;
    this.#events = events;
    this.#link = link;
  }

  /** Whether the whole request has been sent. */
  get isSent(): boolean {
    return this.#isSent;
  }

  write(bytes: Buffer): void {
    this.#waiting.push(bytes);
    this.#link.pump();
  }

  /** The request is complete. */
  end(): void {
    this.#isEnding = true;
    this.#link.pump();
  }

  /** Ends the call; no more events follow. */
  reset(code: ErrorCode): void {
    this.#waiting = [];
    this.#isSent = true;
    this.#link.reset(code);
  }

  /** The server may send what its window allows, and no more until {@link resume}. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#credit();
  }

  /** The next bytes of the request, at most `maxBytes`; undefined if there are none, or none are allowed. */
  take(maxBytes: number): Buffer | undefined {
    const [next] = this.#waiting;
    if (next === undefined) {
      if (!this.#isEnding || this.#isSent) return undefined;
      this.#isSent = true;
      return Buffer.alloc(0);
    }
    const allowed = Math.min(maxBytes, this.sendWindow);
    if (allowed <= 0) return undefined;
    const part = next.subarray(0, allowed);
    if (part.length < next.length) this.#waiting[0] = next.subarray(part.length);
    else this.#waiting.shift();
    this.sendWindow -= part.length;
    this.#isSent = this.#isEnding && this.#waiting.length === 0;
    return part;
  }

  headers(fields: ReadonlyMap<string, string>): void {
    this.#events.headers(fields);
  }

  /**
   * `frameBytes` is what the frame took of the window, with its padding.
   * @throws ConnectionError if the server sends more than it may
   */
  data(bytes: Buffer, frameBytes: number): void {
    this.#uncreditedBytes += frameBytes;
    if (this.#uncreditedBytes > this.#receiveWindow) {
      throw new ConnectionError(ErrorCode.flowControlError, 'more data than the window allows');
    }
    this.#events.data(bytes);
    this.#credit();
  }

  closed(failure: StreamFailure | undefined): void {
    this.#events.closed(failure);
  }

  #credit(): void {
    if (this.#isPaused || this.#uncreditedBytes < this.#receiveWindow / 2) return;
    this.#link.credit(this.#uncreditedBytes);
    this.#uncreditedBytes = 0;
  }
}
