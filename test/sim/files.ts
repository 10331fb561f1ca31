/** What a simulated disk holds: files and directories that know what a loss of power would leave of them. */
import type { Dice } from '../support/dice.js';
import type { StoredRecords } from './stored-records.js';

export const PAGE_BYTES = 4096;
export const SECTOR_BYTES = 512;

export type Node = SimFile | SimDirectory;

export function systemError(code: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${path}`), { code });
}

/** A file of pages; those that nothing was written to hold zeros and take no memory. */
export class SimFile {
  readonly kind = 'file';
  writtenUnixMs: number | undefined;
  #pages = new Map<number, Buffer>();
  /** Pages as they are on disk, where that is not what they hold. */
  #unsynced = new Map<number, Buffer | undefined>();
  #sizeBytes = 0;
  #syncedSizeBytes = 0;

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Holes take no space. */
  get takenBytes(): number {
    return this.#pages.size * PAGE_BYTES;
  }

  write(bytes: Uint8Array, position: number): void {
    this.#eachPage(position, bytes.length, (page, from, to, offset) => {
      const known = this.#pages.get(page);
      if (!this.#unsynced.has(page)) this.#unsynced.set(page, known && Buffer.from(known));
      this.#place(this.#pages, page).set(bytes.subarray(offset, offset + to - from), from);
    });
    this.#sizeBytes = Math.max(this.#sizeBytes, position + bytes.length);
  }

  /** As by a write to a descriptor with O_DSYNC: durable, and nothing else is. */
  writeThrough(bytes: Uint8Array, position: number): void {
    this.#eachPage(position, bytes.length, (page, from, to, offset) => {
      const written = bytes.subarray(offset, offset + to - from);
      this.#place(this.#pages, page).set(written, from);
      if (this.#unsynced.has(page)) this.#place(this.#unsynced, page).set(written, from);
    });
    this.#sizeBytes = Math.max(this.#sizeBytes, position + bytes.length);
    this.#syncedSizeBytes = Math.max(this.#syncedSizeBytes, position + bytes.length);
  }

  sync(): void {
    this.#unsynced.clear();
    this.#syncedSizeBytes = this.#sizeBytes;
  }

  read(target: Uint8Array, offset: number, sizeBytes: number, position: number): number {
    const count = Math.max(0, Math.min(sizeBytes, this.#sizeBytes - position));
    this.#eachPage(position, count, (page, from, to, done) => {
      const held = this.#pages.get(page);
      if (held === undefined) target.fill(0, offset + done, offset + done + to - from);
      else target.set(held.subarray(from, to), offset + done);
    });
    return count;
  }

  /** What was synced, with zeros behind it up to the file's size. */
  syncedContent(): Buffer {
    const content = Buffer.alloc(Math.max(this.#syncedSizeBytes, this.#sizeBytes));
    for (const [page, held] of new Map([...this.#pages, ...this.#unsynced])) {
      if (page * PAGE_BYTES < content.length) held?.copy(content, page * PAGE_BYTES);
    }
    return content;
  }

  truncate(sizeBytes: number): void {
    if (sizeBytes < this.#sizeBytes) this.#clearFrom(sizeBytes);
    this.#sizeBytes = sizeBytes;
  }

  #clearFrom(position: number): void {
    const last = Math.floor(position / PAGE_BYTES);
    for (const [page, held] of this.#pages) {
      if (page < last) continue;
      if (!this.#unsynced.has(page)) this.#unsynced.set(page, Buffer.from(held));
      if (page > last) this.#pages.delete(page);
      else held.fill(0, position % PAGE_BYTES);
    }
  }

  /** Of what was not synced, each sector is there or not. */
  losePower(dice: Dice): void {
    for (const [page, onDisk = Buffer.alloc(PAGE_BYTES)] of this.#unsynced) {
      const held = this.#pages.get(page) ?? Buffer.alloc(PAGE_BYTES);
      for (let from = 0; from < PAGE_BYTES; from += SECTOR_BYTES) {
        const isWritten = dice.chance(50);
        if (!isWritten) onDisk.copy(held, from, from, from + SECTOR_BYTES);
      }
      this.#pages.set(page, held);
    }
    this.#unsynced.clear();
    if (dice.chance(50)) this.truncate(this.#syncedSizeBytes);
    // File systems never show again what was behind the end: a file that grows has zeros there.
    this.#clearFrom(this.#sizeBytes);
    this.sync();
  }

  copy(): SimFile {
    const copy = new SimFile();
    copy.writtenUnixMs = this.writtenUnixMs;
    for (const [page, held] of this.#pages) copy.#pages.set(page, Buffer.from(held));
    copy.#sizeBytes = this.#sizeBytes;
    copy.sync();
    return copy;
  }

  /** Up to the last byte that is not zero. */
  get usedBytes(): number {
    let usedBytes = 0;
    for (const [page, held] of this.#pages) {
      const last = held.findLastIndex((byte) => byte !== 0);
      if (last >= 0) usedBytes = Math.max(usedBytes, page * PAGE_BYTES + last + 1);
    }
    return usedBytes;
  }

  // Damage. No loss of power undoes it.

  flipBit(position: number, bit: number): void {
    const byte = Buffer.alloc(1);
    if (this.read(byte, 0, 1, position) === 0) return;
    this.writeThrough(Buffer.of(byte.readUInt8() ^ (1 << bit)), position);
  }

  zero(from: number, to: number): void {
    const end = Math.min(to, this.#sizeBytes);
    if (from < end) this.writeThrough(Buffer.alloc(end - from), from);
  }

  cut(sizeBytes: number): void {
    this.truncate(sizeBytes);
    this.sync();
  }

  /** The content of a page, to be changed. */
  #place(pages: Map<number, Buffer | undefined>, page: number): Buffer {
    const held = pages.get(page) ?? Buffer.alloc(PAGE_BYTES);
    pages.set(page, held);
    return held;
  }

  #eachPage(
    position: number,
    sizeBytes: number,
    visit: (page: number, from: number, to: number, offset: number) => void,
  ): void {
    for (let offset = 0; offset < sizeBytes;) {
      const at = position + offset;
      const from = at % PAGE_BYTES;
      const to = Math.min(PAGE_BYTES, from + sizeBytes - offset);
      visit(Math.floor(at / PAGE_BYTES), from, to, offset);
      offset += to - from;
    }
  }
}

/** A directory; names that are made, changed or removed are durable once it was synced, and in this order. */
export class SimDirectory {
  readonly kind = 'directory';
  /** The records of a database that has this directory. */
  records: StoredRecords | undefined;
  /** The process that has that database open. */
  lockedBy: { readonly isAlive: boolean } | undefined;
  #entries = new Map<string, Node>();
  /** What a loss of power may leave: every state since the last sync. */
  #unsynced: Map<string, Node>[] = [];

  get takenBytes(): number {
    return [...this.#entries.values()].reduce(
      (sum, node) => sum + node.takenBytes,
      this.records?.sizeBytes ?? 0,
    );
  }

  get names(): string[] {
    return [...this.#entries.keys()].sort();
  }

  get(name: string): Node | undefined {
    return this.#entries.get(name);
  }

  /** One step, however many names it changes. */
  change(change: (entries: Map<string, Node>) => void): void {
    this.#unsynced.push(this.#entries);
    this.#entries = new Map(this.#entries);
    change(this.#entries);
  }

  sync(): void {
    this.#unsynced = [];
  }

  losePower(dice: Dice): void {
    this.#entries = dice.pick([...this.#unsynced, this.#entries]) ?? this.#entries;
    this.#unsynced = [];
    this.records?.losePower(dice);
    for (const node of this.#entries.values()) node.losePower(dice);
  }

  copyTo(copy: SimDirectory): SimDirectory {
    copy.records = this.records?.copy();
    for (const [name, node] of this.#entries)
      copy.#entries.set(name, node.kind === 'file' ? node.copy() : node.copyTo(new SimDirectory()));
    return copy;
  }

  /** Of all files below, in order; `path` is its own. */
  *paths(path: string): Generator<string> {
    for (const name of this.names) {
      const node = this.get(name);
      if (node?.kind === 'directory') yield* node.paths(`${path}/${name}`);
      else yield `${path}/${name}`;
    }
  }
}
