import { RecordList, type RecordStream } from '../../mvcc/index.js';
import type { AnswerRecords } from '../../server/index.js';
import type { MessageSource } from '../../transport/index.js';
import { RecordsMessage } from './records-message.js';

/** A part of a message: some bytes, optionally followed by records, each with `tag` and its length. */
export interface MessagePart {
  readonly head: Buffer;
  readonly tag: number;
  readonly records: AnswerRecords;
}

/** A long message made of several lists. Each list is assembled only when it is sent. */
export class JoinedMessage implements MessageSource {
  readonly length: number;
  readonly head: Buffer;
  readonly supply: RecordStream | undefined;
  readonly #parts: readonly MessagePart[];
  #next = 0;
  #current: MessageSource | undefined;
  /** Bytes of the current part that are not sent yet. */
  #left = 0;

  /** `length` is the total length of all parts. `stream` has the records of the lists that have some on disk. */
  constructor(parts: readonly MessagePart[], length: number, stream?: RecordStream) {
    this.head = parts[0]?.head ?? NOTHING;
    this.supply = stream;
    this.#parts = parts;
    this.length = length;
  }

  read(target: Buffer, at: number, count: number): void {
    let position = at;
    const end = at + count;
    while (position < end) {
      const current = this.#left > 0 ? this.#current : this.#open();
      if (current === undefined) throw new RangeError('a message was read beyond its end');
      const size = Math.min(this.#left, end - position);
      current.read(target, position, size);
      this.#left -= size;
      position += size;
    }
  }

  #open(): MessageSource | undefined {
    const part = this.#parts[this.#next++];
    if (part === undefined) return undefined;
    const { head, tag, records } = part;
    // Sending empties the array. Another part may contain the same array, so use a copy.
    const unsent = records instanceof RecordList ? records : records.slice();
    this.#current = new RecordsMessage(head, unsent, NOTHING, tag, this.supply);
    this.#left = this.#current.length;
    return this.#current;
  }
}

const NOTHING = Buffer.alloc(0);
