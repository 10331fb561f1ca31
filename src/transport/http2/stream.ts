import { GrpcCode, RpcError } from '../../base/errors.js';
import type { ClientIdentity, Message, Responder, StreamCall, StreamReceiver } from '../handler.js';
import {
  sizeError,
  slowStreamError,
  unexpected,
  unreadableResponseError,
} from '../stream-errors.js';
import { formatError } from './grpc/compression.js';
import { PartialMessage, PREFIX_BYTES } from './grpc/partial-message.js';
import type { RequestHead } from './grpc/request-head.js';
import { OutgoingStream } from './outgoing-stream.js';
import { TIMER_IDLE, type TimerEntry } from './timer-wheel.js';
import { WaitingInput } from './waiting-input.js';

/** The interface of a connection for its streams. */
export interface StreamHost {
  readonly maxReceiveBytes: number;
  /** Sends the response of a unary call and ends the stream. */
  respond(stream: Stream, response: Message): void;
  write(stream: Stream, message: Message): boolean;
  /** Ends the stream with a status; null means OK. */
  finish(stream: Stream, error: RpcError | null): void;
  /** Like finish, but discards queued messages. */
  finishNow(stream: Stream, error: RpcError): void;
  /** The stream's last frame was written. */
  sent(stream: Stream): void;
  /** Resets a finished stream whose output could not be sent, or not in time. */
  expire(stream: Stream): void;
  /** Accounts for the memory of incomplete and waiting messages; returns false if the limit is exceeded. */
  reserveInput(deltaBytes: number): boolean;
  /** Calls `processWaitingInput` in a later turn of the event loop. */
  planReading(stream: Stream): void;
  /** The stream's input was processed, so the client may send more. */
  inputTaken(stream: Stream, bytes: number): void;
  /** Decompresses a gzip message. Throws `RpcError`. */
  unpack(message: Buffer): Buffer;
  /** Tells the client that nothing was processed, so that it may try again later or at another server. */
  refuse(stream: Stream): void;
  /** A handler has responded after its stream had ended without it. */
  answeredAfterEnd(stream: Stream): void;
}

/** The initial values of a new stream, from the state of its connection. */
export interface StreamOpening {
  readonly nowMs: number;
  readonly windows: { readonly send: number; readonly receive: number };
}

const EMPTY = Buffer.alloc(0);
const NO_MEMORY = 'the server has no memory for more requests of this stream';
const MULTIPLE_REQUESTS =
  'cardinality violation: received multiple request messages for non-client-streaming RPC';
const NO_REQUEST =
  'cardinality violation: received no request message from non-client-streaming RPC';

/** One call: connects HTTP/2 frames with a handler. The object is also the timer for the call's deadline. */
export class Stream extends OutgoingStream implements Responder, StreamCall, TimerEntry {
  timerTick = 0;
  timerSlot = TIMER_IDLE;
  timerPrevious: TimerEntry | null = null;
  timerNext: TimerEntry | null = null;
  readonly head: RequestHead;
  readonly openedAtMs: number;
  /** The client will send no more data. */
  isRemoteClosed = false;
  /** How much the client may still send, and how much was processed without telling the client yet. */
  receiveWindow: number;
  consumedBytes = 0;
  /** Size of the body received so far. */
  bodyBytes = 0;
  readonly #host: StreamHost;
  /** The handler is no longer called, and its calls are ignored. */
  #isOver = false;
  /** A unary handler was called and has not responded yet. */
  #isHandling = false;
  #hasMessage = false;
  /** The handler takes no messages for now. */
  #isPaused = false;
  /** The request message of a server stream, until the client has ended its side. */
  #request: Buffer | undefined = undefined;
  #partial: PartialMessage | undefined = undefined;
  /** Messages that arrived while the stream took none. Later ones are added at the end. */
  #input: WaitingInput | undefined = undefined;
  #receiver: StreamReceiver | undefined = undefined;

  constructor(id: number, head: RequestHead, opening: StreamOpening, host: StreamHost) {
    super(id, head.contentSubtype, opening.windows.send, head.encoding === 'gzip');
    this.head = head;
    this.openedAtMs = opening.nowMs;
    this.receiveWindow = opening.windows.receive;
    this.#host = host;
  }

  /** Whether a unary handler is still running, even if the client no longer waits. */
  get isHandling(): boolean {
    return this.#isHandling;
  }

  get isAnswer(): boolean {
    return this.head.method?.kind !== 'bidi';
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Whether the call still waits for its only request, so that no handler knows of it. */
  get awaitsRequest(): boolean {
    return this.isAnswer && !this.#hasMessage && !this.#isOver;
  }

  /** Starts the call; the headers are complete. */
  start(): void {
    if (this.head.method?.kind === 'bidi') this.#open();
  }

  /** Whether client messages are waiting for the client to read, or for the handler to resume. */
  get isInputWaiting(): boolean {
    return this.#input !== undefined;
  }

  get #takesInput(): boolean {
    return !this.awaitsDrain && !this.#isPaused;
  }

