/**
 * Hand-written encoders for the responses of the KV service. They copy stored records without decoding them.
 * Tests compare the result with the generated codecs.
 */

import { GrpcCode, RpcError } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import { RecordList, RecordStream } from '../../mvcc/index.js';
import { ProtoWriter } from '../../proto/wire.js';
import type {
  AnswerRecords,
  DeleteRangeResult,
  OpResult,
  PutResult,
  RangeResult,
  StreamedRange,
  TxnResult,
} from '../../server/index.js';
import type { Message, MessageSource } from '../../transport/index.js';
import type { ResponseHeaders } from '../response-header.js';
import { RecordsMessage, recordFieldsSize } from './records-message.js';

type WriteHeader = (writer: ProtoWriter) => void;

const writer = new ProtoWriter(65_536);
const NOTHING = Buffer.alloc(0);

function encode(write: (writer: ProtoWriter) => void): Buffer {
  write(writer);
  return writer.finish();
}

/** Responses with more bytes of records than this are assembled while they are sent. */
const MAX_WHOLE_BYTES = knob('kv-responses.MAX_WHOLE_BYTES', 4096, [0, 40]);
/** Go's math.MaxInt32, the largest message that etcd sends. */
const MAX_MESSAGE_BYTES = 2_147_483_647;

/** Throws RpcError if a message is larger than etcd would send. */
function sendable(message: Message): Message {
  if (message.length <= MAX_MESSAGE_BYTES) return message;
  const sizes = `(${message.length} vs. ${MAX_MESSAGE_BYTES})`;
  throw new RpcError(GrpcCode.resourceExhausted, `trying to send message larger than max ${sizes}`);
}

/** The response to a Range. Throws RpcError if it is too large. */
export function rangeResponse(headers: ResponseHeaders, result: StreamedRange): Message {
  const { records } = result;
  if (isShort(result)) {
    return encode((target) =>
      writeRange(target, result, (inner) => headers.write(inner, result.revision)),
    );
  }
  const header = encode((target) => headers.write(target, result.revision));
  const end = encode((target) => writeRangeEnd(target, result));
  return sendable(
    new RecordsMessage(header, 'fieldBytes' in records ? records : records.slice(), end),
  );
}

/** Whether the records are few enough to be copied into the response at once. */
function isShort(result: StreamedRange): result is RangeResult {
  const { records } = result;
  if (records instanceof RecordStream) return false;
  if (records instanceof RecordList) return records.fieldBytes <= MAX_WHOLE_BYTES.value;
  let sizeBytes = 0;
  for (let index = 0; index < records.length && sizeBytes <= MAX_WHOLE_BYTES.value; index++) {
    sizeBytes += records[index]?.length ?? 0;
  }
  return sizeBytes <= MAX_WHOLE_BYTES.value;
}

/** The response to a Put. */
export function putResponse(headers: ResponseHeaders, result: PutResult): Buffer {
  return encode((target) =>
    writePut(target, result, (inner) => headers.write(inner, result.revision)),
  );
}

/** The response to a DeleteRange. Throws RpcError if it is too large. */
export function deleteRangeResponse(headers: ResponseHeaders, result: DeleteRangeResult): Message {
  const writeHeader: WriteHeader = (inner) => headers.write(inner, result.revision);
  if (isWhole(result)) {
    return encode((target) => writeDeleteRange(target, result, writeHeader));
  }
  const parts: MessagePart[] = [];
  const sizeBytes = addDeleteRange(parts, result, writeHeader);
  return sendable(new JoinedMessage(parts, sizeBytes, result.stream));
}

/** The response to a Txn. Throws RpcError if it is too large. */
export function txnResponse(headers: ResponseHeaders, result: TxnResult): Message {
  const writeHeader: WriteHeader = (inner) => headers.write(inner, result.revision);
  if (isWhole(result)) {
    return encode((target) => writeTxn(target, result, writeHeader));
  }
  const parts: MessagePart[] = [];
  const sizeBytes = addTxn(parts, result, writeHeader);
  return sendable(new JoinedMessage(parts, sizeBytes, result.stream));
}

/** Whether all records are in memory, and few enough to be copied into the response at once. */
function isWhole(result: DeleteRangeResult | TxnResult): boolean {
  return result.stream === undefined && recordBytesOf(result) <= MAX_WHOLE_BYTES.value;
}

/** Total size of the records in a response. */
function recordBytesOf(result: OpResult): number {
  switch (result.kind) {
    case 'range':
      return recordFieldsSize(result.records);
    case 'put':
      return result.previous?.length ?? 0;
    case 'deleteRange':
      return recordFieldsSize(result.previous);
    case 'txn': {
      let sizeBytes = 0;
      for (const response of result.responses) sizeBytes += recordBytesOf(response);
      return sizeBytes;
    }
  }
}

/** One chunk of a streamed range. Only the last chunk has a header, `more` and `count`. Uses the records up. */
export function rangeChunk(
  headers: ResponseHeaders,
  records: Buffer[] | RecordList,
  end: { readonly revision: number; readonly more: boolean; readonly count: number } | undefined,
): Message {
  const tail = end === undefined ? NOTHING : encode((target) => writeRangeEnd(target, end));
  const head = encode((target) => {
    if (end !== undefined) headers.write(target, end.revision);
    target.uint32(target.sizeBytes + recordFieldsSize(records) + tail.length);
    target.uint32(0x0a);
  });
  const message = new RecordsMessage(head, records, tail);
  let leftBytes = message.length;
  return {
    length: message.length,
    read(target: Buffer, at: number, count: number): void {
      message.read(target, at, count);
      leftBytes -= count;
      if (leftBytes === 0 && records instanceof RecordList) records.discard();
    },
  };
}

