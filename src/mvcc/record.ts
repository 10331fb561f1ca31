/**
 * Reads and writes records: mvccpb.KeyValue messages encoded exactly like in Go (ascending fields, no zero
 * fields, minimal varints), because HashKV hashes the bytes. Hand-written so that a put can write its record
 * directly into the value log; tests compare it with the generated codec.
 */

import { knob, relate } from '../base/knob.js';
import { varint64Size, varintSize, writeVarint, writeVarint64 } from '../base/varint.js';
import { KeyValue } from '../proto/generated/mvccpb.js';
import { WireError } from '../proto/wire.js';
import {
  codeOfRevisionKey,
  isRevisionKey,
  isTombstoneCode,
  mainOfRevisionKey,
} from './revision-key.js';
import type { RecordMeta } from './types.js';

const TAG_KEY = 0x0a;
const TAG_CREATE_REVISION = 0x10;
const TAG_MOD_REVISION = 0x18;
const TAG_VERSION = 0x20;
const TAG_VALUE = 0x2a;
const TAG_LEASE = 0x30;

/** For shorter texts, a loop over the bytes is faster than a native call (40 ns instead of 90 ns). */
const SHORT = knob('record.SHORT', 48, [1, 8]);

/** For long values, this many bytes are compared before the native call. */
const FIRST_BYTES = knob('record.FIRST_BYTES', 8, [0, 1]);
relate('a long value has its first bytes', () => FIRST_BYTES.value <= SHORT.value);
/** The number of bytes at each end of a value that are hashed, and the multiplier of FNV. */
const HASHED_BYTES = knob('record.HASHED_BYTES', 16, [0, 1]);
const PRIME = 0x01000193;

/** The fields of a record to be written. */
export interface RecordFields {
  key: string;
  createRevision: number;
  modRevision: number;
  version: number;
  value: Uint8Array;
  lease: bigint;
}

const numberSize = (value: number): number => (value === 0 ? 0 : 1 + varintSize(value));

function bytesSize(length: number): number {
  return length === 0 ? 0 : 1 + varintSize(length) + length;
}

/** The size of the record that {@link writeRecord} will write. */
export function recordSize(
  key: string,
  createRevision: number,
  modRevision: number,
  version: number,
  value: Uint8Array,
  lease: bigint,
): number {
  return (
    bytesSize(key.length) +
    numberSize(createRevision) +
    numberSize(modRevision) +
    numberSize(version) +
    bytesSize(value.length) +
    (lease === 0n ? 0 : 1 + varint64Size(lease))
  );
}

const NO_VALUE = new Uint8Array();

/** The length of the value in a record of `sizeBytes` with these other fields. */
export function valueLengthIn(
  sizeBytes: number,
  others: Omit<RecordFields, 'key' | 'value'> & { readonly keyLength: number },
): number {
  const { keyLength, createRevision, modRevision, version, lease } = others;
  const numbersBytes = recordSize('', createRevision, modRevision, version, NO_VALUE, lease);
  const fieldBytes = sizeBytes - bytesSize(keyLength) - numbersBytes;
  // The value comes after a tag and its length, which takes one byte or more.
  let length = Math.max(0, fieldBytes - 2);
  while (bytesSize(length) > fieldBytes) length--;
  return length;
}

/** Writes a record at `offset`; returns the offset after it. */
export function writeRecord(
  target: Buffer,
  offset: number,
  key: string,
  createRevision: number,
  modRevision: number,
  version: number,
  value: Uint8Array,
  lease: bigint,
): number {
  let position = writeKey(target, offset, key);
  position = writeNumber(target, position, TAG_CREATE_REVISION, createRevision);
  position = writeNumber(target, position, TAG_MOD_REVISION, modRevision);
  position = writeNumber(target, position, TAG_VERSION, version);
  if (value.length > 0) {
    target[position++] = TAG_VALUE;
    position = writeVarint(target, position, value.length);
    position = copyBytes(target, position, value);
  }
  if (lease !== 0n) {
    target[position++] = TAG_LEASE;
    position = writeVarint64(target, position, lease);
  }
  return position;
}

/** The size of a deletion record (tombstone). */
export function tombstoneSize(key: string): number {
  return bytesSize(key.length);
}