  /** Handles a part of the body. */
  data(bytes: Buffer, start: number, end: number): void {
    const at = this.#input === undefined ? this.#take(bytes, start, end) : start;
    if (at < end && !this.#isOver) this.#keepWaiting(bytes, at, end);
  }

  /** Passes messages to the handler as long as the stream takes them; returns where it stopped. */
  #take(bytes: Buffer, start: number, end: number): number {
    let at = start;
    while (at < end && !this.#isOver && this.#takesInput) {
      at =
        this.#partial === undefined
          ? this.#wholeMessages(bytes, at, end)
          : this.#restOfMessage(this.#partial, bytes, at, end);
    }
    return at;
  }

  #keepWaiting(bytes: Buffer, start: number, end: number): void {
    this.#input ??= new WaitingInput();
    const bufferedBytes = this.#input.capacityBytes;
    this.#input.add(bytes, start, end);
    if (!this.#host.reserveInput(this.#input.capacityBytes - bufferedBytes)) this.#refuseInput();
  }

  /** REFUSED_STREAM promises that nothing was processed (RFC 9113 §8.7), and clients then send all messages again. */
  #refuseInput(): void {
    if (this.#hasMessage || this.isHeadSent)
      this.#fail(new RpcError(GrpcCode.unavailable, NO_MEMORY));
    else this.#host.refuse(this);
  }

