import { varintSize, writeVarint } from '../../base/varint.js';
import { RecordList, RecordStream } from '../../mvcc/index.js';
import type { AnswerRecords } from '../../server/index.js';
import type { MessageSource } from '../../transport/index.js';

/** Field 2 of a RangeResponse: kvs. */
const TAG_KVS = 0x12;

/** Total size of the records when they are encoded as fields of a response. */
export function recordFieldsSize(records: AnswerRecords | RecordStream): number {
  if (records instanceof RecordList || records instanceof RecordStream) return records.fieldBytes;
  let sizeBytes = 0;
  for (const { length } of records) sizeBytes += 1 + varintSize(length) + length;
  return sizeBytes;
}

/**
 * A long response of stored records. Each record is copied once, from the store directly into the send
 * buffer. Assembling a list of 20 MB in memory first took a third of the total time, most of it in the
 * kernel, which had to provide and clear the memory pages.
 */
export class RecordsMessage implements MessageSource {
  readonly length: number;
  readonly supply: RecordStream | undefined;
  readonly #records: (Buffer | undefined)[] | RecordList | RecordStream;
  #next = 0;
  /**
   * A part that did not fit into the last buffer, together with the bytes that follow it. `#partAt` is the
   * next byte to send.
   */
  #part: Buffer;
  #partAt = 0;
  #following: Buffer | undefined;
  #tail: Buffer | undefined;
  readonly #tag: number;

  /**
   * `head` and `tail` are the bytes before and after the records; `tag` precedes each record. An array of
   * records belongs to the message from now on, which removes each record after sending it. Otherwise a
   * message in V8's old generation would keep all of its records alive. If a list has records on disk,
   * `shared` is a stream whose next records are those of the list.
   */
  constructor(
    head: Buffer,
    records: Buffer[] | RecordList | RecordStream,
    tail: Buffer,
    tag = TAG_KVS,
    shared?: RecordStream,
  ) {
    this.length = head.length + recordFieldsSize(records) + tail.length;
    if (records instanceof RecordStream) this.supply = records;
    else if (records instanceof RecordList && records.storedCount > 0) this.supply = shared;
    this.#tag = tag;
    this.#records = records;
    this.#part = head;
    this.#tail = tail;
  }

  read(target: Buffer, at: number, count: number): void {
    const end = at + count;
    let position = this.#readPart(target, at, end);
    while (position < end) {
      const record = this.#take();
      if (record === undefined) {
        this.#begin(this.#tail);
        this.#tail = undefined;
      } else {
        const { length } = record;
        // Tag and length take at most six bytes.
        if (position + 6 + length <= end) {
          target[position] = this.#tag;
          position = writeVarint(target, position + 1, length);
          target.set(record, position);
          position += length;
          continue;
        }
        this.#begin(fieldStart(this.#tag, length), record);
      }
      position = this.#readPart(target, position, end);
    }
  }

  #take(): Buffer | undefined {
    const records = this.#records;
    if (records instanceof RecordList) {
      if (this.#next === records.length) return undefined;
      const position = this.#next++;
      return this.supply?.take() ?? records.at(position);
    }
    if (records instanceof RecordStream) return records.take();
    const record = records[this.#next];
    if (record !== undefined) records[this.#next++] = undefined;
    return record;
  }

  #begin(part: Buffer | undefined, following?: Buffer): void {
    if (part === undefined) throw new RangeError('a message was read beyond its end');
    this.#part = part;
    this.#partAt = 0;
    this.#following = following;
  }

  /** Continues with a partly sent part; returns the position after the written bytes. */
  #readPart(target: Buffer, at: number, end: number): number {
    let position = at;
    while (position < end) {
      const part = this.#part;
      if (this.#partAt < part.length) {
        const count = Math.min(part.length - this.#partAt, end - position);
        part.copy(target, position, this.#partAt, this.#partAt + count);
        this.#partAt += count;
        position += count;
      } else if (this.#following !== undefined) {
        this.#begin(this.#following);
      } else break;
    }
    return position;
  }
}

function fieldStart(tag: number, length: number): Buffer {
  const start = Buffer.allocUnsafe(1 + varintSize(length));
  start[0] = tag;
  writeVarint(start, 1, length);
  return start;
}
