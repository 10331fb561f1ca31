import { EtcdError, GrpcCode, RpcError } from '../../base/errors.js';
import type { ClientIdentity } from '../handler.js';
import {
  type ControlDependencies,
  ControlFrames,
  type ControlOptions,
  isIdle,
  type SessionState,
} from './control-frames.js';
import type { FloodGuard } from './flood-guard.js';
import type { FrameSink } from './frame-reader.js';
import { refusalBlock, trailersOnlyBlock } from './grpc/blocks.js';
import type { MethodTable } from './grpc/method-table.js';
import type { RequestHead } from './grpc/request-head.js';
import { HeaderBlocks } from './header-blocks.js';
import type { Http2Limits } from './limits.js';
import type { MemoryShare } from './memory-budget.js';
import type { Output } from './output.js';
import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  ErrorCode,
  Flag,
  FrameType,
  frameSizeError,
  protocolError,
  Setting,
} from './protocol.js';
import type { Sender } from './sender.js';
import { writeSettings } from './settings.js';
import { SkippedStreams } from './skipped-streams.js';
import { Stream } from './stream.js';
import type { StreamTable } from './stream-table.js';
import type { TimerWheel } from './timer-wheel.js';

export interface SessionOptions extends ControlOptions {
  readonly maxConcurrentStreams: number;
  readonly limits: Http2Limits;
}

export interface SessionDependencies extends ControlDependencies {
  readonly deadlines: TimerWheel;
  readonly methods: MethodTable;
  /** The identity of the client. */
  readonly client: ClientIdentity | undefined;
  readonly memory: MemoryShare;
  /**
   * Asks the client to use a new connection. Defined if that would be served as plain HTTP after a first request
   * of that kind.
   */
  readonly askToReconnect: (() => void) | undefined;
}

/** The HTTP status for requests of another content type. */
const NOT_GRPC = 415;
/** Clients that have more to send fill their frames. */
const FULL_DATA_BYTES = 4096;

/** A header block that is continued in CONTINUATION frames. */
interface OpenBlock {
  readonly streamId: number;
  readonly endStream: boolean;
  readonly fragments: Buffer[];
  bytes: number;
}

/** The server side of HTTP/2 on one connection: handles each frame (RFC 9113 §5, §6). */
export class Session implements FrameSink {
  isReading = true;
  readonly state: SessionState;
  readonly #options: SessionOptions;
  readonly #dependencies: SessionDependencies;
  readonly #output: Output;
  readonly #sender: Sender;
  readonly #streams: StreamTable;
  readonly #blocks: HeaderBlocks;
  readonly #guard: FloodGuard;
  readonly #control: ControlFrames;
  readonly #skipped = new SkippedStreams();
  #openBlock: OpenBlock | undefined;
  #receiveWindow: number;
  #consumedBytes = 0;

  constructor(options: SessionOptions, dependencies: SessionDependencies) {
    const { limits } = options;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#output = dependencies.output;
    this.#sender = dependencies.sender;
    this.#streams = dependencies.streams;
    this.#blocks = new HeaderBlocks(limits, dependencies);
    this.state = {
      lastStreamId: 0,
      isDraining: false,
      hasSettings: false,
      nowMs: 0,
      windows: { send: DEFAULT_WINDOW_BYTES, receive: limits.streamReceiveWindowBytes },
    };
    this.#guard = dependencies.guard;
    this.#control = new ControlFrames(options, dependencies, this.state);
    this.#receiveWindow = limits.connectionReceiveWindowBytes;
  }

  get control(): ControlFrames {
    return this.#control;
  }

  /** Sends our part of the preface (RFC 9113 §3.4): SETTINGS, and the connection's window. */
  begin(): void {
    const { limits, maxConcurrentStreams } = this.#options;
    const settings: [number, number][] = [
      [Setting.initialWindowSize, limits.streamReceiveWindowBytes],
      [Setting.maxHeaderListSize, limits.maxHeaderListBytes],
    ];
    if (maxConcurrentStreams < 2 ** 32 - 1) {
      settings.push([Setting.maxConcurrentStreams, maxConcurrentStreams]);
    }
    const payload = writeSettings(settings);
    this.#output.frameHeader(payload.length, FrameType.settings, 0, 0);
    this.#output.append(payload);
    const more = limits.connectionReceiveWindowBytes - DEFAULT_WINDOW_BYTES;
    if (more > 0) this.#streams.sendWindowUpdate(0, more);
  }

