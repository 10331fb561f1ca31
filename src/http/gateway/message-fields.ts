import { knob } from '../../base/knob.js';
import type { MessageType } from '../../proto/json/message-type.js';
import { type Message, type MessageSource, supplyOf } from '../../transport/index.js';

/** Fields are read in batches of up to this size, so that a long list is never in memory as a whole. */
const BATCH_BYTES = knob('message-fields.BATCH_BYTES', 64 * 1024, [100]);
/** A field's tag and its length or number. */
const MAX_HEAD_BYTES = 15;
const MORE = 0x80;
const WIRE_TYPE = 0x7;
const WIRE_BYTES = 2;

/**
 * Reads a message in pieces that contain complete fields. A piece may end between the fields of a long inner message,
 * such as a range in a transaction. The message is created while it is read.
 */
export class MessageFields {
  readonly #message: Message;
  /** The messages that are being read, each with the bytes that follow it; the outermost comes first. */
  readonly #open: { readonly type: MessageType; readonly followingBytes: number }[];
  #leftBytes: number;
  #batch: Buffer = Buffer.alloc(0);
  #end = 0;

  constructor(message: Message, type: MessageType) {
    this.#open = [{ type, followingBytes: 0 }];
    this.#message = message;
    this.#leftBytes = message.length;
  }

  get isAtEnd(): boolean {
    return this.#leftBytes === 0;
  }

  /** What {@link next} has to wait for, as in `Supply.prepare`. */
  prepare(): Promise<void> | undefined {
    return supplyOf(this.#message)?.prepare(2 * BATCH_BYTES.value + MAX_HEAD_BYTES);
  }

  next(): Buffer {
    const message = this.#message;
    if (Buffer.isBuffer(message)) {
      this.#leftBytes = 0;
      return message;
    }
    this.#batch = Buffer.allocUnsafe(Math.min(BATCH_BYTES.value, this.#leftBytes));
    this.#end = 0;
    while (this.#leftBytes > 0 && this.#end < BATCH_BYTES.value) this.#field(message);
    return this.#batch.subarray(0, this.#end);
  }

  #field(source: MessageSource): void {
    const tag = this.#varint(source);
    const value = this.#varint(source);
    if ((tag & WIRE_TYPE) === WIRE_BYTES) {
      const type = this.#open.at(-1)?.type.byId[tag >>> 3]?.message;
      if (type === undefined || value <= BATCH_BYTES.value) this.#read(source, value);
      else this.#open.push({ type, followingBytes: this.#leftBytes - value });
    }
    while (this.#open.at(-1)?.followingBytes === this.#leftBytes) this.#open.pop();
  }

  /** Lengths are decoded exactly. Larger numbers may be wrong, because they are only skipped. */
  #varint(source: MessageSource): number {
    let value = 0;
    for (let scale = 1; ; scale *= MORE) {
      this.#read(source, 1);
      const byte = this.#batch[this.#end - 1] as number;
      value += (byte % MORE) * scale;
      if (byte < MORE) return value;
    }
  }

  #read(source: MessageSource, count: number): void {
    const end = this.#end + count;
    if (end > this.#batch.length) {
      const larger = Buffer.allocUnsafe(Math.max(end, this.#batch.length * 2));
      this.#batch.copy(larger, 0, 0, this.#end);
      this.#batch = larger;
    }
    source.read(this.#batch, this.#end, count);
    this.#end = end;
    this.#leftBytes -= count;
  }
}
