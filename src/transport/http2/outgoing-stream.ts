import type { Message, Supply } from '../handler.js';
import type { Compression } from './grpc/compressor.js';

/** The sending half of a stream, which the connection's Sender manages. */
export abstract class OutgoingStream {
  readonly id: number;
  readonly contentSubtype: string;
  /** The client compresses its requests, so the responses are compressed too. */
  readonly usesGzip: boolean;
  /** Can become negative if the client reduces its windows (RFC 9113 §6.9.2). */
  sendWindow: number;
  isHeadSent = false;
  /** Messages that wait for a window or the socket, from `queueAt` on; undefined if there were none yet. */
  queue: Message[] | undefined = undefined;
  queueAt = 0;
  /** How much of the first message, including its prefix, has been sent. */
  messageOffset = 0;
  /** The first message is compressed when its turn comes: undefined before that. */
  compression: Compression | 'done' | undefined = undefined;
  /** That of the queued response, while it is retained. */
  supply: Supply | undefined = undefined;
  awaitsSupply = false;
  /** The part of `queuedBytes` that takes no memory. */
  diskBytes = 0;
  /** Size of the queue, including prefixes. */
  queuedBytes = 0;
  /** The trailers that end the stream when the queue is empty. */
  trailers: Buffer | undefined = undefined;
  /** The stream is in the sender's list of ready streams. */
  isReady = false;
  /** Nothing more will be sent on this stream. */
  isSendClosed = false;
  /**
   * The queue is long: the handler must wait, and the client's messages are not processed until it has read.
   */
  awaitsDrain = false;
  /** Number of bytes of a long queue that were sent since the last check of `SlowReaders`. */
  readBytes = 0;

  constructor(id: number, contentSubtype: string, sendWindow: number, usesGzip = false) {
    this.usesGzip = usesGzip;
    this.id = id;
    this.contentSubtype = contentSubtype;
    this.sendWindow = sendWindow;
  }

  /** Whether the client has sent a single request, unlike on a stream of watches. */
  abstract get isAnswer(): boolean;
  /** More output can be written. */
  abstract onDrained(): void;
  /** The stream's last frame was written. */
  abstract onSent(): void;
  /** The client does not read its waiting output, so the stream must end. */
  abstract giveUp(): void;
  /** The rest of the response cannot be read from disk. */
  abstract breakOff(failure: unknown): void;
}
