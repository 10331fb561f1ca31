import type { RpcError } from '../../base/errors.js';
import { knob, relate } from '../../base/knob.js';
import { type Message, supplyOf } from '../handler.js';
import {
  GZIP_ENCODING,
  headBlock,
  OK_TRAILERS,
  trailersBlock,
  trailersOnlyBlock,
} from './grpc/blocks.js';
import { type Compressor, MIN_COMPRESSED_BYTES } from './grpc/compressor.js';
import { PREFIX_BYTES } from './grpc/partial-message.js';
import { EMPTY_TABLE_UPDATE } from './hpack/encoder.js';
import type { Http2Limits } from './limits.js';
import type { MemoryShare } from './memory-budget.js';
import type { OutgoingStream } from './outgoing-stream.js';
import { CHUNK_BYTES, COPY_LIMIT_BYTES, type Output, putFrameHeader } from './output.js';
import {
  DEFAULT_MAX_FRAME_BYTES,
  DEFAULT_WINDOW_BYTES,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  MAX_WINDOW_BYTES,
} from './protocol.js';

/**
 * DATA frames are written only while less than this waits for the socket. For slow readers the rest stays
 * queued.
 */
export const HIGH_WATER_BYTES = knob('sender.HIGH_WATER_BYTES', 512 * 1024, [100, 4000]);
/** Larger frames bring no advantage. */
const MAX_USEFUL_FRAME_BYTES = knob('sender.MAX_USEFUL_FRAME_BYTES', 128 * 1024, [50, 1000]);

/** Limit of the streams that are examined after a write. */
const MAX_EXAMINED_STREAMS = knob('sender.MAX_EXAMINED_STREAMS', 1024, [1]);

/** A list is copied without its finished items only when it has about this many of them. */
const MIN_TRIM = knob('sender.MIN_TRIM', 1024, [1]);

const NOTHING = Buffer.alloc(0);

/**
 * A prepared response start: HEADERS, the DATA header and the message prefix. Ids and lengths are filled in
 * later.
 */
const RESPONSE_START = responseStart();
const RESPONSE_START_HEADERS_BYTES = RESPONSE_START.length - FRAME_HEADER_BYTES - PREFIX_BYTES;
const RESPONSE_END = headersFrame(OK_TRAILERS, Flag.endHeaders | Flag.endStream);
relate(
  'a copied response fits into a chunk',
  () => RESPONSE_START.length + COPY_LIMIT_BYTES.value + RESPONSE_END.length <= CHUNK_BYTES.value,
);

function headersFrame(block: Buffer, flags: number): Buffer {
  const header = Buffer.alloc(FRAME_HEADER_BYTES);
  putFrameHeader(header, 0, block.length, FrameType.headers, flags, 0);
  return Buffer.concat([header, block]);
}

function responseStart(): Buffer {
  const data = Buffer.alloc(FRAME_HEADER_BYTES + PREFIX_BYTES);
  return Buffer.concat([headersFrame(headBlock(''), Flag.endHeaders), data]);
}

export type SenderLimits = Pick<
  Http2Limits,
  'streamQueueBytes' | 'maxQueuedResponseBytes' | 'maxMemoryBytes' | 'minReadBytes'
>;

export interface SenderDependencies {
  readonly output: Output;
  readonly memory: MemoryShare;
  readonly compressor: Compressor;
  /** A message has become ready to be sent, in a turn of its own. */
  readonly flushSoon: () => void;
}

/**
 * Sends responses within the client's flow-control windows (RFC 9113 §5.2). Streams with waiting messages
 * take turns and send one frame each.
 */
export class Sender {
  readonly #output: Output;
  readonly #memory: MemoryShare;
  readonly #compressor: Compressor;
  readonly #flushSoon: () => void;
  readonly #limits: SenderLimits;
  #window = DEFAULT_WINDOW_BYTES;
  #maxFrameBytes = DEFAULT_MAX_FRAME_BYTES;
  /**
   * The state of the dynamic table, which we do not use: either still as agreed initially, or to be declared
   * empty by the next header block, or declared empty.
   */
  #table: 'as agreed at first' | 'to be given up' | 'given up' = 'as agreed at first';
  /** The streams that have a message and an open window, in order, from `#readyAt` on. */
  #ready: OutgoingStream[] = [];
  #readyAt = 0;
  /** How many of them were dropped meanwhile. */
  #droppedReady = 0;
  /** The streams whose handlers wait until the client has read. */
  readonly longQueues = new Set<OutgoingStream>();
  /** Total size of the queued responses of all streams. */
  queuedBytes = 0;
  /** The part of it that takes no memory. */
  #diskBytes = 0;
  /** Total size of the queued responses that were sent or discarded since the connection was opened. */
  unqueuedBytes = 0;
  /** Number of DATA and HEADERS frames sent. Each allows the client some window updates and a ping. */
  framesSent = 0;

