/**
 * Packs sorted pairs into the pages of a tree, from front to back. A leaf is finished when it is nearly
 * full, and a branch page is written after the last child for which it has space. Only one unfinished
 * page per level is kept in memory, however large the tree is.
 */
import { knob } from '../../base/knob.js';
import { withCapacity } from '../with-capacity.js';
import { BoltWriteError } from './errors.js';
import {
  ELEMENT_BYTES,
  ElementKind,
  MAX_KEY_BYTES,
  MAX_VALUE_BYTES,
  PAGE_HEADER_BYTES,
  PAGE_SIZE_BYTES,
} from './format.js';

/** A finished leaf; valid only during the call that receives it. */
export interface LeafContent {
  readonly kind: ElementKind;
  /** Number of pairs. */
  readonly count: number;
  /** The length of each key and value: key, value, key, value, … */
  readonly lengths: readonly number[];
  /**
   * Starts with the keys and values in the same order. Only filled if the sink has {@link
   * PageSink.needsData}.
   */
  readonly data: Buffer;
  /** The total size, including headers. */
  readonly sizeBytes: number;
}

/** A finished branch; valid only during the call that receives it. */
export interface BranchContent {
  /** The first key below each child. */
  readonly keys: readonly Buffer[];
  readonly pages: readonly number[];
  readonly sizeBytes: number;
}

/** Receives pages in the order of the file, and returns their numbers. */
export interface PageSink {
  /** Whether it uses the content of leaves and not only their sizes. */
  readonly needsData: boolean;
  leaf(content: LeafContent): number;
  branch(content: BranchContent): number;
}

/** bbolt's own minimum. With fewer children, long keys would create a tree of unlimited depth. */
const MIN_BRANCH_CHILDREN = 2;
/** A leaf of eight pages never has more than this, so small pairs do not make it longer than that. */
const MAX_EMPTY_SHARE = 1 / 8;
const EMPTY_KEY = Buffer.alloc(0);

/** The initial size of a leaf's buffer, and the size to which it is reduced after a large leaf. */
const DATA_BYTES = PAGE_SIZE_BYTES;
const MAX_KEPT_DATA_BYTES = knob('tree-packer.MAX_KEPT_DATA_BYTES', 256 << 10, [0]);

/** Builds one tree: a bucket, or the root bucket with the buckets as elements. */
export class TreePacker {
  readonly #sink: PageSink;
  readonly #kind: ElementKind;
  readonly #branches: BranchPacker;
  // The leaf that is being filled.
  #firstKey: Buffer = EMPTY_KEY;
  #lengths: number[] = [];
  #data: Buffer = Buffer.allocUnsafeSlow(DATA_BYTES);
  #dataBytes = 0;
  #sizeBytes = PAGE_HEADER_BYTES;
  #lastKey = Buffer.alloc(0);
  #lastLength = 0;
  #hasPages = false;

  constructor(sink: PageSink, kind: ElementKind = ElementKind.pair) {
    this.#sink = sink;
    this.#kind = kind;
    this.#branches = new BranchPacker(sink);
  }

