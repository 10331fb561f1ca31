import type { Socket } from 'node:net';
import { goQuote } from '../../../base/go/text.js';
import { FrameReader, type FrameSink } from '../../../transport/http2/frame-reader.js';
import { HpackDecoder, HpackError } from '../../../transport/http2/hpack/decoder.js';
import { EMPTY_TABLE_UPDATE, encodeLiteral } from '../../../transport/http2/hpack/encoder.js';
import type { HeaderField } from '../../../transport/http2/hpack/header-field.js';
import { putFrameHeader } from '../../../transport/http2/output.js';
import {
  CLIENT_PREFACE,
  ConnectionError,
  DEFAULT_HEADER_TABLE_BYTES,
  DEFAULT_MAX_FRAME_BYTES,
  DEFAULT_WINDOW_BYTES,
  ErrorCode,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  protocolError,
  Setting,
} from '../../../transport/http2/protocol.js';
import { readSettings, writeSettings } from '../../../transport/http2/settings.js';
import { ClientStream, type StreamEvents, type StreamFailure } from './http2-stream.js';

/** The receive window, for each stream and for the whole connection. */
export const WINDOW_BYTES = 4 << 20;
/** Larger than the headers of any gRPC response. A server that sends more is refused. */
const MAX_HEADER_BLOCK_BYTES = 1 << 20;
/** These two texts are Go's. */
const LOST = 'error reading from server: EOF';
const UNTOUCHED_BY_GOAWAY = { reason: 'the connection is draining', isSafeToRetry: true };
const NOTHING = Buffer.alloc(0);
const PING_BYTES = 8;

/** The server has not begun with HTTP/2's settings: it has closed the connection, or sent something else. */
export class PrefaceError extends Error {}

/**
 * A client's end of an HTTP/2 connection (RFC 9113), as far as gRPC needs one. `node:http2` also
 * loads HTTP/1, TLS and cryptography, which takes a quarter of a short command's time after Node's
 * start.
 */
export class Http2Client implements FrameSink {
  /** Resolves when the server has sent its settings: only then has it accepted the connection. */
  readonly opened: Promise<void>;
  /** Called once, when no more requests can begin on this connection. */
  onUnavailable: () => void = () => {};
  readonly #socket: Socket;
  readonly #reader = new FrameReader(this, { isFromClient: false });
  readonly #decoder = new HpackDecoder(DEFAULT_HEADER_TABLE_BYTES);
  readonly #streams = new Map<number, ClientStream>();
  #settle: { readonly resolve: () => void; readonly reject: (error: Error) => void } | undefined;
  #output: Buffer[] = [];
  #nextStreamId = 1;
  /** The send windows: of the whole connection, and the initial one of each stream. */
  #sendWindow = DEFAULT_WINDOW_BYTES;
  #initialSendWindow = DEFAULT_WINDOW_BYTES;
  #maxFrameBytes = DEFAULT_MAX_FRAME_BYTES;
  /** Bytes received since the last WINDOW_UPDATE. */
  #uncreditedBytes = 0;
  /** A header block that goes on in CONTINUATION frames. */
  #unfinished: { readonly streamId: number; readonly flags: number; block: Buffer } | undefined;
  #pings: (() => void)[] = [];
  #readCount = 0;
  /** The error for calls that are still open when the connection ends. */
  #lossText = LOST;
  #isAvailable = true;
  #isClosed = false;

