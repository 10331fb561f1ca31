/**
 * The content of a checkpoint: the key index as it was at one revision, in blocks of varints.
 *
 * The first block is the header: format, revision, and the finished compaction plus one. The others
 * hold items in the order of their keys:
 *
 *     bytes shared with the key before, length of the rest, the rest
 *     create revision, version and lease of the key's newest version
 *     number of versions; for each: distance from the revision before, code, size
 *
 * A long history continues in further items with the same key. If a key has changed since the
 * revision, the three numbers are already those of the change, whose record replaces them anyway.
 */

import { knob } from '../../base/knob.js';
import { MAX_VARINT_BYTES, writeVarint, writeVarint64 } from '../../base/varint.js';
import { ProtoReader, WireError } from '../../proto/wire.js';
import { KeyEntry } from '../key-index/key-entry.js';
import { indexInChunk } from '../key-index/key-rows.js';
import type { KeyTree } from '../key-index/key-tree.js';
import type { LeafNode } from '../key-index/key-tree-nodes.js';
import { codeOf, sizeOf } from '../sized-code.js';

const FORMAT = 2;
/** A block is written or read in one turn: some thousand keys, a millisecond or two. */
const BLOCK_BYTES = knob('format.BLOCK_BYTES', 64 << 10, [1, 200]);
const MAX_ITEM_VERSIONS = knob('format.MAX_ITEM_VERSIONS', 1024, [1, 3]);
/** Keys that are too new for the checkpoint take time, but no bytes. */
const MAX_BLOCK_KEYS = knob('format.MAX_BLOCK_KEYS', 8192, [1, 3]);
const NO_ROW = -1;

export interface CheckpointHeader {
  /** The checkpoint has every version up to this revision that a compaction had not dropped. */
  readonly revision: number;
  /** The last compaction that was finished when it was written; -1: none. */
  readonly finishedCompaction: number;
}

export function encodeHeader({ revision, finishedCompaction }: CheckpointHeader): Buffer {
  const block = Buffer.alloc(3 * MAX_VARINT_BYTES);
  const numbers = [FORMAT, revision, finishedCompaction + 1];
  return block.subarray(
    0,
    numbers.reduce((end, number) => writeVarint(block, end, number), 0),
  );
}

/** @throws WireError */
export function decodeHeader(block: Buffer): CheckpointHeader {
  const reader = new ProtoReader(block);
  const format = reader.exactNumber();
  if (format !== FORMAT) throw new WireError(`it has the unknown format ${format}`);
  return { revision: reader.exactNumber(), finishedCompaction: reader.exactNumber() - 1 };
}

/**
 * The blocks after the header. Between two of them keys may be written and added, but no version
 * may be dropped.
 */
export function* encodeIndex(tree: KeyTree, revision: number): Generator<Buffer, void> {
  const encoder = new ItemEncoder(tree);
  let leaf: LeafNode | undefined = tree.seek('').leaf;
  let keys = 0;
  for (let index = 0; leaf !== undefined;) {
    if (index >= leaf.length) {
      leaf = leaf.next;
      index = 0;
      continue;
    }
    const entry: KeyEntry = leaf.entryAt(index++);
    const count = entry.countUpTo(revision);
    let written = 0;
    do {
      if (count > 0) written = encoder.add(entry, written, count);
      if (encoder.sizeBytes < BLOCK_BYTES.value && ++keys < MAX_BLOCK_KEYS.value) continue;
      keys = 0;
      yield encoder.take();
      // The leaves may have been split meanwhile.
      ({ leaf, index } = tree.seek(entry.key));
      index++;
    } while (written < count);
  }
  yield encoder.take();
}

class ItemEncoder {
  readonly #tree: KeyTree;
  #block = Buffer.allocUnsafeSlow(2 * BLOCK_BYTES.value);
  #previousRow = NO_ROW;
  sizeBytes = 0;

