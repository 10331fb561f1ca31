import { GrpcCode } from '../../src/base/errors.js';
import { invariant } from '../../src/base/invariant.js';
import {
  bytesOf,
  type ClientIdentity,
  type Message,
  type StreamMethod,
  type StreamReceiver,
} from '../../src/transport/handler.js';
import type { Life } from './life.js';

/** How long a message takes between a client and its member. */
export const WAY_MS = 0.2;
/** So many messages may be unread; then the member hears that its client does not read. */
const WINDOW_MESSAGES = 2;

/** Whoever has opened a stream. */
export interface StreamClient {
  /** As an API server does. Only such a stream gets progress after a read of the revision. */
  readonly requiresLeader?: boolean;
  take(message: Buffer): void;
  /** Once, with an error's text and code if there was one; not if the client has ended the stream. */
  ended(reason: string, code: number): void;
}

/** A stream between a client and a process. */
export class SimStream {
  /** The transport takes a message in parts of this size, as when its window is small. */
  partBytes = Number.POSITIVE_INFINITY;
  /** So many of the next writes of at least this size throw, as when there is no memory for a buffer. */
  failingWrites = { count: 0, leastBytes: 0 };
  readonly #process: Life;
  readonly #client: StreamClient;
  readonly #receiver: StreamReceiver;
  readonly #forgetEnd: () => void;
  #isOver = false;
  #isReading = true;
  /** Written by the member, and not taken by the client. */
  #unread: Buffer[] = [];
  #onTheWay = 0;
  /** The member waits for the client to read, and hears nothing of it meanwhile. */
  #isMemberWaiting = false;
  /** The handler takes no messages for now. */
  #isPaused = false;
  #unheard: Buffer[] = [];
  #isCloseUnheard = false;

  constructor(process: Life, method: StreamMethod, client: StreamClient, identity: ClientIdentity) {
    this.#process = process;
    this.#client = client;
    this.#forgetEnd = process.atEnd(() => this.#end('connection closed', GrpcCode.unavailable));
    this.#receiver = method.open({
      metadata: (name) => (name === 'hasleader' && client.requiresLeader ? 'true' : undefined),
      client: identity,
      write: (message) => this.#write(this.#bytesOf(message)),
      setPaused: (isPaused) => {
        this.#isPaused = isPaused;
        if (!isPaused) process.later(WAY_MS, () => this.#hear());
      },
      end: (error) => {
        process.later(WAY_MS, () => {
          if (this.#isOver) return;
          this.#receiver.closed();
          // What was written before a regular end is not lost.
          if (error === null) for (const message of this.#unread.splice(0)) this.#take(message);
          this.#end(error?.message ?? '', error?.code ?? 0);
        });
      },
    });
  }

  send(message: Buffer): void {
    this.#process.later(WAY_MS, () => {
      this.#unheard.push(message);
      this.#hear();
    });
  }

  /** The client will send nothing more. */
  halfClose(): void {
    this.#process.later(WAY_MS, () => {
      this.#isCloseUnheard = true;
      this.#hear();
    });
  }

  /** Sends the same again and again, until the stream is over. */
  sendEvery(periodMs: number, message: Buffer): void {
    this.#process.later(periodMs, () => {
      if (this.#isOver) return;
      this.send(message);
      this.sendEvery(periodMs, message);
    });
  }

  cancel(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#forgetEnd();
    this.#process.later(WAY_MS, () => this.#receiver.closed());
  }

  /** Takes no more messages until {@link goOnReading}. */
  stopReading(): void {
    this.#isReading = false;
  }

  goOnReading(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    for (const message of this.#unread.splice(0)) this.#take(message);
    if (this.#isMemberWaiting) this.#process.later(WAY_MS, () => this.#drained());
  }

  #drained(): void {
    if (!this.#isMemberWaiting || this.#isOver) return;
    this.#isMemberWaiting = false;
    this.#receiver.drained();
    this.#hear();
  }

  get #isHearing(): boolean {
    return !this.#isOver && !this.#isMemberWaiting && !this.#isPaused;
  }

  #hear(): void {
    while (this.#isHearing) {
      const message = this.#unheard.shift();
      if (message === undefined) break;
      this.#receiver.message(message);
    }
    if (!this.#isHearing || !this.#isCloseUnheard) return;
    this.#isCloseUnheard = false;
    this.#receiver.halfClosed();
  }

  #bytesOf(message: Message): Buffer {
    if (this.failingWrites.count > 0 && message.length >= this.failingWrites.leastBytes) {
      this.failingWrites.count--;
      throw new Error('Array buffer allocation failed');
    }
    if (Buffer.isBuffer(message) || message.length <= this.partBytes) return bytesOf(message);
    // The gateway reads a large message twice.
    const copy = message.again?.();
    const bytes = Buffer.alloc(message.length);
    for (let at = 0; at < bytes.length; at += this.partBytes) {
      message.read(bytes, at, Math.min(this.partBytes, bytes.length - at));
    }
    // A member survives a write that throws, so only a failed invariant would be noticed.
    invariant(copy === undefined || bytesOf(copy).equals(bytes), 'a message reads the same twice');
    return bytes;
  }

  #write(message: Buffer): boolean {
    this.#onTheWay++;
    this.#process.later(WAY_MS, () => {
      this.#onTheWay--;
      if (this.#isReading) this.#take(message);
      else this.#unread.push(message);
    });
    if (this.#isReading || this.#unread.length + this.#onTheWay < WINDOW_MESSAGES) return true;
    this.#isMemberWaiting = true;
    return false;
  }

  #take(message: Buffer): void {
    if (!this.#isOver) this.#client.take(message);
  }

  #end(reason: string, code: number): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#forgetEnd();
    this.#client.ended(reason, code);
  }
}
