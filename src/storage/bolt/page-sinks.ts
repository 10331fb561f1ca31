/** The receivers of finished pages: one counts them, the other writes their bytes. */
import { withCapacity } from '../with-capacity.js';
import {
  ELEMENT_BYTES,
  PAGE_HEADER_BYTES,
  PAGE_SIZE_BYTES,
  PageKind,
  writePageHeader,
  writeUint64,
} from './format.js';
import type { BranchContent, LeafContent, PageSink } from './tree-packer.js';

/** The number of pages for content of this size. */
const pagesFor = (sizeBytes: number): number => Math.ceil(sizeBytes / PAGE_SIZE_BYTES);

/** Counts pages without writing them. */
export class PageCounter implements PageSink {
  readonly needsData = false;
  /** The number of the next page. */
  pageCount: number;

  constructor(firstPage: number) {
    this.pageCount = firstPage;
  }

  leaf(content: LeafContent): number {
    return this.#take(content.sizeBytes);
  }

  branch(content: BranchContent): number {
    return this.#take(content.sizeBytes);
  }

  #take(sizeBytes: number): number {
    const page = this.pageCount;
    this.pageCount += pagesFor(sizeBytes);
    return page;
  }
}

/** Eight pages, the content of one message of Maintenance.Snapshot. */
const BLOCK_BYTES = 8 * PAGE_SIZE_BYTES;

/** Writes pages to blocks of {@link BLOCK_BYTES}; the last block may be shorter. */
export class PageWriter implements PageSink {
  readonly needsData = true;
  /** The number of the next page. */
  pageCount = 0;
  /** Begins with the pages that were not taken yet. */
  #pages: Buffer = Buffer.alloc(0);
  #usedBytes = 0;

  leaf({ kind, count, lengths, data, sizeBytes }: LeafContent): number {
    return this.#write(PageKind.leaf, count, sizeBytes, (target, start) => {
      let element = start + PAGE_HEADER_BYTES;
      const dataStart = element + count * ELEMENT_BYTES;
      for (let at = 0, pair = dataStart; at < lengths.length; at += 2) {
        // Both exist, because lengths come in pairs.
        const keyBytes = lengths[at] as number;
        const valueBytes = lengths[at + 1] as number;
        target.writeUInt32LE(kind, element);
        target.writeUInt32LE(pair - element, element + 4);
        target.writeUInt32LE(keyBytes, element + 8);
        target.writeUInt32LE(valueBytes, element + 12);
        pair += keyBytes + valueBytes;
        element += ELEMENT_BYTES;
      }
      data.copy(target, dataStart, 0, sizeBytes - (dataStart - start));
    });
  }

  branch({ keys, pages, sizeBytes }: BranchContent): number {
    return this.#write(PageKind.branch, keys.length, sizeBytes, (target, start) => {
      let element = start + PAGE_HEADER_BYTES;
      let data = element + keys.length * ELEMENT_BYTES;
      for (let index = 0; index < keys.length; index++) {
        const key = keys[index] as Buffer;
        target.writeUInt32LE(data - element, element);
        target.writeUInt32LE(key.length, element + 4);
        writeUint64(target, element + 8, pages[index] as number);
        target.set(key, data);
        data += key.length;
        element += ELEMENT_BYTES;
      }
    });
  }

  /** Writes a freelist without entries. */
  emptyFreelist(): number {
    return this.#write(PageKind.freelist, 0, PAGE_HEADER_BYTES, () => {});
  }

  /** Writes a meta page; `fill` writes the content after the header. */
  meta(fill: (target: Buffer, offset: number) => void): number {
    return this.#write(PageKind.meta, 0, PAGE_HEADER_BYTES, (target, start) => {
      fill(target, start + PAGE_HEADER_BYTES);
    });
  }

  /** The blocks that were completed since the last call. The end of the iteration overwrites them. */
  *takeFull(): Generator<Buffer> {
    let start = 0;
    for (; start + BLOCK_BYTES <= this.#usedBytes; start += BLOCK_BYTES) {
      yield this.#pages.subarray(start, start + BLOCK_BYTES);
    }
    this.#pages.copyWithin(0, start, this.#usedBytes);
    this.#usedBytes -= start;
  }

  /** The last block, which may be empty. Call it when everything is written. */
  rest(): Buffer {
    return this.#pages.subarray(0, this.#usedBytes);
  }

  /** `fill` must write every byte from the header up to `sizeBytes`; it finds zeros after them. */
  #write(
    kind: number,
    count: number,
    sizeBytes: number,
    fill: (target: Buffer, start: number) => void,
  ): number {
    const id = this.pageCount;
    const pages = pagesFor(sizeBytes);
    this.pageCount += pages;
    const start = this.#usedBytes;
    this.#usedBytes += pages * PAGE_SIZE_BYTES;
    this.#pages = withCapacity(this.#pages, this.#usedBytes, start);
    this.#pages.fill(0, start + sizeBytes, this.#usedBytes);
    writePageHeader(this.#pages, start, { id, kind, count, overflow: pages - 1 });
    fill(this.#pages, start);
    return id;
  }
}