/** Writes a deletion record, which contains only the key. */
export function writeTombstone(target: Buffer, offset: number, key: string): number {
  return writeKey(target, offset, key);
}

/** Size of the deletion record of a key with so many bytes. */
export function tombstoneSizeOf(keyLength: number): number {
  return bytesSize(keyLength);
}

/** Writes what comes before the key in a deletion record; returns where the key belongs. */
export function writeTombstoneHead(target: Buffer, offset: number, keyLength: number): number {
  if (keyLength === 0) return offset;
  target[offset] = TAG_KEY;
  return writeVarint(target, offset + 1, keyLength);
}

/** Encodes a record into a new buffer. */
export function encodeRecord(fields: RecordFields): Buffer {
  const { key, createRevision, modRevision, version, value, lease } = fields;
  const record = Buffer.allocUnsafe(
    recordSize(key, createRevision, modRevision, version, value, lease),
  );
  writeRecord(record, 0, key, createRevision, modRevision, version, value, lease);
  return record;
}

function writeKey(target: Buffer, offset: number, key: string): number {
  const length = key.length;
  if (length === 0) return offset;
  target[offset] = TAG_KEY;
  const position = writeVarint(target, offset + 1, length);
  if (length > SHORT.value) target.write(key, position, length, 'latin1');
  else
    for (let index = 0; index < length; index++) target[position + index] = key.charCodeAt(index);
  return position + length;
}

function writeNumber(target: Buffer, offset: number, tag: number, value: number): number {
  if (value === 0) return offset;
  target[offset] = tag;
  return writeVarint(target, offset + 1, value);
}

function copyBytes(target: Buffer, offset: number, source: Uint8Array): number {
  const length = source.length;
  if (length > SHORT.value) target.set(source, offset);
  else
    for (let index = 0; index < length; index++) target[offset + index] = source[index] as number;
  return offset + length;
}

/**
 * The position after the last {@link readVarint}. A module variable is safe because all code here is
 * synchronous.
 */
let readPosition = 0;

function readVarint(record: Uint8Array, offset: number): number {
  let position = offset;
  let byte = record[position++] as number;
  let value = byte & 0x7f;
  for (let factor = 0x80; byte >= 0x80; factor *= 0x80) {
    byte = record[position++] as number;
    value += (byte & 0x7f) * factor;
  }
  readPosition = position;
  return value;
}

/** The key of a record that this store has written; the record starts at `start`. */
export function readRecordKey(source: Buffer, start = 0): string {
  if (source[start] !== TAG_KEY) return '';
  const length = readVarint(source, start + 1);
  return source.toString('latin1', readPosition, readPosition + length);
}

/** Creates an object for {@link readMetaInto}. */
export function emptyMeta(): RecordMeta {
  return {
    createRevision: 0,
    modRevision: 0,
    version: 0,
    lease: 0n,
    keyOffset: 0,
    keyLength: 0,
    valueOffset: 0,
    valueLength: 0,
  };
}

/**
 * The numbers of a record and the positions of its key and value. Records are written by this store or by
 * etcd, so the order of the fields is known.
 */
export function readRecordMeta(record: Buffer): RecordMeta {
  const meta = emptyMeta();
  readMetaInto(meta, record, 0, record.length);
  return meta;
}

/**
 * Reads the record `source[start, end)` into an existing object, for callers that read millions of records.
 */
export function readMetaInto(meta: RecordMeta, source: Buffer, start: number, end: number): void {
  readPosition = start;
  meta.keyLength = readField(source, end, TAG_KEY);
  meta.keyOffset = readPosition;
  readPosition += meta.keyLength;
  meta.createRevision = readField(source, end, TAG_CREATE_REVISION);
  meta.modRevision = readField(source, end, TAG_MOD_REVISION);
  meta.version = readField(source, end, TAG_VERSION);
  meta.valueLength = readField(source, end, TAG_VALUE);
  meta.valueOffset = readPosition;
  readPosition += meta.valueLength;
  meta.lease = readPosition < end ? KeyValue.decode(source.subarray(start, end)).lease : 0n;
}

/**
 * Whether a pair of the `key` bucket is valid: a revision, and the record of a change at that revision. A
 * restore that raises the revision leaves an empty pair.
 */
