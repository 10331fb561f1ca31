import type { Socket } from 'node:net';
import { knob } from '../../base/knob.js';
import type { MessageSource } from '../handler.js';
import { FRAME_HEADER_BYTES } from './protocol.js';

/** Data up to this size is copied; for more it is cheaper to pass a reference. */
export const COPY_LIMIT_BYTES = knob('output.COPY_LIMIT_BYTES', 4096, [16, 128]);

/**
 * The output of a connection, collected until `flush` so that the frames of a turn are sent with one system
 * call. Small data is copied into pooled chunks, large payloads are passed by reference. There is at most one
 * write in progress; later output becomes part of the next one.
 */
export class Output {
  readonly #socket: Socket;
  readonly #onWritten: () => void;
  readonly #afterWrite = (error?: Error | null): void => this.#written(error);
  #chunk: Buffer | undefined;
  /** The part `[#start, #end)` of the chunk waits for the next flush. */
  #start = 0;
  #end = 0;
  /** Waiting data that precedes the data in the current chunk. */
  #parts: Buffer[] = [];
  #partsBytes = 0;
  /** Full chunks used by the next write or the one in progress. */
  #retired: Buffer[] = [];
  #retiredInFlight: Buffer[] = [];
  #inFlight = false;
  #isClosed = false;
  #inFlightBytes = 0;
  /** Number of completed writes, and their size. */
  writesDone = 0;
  sentBytes = 0;

  /** `onWritten` is called when a write has finished and the next one can be prepared. */
  constructor(socket: Socket, onWritten: () => void) {
    this.#socket = socket;
    this.#onWritten = onWritten;
  }

  /** Size of the output that waits for a flush or for the current write. */
  get pendingBytes(): number {
    return this.#partsBytes + this.#end - this.#start;
  }