  /** Processes a part of the waiting input. */
  processWaitingInput(): void {
    const input = this.#input;
    if (input === undefined) return;
    input.isPlanned = false;
    input.read((bytes, start, end) => this.#take(bytes, start, end));
    // Process requests first: a client that cannot keep up with a watch must be able to cancel it.
    if (input.isDrained && !this.awaitsDrain) {
      input.isDrained = false;
      this.#call((receiver) => receiver.drained());
    }
    if (this.#isOver) return;
    if (input.length > 0) {
      this.#planReading(input);
      return;
    }
    this.#dropInput();
    this.#host.inputTaken(this, 0);
    if (input.hasEnded) this.remoteEnd();
  }

  /** Continues in a later turn, unless the client has to read or the handler has to resume first. */
  #planReading(input: WaitingInput): void {
    if (input.isPlanned || this.awaitsDrain) return;
    // A paused handler must still learn that it can write again, since it may resume only then.
    if (this.#isPaused && !input.isDrained) return;
    input.isPlanned = true;
    this.#host.planReading(this);
  }

  /** The client has ended its side. */
  remoteEnd(): void {
    if (this.#isOver) return;
    if (this.#input !== undefined) {
      this.#input.hasEnded = true;
      return;
    }
    const partial = this.#partial;
    const kind = this.head.method?.kind;
    if (partial?.hasPrefix === true) {
      // As in etcd, an incomplete message causes the status Unknown in unary calls and Internal in streams.
      const code = kind === 'unary' ? GrpcCode.unknown : GrpcCode.internal;
      this.#fail(new RpcError(code, 'unexpected EOF'));
    } else if (kind === 'bidi') {
      this.#call((receiver) => receiver.halfClosed());
    } else if (kind === 'server') {
      this.#openServerStream();
    } else if (!this.#hasMessage) {
      this.#fail(new RpcError(GrpcCode.unknown, 'EOF'));
    }
  }

  /** The stream was reset by either side, or its connection is closed. */
  abort(): void {
    this.isSendClosed = true;
    this.#endHandler();
  }

  // Methods of Responder, for a unary handler.

  /** Sends the response: at once or much later, when the stream may already be closed. */
  respond(error: RpcError | null, response?: Message): void {
    if (!this.#isHandling) return;
    this.#isHandling = false;
    if (this.#isOver) {
      this.#host.answeredAfterEnd(this);
      return;
    }
    this.#isOver = true;
    // The client may have begun a second message, which is ignored.
    this.#dropPartial();
    if (error === null) this.#host.respond(this, response ?? EMPTY);
    else this.#host.finish(this, error);
  }

  // Methods of StreamCall, for the handler of a stream.

  metadata(name: string): string | undefined {
    return this.head.metadata(name);
  }

  get client(): ClientIdentity | undefined {
    return this.head.client;
  }

  get timeoutMs(): number {
    return this.head.timeoutMs;
  }

  write(message: Message): boolean {
    return this.#isOver || this.#host.write(this, message);
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    if (this.#input !== undefined) this.#planReading(this.#input);
  }

  end(error: RpcError | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#host.finish(this, error);
    this.#close();
  }

  // Methods of OutgoingStream, for the sender.

  onDrained(): void {
    if (this.#input === undefined) {
      this.#call((receiver) => receiver.drained());
    } else {
      this.#input.isDrained = true;
      this.#planReading(this.#input);
    }
  }

  onSent(): void {
    this.#host.sent(this);
  }

  giveUp(): void {
    if (this.#isOver) this.#host.expire(this);
    else this.#fail(slowStreamError());
  }

  breakOff(failure: unknown): void {
    this.#host.finishNow(this, unreadableResponseError(failure));
  }

  /** The deadline has passed. */
  onTimer(): void {
    if (this.#isOver) {
      this.#host.expire(this);
    } else {
      this.#fail(new RpcError(GrpcCode.deadlineExceeded, 'context deadline exceeded'));
    }
  }

  /** Passes on the complete messages in `bytes[from, end)`, and stores the beginning of an incomplete one. */
  #wholeMessages(bytes: Buffer, from: number, end: number): number {
    let at = from;
    while (end - at >= PREFIX_BYTES) {
      const length = bytes.readUInt32BE(at + 1);
      if (length > this.#host.maxReceiveBytes) {
        this.#fail(sizeError(length, this.#host.maxReceiveBytes));
        return end;
      }
      const start = at + PREFIX_BYTES;
      if (end - start < length) break;
      at = start + length;
      this.#message(bytes[start - PREFIX_BYTES] as number, bytes.subarray(start, at));
      if (this.#isOver) return end;
      if (!this.#takesInput) return at;
    }
    if (at < end) this.#partial = new PartialMessage();
    return at;
  }

  #restOfMessage(partial: PartialMessage, bytes: Buffer, from: number, end: number): number {
    const bufferedBytes = partial.capacityBytes;
    const hadPrefix = partial.hasPrefix;
    const at = partial.add(bytes, from, end);
    if (!hadPrefix && partial.hasPrefix && partial.lengthBytes > this.#host.maxReceiveBytes) {
      this.#fail(sizeError(partial.lengthBytes, this.#host.maxReceiveBytes));
      return end;
    }
    if (!this.#host.reserveInput(partial.capacityBytes - bufferedBytes)) {
      this.#refuseInput();
      return end;
    }
    if (!partial.isComplete) return at;
    this.#dropPartial();
    this.#message(partial.format, partial.body);
    return at;
  }

  #dropPartial(): void {
    if (this.#partial === undefined) return;
    this.#host.reserveInput(-this.#partial.capacityBytes);
    this.#partial = undefined;
  }

  #dropInput(): void {
    if (this.#input === undefined) return;
    this.#host.reserveInput(-this.#input.capacityBytes);
    this.#input = undefined;
  }

  #message(format: number, bytes: Buffer): void {
    let message = bytes;
    if (format !== 0) {
      const unpacked = this.#unpack(format, bytes);
      if (unpacked === undefined) return;
      message = unpacked;
    }
    const method = this.head.method;
    if (method?.kind === 'unary') {
      // Go's gRPC ignores everything after the first message of a unary call.
      if (this.#hasMessage) return;
      this.#hasMessage = true;
      this.#isHandling = true;
      try {
        method.handle(message, this.head, this);
      } catch (error) {
        this.respond(unexpected(error));
      }
    } else if (method?.kind === 'bidi') {
      this.#hasMessage = true;
      this.#call((receiver) => receiver.message(message));
    } else if (this.#hasMessage) {
      this.#fail(new RpcError(GrpcCode.internal, MULTIPLE_REQUESTS));
    } else {
      this.#hasMessage = true;
      this.#request = message;
    }
  }

  #unpack(format: number, bytes: Buffer): Buffer | undefined {
    const error = formatError(format, this.head.encoding);
    if (error !== undefined) {
      this.#fail(error);
      return undefined;
    }
    try {
      return this.#host.unpack(bytes);
    } catch (failure) {
      this.#fail(failure instanceof RpcError ? failure : unexpected(failure));
      return undefined;
    }
  }

  #openServerStream(): void {
    const request = this.#request;
    if (request === undefined) {
      this.#fail(new RpcError(GrpcCode.internal, NO_REQUEST));
      return;
    }
    this.#request = undefined;
    this.#open();
    if (!this.#isOver) this.#call((receiver) => receiver.message(request));
    if (!this.#isOver) this.#call((receiver) => receiver.halfClosed());
  }

  #open(): void {
    const method = this.head.method;
    if (method === undefined || method.kind === 'unary') return;
    try {
      const receiver = method.open(this);
      this.#receiver = receiver;
      // The handler may already have ended the call while opening it.
      if (this.#isOver) this.#close();
    } catch (error) {
      this.#fail(unexpected(error));
    }
  }

  #call(action: (receiver: StreamReceiver) => void): void {
    const receiver = this.#receiver;
    if (receiver === undefined) return;
    try {
      action(receiver);
    } catch (error) {
      this.#fail(unexpected(error));
    }
  }

  /** Ends the call with an error. Messages of the handler that were not sent yet are discarded. */
  #fail(error: RpcError): void {
    if (this.#isOver) return;
    this.#endHandler(error);
    this.#host.finishNow(this, error);
  }

  #endHandler(error?: RpcError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#close(error);
  }

  /** Releases everything that belongs to the handler. */
  #close(error?: RpcError): void {
    this.#dropPartial();
    this.#dropInput();
    this.#request = undefined;
    const receiver = this.#receiver;
    this.#receiver = undefined;
    receiver?.closed(error);
  }
}
