import type { Clock } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import type { TurnQueue } from '../../base/turn-queue.js';
import type { MessageType } from '../../proto/json/message-type.js';
import { JsonPrinter } from '../../proto/json/proto-to-json.js';
import {
  bytesOf,
  type MemoryBudget,
  MemoryShare,
  type Message,
  SLOW_STREAM_TIMEOUT_MS,
  type Supply,
  supplyOf,
} from '../../transport/index.js';
import type { Exchange } from './exchange.js';
import { MessageFields } from './message-fields.js';

/** Characters per write: half a millisecond of work. */
const PART_LENGTH = knob('json-sender.PART_LENGTH', 256 * 1024, [100]);
/**
 * Characters converted per turn of the event loop, for all responses together: about a millisecond of work.
 */
const TURN_LENGTH = 512 * 1024;
/** Smaller messages do not count against the limits. */
const SMALL_BYTES = 64 * 1024;
const NOTHING = Buffer.alloc(0);

const bufferedBytesOf = (message: Message): number =>
  message.length - (supplyOf(message)?.diskBytes ?? 0);

export interface JsonSenderDependencies {
  readonly clock: Clock;
  /** The memory limit for unread data of all connections. */
  readonly memory: MemoryBudget;
  readonly turns: TurnQueue;
}

/** A message that is being sent, with the text before and after it. */
class OutgoingMessage {
  readonly bufferedBytes: number;
  readonly supply: Supply | undefined;
  /** What the text after the last part waits for. */
  awaited: Promise<void> | undefined;
  readonly #fields: MessageFields;
  readonly #isLine: boolean;
  readonly #printer: JsonPrinter;
  #hasBegun = false;
  /** For a line that is one chunk of several parts: a second reading, which counts the chunk's bytes first. */
  rehearsal: OutgoingMessage | undefined;
  /** The size of the text so far; counted only in a rehearsal. */
  textBytes = 0;
  readonly #partLength: number;

  /** A line of a stream as one chunk. Clients such as etcd3gw parse each chunk as a whole JSON text. */
  static asChunk(type: MessageType, message: Message): OutgoingMessage {
    if (message.length <= SMALL_BYTES) return new OutgoingMessage(type, message, true, Infinity);
    const first = Buffer.isBuffer(message) ? message : (message.again?.() ?? bytesOf(message));
    const outgoing = new OutgoingMessage(type, Buffer.isBuffer(first) ? first : message, true);
    outgoing.rehearsal = new OutgoingMessage(type, first, true);
    return outgoing;
  }

  constructor(
    type: MessageType,
    message: Message,
    isLine: boolean,
    partLength = PART_LENGTH.value,
  ) {
    this.#partLength = partLength;
    this.bufferedBytes = bufferedBytesOf(message);
    this.supply = supplyOf(message);
    this.supply?.retain();
    this.#fields = new MessageFields(message, type);
    this.#isLine = isLine;
    this.#printer = new JsonPrinter(type, NOTHING, isLine);
  }

  get isSent(): boolean {
    return this.#printer.isAtEnd;
  }

  /** The next part of the text. */
  next(): string {
    let text = this.#hasBegun || !this.#isLine ? '' : '{"result":';
    this.#hasBegun = true;
    while (!this.isSent && text.length < this.#partLength) {
      if (this.#printer.needsMore && !this.#fields.isAtEnd) {
        this.awaited = this.#fields.prepare();
        if (this.awaited !== undefined) break;
        const fields = this.#fields.next();
        this.#printer.add(fields, !this.#fields.isAtEnd);
      }
      text += this.#printer.next(this.#partLength - text.length);
    }
    return this.isSent && this.#isLine ? `${text}}\n` : text;
  }
}

/** Sends messages as JSON, in parts, as fast as the client reads them. */
export class JsonSender {
  readonly #exchange: Exchange;
  readonly #dependencies: JsonSenderDependencies;
  readonly #onIdle: () => void;
  readonly #waiting: OutgoingMessage[] = [];
  #share: MemoryShare | undefined;
  #bufferedBytes = 0;
  #cancelPatience: (() => void) | undefined;
  #isPlanned = false;
  /** No more messages will be sent. */
  #isClosed = false;

  /** `onIdle` is called when more can be sent, after a {@link send} that returned false. */
  constructor(exchange: Exchange, dependencies: JsonSenderDependencies, onIdle: () => void) {
    this.#exchange = exchange;
    this.#dependencies = dependencies;
    this.#onIdle = onIdle;
  }

