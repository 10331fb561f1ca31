import { EtcdError, GrpcCode, RpcError } from '../../base/errors.js';
import type { Message } from '../handler.js';
import type { FloodGuard } from './flood-guard.js';
import { gunzipMessage } from './grpc/compression.js';
import type { Http2Limits } from './limits.js';
import type { MemoryShare } from './memory-budget.js';
import { COPY_LIMIT_BYTES, type Output } from './output.js';
import { ErrorCode, FrameType } from './protocol.js';
import type { Sender } from './sender.js';
import type { Stream, StreamHost } from './stream.js';
import { StreamSet } from './stream-set.js';
import type { TimerWheel } from './timer-wheel.js';

/**
 * Limit of stored ids of streams that we have reset. Frames that the client sent before it received the reset
 * are ignored (RFC 9113 §5.4.2).
 */
const MAX_REMEMBERED_RESETS = 1024;

/** Approximate memory of a stream in addition to its headers: its own state and that of its handler. */
const STREAM_BYTES = 1024;
/** Some thousand open streams. Fewer are accepted even if all clients together use too much memory. */
const MANY_STREAMS_BYTES = 4 * 1024 * 1024;

export interface StreamTableOptions {
  readonly maxReceiveBytes: number;
  readonly limits: Http2Limits;
}

export interface StreamTableDependencies {
  readonly output: Output;
  readonly sender: Sender;
  readonly deadlines: TimerWheel;
  readonly guard: FloodGuard;
  readonly memory: MemoryShare;
  /** Runs an action in a later turn of the event loop, unless the connection is closed by then. */
  readonly inLaterTurn: (action: () => void) => void;
  /** Some output was written and should be sent at the end of this turn. */
  readonly flushSoon: () => void;
}

/** The streams of a connection that are not closed, and the different ways to end them. */
export class StreamTable implements StreamHost {
  readonly maxReceiveBytes: number;
  readonly #maxInputBytes: number;
  readonly #receiveWindowBytes: number;
  readonly #maxOpenBytes: number;
  readonly #dependencies: StreamTableDependencies;
  readonly #streams = new StreamSet();
  /** Streams that are answered completely, while the client has not ended its side. */
  #halfOpen: Stream[] = [];
  readonly #recentlyReset = new Set<number>();
  /** The highest id that was removed from these because there were too many. */
  #forgottenResetId = 0;
  /** Memory for incomplete and waiting messages. */
  #inputBytes = 0;
  #openBytes = 0;
  /** Number of unary handlers that are still running although their streams are closed. */
  #orphans = 0;

  constructor(options: StreamTableOptions, dependencies: StreamTableDependencies) {
    this.maxReceiveBytes = options.maxReceiveBytes;
    this.#maxInputBytes = options.limits.maxPartialMessageBytes;
    this.#receiveWindowBytes = options.limits.streamReceiveWindowBytes;
    this.#maxOpenBytes = options.limits.maxOpenStreamBytes;
    this.#dependencies = dependencies;
  }

  /** Number of open and half-closed streams. */
  get size(): number {
    return this.#streams.size;
  }

  /**
   * The number that counts towards the limit of concurrent streams. Includes handlers whose streams are
   * closed.
   */
  get load(): number {
    return this.#streams.size + this.#orphans;
  }