  /** `socket` may still be connecting. */
  constructor(socket: Socket) {
    this.#socket = socket;
    this.opened = new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
    // Otherwise a small frame waits until the server has acknowledged the one before: 40 ms over TLS.
    socket.setNoDelay(true);
    socket.on('data', (bytes: Buffer) => this.#read(bytes));
    socket.on('error', (error: NodeJS.ErrnoException) => {
      // The server has closed the connection. A response with the reason may still be unread, so
      // leave the error to the `close` event.
      if (error.code !== 'EPIPE' && error.code !== 'ECONNRESET') this.close(error);
    });
    let earlyLossText = 'the server closed the connection';
    // kvorum cannot send an alert about a certificate that it refuses.
    socket.once('secureConnect', () => {
      earlyLossText +=
        ' after the TLS handshake: it may refuse the certificate of --cert, or be out of service; see its log';
    });
    socket.on('close', () => {
      const wasOpen = this.#settle === undefined;
      this.close(wasOpen ? new Error(this.#lossText) : new PrefaceError(earlyLossText));
    });
    socket.write(CLIENT_PREFACE);
    const settings = writeSettings([
      [Setting.enablePush, 0],
      [Setting.initialWindowSize, WINDOW_BYTES],
    ]);
    this.#send(FrameType.settings, 0, 0, settings);
    this.#sendUint32(FrameType.windowUpdate, 0, WINDOW_BYTES - DEFAULT_WINDOW_BYTES);
  }

  /** Whether requests can begin. */
  get isAvailable(): boolean {
    return this.#isAvailable;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isReading(): boolean {
    return !this.#isClosed;
  }

  /** Whether calls are under way. */
  get isBusy(): boolean {
    return this.#streams.size > 0;
  }

  /** Increases whenever the server sends something. */
  get readCount(): number {
    return this.#readCount;
  }

  /** Begins a request; its body is written to the stream. */
  request(headers: Readonly<Record<string, string>>, events: StreamEvents): ClientStream {
    const id = this.#nextStreamId;
    this.#nextStreamId += 2;
    const fields = Object.entries(headers).map(([name, value]) => encodeLiteral(name, value));
    // The server may have asked for a smaller table than the usual one; ours is always empty.
    const block = Buffer.concat(id === 1 ? [EMPTY_TABLE_UPDATE, ...fields] : fields);
    for (let at = 0; at < block.length; at += this.#maxFrameBytes) {
      const part = block.subarray(at, at + this.#maxFrameBytes);
      const flags = at + part.length === block.length ? Flag.endHeaders : 0;
      this.#send(at === 0 ? FrameType.headers : FrameType.continuation, flags, id, part);
    }
    const windows = { sendWindow: this.#initialSendWindow, receiveWindow: WINDOW_BYTES };
    const stream = new ClientStream({ id, ...windows }, events, {
      pump: () => this.#pump(stream),
      credit: (bytes) => this.#sendUint32(FrameType.windowUpdate, id, bytes),
      reset: (code) => {
        if (this.#streams.delete(id)) this.#sendUint32(FrameType.rstStream, id, code);
      },
    });
    this.#streams.set(id, stream);
    return stream;
  }

  /** `onAnswer` is called when the server has answered. */
  ping(onAnswer: () => void): void {
    this.#pings.push(onAnswer);
    this.#send(FrameType.ping, 0, 0, Buffer.alloc(PING_BYTES));
  }

  /** Ends the connection and all that is under way on it. */
  close(reason: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#settle?.reject(reason);
    // Nobody may be waiting for `opened` any more, so its rejection must not count as unhandled.
    this.opened.catch(() => {});
    this.#socket.destroy();
    this.#becomeUnavailable();
    for (const stream of this.#streams.values()) stream.closed({ reason: reason.message });
    this.#streams.clear();
  }

  #becomeUnavailable(): void {
    if (!this.#isAvailable) return;
    this.#isAvailable = false;
    this.onUnavailable();
  }

  #read(bytes: Buffer): void {
    this.#readCount++;
    try {
      this.#reader.read(bytes);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      const isHttp2 = this.#settle === undefined;
      this.close(isHttp2 ? error : new PrefaceError('the server does not speak HTTP/2'));
    }
  }

  /** Handles a frame from the server. */
  frame(
    type: number,
    flags: number,
    streamId: number,
    bytes: Buffer,
    start: number,
    end: number,
  ): void {
    if (this.#settle !== undefined && (type !== FrameType.settings || (flags & Flag.ack) !== 0)) {
      throw protocolError('the first frame is not SETTINGS');
    }
    if (this.#unfinished !== undefined && type !== FrameType.continuation) {
      throw protocolError('a header block without its end');
    }
    const payload = bytes.subarray(start, end);
    switch (type) {
      case FrameType.data:
        this.#data(flags, streamId, payload);
        break;
      case FrameType.headers:
        this.#headers(flags, streamId, withoutPriority(flags, payload));
        break;
      case FrameType.continuation:
        this.#continuation(flags, streamId, payload);
        break;
      case FrameType.rstStream:
        this.#end(streamId, resetFailure(uint32(payload, 0)));
        break;
      case FrameType.settings:
        if ((flags & Flag.ack) === 0) this.#settings(payload);
        break;
      case FrameType.ping:
        if ((flags & Flag.ack) === 0) this.#send(FrameType.ping, Flag.ack, 0, payload);
        else this.#pings.shift()?.();
        break;
      case FrameType.goAway:
        this.#goAway(payload);
        break;
      case FrameType.windowUpdate:
        this.#windowUpdate(streamId, uint32(payload, 0) & 0x7fffffff);
        break;
      case FrameType.pushPromise:
        throw protocolError('PUSH_PROMISE though it is disabled');
      default:
      // Unknown frames are ignored (§4.1), and PRIORITY means nothing.
    }
  }

  #data(flags: number, streamId: number, payload: Buffer): void {
    // The connection's window is refilled at once, even if nobody reads. The windows of the streams
    // limit the buffered data.
    this.#uncreditedBytes += payload.length;
    if (this.#uncreditedBytes >= WINDOW_BYTES / 2) {
      this.#sendUint32(FrameType.windowUpdate, 0, this.#uncreditedBytes);
      this.#uncreditedBytes = 0;
    }
    this.#streams.get(streamId)?.data(withoutPadding(flags, payload), payload.length);
    if ((flags & Flag.endStream) !== 0) this.#end(streamId, undefined);
  }

  #headers(flags: number, streamId: number, block: Buffer): void {
    if ((flags & Flag.endHeaders) === 0) {
      this.#unfinished = { streamId, flags, block };
      return;
    }
    const fields: HeaderField[] = [];
    try {
      this.#decoder.decode(block, 0, block.length, fields, MAX_HEADER_BLOCK_BYTES);
    } catch (error) {
      if (!(error instanceof HpackError)) throw error;
      throw new ConnectionError(ErrorCode.compressionError, error.message);
    }
    this.#streams
      .get(streamId)
      ?.headers(new Map(fields.map(({ name, value }) => [name, value] as const)));
    if ((flags & Flag.endStream) !== 0) this.#end(streamId, undefined);
  }

  #continuation(flags: number, streamId: number, payload: Buffer): void {
    const begun = this.#unfinished;
    if (begun?.streamId !== streamId) throw protocolError('CONTINUATION of nothing');
    begun.block = Buffer.concat([begun.block, payload]);
    if (begun.block.length > MAX_HEADER_BLOCK_BYTES) throw protocolError('too many headers');
    if ((flags & Flag.endHeaders) === 0) return;
    this.#unfinished = undefined;
    this.#headers(begun.flags | Flag.endHeaders, streamId, begun.block);
  }

  /** The server has ended a stream; `failure` if not in the regular way. */
  #end(streamId: number, failure: StreamFailure | undefined): void {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;
    // The server has finished its response, so stop sending the request.
    if (failure === undefined && !stream.isSent) stream.reset(ErrorCode.noError);
    this.#streams.delete(streamId);
    stream.closed(failure);
  }

  #settings(payload: Buffer): void {
    const { initialWindowSize, maxFrameSize } = readSettings(payload, 0, payload.length);
    this.#maxFrameBytes = maxFrameSize ?? this.#maxFrameBytes;
    this.#send(FrameType.settings, Flag.ack, 0, NOTHING);
    if (initialWindowSize !== undefined) {
      const difference = initialWindowSize - this.#initialSendWindow;
      this.#initialSendWindow = initialWindowSize;
      for (const stream of this.#streams.values()) {
        stream.sendWindow += difference;
        this.#pump(stream);
      }
    }
    this.#settle?.resolve();
    this.#settle = undefined;
  }

  /** The server takes no new streams, and none above the last one that it names (§6.8). */
  #goAway(payload: Buffer): void {
    const lastStreamId = uint32(payload, 0) & 0x7fffffff;
    const debugData = payload.toString('utf8', 8);
    const said = debugData === '' ? '' : `, debug data: ${goQuote(debugData)}`;
    const why = `code: ${nameOf(uint32(payload, 4))}${said}`;
    const loss = `connection error: desc = ${goQuote(LOST)}`;
    this.#lossText = `closing transport due to: ${loss}, received prior goaway: ${why}`;
    this.#becomeUnavailable();
    for (const id of this.#streams.keys()) {
      if (id > lastStreamId) this.#end(id, UNTOUCHED_BY_GOAWAY);
    }
  }