  constructor(limits: SenderLimits, { output, memory, compressor, flushSoon }: SenderDependencies) {
    this.#compressor = compressor;
    this.#flushSoon = flushSoon;
    this.#output = output;
    this.#memory = memory;
    this.#limits = limits;
  }

  /** The memory that the queued responses take. */
  get bufferedBytes(): number {
    return this.queuedBytes - this.#diskBytes;
  }

  /** Responds to a unary call with headers, the message and the trailers for OK. */
  respond(stream: OutgoingStream, message: Message): void {
    const length = PREFIX_BYTES + message.length;
    const output = this.#output;
    if (
      length > COPY_LIMIT_BYTES.value ||
      supplyOf(message) !== undefined ||
      length > this.#window ||
      length > stream.sendWindow ||
      stream.contentSubtype !== '' ||
      stream.usesGzip ||
      this.#table === 'to be given up' ||
      output.pendingBytes >= HIGH_WATER_BYTES.value
    ) {
      if (stream.isSendClosed) return;
      stream.supply = supplyOf(message);
      stream.supply?.retain();
      if (!this.#needsCompression(stream, message))
        this.#addDiskBytes(stream, stream.supply?.diskBytes ?? 0);
      this.write(stream, message);
      this.finish(stream, null);
      return;
    }
    // The usual case: prepared bytes with the message copied in between.
    this.#window -= length;
    stream.sendWindow -= length;
    this.framesSent += 3;
    const total = RESPONSE_START.length + message.length + RESPONSE_END.length;
    const chunk = output.reserve(total);
    const id = stream.id;
    let at = output.position;
    chunk.set(RESPONSE_START, at);
    putStreamId(chunk, at, id);
    at += RESPONSE_START_HEADERS_BYTES;
    putFrameHeader(chunk, at, length, FrameType.data, 0, id);
    at += FRAME_HEADER_BYTES;
    putPrefix(chunk, at, message.length);
    at += PREFIX_BYTES;
    putMessage(chunk, at, message);
    at += message.length;
    chunk.set(RESPONSE_END, at);
    putStreamId(chunk, at, id);
    output.advance(total);
    stream.isHeadSent = true;
    stream.isSendClosed = true;
    stream.onSent();
  }

  /**
   * Sends a message when windows and socket allow it. Returns false if the queue is long; then wait for
   * onDrained.
   */
  write(stream: OutgoingStream, message: Message): boolean {
    if (stream.isSendClosed) return true;
    if (!stream.isHeadSent) this.#sendHead(stream);
    const length = PREFIX_BYTES + message.length;
    if (
      stream.queuedBytes === 0 &&
      stream.supply === undefined &&
      !this.#needsCompression(stream, message) &&
      length <= COPY_LIMIT_BYTES.value &&
      length <= this.#window &&
      length <= stream.sendWindow &&
      this.#output.pendingBytes < HIGH_WATER_BYTES.value
    ) {
      this.#sendSmall(stream, message, length);
      return true;
    }
    stream.queue ??= [];
    stream.queue.push(message);
    stream.queuedBytes += length;
    this.queuedBytes += length;
    this.#makeReady(stream);
    if (stream.queuedBytes <= this.#limits.streamQueueBytes && !this.#isCrowded) return true;
    if (!stream.awaitsDrain) {
      stream.awaitsDrain = true;
      // Start with enough bytes for the first check, which may happen at any time.
      stream.readBytes = this.#limits.minReadBytes;
      this.longQueues.add(stream);
    }
    return false;
  }

  /** Whether all waiting streams answer a single request, unlike a stream of watches. */
  get hasOnlyAnswersQueued(): boolean {
    const count = this.#ready.length - this.#readyAt;
    if (count === 0 || count > MAX_EXAMINED_STREAMS.value) return false;
    return this.#ready.slice(this.#readyAt).every((stream) => stream.isAnswer);
  }

  /** All streams together have too much queued, so each may add only one message at a time. */
  get #isCrowded(): boolean {
    return this.bufferedBytes > this.#limits.maxQueuedResponseBytes || this.#memory.isExceeded();
  }

  /** Ends a stream with a status after all queued messages. */
  finish(stream: OutgoingStream, error: RpcError | null): void {
    if (stream.isSendClosed || stream.trailers !== undefined) return;
    if (!stream.isHeadSent) {
      stream.isHeadSent = true;
      this.#sendTrailers(stream, trailersOnlyBlock(stream.contentSubtype, error));
    } else if (stream.queuedBytes === 0) {
      this.#sendTrailers(stream, trailersBlock(error));
    } else {
      stream.trailers = trailersBlock(error);
    }
  }

  /** Discards the queued messages of a stream. */
  drop(stream: OutgoingStream): void {
    this.queuedBytes -= stream.queuedBytes;
    this.unqueuedBytes += stream.queuedBytes;
    stream.queuedBytes = 0;
    this.#addDiskBytes(stream, -stream.diskBytes);
    stream.queue = undefined;
    stream.queueAt = 0;
    stream.messageOffset = 0;
    stream.trailers = undefined;
    if (typeof stream.compression === 'object') this.#compressor.cancel(stream.compression);
    stream.compression = undefined;
    releaseSupply(stream);
    this.#endWait(stream);
    if (stream.isReady) this.#dropReady();
  }

  /**
   * While the client keeps its window closed, nothing else removes dropped streams from the list, and calls that end by
   * their deadlines could fill the memory.
   */
  #dropReady(): void {
    this.#droppedReady += 1;
    if (this.#droppedReady < MIN_TRIM.value || this.#droppedReady * 2 < this.#ready.length) return;
    const ready = this.#ready.slice(this.#readyAt);
    for (const stream of ready) stream.isReady = stream.queuedBytes > 0;
    this.#ready = ready.filter((stream) => stream.isReady);
    this.#readyAt = 0;
    this.#droppedReady = 0;
  }

  /** Ends a response with a single header block; used for refusals. */
  sendFinalHeaders(streamId: number, block: Buffer): void {
    const flags = Flag.endHeaders | Flag.endStream;
    this.#headers(streamId, block, flags);
  }

  /** Writes as much as windows and socket allow. */
  pump(): void {
    if (this.#ready.length === 0) return;
    while (
      this.#readyAt < this.#ready.length &&
      this.#window > 0 &&
      this.#output.pendingBytes < HIGH_WATER_BYTES.value
    ) {
      const stream = this.#ready[this.#readyAt++] as OutgoingStream;
      stream.isReady = false;
      if (!stream.isSendClosed && stream.queuedBytes > 0) this.#sendTurn(stream);
    }
    if (this.#readyAt === this.#ready.length) {
      this.#ready.length = 0;
      this.#readyAt = 0;
      this.#droppedReady = 0;
    } else if (this.#readyAt > MIN_TRIM.value) {
      this.#ready = this.#ready.slice(this.#readyAt);
      this.#readyAt = 0;
    }
  }

  /** Handles a WINDOW_UPDATE of the connection; returns false if the window becomes too large. */
  openConnectionWindow(increment: number): boolean {
    this.#window += increment;
    return this.#window <= MAX_WINDOW_BYTES;
  }

  /**
   * Handles a WINDOW_UPDATE of a stream or a new initial window; returns false if the window becomes too
   * large.
   */
  openStreamWindow(stream: OutgoingStream, increment: number): boolean {
    stream.sendWindow += increment;
    if (stream.queuedBytes > 0 && stream.sendWindow > 0) this.#makeReady(stream);
    return stream.sendWindow <= MAX_WINDOW_BYTES;
  }

  setMaxFrameBytes(maxFrameBytes: number): void {
    this.#maxFrameBytes = Math.min(maxFrameBytes, MAX_USEFUL_FRAME_BYTES.value);
  }

  /**
   * The client wants a smaller dynamic table than the initial one. The next header block must then start with
   * a table size update (RFC 9113 §4.3.1). After an update to 0, no later setting requires another one.
   */
  giveUpTable(): void {
    if (this.#table === 'as agreed at first') this.#table = 'to be given up';
  }

  /** Adds a stream to the list of ready streams. */
  #makeReady(stream: OutgoingStream): void {
    if (stream.isReady) return;
    stream.isReady = true;
    this.#ready.push(stream);
  }

  /** Sends one frame of the first message in the queue. */
  #sendTurn(stream: OutgoingStream): void {
    const message = stream.queue?.[stream.queueAt];
    if (message === undefined) return;
    const total = PREFIX_BYTES + message.length;
    const offset = stream.messageOffset;
    const capacity = Math.min(this.#window, stream.sendWindow, this.#maxFrameBytes);
    // Without a window, the stream becomes ready again with its next WINDOW_UPDATE.
    if (capacity <= 0) return;
    if (this.#needsCompression(stream, message) && stream.compression !== 'done') {
      if (stream.compression === undefined) this.#compress(stream, message);
      return;
    }
    const length = Math.min(total - offset, capacity);
    if (this.#awaitsSupply(stream, length)) return;
    this.#window -= length;
    stream.sendWindow -= length;
    stream.queuedBytes -= length;
    this.queuedBytes -= length;
    this.unqueuedBytes += length;
    this.#addDiskBytes(stream, -Math.min(length, stream.diskBytes));
    if (stream.awaitsDrain) stream.readBytes += length;
    this.framesSent += 1;
    this.#sendPart(stream, message, offset, offset + length);
    if (offset + length < total) {
      stream.messageOffset = offset + length;
    } else {
      stream.messageOffset = 0;
      stream.compression = undefined;
      this.#shiftQueue(stream);
    }
    if (stream.queuedBytes > 0) this.#makeReady(stream);
    else if (stream.trailers !== undefined) this.#sendTrailers(stream, stream.trailers);
    if (stream.awaitsDrain && stream.queuedBytes <= this.#limits.streamQueueBytes / 2) {
      this.#endWait(stream);
      stream.onDrained();
    }
  }

  #addDiskBytes(stream: OutgoingStream, deltaBytes: number): void {
    stream.diskBytes += deltaBytes;
    this.#diskBytes += deltaBytes;
  }

  /** A compressed message is in memory as a whole, because its length comes first. So a very long list is sent as it is. */
  #needsCompression(stream: OutgoingStream, message: Message): boolean {
    if (!stream.usesGzip || message.length < MIN_COMPRESSED_BYTES.value) return false;
    return stream.supply === undefined || message.length <= this.#limits.maxMemoryBytes / 4;
  }

  /** Whether the next bytes are still on disk. The stream becomes ready again when they have come. */
  #awaitsSupply(stream: OutgoingStream, count: number): boolean {
    if (stream.awaitsSupply) return true;
    const waiting = stream.supply?.prepare(count);
    if (waiting === undefined) return false;
    stream.awaitsSupply = true;
    waiting.then(
      () => {
        stream.awaitsSupply = false;
        if (stream.queuedBytes === 0) return;
        this.#makeReady(stream);
        this.#flushSoon();
      },
      (failure: unknown) => {
        if (stream.queuedBytes > 0) stream.breakOff(failure);
      },
    );
    return true;
  }