  constructor(tree: KeyTree) {
    this.#tree = tree;
  }

  take(): Buffer {
    const block = Buffer.from(this.#block.subarray(0, this.sizeBytes));
    this.sizeBytes = 0;
    return block;
  }

  /** Adds an item with some of the versions `[first, end)`; returns the position after them. */
  add(entry: KeyEntry, first: number, end: number): number {
    const count = Math.min(end - first, MAX_ITEM_VERSIONS.value);
    this.#reserve(entry.keyLength + (6 + 3 * count) * MAX_VARINT_BYTES);
    const block = this.#block;
    let at = this.#writeKey(entry.row);
    at = writeVarint(block, at, entry.createRevision);
    at = writeVarint(block, at, entry.version);
    const { lease } = entry;
    at = lease === 0n ? writeVarint(block, at, 0) : writeVarint64(block, at, lease);
    at = writeVarint(block, at, count);
    for (let position = first, before = 0; position < first + count; position++) {
      const main = entry.mainAt(position);
      const sized = entry.sizedAt(position);
      at = writeVarint(block, at, main - before);
      at = writeVarint(block, at, codeOf(sized));
      at = writeVarint(block, at, sizeOf(sized));
      before = main;
    }
    this.sizeBytes = at;
    return first + count;
  }

  #writeKey(row: number): number {
    const { rows } = this.#tree;
    const { keys } = rows.chunkOf(row);
    const index = indexInChunk(row);
    const source = keys.bufferOf(index);
    const offset = keys.offsetOf(index);
    const length = keys.lengthOf(index);
    const shared = this.#previousRow === NO_ROW ? 0 : rows.sharedLength(this.#previousRow, row);
    this.#previousRow = row;
    const block = this.#block;
    let at = writeVarint(block, writeVarint(block, this.sizeBytes, shared), length - shared);
    for (let from = shared; from < length; from++) block[at++] = source[offset + from] as number;
    return at;
  }

  #reserve(moreBytes: number): void {
    if (this.sizeBytes + moreBytes <= this.#block.length) return;
    const larger = Buffer.allocUnsafeSlow(BLOCK_BYTES.value + moreBytes);
    this.#block.copy(larger, 0, 0, this.sizeBytes);
    this.#block = larger;
  }
}

/** Loads the blocks after the header into a new tree, whose load the caller finishes. */
export class IndexDecoder {
  readonly #tree: KeyTree;
  #key = Buffer.allocUnsafeSlow(256);
  #keyLength = 0;
  #row = NO_ROW;

  constructor(tree: KeyTree) {
    this.#tree = tree;
  }

  /** @throws WireError */
  add(block: Buffer): void {
    const reader = new ProtoReader(block);
    while (!reader.isAtEnd) {
      const entry = new KeyEntry(this.#tree.rows, this.#readKey(reader));
      const createRevision = reader.exactNumber();
      const version = reader.exactNumber();
      const lease = reader.int64();
      for (let left = reader.exactNumber(), main = 0; left > 0; left--) {
        main += reader.exactNumber();
        const code = reader.exactNumber();
        entry.change(main, code, createRevision, version, lease, 0, reader.exactNumber());
      }
    }
  }

  /** Returns the row of the item's key. */
  #readKey(reader: ProtoReader): number {
    const shared = reader.exactNumber();
    const end = reader.fieldEnd();
    const length = shared + end - reader.position;
    if (shared > this.#keyLength) throw new WireError('a key shares more than there is');
    if (this.#row !== NO_ROW && length === shared && length === this.#keyLength) return this.#row;
    if (length > this.#key.length) this.#key = Buffer.concat([this.#key], length * 2);
    const key = this.#key;
    for (let at = shared; at < length; at++) key[at] = reader.buffer[reader.position++] as number;
    this.#keyLength = length;
    this.#row = this.#tree.rows.addBytes(key, length);
    this.#tree.load(this.#row);
    return this.#row;
  }
}