export function isValidRecord(revisionKey: Buffer, record: Buffer): boolean {
  if (!isRevisionKey(revisionKey)) return false;
  if (record.length === 0) return true;
  const meta = validMeta;
  try {
    readMetaInto(meta, record, 0, record.length);
  } catch (error) {
    if (error instanceof WireError) return false;
    throw error;
  }
  const keyEnd = meta.keyOffset + meta.keyLength;
  if (isTombstoneCode(codeOfRevisionKey(revisionKey))) return keyEnd === record.length;
  const end = meta.valueOffset + meta.valueLength;
  const isWhole = meta.lease === 0n ? end === record.length : end < record.length;
  return isWhole && meta.modRevision === mainOfRevisionKey(revisionKey);
}

/** Reused for all records. */
const validMeta = emptyMeta();

/**
 * Compares the value in the record `source[start, end)` with `value`; returns a number below, equal to or
 * above zero.
 */
export function compareRecordValue(
  source: Buffer,
  value: Buffer,
  start = 0,
  end = source.length,
): number {
  const length = findValue(source, start, end);
  const from = readPosition;
  const common = Math.min(length, value.length);
  // Most values differ in their first bytes, and comparing these is faster than a native call.
  const early = common > SHORT.value ? FIRST_BYTES.value : common;
  for (let at = 0; at < early; at++) {
    const difference = (source[from + at] as number) - (value[at] as number);
    if (difference !== 0) return difference;
  }
  if (common === early) return length - value.length;
  return source.compare(value, early, value.length, from + early, from + length);
}

/** The {@link hashValue} of the value in the record `source[start, end)`. */
export function hashRecordValue(source: Buffer, start = 0, end = source.length): number {
  const length = findValue(source, start, end);
  return hashValue(source, readPosition, readPosition + length);
}

/** A 32-bit hash of a value's length and its first and last bytes, which differs for most values. */
export function hashValue(source: Buffer, start = 0, end = source.length): number {
  let hash = end - start;
  const firstEnd = Math.min(start + HASHED_BYTES.value, end);
  for (let at = start; at < firstEnd; at++) hash = Math.imul(hash ^ (source[at] as number), PRIME);
  for (let at = Math.max(firstEnd, end - HASHED_BYTES.value); at < end; at++) {
    hash = Math.imul(hash ^ (source[at] as number), PRIME);
  }
  return (hash ^ (hash >>> 15)) >>> 0;
}

/** The length of the value in a record. {@link readPosition} is its start afterwards. */
function findValue(source: Buffer, start: number, end: number): number {
  readPosition = start;
  const keyLength = readField(source, end, TAG_KEY);
  let position = readPosition + keyLength;
  // Skip the numbers: decoding them took half of the time.
  while (position < end && (source[position] as number) < TAG_VALUE) {
    position = skipNumber(source, position);
  }
  readPosition = position;
  return readField(source, end, TAG_VALUE);
}

/** The position after the number field at `position`. */
function skipNumber(source: Buffer, position: number): number {
  let at = position + 1;
  while ((source[at] as number) >= 0x80) at++;
  return at + 1;
}

/** The number or length at {@link readPosition} if the field is there; 0 if it is missing. */
function readField(source: Buffer, end: number, tag: number): number {
  if (readPosition >= end || source[readPosition] !== tag) return 0;
  return readVarint(source, readPosition + 1);
}

/** The record without its value (`keys_only`). */
export function stripRecordValue(record: Buffer): Buffer {
  const { valueOffset, valueLength } = readRecordMeta(record);
  if (valueLength === 0) return record;
  const valueStart = valueOffset - varintSize(valueLength) - 1;
  const valueEnd = valueOffset + valueLength;
  if (valueEnd === record.length) return record.subarray(0, valueStart);
  return Buffer.concat([record.subarray(0, valueStart), record.subarray(valueEnd)]);
}

/** The record without value and lease, like the response of etcd 3.7 with `keys_only`. */
export function keepOnlyMeta(record: Buffer): Buffer {
  const meta = readRecordMeta(record);
  if (meta.valueLength > 0) {
    return record.subarray(0, meta.valueOffset - varintSize(meta.valueLength) - 1);
  }
  return meta.lease === 0n
    ? record
    : record.subarray(0, record.length - varint64Size(meta.lease) - 1);
}
