import type { RecordRun } from '../storage/backend/index.js';
import type { KeyChange } from './key-change.js';
import { readRecordMeta } from './record.js';
import { RecordList } from './record-list.js';
import {
  codeOfRevisionKey,
  encodeRevisionKey,
  isRevisionKey,
  isTombstoneCode,
  mainOfRevisionKey,
  revisionCode,
} from './revision-key.js';

const BUCKET_KEY_BYTES = encodeRevisionKey(0, revisionCode(0, true)).length;

/**
 * Deletions that follow each other in one revision, without an object or string for any of them.
 * Other writes wait until the last key of a range is deleted. Made one by one, a deletion takes
 * 4 µs, mostly for objects that only watchers and the disk need; these are made when they ask.
 */
export class DeletionRun implements RecordRun {
  readonly main: number;
  /** The number of the first deletion among the changes of its revision. */
  readonly firstSub: number;
  sizeBytes = 0;
  readonly #records: RecordList;
  readonly #previousAddresses: Float64Array;

  constructor(main: number, firstSub: number, maxLength: number) {
    this.main = main;
    this.firstSub = firstSub;
    this.#records = new RecordList(maxLength);
    this.#previousAddresses = new Float64Array(maxLength);
  }

  get length(): number {
    return this.#records.length;
  }

  /** The code of the deletion at a position, or at {@link length} that of the next one. */
  codeAt(position: number): number {
    return revisionCode(this.firstSub + position, true);
  }

  /** Adds the deletion whose record is `source[start, end)`. */
  add(source: Buffer, start: number, end: number, previousAddress: number): void {
    this.#previousAddresses[this.#records.length] = previousAddress;
    this.#records.addView(source, start, end);
    this.sizeBytes += BUCKET_KEY_BYTES + end - start;
  }

  keyAt(position: number): Buffer {
    return encodeRevisionKey(this.main, this.codeAt(position));
  }

  valueAt(position: number): Buffer {
    return this.#records.at(position) as Buffer;
  }

  positionOf(key: Buffer): number | undefined {
    if (!isRevisionKey(key) || mainOfRevisionKey(key) !== this.main) return undefined;
    const code = codeOfRevisionKey(key);
    const position = (code - this.codeAt(0)) / 2;
    return isTombstoneCode(code) && position >= 0 && position < this.length ? position : undefined;
  }

  changeAt(position: number): KeyChange {
    const record = this.valueAt(position);
    const { keyOffset, keyLength } = readRecordMeta(record);
    return {
      key: record.toString('latin1', keyOffset, keyOffset + keyLength),
      main: this.main,
      code: this.codeAt(position),
      record,
      entry: undefined,
      previousAddress: this.#previousAddresses[position] as number,
    };
  }

  /** The changes from a position on, which are in the order of their keys. */
  *changes(from = 0): Generator<KeyChange, void> {
    for (let position = from; position < this.length; position++) yield this.changeAt(position);
  }
}