  /**
   * Adds the next pair; its value is `source[start, end)`. Key and value are copied. Throws {@link
   * BoltWriteError} if the pair is invalid or out of order.
   */
  add(key: Buffer, source: Buffer, start: number, end: number): void {
    const valueBytes = end - start;
    this.#check(key, valueBytes);
    const elementBytes = ELEMENT_BYTES + key.length + valueBytes;
    if (this.#lengths.length > 0 && this.#endsBefore(elementBytes)) this.#close();
    if (this.#lengths.length === 0) this.#firstKey = Buffer.from(key);
    this.#lengths.push(key.length, valueBytes);
    this.#sizeBytes += elementBytes;
    if (this.#sink.needsData) this.#copy(key, source, start, end);
    this.#rememberKey(key);
  }

  /** Finishes the tree and returns the number of its root page. */
  finish(): number {
    if (this.#lengths.length > 0 || !this.#hasPages) this.#close();
    return this.#branches.finish();
  }

  /**
   * A leaf takes whole pages. It ends where the next pair needs another one, unless much of its last
   * page is empty: pairs a little larger than a page, or than half of one, would take twice their size.
   */
  #endsBefore(elementBytes: number): boolean {
    const capacityBytes = Math.ceil(this.#sizeBytes / PAGE_SIZE_BYTES) * PAGE_SIZE_BYTES;
    const emptyBytes = capacityBytes - this.#sizeBytes;
    return elementBytes > emptyBytes && emptyBytes <= capacityBytes * MAX_EMPTY_SHARE;
  }

  #check(key: Buffer, valueBytes: number): void {
    if (!isBehind(key, this.#lastKey, this.#lastLength)) {
      throw new BoltWriteError('bbolt: keys must not be empty, and must be in ascending order');
    }
    if (key.length > MAX_KEY_BYTES || valueBytes > MAX_VALUE_BYTES) {
      const sizes = `a key of ${key.length} bytes with a value of ${valueBytes} bytes`;
      throw new BoltWriteError(`bbolt: ${sizes} is too large`);
    }
  }

  #rememberKey(key: Buffer): void {
    if (key.length > this.#lastKey.length) this.#lastKey = Buffer.alloc(key.length * 2);
    this.#lastKey.set(key);
    this.#lastLength = key.length;
  }

  #copy(key: Buffer, source: Buffer, start: number, end: number): void {
    const at = this.#dataBytes;
    this.#dataBytes = at + key.length + (end - start);
    this.#data = withCapacity(this.#data, this.#dataBytes, at);
    this.#data.set(key, at);
    source.copy(this.#data, at + key.length, start, end);
  }

  #close(): void {
    const page = this.#sink.leaf({
      kind: this.#kind,
      count: this.#lengths.length / 2,
      lengths: this.#lengths,
      data: this.#data,
      sizeBytes: this.#sizeBytes,
    });
    this.#branches.add(this.#firstKey, page);
    this.#firstKey = EMPTY_KEY;
    this.#lengths.length = 0;
    this.#dataBytes = 0;
    if (this.#data.length > MAX_KEPT_DATA_BYTES.value)
      this.#data = Buffer.allocUnsafeSlow(DATA_BYTES);
    this.#sizeBytes = PAGE_HEADER_BYTES;
    this.#hasPages = true;
  }
}

/** Whether `key` is greater than `last[0, lastLength)`. A plain loop is faster than a native call. */
function isBehind(key: Buffer, last: Buffer, lastLength: number): boolean {
  const length = Math.min(key.length, lastLength);
  for (let at = 0; at < length; at++) {
    const difference = (key[at] as number) - (last[at] as number);
    if (difference !== 0) return difference > 0;
  }
  return key.length > lastLength;
}

/** One level of branches. It creates the level above when it has more than one page. */
class BranchPacker {
  readonly #sink: PageSink;
  #parent: BranchPacker | undefined;
  #keys: Buffer[] = [];
  #pages: number[] = [];
  #sizeBytes = PAGE_HEADER_BYTES;

  constructor(sink: PageSink) {
    this.#sink = sink;
  }

  add(key: Buffer, page: number): void {
    const elementBytes = ELEMENT_BYTES + key.length;
    const isFull = this.#sizeBytes + elementBytes > PAGE_SIZE_BYTES;
    if (isFull && this.#keys.length >= MIN_BRANCH_CHILDREN) this.#close();
    this.#keys.push(key);
    this.#pages.push(page);
    this.#sizeBytes += elementBytes;
  }

  /** Finishes this level and all above. A single child needs no branch and is the root itself. */
  finish(): number {
    const [only] = this.#pages;
    if (this.#parent === undefined && this.#pages.length === 1 && only !== undefined) return only;
    return this.#close().finish();
  }

  /** Passes the page to the level above, and returns that level. */
  #close(): BranchPacker {
    const content = { keys: this.#keys, pages: this.#pages, sizeBytes: this.#sizeBytes };
    const page = this.#sink.branch(content);
    this.#parent ??= new BranchPacker(this.#sink);
    this.#parent.add(this.#keys[0] ?? EMPTY_KEY, page);
    this.#keys = [];
    this.#pages = [];
    this.#sizeBytes = PAGE_HEADER_BYTES;
    return this.#parent;
  }
}