  /** Replaces the first message of the queue by its compressed form. Until then the stream is not ready. */
  #compress(stream: OutgoingStream, message: Message): void {
    const done = (compressed: Buffer | undefined): void => {
      if (compressed === undefined && stream.supply !== undefined)
        stream.breakOff('it could not be compressed');
      else if (compressed === undefined || stream.queue === undefined) stream.giveUp();
      else {
        releaseSupply(stream);
        stream.queue[stream.queueAt] = compressed;
        stream.compression = 'done';
        const savedBytes = message.length - compressed.length;
        stream.queuedBytes -= savedBytes;
        this.queuedBytes -= savedBytes;
        // A client that has little to read is not slow.
        this.unqueuedBytes += savedBytes;
        stream.readBytes += savedBytes;
        this.#makeReady(stream);
      }
      this.#flushSoon();
    };
    const compressed = this.#compressor.compressNow(message);
    if (compressed !== undefined) done(compressed);
    else {
      stream.compression = { message, done };
      this.#compressor.add(stream.compression);
    }
  }

  #endWait(stream: OutgoingStream): void {
    if (!stream.awaitsDrain) return;
    stream.awaitsDrain = false;
    this.longQueues.delete(stream);
  }

  #shiftQueue(stream: OutgoingStream): void {
    const queue = stream.queue;
    if (queue === undefined) return;
    // Release each sent message at once, not only when the whole queue is sent.
    queue[stream.queueAt] = NOTHING;
    releaseSupply(stream);
    stream.queueAt += 1;
    if (stream.queueAt === queue.length) {
      queue.length = 0;
      stream.queueAt = 0;
    } else if (stream.queueAt > MIN_TRIM.value) {
      stream.queue = queue.slice(stream.queueAt);
      stream.queueAt = 0;
    }
  }

  /** Writes a DATA frame with the part `[from, to)` of a message and its prefix. */
  #sendPart(stream: OutgoingStream, message: Message, from: number, to: number): void {
    const output = this.#output;
    output.frameHeader(to - from, FrameType.data, 0, stream.id);
    if (from < PREFIX_BYTES) {
      const prefix = Buffer.alloc(PREFIX_BYTES);
      putPrefix(prefix, 0, message.length);
      if (stream.compression === 'done') prefix[0] = 1;
      output.append(prefix.subarray(from, Math.min(to, PREFIX_BYTES)));
    }
    if (to <= PREFIX_BYTES) return;
    const start = Math.max(0, from - PREFIX_BYTES);
    const end = to - PREFIX_BYTES;
    if (Buffer.isBuffer(message)) output.append(message.subarray(start, end));
    else output.fill(message, end - start);
  }

  /** Copies a whole message into one DATA frame. */
  #sendSmall(stream: OutgoingStream, message: Message, length: number): void {
    this.#window -= length;
    stream.sendWindow -= length;
    this.framesSent += 1;
    const total = FRAME_HEADER_BYTES + length;
    const chunk = this.#output.reserve(total);
    const at = this.#output.position;
    putFrameHeader(chunk, at, length, FrameType.data, 0, stream.id);
    putPrefix(chunk, at + FRAME_HEADER_BYTES, message.length);
    putMessage(chunk, at + FRAME_HEADER_BYTES + PREFIX_BYTES, message);
    this.#output.advance(total);
  }

  #sendHead(stream: OutgoingStream): void {
    stream.isHeadSent = true;
    const head = headBlock(stream.contentSubtype);
    const block = stream.usesGzip ? Buffer.concat([head, GZIP_ENCODING]) : head;
    this.#headers(stream.id, block, Flag.endHeaders);
  }

  #sendTrailers(stream: OutgoingStream, block: Buffer): void {
    stream.isSendClosed = true;
    stream.trailers = undefined;
    this.#headers(stream.id, block, Flag.endHeaders | Flag.endStream);
    stream.onSent();
  }

  /** Writes a header block. If it is larger than a frame, it continues in CONTINUATION frames (§4.3). */
  #headers(streamId: number, fields: Buffer, flags: number): void {
    this.framesSent += 1;
    let block = fields;
    if (this.#table === 'to be given up') {
      this.#table = 'given up';
      block = Buffer.concat([EMPTY_TABLE_UPDATE, fields]);
    }
    const max = this.#maxFrameBytes;
    if (block.length <= max) {
      this.#output.frameHeader(block.length, FrameType.headers, flags, streamId);
      this.#output.append(block);
      return;
    }
    this.#output.frameHeader(max, FrameType.headers, flags & ~Flag.endHeaders, streamId);
    this.#output.append(block.subarray(0, max));
    for (let at = max; at < block.length; at += max) {
      const end = Math.min(at + max, block.length);
      const isLast = end === block.length ? Flag.endHeaders : 0;
      this.#output.frameHeader(end - at, FrameType.continuation, isLast, streamId);
      this.#output.append(block.subarray(at, end));
    }
  }
}

function releaseSupply(stream: OutgoingStream): void {
  stream.supply?.release();
  stream.supply = undefined;
}

/** Writes the stream id into a prepared frame at `at`. */
function putStreamId(target: Buffer, at: number, id: number): void {
  target[at + 5] = id >>> 24;
  target[at + 6] = id >>> 16;
  target[at + 7] = id >>> 8;
  target[at + 8] = id;
}

/** Copies a whole message. */
function putMessage(target: Buffer, at: number, message: Message): void {
  if (Buffer.isBuffer(message)) target.set(message, at);
  else message.read(target, at, message.length);
}

/** Writes the prefix of an uncompressed message. */
function putPrefix(target: Buffer, at: number, length: number): void {
  target[at] = 0;
  target[at + 1] = length >>> 24;
  target[at + 2] = length >>> 16;
  target[at + 3] = length >>> 8;
  target[at + 4] = length;
}