  get isIdle(): boolean {
    return this.#waiting.length === 0 && !this.#isWaiting;
  }

  /** Whether clients have left so much data unread that this client should get no large message. */
  exceedsMemory(message: Message): boolean {
    if (message.length <= SMALL_BYTES) return false;
    this.#reserve(bufferedBytesOf(message));
    const isExceeded = this.#share?.isExceeded() === true;
    this.#reserve(-bufferedBytesOf(message));
    return isExceeded;
  }

  /**
   * Sends a message, alone or as a line of a stream. Returns false if the caller must wait until `onIdle`.
   */
  send(type: MessageType, message: Message, isLine: boolean): boolean {
    if (this.#isClosed) return true;
    const isChunk = isLine && this.#exchange.isChunked === true;
    this.#waiting.push(
      isChunk ? OutgoingMessage.asChunk(type, message) : new OutgoingMessage(type, message, isLine),
    );
    this.#reserve(bufferedBytesOf(message));
    if (!this.#isWaiting) this.#pump();
    return this.isIdle;
  }

  /**
   * Ends the response after everything that was sent, optionally with a last line. The client must still read
   * the rest in time.
   */
  end(lastLine = ''): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (lastLine !== '') this.#exchange.write(lastLine);
    this.#exchange.end();
    this.#awaitClient();
  }

  drained(): void {
    if (this.#isClosed) return;
    this.#cancelPatience?.();
    this.#cancelPatience = undefined;
    // Node calls this before it continues the event loop. Sending the next part at once would let a fast
    // reader block all other clients.
    if (!this.#isPlanned) this.#planNextTurn();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelPatience?.();
    for (const { supply } of this.#waiting.splice(0)) supply?.release();
    this.#share?.leave();
    this.#share = undefined;
  }

  #sendMore(): void {
    if (this.#isClosed || this.#isWaiting) return;
    this.#pump();
    if (this.isIdle) this.#onIdle();
  }

  #pump(): void {
    let left = TURN_LENGTH;
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (left <= 0) {
        this.#planNextTurn();
        return;
      }
      if (next.rehearsal !== undefined) {
        left -= this.#rehearse(next, next.rehearsal);
        continue;
      }
      const text = next.next();
      left -= text.length;
      if (next.isSent) {
        this.#waiting.shift();
        this.#reserve(-next.bufferedBytes);
        next.supply?.release();
      }
      if (next.awaited !== undefined) this.#awaitSupply(next.awaited);
      if (text !== '' && !this.#exchange.write(text)) this.#awaitClient();
      if (this.#isWaiting) return;
    }
  }

  /** Counts a part of the text and drops it, so that the whole is never in memory. Returns its length. */
  #rehearse(message: OutgoingMessage, rehearsal: OutgoingMessage): number {
    const text = rehearsal.next();
    rehearsal.textBytes += Buffer.byteLength(text);
    if (rehearsal.isSent) {
      message.rehearsal = undefined;
      this.#exchange.beginChunk?.(rehearsal.textBytes);
    }
    return text.length;
  }

  /** For a later turn, the disk or the client. */
  get #isWaiting(): boolean {
    return this.#isPlanned || this.#cancelPatience !== undefined;
  }

  #awaitSupply(awaited: Promise<void>): void {
    this.#isPlanned = true;
    awaited.then(
      () => this.#planNextTurn(),
      // The status is sent, so only an incomplete body can tell of the failure.
      () => this.#exchange.destroy(),
    );
  }

  /** Disconnects the client if it reads nothing for too long. */
  #awaitClient(): void {
    this.#cancelPatience ??= this.#dependencies.clock.setTimeout(
      () => this.#exchange.destroy(),
      SLOW_STREAM_TIMEOUT_MS,
    );
  }

  #planNextTurn(): void {
    this.#isPlanned = true;
    this.#dependencies.turns.add(() => {
      this.#isPlanned = false;
      this.#sendMore();
    });
  }

  #reserve(deltaBytes: number): void {
    this.#bufferedBytes += deltaBytes;
    if (this.#share === undefined && this.#bufferedBytes <= SMALL_BYTES) return;
    this.#share ??= new MemoryShare(this.#dependencies.memory);
    this.#share.set(this.#bufferedBytes);
  }
}