  /** The open streams use all the memory that they may: on this connection, or, if they are many, on all together. */
  get isFull(): boolean {
    if (this.#openBytes >= this.#maxOpenBytes) return true;
    return this.#openBytes >= MANY_STREAMS_BYTES && this.#dependencies.memory.isExceeded();
  }

  /** Whether an answer is not completely sent yet. */
  get isAnswering(): boolean {
    return this.all().some((stream) => stream.isOver && !stream.isSendClosed);
  }

  /** Reports the memory that the connection uses for its client. */
  countMemory(): void {
    const { memory, sender, output } = this.#dependencies;
    memory.set(this.#openBytes + this.#inputBytes + sender.bufferedBytes + output.bufferedBytes);
  }

  get(id: number): Stream | undefined {
    return this.#streams.get(id);
  }

  all(): Stream[] {
    return this.#streams.all();
  }

  add(stream: Stream): void {
    this.#streams.add(stream);
    this.#openBytes += STREAM_BYTES + stream.head.sizeBytes;
  }

  /** Removes a stream when both sides have finished with it. */
  remove(stream: Stream): void {
    if (!this.#streams.delete(stream)) return;
    if (stream.isHandling) this.#orphans += 1;
    this.#openBytes -= STREAM_BYTES + stream.head.sizeBytes;
    if (stream.timerSlot >= 0) this.#dependencies.deadlines.cancel(stream);
  }

  /**
   * Whether we have reset a closed stream and the client may still be sending on it. If we can no longer tell,
   * the client is not blamed: it may have had thousands of calls open at once.
   */
  mayHaveBeenReset(id: number): boolean {
    return id <= this.#forgottenResetId || this.#recentlyReset.has(id);
  }

  /** The client has ended its side of a stream that we have reset: nothing more may arrive on it. */
  endReset(id: number): void {
    this.#recentlyReset.delete(id);
  }

  /** Sends RST_STREAM for a stream that is not stored. */
  resetId(id: number, code: ErrorCode): void {
    const { output, flushSoon } = this.#dependencies;
    output.frameHeader(4, FrameType.rstStream, 0, id);
    output.uint32(code);
    this.#recentlyReset.add(id);
    if (this.#recentlyReset.size > MAX_REMEMBERED_RESETS) {
      for (const oldest of this.#recentlyReset) {
        this.#recentlyReset.delete(oldest);
        this.#forgottenResetId = Math.max(this.#forgottenResetId, oldest);
        break;
      }
    }
    flushSoon();
  }

  /** Resets a stream and tells its handler that it is over. */
  reset(stream: Stream, code: ErrorCode): void {
    this.resetId(stream.id, code);
    this.abort(stream);
  }

  /** Resets a stream because of an error of the client. This counts like a reset by the client. */
  resetForFault(stream: Stream, code: ErrorCode): void {
    this.#dependencies.guard.countReset();
    this.reset(stream, code);
  }

  /** The same for an id whose stream may no longer exist. */
  resetById(id: number, code: ErrorCode): void {
    this.#dependencies.guard.countReset();
    const stream = this.#streams.get(id);
    if (stream === undefined) this.resetId(id, code);
    else this.reset(stream, code);
  }

  /** Ends a stream without telling the client. */
  abort(stream: Stream): void {
    this.remove(stream);
    this.#dependencies.sender.drop(stream);
    stream.abort();
  }

  /** The connection is closed. */
  abortAll(): void {
    for (const stream of this.#streams.all()) this.abort(stream);
  }

  /**
   * Resets streams that were answered before the client ended its side. Called at the end of a turn, because
   * the client's last frame usually arrives right after its message.
   */
  resetHalfOpen(): void {
    if (this.#halfOpen.length === 0) return;
    const streams = this.#halfOpen;
    this.#halfOpen = [];
    for (const stream of streams) {
      if (!this.#has(stream)) continue;
      this.remove(stream);
      this.resetId(stream.id, ErrorCode.noError);
    }
  }

  // StreamHost

  respond(stream: Stream, response: Message): void {
    if (this.#mustDiscard(stream, response)) {
      this.finish(stream, new EtcdError('RequestTooManyRequests'));
      return;
    }
    this.#dependencies.sender.respond(stream, response);
    this.#dependencies.flushSoon();
  }

  write(stream: Stream, message: Message): boolean {
    const { method } = stream.head;
    if (
      method?.kind === 'server' &&
      method.isUnaryForClients &&
      this.#mustDiscard(stream, message)
    ) {
      stream.end(new EtcdError('RequestTooManyRequests'));
      return true;
    }
    const hasCapacity = this.#dependencies.sender.write(stream, message);
    this.#dependencies.flushSoon();
    return hasCapacity;
  }

  finish(stream: Stream, error: RpcError | null): void {
    this.#dependencies.sender.finish(stream, error);
    this.#dependencies.flushSoon();
  }

  finishNow(stream: Stream, error: RpcError): void {
    this.#dependencies.sender.drop(stream);
    this.finish(stream, error);
  }

  sent(stream: Stream): void {
    if (stream.isRemoteClosed) this.remove(stream);
    else this.#halfOpen.push(stream);
  }

  expire(stream: Stream): void {
    this.reset(stream, ErrorCode.cancel);
  }

  reserveInput(deltaBytes: number): boolean {
    this.#inputBytes += deltaBytes;
    if (this.#inputBytes > this.#maxInputBytes) return false;
    return deltaBytes <= 0 || !this.#dependencies.memory.isExceeded();
  }

  planReading(stream: Stream): void {
    this.#dependencies.inLaterTurn(() => stream.processWaitingInput());
  }

  /** Increases the stream's window for processed input, in steps of half a window. */
  inputTaken(stream: Stream, bytes: number): void {
    stream.consumedBytes += bytes;
    const consumed = stream.consumedBytes;
    if (consumed * 2 < this.#receiveWindowBytes || stream.isInputWaiting) return;
    stream.consumedBytes = 0;
    stream.receiveWindow += consumed;
    this.sendWindowUpdate(stream.id, consumed);
  }

  /** Allows the client to send more: on one stream, or on all together if the id is 0. */
  sendWindowUpdate(id: number, increment: number): void {
    const { output, flushSoon } = this.#dependencies;
    output.frameHeader(4, FrameType.windowUpdate, 0, id);
    output.uint32(increment);
    flushSoon();
  }

  unpack(message: Buffer): Buffer {
    const { guard } = this.#dependencies;
    if (!guard.mayUnpack) {
      throw new RpcError(GrpcCode.resourceExhausted, 'grpc: too much compressed data');
    }
    try {
      const unpacked = gunzipMessage(message, this.maxReceiveBytes);
      guard.countUnpacked(unpacked.length);
      return unpacked;
    } catch (error) {
      // The output may have reached the limit before it failed.
      guard.countUnpacked(this.maxReceiveBytes);
      throw error;
    }
  }

  refuse(stream: Stream): void {
    // The client cannot foresee this.
    this.#dependencies.guard.countIdleFrame();
    this.reset(stream, ErrorCode.refusedStream);
  }

  answeredAfterEnd(stream: Stream): void {
    // As long as the stream exists, it is counted itself.
    if (!this.#has(stream)) this.#orphans -= 1;
  }

  /**
   * Whether the response to a read must be discarded: a client can request many responses before the first
   * one is created.
   */
  #mustDiscard(stream: Stream, answer: Message): boolean {
    if (stream.head.method?.precedence !== 'last' || answer.length <= COPY_LIMIT_BYTES.value)
      return false;
    this.countMemory();
    return this.#dependencies.memory.isExceeded();
  }

  #has(stream: Stream): boolean {
    return this.#streams.get(stream.id) === stream;
  }
}
