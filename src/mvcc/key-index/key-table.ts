import { randomInt } from 'node:crypto';
import { knob } from '../../base/knob.js';
import { indexInChunk, type KeyRows } from './key-rows.js';

/** The table has 2^9 parts, which grow separately, so that growing blocks the event loop only briefly. */
const PARTS_BITS = knob('key-table.PARTS_BITS', 9, [1]);
const INITIAL_SLOTS = 8;
/** A part grows when more than this share of its slots is in use. */
const MAX_LOAD = 0.75;
/** Numbers per slot: the hash, and the row plus one; 0 means empty. */
const SLOT_NUMBERS = 2;

/** A random seed, so that nobody can choose keys that all have the same hash. */
const SEED = randomInt(2 ** 32) | 0;

/**
 * A hash table that finds the row of a key. With a million keys it is three times as fast as a search in the
 * tree, and takes about 14 bytes per key. A Map takes 40, and the garbage collector has to visit it. Each
 * part is an open-addressing table with linear probing.
 */
export class KeyTable {
  private readonly rows: KeyRows;
  private readonly parts: Part[] = Array.from({ length: 1 << PARTS_BITS.value }, () => new Part());

  constructor(rows: KeyRows) {
    this.rows = rows;
  }

  find(key: string): number | undefined {
    const hash = hashOf(key);
    const part = this.parts[hash >>> (32 - PARTS_BITS.value)] as Part;
    const slot = part.find(this.rows, key, hash);
    return slot < 0 ? undefined : part.rowAt(slot);
  }

  /** Adds a row, whose key must not be in the table yet. */
  add(row: number): void {
    const { keys } = this.rows.chunkOf(row);
    const index = indexInChunk(row);
    const bytes = keys.bufferOf(index);
    const offset = keys.offsetOf(index);
    let hash = SEED;
    for (let at = offset, end = offset + keys.lengthOf(index); at < end; at++) {
      hash = mix(hash, bytes[at] as number);
    }
    hash = finish(hash);
    (this.parts[hash >>> (32 - PARTS_BITS.value)] as Part).add(hash, row);
  }

  /** Removes a key; returns its row, or undefined if it is not in the table. */
  delete(key: string): number | undefined {
    const hash = hashOf(key);
    const part = this.parts[hash >>> (32 - PARTS_BITS.value)] as Part;
    const slot = part.find(this.rows, key, hash);
    if (slot < 0) return undefined;
    const row = part.rowAt(slot);
    part.removeAt(slot);
    return row;
  }
}

/** Bob Jenkins' one-at-a-time hash with a seed, the same function that V8 uses for strings. */
function hashOf(key: string): number {
  let hash = SEED;
  for (let at = 0; at < key.length; at++) hash = mix(hash, key.charCodeAt(at));
  return finish(hash);
}

function mix(hash: number, byte: number): number {
  const sum = Math.imul(hash + byte, 1025);
  return sum ^ (sum >>> 6);
}

function finish(hash: number): number {
  const spread = Math.imul(hash, 9);
  return Math.imul(spread ^ (spread >>> 11), 32_769);
}

class Part {
  private slots = new Int32Array(INITIAL_SLOTS * SLOT_NUMBERS);
  private mask = INITIAL_SLOTS - 1;
  private count = 0;

  /** The slot of a key, or -1 if it is not in the table. */
  find(rows: KeyRows, key: string, hash: number): number {
    const { slots, mask } = this;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const row = slots[slot * SLOT_NUMBERS + 1] as number;
      if (row === 0) return -1;
      if (slots[slot * SLOT_NUMBERS] === hash && rows.hasKey(row - 1, key)) return slot;
    }
  }

  rowAt(slot: number): number {
    return (this.slots[slot * SLOT_NUMBERS + 1] as number) - 1;
  }

  add(hash: number, row: number): void {
    if (this.count >= (this.mask + 1) * MAX_LOAD) this.grow();
    this.count++;
    this.place(hash, row + 1);
  }

  /**
   * Empties a slot. Keys that were placed further on because of it move back, so that they are still found.
   */
  removeAt(removed: number): void {
    const { slots, mask } = this;
    let emptySlot = removed;
    for (
      let slot = (emptySlot + 1) & mask;
      slots[slot * SLOT_NUMBERS + 1] !== 0;
      slot = (slot + 1) & mask
    ) {
      const preferredSlot = (slots[slot * SLOT_NUMBERS] as number) & mask;
      // A key may move to the empty slot unless its preferred slot lies after that (modulo the table's size).
      if (((slot - preferredSlot) & mask) < ((slot - emptySlot) & mask)) continue;
      slots.copyWithin(emptySlot * SLOT_NUMBERS, slot * SLOT_NUMBERS, (slot + 1) * SLOT_NUMBERS);
      emptySlot = slot;
    }
    slots.fill(0, emptySlot * SLOT_NUMBERS, (emptySlot + 1) * SLOT_NUMBERS);
    this.count--;
  }

  private place(hash: number, rowPlusOne: number): void {
    const { slots, mask } = this;
    let slot = hash & mask;
    while (slots[slot * SLOT_NUMBERS + 1] !== 0) slot = (slot + 1) & mask;
    slots[slot * SLOT_NUMBERS] = hash;
    slots[slot * SLOT_NUMBERS + 1] = rowPlusOne;
  }

  private grow(): void {
    const before = this.slots;
    this.slots = new Int32Array(before.length * 2);
    this.mask = (before.length / SLOT_NUMBERS) * 2 - 1;
    for (let at = 0; at < before.length; at += SLOT_NUMBERS) {
      const row = before[at + 1] as number;
      if (row !== 0) this.place(before[at] as number, row);
    }
  }
}
