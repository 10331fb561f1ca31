import { escapeHtml } from '../../base/go/json.js';
import { ProtoReader, WIRE_VARINT } from '../wire.js';
import type { Field, MessageType } from './message-type.js';

/** A message whose text is not complete yet. */
interface OpenMessage {
  readonly type: MessageType;
  /** The end of the enclosing message. */
  readonly outerEnd: number;
  /** If it goes on in later pieces: its end, counted from the start of the first piece. */
  readonly distantEnd: number | undefined;
  /** The repeated field whose elements are currently being written. */
  list: Field | undefined;
  isEmpty: boolean;
}

/**
 * Converts an encoded message to JSON by protobuf's rules, with the field names of proto/: 64-bit numbers as
 * strings, bytes as base64, enums by name, and without fields that have their zero value. The text is
 * produced in parts, so that a list of a hundred megabytes neither blocks the event loop nor is in memory as
 * a whole.
 */
export class JsonPrinter {
  #reader: ProtoReader;
  readonly #escapesHtml: boolean;
  readonly #open: OpenMessage[] = [];
  /** Whether {@link add} will provide more fields. */
  #isGrowing = false;
  /** The size of the pieces before the current one. */
  #passedBytes = 0;
  #text = '{';

  /** With `escapesHtml`, strings are escaped as in Go's encoding/json, which protobuf's JSON does not do. */
  constructor(type: MessageType, bytes: Buffer, escapesHtml = false) {
    this.#reader = new ProtoReader(bytes);
    this.#escapesHtml = escapesHtml;
    this.#open.push({
      type,
      outerEnd: 0,
      distantEnd: Number.POSITIVE_INFINITY,
      list: undefined,
      isEmpty: true,
    });
  }

  /** Whether all available fields are written, and {@link add} can provide more. */
  get needsMore(): boolean {
    const { position, end } = this.#reader;
    const distantEnd = this.#open.at(-1)?.distantEnd;
    return distantEnd !== undefined && position === end && distantEnd > this.#passedBytes + end;
  }

  /** Provides more fields. They may end within an inner message, between two of its fields. */
  add(fields: Buffer, isGrowing: boolean): void {
    this.#passedBytes += this.#reader.end;
    this.#reader = new ProtoReader(fields);
    this.#isGrowing = isGrowing;
  }

  get isAtEnd(): boolean {
    return this.#open.length === 0;
  }

  /**
   * The next part of the text, with at least `minLength` characters unless it is the last. Throws
   * `WireError`.
   */
  next(minLength = Number.POSITIVE_INFINITY): string {
    const reader = this.#reader;
    for (let open = this.#open.at(-1); open !== undefined; open = this.#open.at(-1)) {
      const tag = open.distantEnd === this.#passedBytes + reader.position ? 0 : reader.tag();
      if (tag === 0) {
        if (this.#isGrowing && this.needsMore) break;
        this.#close(open);
        continue;
      }
      const field = open.type.byId[tag >>> 3];
      if (field?.tag !== tag) reader.skip(tag);
      else if (field.message !== undefined) this.#enter(open, field, field.message);
      else this.#scalar(open, field);
      if (this.#text.length >= minLength) break;
    }
    const text = this.#text;
    this.#text = '';
    return text;
  }

  #enter(open: OpenMessage, field: Field, type: MessageType): void {
    this.#begin(open, field);
    this.#text += '{';
    const distantEnd = this.#isGrowing ? this.#enterIfIncomplete() : undefined;
    const outerEnd = distantEnd === undefined ? this.#reader.enter() : 0;
    this.#open.push({ type, outerEnd, distantEnd, list: undefined, isEmpty: true });
  }

  /** If the next message goes on in later pieces, reads its length and returns its end. */
  #enterIfIncomplete(): number | undefined {
    const reader = this.#reader;
    const { position } = reader;
    const end = reader.uint32() + reader.position;
    if (end > reader.end) return this.#passedBytes + end;
    reader.position = position;
    return undefined;
  }

  #close(open: OpenMessage): void {
    this.#text += open.list === undefined ? '}' : ']}';
    this.#open.pop();
    if (open.distantEnd === undefined) this.#reader.leave(open.outerEnd);
  }

  /** Writes what comes before a value. */
  #begin(open: OpenMessage, field: Field): void {
    if (open.list === field) {
      this.#text += ',';
      return;
    }
    if (open.list !== undefined) this.#text += ']';
    if (!open.isEmpty) this.#text += ',';
    open.isEmpty = false;
    this.#text += field.jsonKey;
    if (field.repeated === true) this.#text += '[';
    open.list = field.repeated === true ? field : undefined;
  }

  #scalar(open: OpenMessage, field: Field): void {
    const value = this.#value(field);
    // Zero values are omitted, even if the encoder has written them. In a oneof, however, a zero value shows
    // which member is set.
    if (value === undefined && field.repeated !== true && field.oneof === undefined) return;
    this.#begin(open, field);
    this.#text += value ?? zeroText(field);
  }

  /** The text of the next value; undefined if it is zero. */
  #value(field: Field): string | undefined {
    const reader = this.#reader;
    if ((field.tag & 7) !== WIRE_VARINT) {
      if (field.type === 'bytes') {
        const bytes = reader.bytes();
        return bytes.length === 0 ? undefined : `"${bytes.toString('base64')}"`;
      }
      const text = reader.string();
      return text === '' ? undefined : this.#quote(text);
    }
    reader.varint64();
    const { low, high } = reader;
    if (low === 0 && high === 0) return undefined;
    switch (field.type) {
      case 'bool':
        return 'true';
      case 'enum':
        return field.names.has(low) ? `"${field.names.get(low)}"` : String(low);
      case 'int32':
        return String(low);
      case 'uint32':
        return String(low >>> 0);
      default:
        return `"${longText(low, high, field.type === 'int64')}"`;
    }
  }

  #quote(text: string): string {
    const quoted = JSON.stringify(text);
    return this.#escapesHtml ? escapeHtml(quoted) : quoted;
  }
}

function zeroText({ type, names }: Field): string {
  if (type === 'bool') return 'false';
  if (type === 'enum') return `"${names.get(0)}"`;
  if (type === 'int32' || type === 'uint32') return '0';
  return type === 'int64' || type === 'uint64' ? '"0"' : '""';
}

function longText(low: number, high: number, isSigned: boolean): string {
  // The fast path for numbers below 2^53, which are the most common.
  if (high >= 0 && high < 0x20_0000) return String(high * 2 ** 32 + (low >>> 0));
  const bits = (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0);
  return String(isSigned ? BigInt.asIntN(64, bits) : bits);
}