  /** Size of all output that was not sent yet, including the write in progress. */
  get bufferedBytes(): number {
    return this.pendingBytes + (this.#inFlight ? this.#inFlightBytes : 0);
  }

  /** Size of the write in progress, or of the last one. */
  get lastWriteBytes(): number {
    return this.#inFlightBytes;
  }

  get isInFlight(): boolean {
    return this.#inFlight;
  }

  /**
   * Reserves `length` bytes (at most a chunk). The caller writes them at {@link position} of the returned
   * buffer and then calls {@link advance}.
   */
  reserve(length: number): Buffer {
    const chunk = this.#chunk;
    if (chunk !== undefined && this.#end + length <= CHUNK_BYTES.value) return chunk;
    return this.#nextChunk();
  }

  get position(): number {
    return this.#end;
  }

  advance(length: number): void {
    this.#end += length;
  }

  /** Appends bytes. Small ones are copied; larger ones must not be modified any more. */
  append(bytes: Buffer): void {
    if (bytes.length <= COPY_LIMIT_BYTES.value) {
      const chunk = this.reserve(bytes.length);
      chunk.set(bytes, this.#end);
      this.#end += bytes.length;
    } else {
      this.#seal();
      this.#parts.push(bytes);
      this.#partsBytes += bytes.length;
    }
  }

  /** Appends the next `count` bytes of a source, which writes them directly into the pooled chunks. */
  fill(source: MessageSource, count: number): void {
    for (let left = count; left > 0;) {
      const chunk = this.reserve(1);
      const length = Math.min(left, CHUNK_BYTES.value - this.#end);
      source.read(chunk, this.#end, length);
      this.#end += length;
      left -= length;
    }
  }

  frameHeader(length: number, type: number, flags: number, streamId: number): void {
    const chunk = this.reserve(FRAME_HEADER_BYTES);
    putFrameHeader(chunk, this.#end, length, type, flags, streamId);
    this.#end += FRAME_HEADER_BYTES;
  }

  uint32(value: number): void {
    // Read the position after reserving, because that may start another chunk.
    const chunk = this.reserve(4);
    chunk.writeUInt32BE(value, this.#end);
    this.#end += 4;
  }

  /**
   * Passes the waiting output to the socket. If a write is in progress, this happens when it has finished.
   */
  flush(): void {
    if (this.#inFlight || this.#isClosed || this.pendingBytes === 0) return;
    this.#inFlight = true;
    this.#inFlightBytes = this.pendingBytes;
    const spare = this.#retiredInFlight;
    this.#retiredInFlight = this.#retired;
    this.#retired = spare;
    const socket = this.#socket;
    if (this.#parts.length === 0 && this.#chunk !== undefined) {
      const bytes = this.#chunk.subarray(this.#start, this.#end);
      this.#start = this.#end;
      socket.write(bytes, this.#afterWrite);
      return;
    }
    this.#seal();
    const parts = this.#parts;
    this.#parts = [];
    this.#partsBytes = 0;
    // Corked writes are sent with one writev call.
    socket.cork();
    const last = parts.length - 1;
    for (let at = 0; at < last; at++) socket.write(parts[at] as Buffer);
    socket.write(parts[last] as Buffer, this.#afterWrite);
    socket.uncork();
  }

  /**
   * Discards all waiting output; nothing is written any more. Chunks in use are left to the garbage
   * collector.
   */
  close(): void {
    this.#isClosed = true;
    this.#parts = [];
    this.#partsBytes = 0;
    this.#retired = [];
    this.#retiredInFlight = [];
    this.#chunk = undefined;
    this.#start = 0;
    this.#end = 0;
  }

  /** Ends the current part of the chunk and adds it to the list of waiting data. */
  #seal(): void {
    if (this.#chunk === undefined || this.#start === this.#end) return;
    this.#parts.push(this.#chunk.subarray(this.#start, this.#end));
    this.#partsBytes += this.#end - this.#start;
    this.#start = this.#end;
  }

  #nextChunk(): Buffer {
    this.#seal();
    if (this.#chunk !== undefined) this.#retired.push(this.#chunk);
    this.#chunk = takeChunk();
    this.#start = 0;
    this.#end = 0;
    return this.#chunk;
  }

  #written(error?: Error | null): void {
    this.#inFlight = false;
    this.writesDone += 1;
    this.sentBytes += this.#inFlightBytes;
    if (this.#isClosed || (error !== undefined && error !== null)) return;
    if (this.#retiredInFlight.length > 0) {
      for (const chunk of this.#retiredInFlight) releaseChunk(chunk);
      this.#retiredInFlight.length = 0;
    }
    // The whole chunk was sent, so release it: idle connections need none.
    if (this.#chunk !== undefined && this.pendingBytes === 0) {
      releaseChunk(this.#chunk);
      this.#chunk = undefined;
      this.#start = 0;
      this.#end = 0;
    }
    this.#onWritten();
  }
}

/** Writes the nine bytes of a frame header (RFC 9113 §4.1). */
export function putFrameHeader(
  target: Buffer,
  at: number,
  length: number,
  type: number,
  flags: number,
  streamId: number,
): void {
  target[at] = length >>> 16;
  target[at + 1] = length >>> 8;
  target[at + 2] = length;
  target[at + 3] = type;
  target[at + 4] = flags;
  target[at + 5] = streamId >>> 24;
  target[at + 6] = streamId >>> 16;
  target[at + 7] = streamId >>> 8;
  target[at + 8] = streamId;
}

/** The size of an output chunk: enough for some hundred small responses, or the frames of large ones. */
export const CHUNK_BYTES = knob('output.CHUNK_BYTES', 32 * 1024, [256, 1000]);
/**
 * Number of chunks kept for reuse, 8 MiB. If more are needed at once, they are allocated and then discarded.
 */
const MAX_FREE = knob('output.MAX_FREE', 256, [1]);

const free: Buffer[] = [];

/** Returns a chunk of {@link CHUNK_BYTES} with undefined content. */
function takeChunk(): Buffer {
  return free.pop() ?? Buffer.allocUnsafeSlow(CHUNK_BYTES.value);
}

/** Returns a chunk to the pool. It must not be used any more. */
function releaseChunk(chunk: Buffer): void {
  if (free.length < MAX_FREE.value) free.push(chunk);
}