  #windowUpdate(streamId: number, bytes: number): void {
    if (streamId === 0) {
      this.#sendWindow += bytes;
      for (const stream of this.#streams.values()) this.#pump(stream);
      return;
    }
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;
    stream.sendWindow += bytes;
    this.#pump(stream);
  }

  /** Sends as much of a request as the windows allow. */
  #pump(stream: ClientStream): void {
    for (;;) {
      const part = stream.take(Math.min(this.#sendWindow, this.#maxFrameBytes));
      if (part === undefined) return;
      this.#sendWindow -= part.length;
      this.#send(FrameType.data, stream.isSent ? Flag.endStream : 0, stream.id, part);
    }
  }

  #sendUint32(type: number, streamId: number, value: number): void {
    const payload = Buffer.allocUnsafe(4);
    payload.writeUInt32BE(value);
    this.#send(type, 0, streamId, payload);
  }

  /** All frames of a turn leave in one write. */
  #send(type: number, flags: number, streamId: number, payload: Buffer): void {
    if (this.#isClosed) return;
    const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES);
    putFrameHeader(header, 0, payload.length, type, flags, streamId);
    if (this.#output.length === 0) process.nextTick(() => this.#flush());
    this.#output.push(header, payload);
  }

  #flush(): void {
    if (!this.#isClosed) this.#socket.write(Buffer.concat(this.#output));
    this.#output = [];
  }
}