  frame(
    type: number,
    flags: number,
    streamId: number,
    bytes: Buffer,
    start: number,
    end: number,
  ): void {
    if (this.#openBlock !== undefined || !this.state.hasSettings) this.#checkOrder(type, streamId);
    switch (type) {
      case FrameType.data:
        this.#data(flags, streamId, bytes, start, end);
        break;
      case FrameType.headers:
        this.#headers(flags, streamId, bytes, start, end);
        break;
      case FrameType.continuation:
        this.#continuation(flags, bytes, start, end);
        break;
      default:
        this.#control.frame(type, flags, streamId, bytes, start, end);
    }
  }

  /** The first frame must be SETTINGS (§3.4), and no other frame may interrupt a header block (§4.3). */
  #checkOrder(type: number, streamId: number): void {
    const block = this.#openBlock;
    if (block === undefined) {
      if (type !== FrameType.settings) throw protocolError('the first frame is not SETTINGS');
    } else if (type !== FrameType.continuation || streamId !== block.streamId) {
      throw protocolError('a header block was interrupted');
    }
  }

  // DATA (§6.1)

  #data(flags: number, id: number, bytes: Buffer, from: number, to: number): void {
    if (id === 0) throw protocolError('DATA on stream 0');
    const length = to - from;
    this.#takeConnectionWindow(length);
    let start = from;
    let end = to;
    if ((flags & Flag.padded) !== 0) {
      end = to - paddingBytes(bytes, from, length);
      start += 1;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined || stream.isRemoteClosed) {
      this.#dataOnClosed(id, stream, end - start, (flags & Flag.endStream) !== 0);
      return;
    }
    stream.receiveWindow -= length;
    if (stream.receiveWindow < 0) {
      this.#streams.resetForFault(stream, ErrorCode.flowControlError);
      return;
    }
    const isLast = (flags & Flag.endStream) !== 0;
    stream.isRemoteClosed = isLast;
    stream.bodyBytes += end - start;
    if (!hasRightLength(stream, isLast)) {
      this.#streams.resetForFault(stream, ErrorCode.protocolError);
      return;
    }
    // The stream was answered before the client ended its side. It waits for that, or is reset at the end of
    // the turn.
    const wasAnswered = stream.isSendClosed;
    if (start < end) stream.data(bytes, start, end);
    else if (!isLast) this.#guard.countIdleFrame();
    if (!isLast) {
      if (!stream.isOver) this.#streams.inputTaken(stream, length);
    } else if (wasAnswered) {
      this.#streams.remove(stream);
    } else {
      stream.remoteEnd();
    }
  }

  #dataOnClosed(id: number, stream: Stream | undefined, sizeBytes: number, isLast: boolean): void {
    if (stream !== undefined) {
      this.#streams.resetForFault(stream, ErrorCode.streamClosed);
    } else if (isIdle(this.state, id)) {
      this.#control.idleStream(id, 'DATA');
    } else {
      // The rest of a large request, which was on its way when the stream was reset, is not a flood.
      if (sizeBytes < FULL_DATA_BYTES) this.#guard.countIdleFrame();
      if (!this.#streams.mayHaveBeenReset(id)) {
        this.#streams.resetById(id, ErrorCode.streamClosed);
      } else if (isLast) {
        this.#streams.endReset(id);
      }
    }
  }

  /**
   * Reopens the connection's window as soon as data arrives, whatever happens to the data. So a stream whose
   * data is not read cannot block the others. The memory for incomplete and waiting messages has its own
   * limit.
   */
  #takeConnectionWindow(length: number): void {
    this.#receiveWindow -= length;
    if (this.#receiveWindow < 0) {
      throw new ConnectionError(ErrorCode.flowControlError, 'the connection window was exceeded');
    }
    this.#consumedBytes += length;
    const consumed = this.#consumedBytes;
    if (consumed * 2 >= this.#options.limits.connectionReceiveWindowBytes) {
      this.#consumedBytes = 0;
      this.#receiveWindow += consumed;
      this.#streams.sendWindowUpdate(0, consumed);
    }
  }

  // HEADERS and CONTINUATION (§6.2, §6.10)

  #headers(flags: number, id: number, bytes: Buffer, from: number, to: number): void {
    if (id === 0) throw protocolError('HEADERS on stream 0');
    let start = from;
    let end = to;
    if ((flags & (Flag.padded | Flag.priority)) !== 0) {
      if ((flags & Flag.padded) !== 0) {
        end = to - paddingBytes(bytes, from, to - from);
        start += 1;
      }
      if ((flags & Flag.priority) !== 0) {
        start += 5;
        if (start > to) throw frameSizeError('HEADERS');
        if (start > end) throw protocolError('the padding exceeds the payload');
      }
    }
    const endStream = (flags & Flag.endStream) !== 0;
    if ((flags & Flag.endHeaders) !== 0) {
      this.#headerBlock(id, endStream, bytes, start, end);
    } else {
      const fragments = [bytes.subarray(start, end)];
      this.#openBlock = { streamId: id, endStream, fragments, bytes: end - start };
    }
  }

  #continuation(flags: number, bytes: Buffer, start: number, end: number): void {
    const block = this.#openBlock;
    if (block === undefined) throw protocolError('CONTINUATION without HEADERS');
    const { limits } = this.#options;
    block.fragments.push(bytes.subarray(start, end));
    block.bytes += end - start;
    if (
      block.bytes > limits.maxHeaderListBytes ||
      block.fragments.length > limits.maxContinuationFrames + 1
    ) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, 'a header block without end');
    }
    if ((flags & Flag.endHeaders) === 0) return;
    this.#openBlock = undefined;
    this.#headerBlock(
      block.streamId,
      block.endStream,
      Buffer.concat(block.fragments),
      0,
      block.bytes,
    );
  }

  #headerBlock(id: number, endStream: boolean, bytes: Buffer, start: number, end: number): void {
    if ((id & 1) === 0) throw protocolError('a client used an even stream id');
    const last = this.state.lastStreamId;
    if (id <= last) {
      this.#trailers(id, endStream, bytes, start, end);
      return;
    }
    const head = this.#blocks.head(bytes, start, end);
    const precedence = head?.method?.precedence;
    const times = precedence === 'last' ? 1 : 2;
    if (this.state.isDraining) {
      this.#guard.countIdleFrame();
      return;
    }
    if (id > last + 2) this.#skipped.add(last + 1, id - 1);
    this.state.lastStreamId = id;
    if (head === undefined) {
      this.#streams.resetById(id, ErrorCode.frameSizeError);
    } else if (head.isMalformed) {
      this.#streams.resetById(id, ErrorCode.protocolError);
    } else if (head.refusal !== undefined || head.error !== undefined) {
      this.#refuse(id, head, endStream, last === 0);
    } else if (this.#streams.size >= this.#options.maxConcurrentStreams) {
      this.#streams.resetById(id, ErrorCode.refusedStream);
    } else if (
      this.#streams.load >= this.#options.maxConcurrentStreams ||
      this.#streams.isFull ||
      (precedence !== 'first' &&
        this.#sender.bufferedBytes > this.#options.limits.maxQueuedResponseBytes * times)
    ) {
      // The client cannot foresee this.
      this.#guard.countIdleFrame();
      this.#streams.resetId(id, ErrorCode.refusedStream);
    } else if (precedence !== 'first' && this.#dependencies.memory.isExceeded(times)) {
      this.#refuseCall(id, head, endStream, new EtcdError('RequestTooManyRequests'));
    } else {
      this.#open(id, head, endStream);
    }
  }

  #open(id: number, head: RequestHead, endStream: boolean): void {
    if (head.timeoutMs <= 0) {
      const error = new RpcError(GrpcCode.deadlineExceeded, 'context deadline exceeded');
      this.#refuseCall(id, head, endStream, error);
      return;
    }
    const stream = new Stream(id, head, this.state, this.#streams);
    this.#streams.add(stream);
    if (head.timeoutMs !== Number.POSITIVE_INFINITY) {
      this.#dependencies.deadlines.schedule(stream, head.timeoutMs);
    }
    if (endStream) stream.isRemoteClosed = true;
    stream.start();
    if (!endStream) return;
    if (head.contentLength > 0) this.#streams.resetForFault(stream, ErrorCode.protocolError);
    else stream.remoteEnd();
  }

  #refuse(id: number, head: RequestHead, endStream: boolean, isFirst: boolean): void {
    const { refusal, error, contentSubtype } = head;
    const { askToReconnect } = this.#dependencies;
    if (refusal?.httpStatus === NOT_GRPC && !isFirst && askToReconnect !== undefined) {
      // GOAWAY first: otherwise the client might repeat the request over this connection.
      askToReconnect();
      this.#streams.resetId(id, ErrorCode.refusedStream);
    } else if (refusal !== undefined) {
      const { httpStatus, code, message } = refusal;
      this.#sendFinal(id, refusalBlock(httpStatus, contentSubtype, code, message), endStream);
    } else if (error !== undefined) {
      this.#sendFinal(id, trailersOnlyBlock(contentSubtype, error), endStream);
    }
  }

  /** Responds to a valid call instead of its handler. */
  #refuseCall(id: number, head: RequestHead, endStream: boolean, error: RpcError): void {
    head.method?.refused?.(error);
    this.#sendFinal(id, trailersOnlyBlock(head.contentSubtype, error), endStream);
  }

  /** Responds to a request for which no stream was created. */
  #sendFinal(id: number, block: Buffer, endStream: boolean): void {
    this.#sender.sendFinalHeaders(id, block);
    if (!endStream) this.#streams.resetId(id, ErrorCode.noError);
  }

  /** Handles a second header block: the trailers of the request, which gRPC does not use. */
  #trailers(id: number, endStream: boolean, bytes: Buffer, start: number, end: number): void {
    // Always decode them, to keep the dynamic table consistent with the client's.
    const isValid = this.#blocks.trailers(bytes, start, end);
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      if (this.#skipped.has(id)) throw protocolError('the client opened a skipped stream id');
      if (!this.#streams.mayHaveBeenReset(id)) {
        throw new ConnectionError(ErrorCode.streamClosed, 'HEADERS on a closed stream');
      }
      this.#guard.countIdleFrame();
      if (endStream) this.#streams.endReset(id);
    } else if (stream.isRemoteClosed) {
      throw new ConnectionError(ErrorCode.streamClosed, 'HEADERS after END_STREAM');
    } else if (!isValid || !endStream) {
      this.#streams.resetForFault(stream, ErrorCode.protocolError);
    } else {
      stream.isRemoteClosed = true;
      if (stream.isSendClosed) this.#streams.remove(stream);
      else if (hasRightLength(stream, true)) stream.remoteEnd();
      else this.#streams.resetForFault(stream, ErrorCode.protocolError);
    }
  }
}

/** Size of the padding at the end of a padded payload (§6.1). */
function paddingBytes(bytes: Buffer, start: number, length: number): number {
  if (length === 0) throw frameSizeError('padded');
  const padding = bytes[start] as number;
  if (padding >= length) throw protocolError('the padding exceeds the payload');
  return padding;
}

/** If content-length is given, it must equal the length of the body (§8.1.1). */
function hasRightLength(stream: Stream, isLast: boolean): boolean {
  const { contentLength } = stream.head;
  if (contentLength < 0) return true;
  return isLast ? stream.bodyBytes === contentLength : stream.bodyBytes <= contentLength;
}
