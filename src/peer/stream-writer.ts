import type { ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';
import { knob } from '../base/knob.js';
import { formatNodeId, type Message, MessageType, type NodeId } from '../raft/index.js';
import { AppendStreamEncoder } from './append-stream.js';
import type { PeerContext } from './context.js';
import { FEEDBACK_HEADER } from './headers.js';
import { encodeFeedback, type Feedback, LINK_HEARTBEAT } from './link-heartbeat.js';
import { MessageStreamEncoder } from './message-stream.js';
import type { PeerStatus } from './peer-status.js';
import { type StreamEncoder, StreamKind } from './stream-codec.js';

/** Frames are combined to about this size before they are written. */
const WRITE_BYTES = knob('stream-writer.WRITE_BYTES', 256 * 1024, [1, 200]);

const CR = 0x0d;
const LF = 0x0a;

/** The names of the streams in etcd's log. */
export const STREAM_NAMES = {
  [StreamKind.message]: 'stream Message',
  [StreamKind.append]: 'stream MsgApp v2',
} as const;

/** A stream whose headers are sent. */
interface OpenStream {
  readonly response: ServerResponse;
  /** Takes the messages: the response, or its socket, for which {@link chunkOf} frames them. */
  readonly output: Writable;
}

/**
 * Sends messages to one member over the stream that the member has opened. Messages that are passed
 * together are sent with one write. If the socket is full, messages wait in a limited queue; sending never
 * blocks.
 */
export class StreamWriter {
  readonly #context: PeerContext;
  readonly #kind: StreamKind;
  readonly #peerId: NodeId;
  readonly #status: PeerStatus;
  #queue: Message[] = [];
  #stream: OpenStream | undefined;
  #encoder: StreamEncoder = new MessageStreamEncoder();
  /** Where the last entries on this stream begin, until the member answers an append. */
  #unanswered: Pick<Message, 'term' | 'index'> | undefined;
  /** At the last keep-alive. */
  #wasFull = false;
  #isRead = true;
  #isStopped = false;

  constructor(kind: StreamKind, peerId: NodeId, status: PeerStatus, context: PeerContext) {
    this.#context = context;
    this.#kind = kind;
    this.#peerId = peerId;
    this.#status = status;
  }

  /** Whether there is an open stream, and the member reads it. */
  get isAttached(): boolean {
    return this.#stream !== undefined && this.#isRead;
  }

  /**
   * Sets whether the member reads this kind of stream. An unread stream gets only keep-alives, but stays open: the
   * feedback may be about an earlier stream, and closing this one would cause new feedback that closes the next.
   */
  setRead(isRead: boolean): void {
    if (this.isAttached && !isRead) {
      this.#context.reports.unreachable(this.#peerId);
      this.#log('info', 'remote peer does not read its TCP streaming connection');
    }
    this.#isRead = isRead;
  }

  /** Writes feedback if the member has asked for it, even to a full socket: it is small, and is not repeated. */
  sendFeedback(feedback: Feedback): void {
    const stream = this.#stream;
    if (stream?.response.req.headers[FEEDBACK_HEADER] === undefined) return;
    if (stream.output.destroyed || !stream.output.writable) return;
    const frame = this.#encoder.encode(encodeFeedback(feedback));
    this.#write(stream, [frame], frame.length);
  }

  /** Uses this stream instead of an older one. */
  attach(response: ServerResponse): void {
    if (this.#isStopped) {
      response.destroy();
      return;
    }
    if (this.#stream !== undefined) {
      this.#log('warn', 'closed TCP streaming connection with remote peer');
      this.#detach()?.response.destroy();
    }
    // HTTP/1.0 has no chunks, and a response that waits behind another has no socket yet.
    const output = (response.chunkedEncoding && response.socket) || response;
    this.#stream = { response, output };
    this.#wasFull = false;
    this.#unanswered = undefined;
    this.#encoder =
      this.#kind === StreamKind.append ? new AppendStreamEncoder() : new MessageStreamEncoder();
    response.setTimeout(0);
    output.on('drain', () => this.flush());
    response.on('timeout', () => this.#stalled(response));
    response.on('error', (error) => this.#lost(response, error.message));
    response.on('close', () => this.#lost(response, 'connection closed'));
    this.#status.activate();
    this.#log('info', 'established TCP streaming connection with remote peer');
  }

  /** Queues `message` for {@link flush}; returns false if too many are waiting. There must be an open stream. */
  enqueue(message: Message): boolean {
    if (this.#queue.length >= this.#context.settings.streamQueueLength) return false;
    this.#queue.push(this.#withoutRepeatedEntries(message));
    return true;
  }

  /** The member has answered an append, so entries that Raft repeats from now on are really missing. */
  appendAnswered(): void {
    this.#unanswered = undefined;
  }

  /**
   * A leader that probes repeats its append after each heartbeat, which is faster than a slow link carries it. The stream
   * will deliver the first copy. Should the member drop that, it answers the empty append, and Raft sends the entries again.
   */
  #withoutRepeatedEntries(message: Message): Message {
    if (message.type !== MessageType.append || message.entries.length === 0) return message;
    const { term, index } = message;
    if (this.#unanswered?.index === index && this.#unanswered.term === term)
      return { ...message, entries: [] };
    this.#unanswered = { term, index };
    return message;
  }

  stop(): void {
    this.#isStopped = true;
    const stream = this.#detach();
    if (stream === undefined) return;
    if (stream.output.writableNeedDrain) stream.response.destroy();
    else stream.response.setTimeout(this.#context.settings.ioTimeoutMs).end();
    this.#log('info', 'stopped TCP streaming connection with remote peer');
  }

  /** Writes the waiting messages, as far as the socket takes them. */
  flush(): void {
    const stream = this.#stream;
    const queue = this.#queue;
    if (stream === undefined || queue.length === 0) return;
    const { output } = stream;
    let count = 0;
    while (
      count < queue.length &&
      !output.writableNeedDrain &&
      !output.destroyed &&
      output.writable
    ) {
      const frames: Buffer[] = [];
      let sizeBytes = 0;
      while (count < queue.length && sizeBytes < WRITE_BYTES.value) {
        const frame = this.#encoder.encode(queue[count++] as Message);
        frames.push(frame);
        sizeBytes += frame.length;
      }
      this.#write(stream, frames, sizeBytes);
    }
    this.#queue = count === queue.length ? [] : queue.slice(count);
  }

  /** Call it at least three times within the reader's timeout, even while other messages are sent. */
  keepAlive(): void {
    if (this.#stream === undefined) return;
    const { response, output } = this.#stream;
    // A full stream needs no keep-alive, but a time limit. Each write would restart the socket's timer, so it is
    // set only while the stream is full.
    if (output.writableNeedDrain !== this.#wasFull) {
      this.#wasFull = output.writableNeedDrain;
      response.setTimeout(this.#wasFull ? this.#context.settings.ioTimeoutMs : 0);
    }
    if (this.#wasFull || output.destroyed || !output.writable) return;
    const frame = this.#encoder.encode(LINK_HEARTBEAT);
    this.#write(this.#stream, [frame], frame.length);
  }

  #write({ response, output }: OpenStream, frames: readonly Buffer[], sizeBytes: number): void {
    output.write(
      output === response ? Buffer.concat(frames, sizeBytes) : chunkOf(frames, sizeBytes),
    );
    this.#status.counters.sentBytes += sizeBytes;
  }

  /** The socket has shown no progress, which it also does on a slow link. */
  #stalled(response: ServerResponse): void {
    if (this.#stream?.response !== response) response.destroy();
    else if (this.#status.isSilent || !this.#isRead) this.#lost(response, 'i/o timeout');
    else response.setTimeout(this.#context.settings.ioTimeoutMs);
  }

  #lost(response: ServerResponse, reason: string): void {
    if (this.#stream?.response !== response) return;
    this.#detach();
    response.destroy();
    this.#status.counters.sentFailures++;
    // The end of a stream that the member did not read does not show that the member is unreachable.
    if (this.#isRead) this.#status.deactivate('write', STREAM_NAMES[this.#kind], reason);
    this.#log('warn', 'lost TCP streaming connection with remote peer', { error: reason });
  }

  /** Detaches the stream and reports to Raft that its waiting messages are lost. */
  #detach(): OpenStream | undefined {
    const stream = this.#stream;
    this.#stream = undefined;
    this.#queue = [];
    if (stream !== undefined) this.#context.reports.unreachable(this.#peerId);
    return stream;
  }

  #log(level: 'info' | 'warn', message: string, fields: Record<string, unknown> = {}): void {
    this.#context.logger[level](message, {
      'stream-writer-type': STREAM_NAMES[this.#kind],
      'local-member-id': formatNodeId(this.#context.settings.memberId),
      'remote-peer-id': formatNodeId(this.#peerId),
      ...fields,
    });
  }
}

/** One chunk of HTTP/1.1 (RFC 9112 §7.1) in one buffer. A response would take four writes and a tick for it. */
function chunkOf(frames: readonly Buffer[], sizeBytes: number): Buffer {
  const digits = sizeBytes.toString(16);
  const chunk = Buffer.allocUnsafe(digits.length + sizeBytes + 4);
  let at = 0;
  for (; at < digits.length; at++) chunk[at] = digits.charCodeAt(at);
  chunk[at++] = CR;
  chunk[at++] = LF;
  for (const frame of frames) {
    chunk.set(frame, at);
    at += frame.length;
  }
  chunk[at++] = CR;
  chunk[at] = LF;
  return chunk;
}