function uint32(payload: Buffer, at: number): number {
  if (payload.length < at + 4) throw new ConnectionError(ErrorCode.frameSizeError, 'a short frame');
  return payload.readUInt32BE(at);
}

/** The payload of DATA or HEADERS without its padding (§6.1). */
function withoutPadding(flags: number, payload: Buffer): Buffer {
  if ((flags & Flag.padded) === 0) return payload;
  const paddingBytes = payload[0] ?? payload.length;
  if (paddingBytes >= payload.length) throw protocolError('more padding than payload');
  return payload.subarray(1, payload.length - paddingBytes);
}

/** The header block of HEADERS (§6.2). */
function withoutPriority(flags: number, payload: Buffer): Buffer {
  const block = withoutPadding(flags, payload);
  return (flags & Flag.priority) === 0 ? block : block.subarray(5);
}

function resetFailure(code: number): StreamFailure {
  const reason = `stream terminated by RST_STREAM with error code: ${nameOf(code)}`;
  return { reason, resetCode: code, isSafeToRetry: code === ErrorCode.refusedStream };
}

/** `REFUSED_STREAM` for 7. */
function nameOf(code: number): string {
  const name = Object.entries(ErrorCode).find(([, value]) => value === code)?.[0];
  if (name === undefined) return `unknown error code 0x${code.toString(16)}`;
  return name.replace(/[A-Z]/g, '_$&').toUpperCase();
}