/** Adds the parts of a long response, in the same byte order as {@link writeTxn}; returns their size. */
function addTxn(parts: MessagePart[], result: TxnResult, writeHeader: WriteHeader): number {
  const start = encode((target) => writeTxn(target, { ...result, responses: [] }, writeHeader));
  let sizeBytes = addPart(parts, start);
  for (const response of result.responses) {
    const at = parts.length;
    addPart(parts, NOTHING);
    const innerBytes = addOp(parts, response);
    const head = encode((target) => {
      target.int64Number(innerBytes);
      target.uint32(OP_TAGS[response.kind]);
      target.int64Number(target.sizeBytes + innerBytes);
      target.uint32(0x1a);
    });
    parts[at] = { head, tag: 0, records: [] };
    sizeBytes += head.length + innerBytes;
  }
  return sizeBytes;
}

function addOp(parts: MessagePart[], result: OpResult): number {
  const writeHeader: WriteHeader = (inner) => writeInnerHeader(inner, result.revision);
  switch (result.kind) {
    case 'range': {
      const sizeBytes = addPart(parts, encode(writeHeader), 0x12, result.records);
      return (
        sizeBytes +
        addPart(
          parts,
          encode((target) => writeRangeEnd(target, result)),
        )
      );
    }
    case 'put': {
      const previous = result.previous === undefined ? [] : [result.previous];
      return addPart(parts, encode(writeHeader), 0x12, previous);
    }
    case 'deleteRange':
      return addDeleteRange(parts, result, writeHeader);
    case 'txn':
      return addTxn(parts, result, writeHeader);
  }
}

function addDeleteRange(
  parts: MessagePart[],
  result: DeleteRangeResult,
  writeHeader: WriteHeader,
): number {
  const withoutRecords = { ...result, previous: [] };
  const head = encode((target) => writeDeleteRange(target, withoutRecords, writeHeader));
  return addPart(parts, head, 0x1a, result.previous);
}

function addPart(parts: MessagePart[], head: Buffer, tag = 0, records: AnswerRecords = []): number {
  parts.push({ head, tag, records });
  return head.length + recordFieldsSize(records);
}

/** The header of a response inside a transaction has only the revision. */
function writeInnerHeader(target: ProtoWriter, revision: number): void {
  const sizeBefore = target.sizeBytes;
  if (revision !== 0) {
    target.int64Number(revision);
    target.uint32(0x18);
  }
  target.length(sizeBefore);
  target.uint32(0x0a);
}

function writeRange(
  target: ProtoWriter,
  result: Pick<RangeResult, 'records' | 'more' | 'count'>,
  writeHeader: WriteHeader,
): void {
  writeRangeEnd(target, result);
  writeRecords(target, result.records, 0x12);
  writeHeader(target);
}

/** Writes the fields after the records. */
function writeRangeEnd(target: ProtoWriter, result: Pick<RangeResult, 'more' | 'count'>): void {
  if (result.count !== 0) {
    target.int64Number(result.count);
    target.uint32(0x20);
  }
  if (result.more) {
    target.bool(true);
    target.uint32(0x18);
  }
}

function writePut(target: ProtoWriter, result: PutResult, writeHeader: WriteHeader): void {
  if (result.previous !== undefined) {
    target.bytes(result.previous);
    target.uint32(0x12);
  }
  writeHeader(target);
}

function writeDeleteRange(
  target: ProtoWriter,
  result: DeleteRangeResult,
  writeHeader: WriteHeader,
): void {
  writeRecords(target, result.previous, 0x1a);
  if (result.deleted !== 0) {
    target.int64Number(result.deleted);
    target.uint32(0x10);
  }
  writeHeader(target);
}

function writeTxn(target: ProtoWriter, result: TxnResult, writeHeader: WriteHeader): void {
  for (let index = result.responses.length - 1; index >= 0; index--) {
    const response = result.responses[index];
    if (response !== undefined) writeResponseOp(target, response);
  }
  if (result.succeeded) {
    target.bool(true);
    target.uint32(0x10);
  }
  writeHeader(target);
}

/** The tag of each operation's response in ResponseOp. */
const OP_TAGS = { range: 0x0a, put: 0x12, deleteRange: 0x1a, txn: 0x22 } as const;

/** Writes the response to one operation as a field of a TxnResponse. */
function writeResponseOp(target: ProtoWriter, result: OpResult): void {
  const sizeBefore = target.sizeBytes;
  writeOp(target, result);
  target.length(sizeBefore);
  target.uint32(OP_TAGS[result.kind]);
  target.length(sizeBefore);
  target.uint32(0x1a);
}

function writeOp(target: ProtoWriter, result: OpResult): void {
  const writeHeader: WriteHeader = (inner) => writeInnerHeader(inner, result.revision);
  switch (result.kind) {
    case 'range':
      writeRange(target, result, writeHeader);
      break;
    case 'put':
      writePut(target, result, writeHeader);
      break;
    case 'deleteRange':
      writeDeleteRange(target, result, writeHeader);
      break;
    case 'txn':
      writeTxn(target, result, writeHeader);
      break;
  }
}

function writeRecords(target: ProtoWriter, given: AnswerRecords, tag: number): void {
  const records = given instanceof RecordList ? [...given] : given;
  for (let index = records.length - 1; index >= 0; index--) {
    const record = records[index];
    if (record === undefined) continue;
    target.bytes(record);
    target.uint32(tag);
  }
}

/** A part of a message: some bytes, optionally followed by records, each with `tag` and its length. */
interface MessagePart {
  readonly head: Buffer;
  readonly tag: number;
  readonly records: AnswerRecords;
}

/** A long message made of several lists. Each list is assembled only when it is sent. */
class JoinedMessage implements MessageSource {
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
