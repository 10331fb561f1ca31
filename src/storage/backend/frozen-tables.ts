/**
 * Reads the complete state at one moment while writes continue, without LevelDB's binding. With the binding,
 * an export of 1 GB created a native buffer for each key and value, caused dozens of full garbage
 * collections, and mapped all tables into memory.
 *
 * All records are written to tables first, and links to these files are created before LevelDB gets further writes.
 * LevelDB may merge and delete its tables then; the linked ones remain. It must not be asked to keep the old state
 * itself, see `openView`.
 */

import { join } from 'node:path';
import { asError, isNoSpace } from '../../base/errors.js';
import { invariant } from '../../base/invariant.js';
import { knob } from '../../base/knob.js';
import { type Disk, hasCode, promised } from '../disk.js';
import type { BucketName } from './buckets.js';
import { DeletedKeys } from './deleted-keys.js';
import type { FrozenFiles } from './frozen-state.js';
import {
  DeadRangeFinder,
  livingParts,
  type Manifest,
  type ManifestReader,
  manifestFiles,
  NewestRecords,
  type RecordVisitor,
  type TableFile,
  type TableSource,
  tableName,
  userKeyOf,
  walkTables,
} from './leveldb/index.js';
import { prefixedRange, type SnapshotPosition } from './scan.js';
import { contentOf, fileOf, type StoreFile } from './store-files.js';

/** The directories of links begin with this name; LevelDB ignores them. */
const DIRECTORY_PREFIX = 'frozen-';
/** How often the links are recreated because LevelDB has merged tables meanwhile. */
const MAX_ATTEMPTS = 100;
const LINKS_AT_ONCE = knob('frozen-tables.LINKS_AT_ONCE', 32, [1]);

/** A frozen state whose records are all in table files. */
export class FrozenTables implements FrozenFiles {
  readonly consistentIndex: number;
  readonly term: number;
  readonly #tables: TableSource;
  readonly #manifest: Manifest;
  readonly #deleted: DeletedKeys;
  /** Known after the first reading of a bucket. */
  readonly #deadRanges = new Map<BucketName, DeadRangeFinder['ranges']>();
  /** After {@link releaseAsRead}: the linked tables, in descending order of their last keys. */
  #unreleased: { readonly table: TableFile; readonly lastKey: Buffer }[] = [];
  releasedKey: Buffer | undefined;
  #ended: Error | undefined;
  #closing: Promise<void> | undefined;
  /** Called once when the state is closed. */
  onClosed: () => void = () => {};

  private constructor(
    { consistentIndex, term }: SnapshotPosition,
    disk: Disk,
    path: string,
    manifest: Manifest,
    deleted: DeletedKeys,
  ) {
    this.#deleted = deleted;
    this.consistentIndex = consistentIndex;
    this.term = term;
    this.#tables = { disk, path, read: async () => manifest };
    this.#manifest = manifest;
  }

  get files(): StoreFile[] {
    const tables = this.#manifest.levels.flat().map((table) => ({
      name: tableName(table),
      sizeBytes: table.sizeBytes,
      content: (buffer: Buffer) => this.#contentOf(tableName(table), table.sizeBytes, buffer),
    }));
    return [
      ...tables,
      ...manifestFiles(this.#manifest).map(([name, bytes]) => fileOf(name, bytes)),
    ];
  }

  /** Adds what LevelDB needs to open the directory of the links, and returns its path. Nothing is synced. */
  async asDatabase(): Promise<string> {
    const { disk, path } = this.#tables;
    for (const [name, bytes] of manifestFiles(this.#manifest)) {
      const file = await disk.open(join(path, name), 'create');
      await promised((done) => file.write(bytes, bytes.length, 0, done)).finally(() =>
        file.close(),
      );
    }
    return path;
  }

  async *#contentOf(name: string, sizeBytes: number, buffer: Buffer): AsyncGenerator<Buffer> {
    this.#assertOpen();
    await using file = await this.#tables.disk.open(join(this.#tables.path, name), 'read');
    yield* contentOf(file, sizeBytes, buffer);
  }

  /**
   * Creates the state from the current tables, which must contain everything. Nothing may be written to LevelDB
   * meanwhile. `number` must be unique while the store is open. Returns undefined if the file system has no links.
   */
  static async create(
    position: SnapshotPosition,
    manifest: ManifestReader,
    number: number,
    deleted = DeletedKeys.NONE,
  ): Promise<FrozenTables | undefined> {
    const { disk } = manifest;
    const path = join(manifest.path, `${DIRECTORY_PREFIX}${number}`);
    await disk.makeDirectory(path);
    try {
      const files = await linkTables(manifest, path);
      if (files !== undefined) return new FrozenTables(position, disk, path, files, deleted);
    } catch (error) {
      await removeLinks(disk, path);
      throw error;
    }
    await removeLinks(disk, path);
    return undefined;
  }

  /** Removes the links that an earlier process has left. */
  static async removeLeft({ disk, path }: Pick<ManifestReader, 'disk' | 'path'>): Promise<void> {
    const left = (await disk.readDirectory(path)).filter((name) =>
      name.startsWith(DIRECTORY_PREFIX),
    );
    for (const name of left) await removeLinks(disk, join(path, name));
  }

  /** Each step processes a quarter of a megabyte of records. */
  async *visit(
    bucket: BucketName,
    visit: RecordVisitor,
    needsOnlySizes = false,
  ): AsyncGenerator<void> {
    const tables = { ...this.#tables, skipsChecksums: needsOnlySizes };
    const { gte, lt } = prefixedRange(bucket);
    // A missing link would be taken for damage.
    invariant(
      !this.releasedKey || this.releasedKey.compare(gte) < 0,
      'released tables are not read',
    );
    const finder = new DeadRangeFinder();
    const visitLiving: RecordVisitor = (key, source, start, end) => {
      this.#assertOpen();
      if (finder.isInside) finder.end(Buffer.concat([gte.subarray(0, 1), key]));
      finder.found();
      visit(key, source, start, end);
    };
    const known = this.#deadRanges.get(bucket);
    this.#assertOpen();
    try {
      for (const part of livingParts({ from: gte, below: lt }, known ?? [])) {
        const records = new NewestRecords(this.#deleted.skipping(visitLiving));
        for await (const _ of walkTables(tables, part, records)) {
          finder.step(records.position);
          await this.#release(gte, records.position);
          yield;
        }
      }
      finder.end();
      if (known === undefined) this.#deadRanges.set(bucket, finder.ranges);
    } catch (error) {
      this.#assertOpen();
      throw error;
    }
    this.#assertOpen();
  }

  releaseAsRead(): void {
    this.#unreleased = this.#manifest.levels
      .flat()
      .map((table) => ({ table, lastKey: userKeyOf(table.lastKey) }))
      .sort((a, b) => b.lastKey.compare(a.lastKey));
  }

  /** Removes the links of the tables that end before `position`. One that begins in an earlier bucket stays. */
  async #release(bucketStart: Buffer, position: Uint8Array): Promise<void> {
    const { disk, path } = this.#tables;
    for (;;) {
      const next = this.#unreleased.at(-1);
      if (next === undefined || next.lastKey.compare(position) >= 0) return;
      this.#unreleased.pop();
      if (userKeyOf(next.table.firstKey).compare(bucketStart) < 0) continue;
      // What cannot be removed now goes with the directory.
      await disk.remove(join(path, tableName(next.table))).catch(() => {});
      this.releasedKey = next.lastKey;
    }
  }

  #assertOpen(): void {
    if (this.#ended !== undefined) throw this.#ended;
  }

  /** Ends all reading with `reason`. */
  end(reason: Error): Promise<void> {
    this.#ended ??= reason;
    return this.close();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const { disk, path } = this.#tables;
    await removeLinks(disk, path);
    this.onClosed();
  }
}

/** What cannot be removed now only takes space, and the next start tries it again. */
async function removeLinks(disk: Disk, directory: string): Promise<void> {
  await disk.removeTree(directory).catch(() => {});
}

/** Links all current tables into a directory. Returns undefined if that is not possible there. */
async function linkTables(
  manifest: ManifestReader,
  directory: string,
): Promise<Manifest | undefined> {
  const linked = new Set<string>();
  for (let attempt = 0; ; attempt++) {
    const files = await manifest.read();
    if (files === undefined) return undefined;
    const names = files.levels.flat().map(tableName);
    const missing = names.filter((name) => !linked.has(name));
    try {
      for (let at = 0; at < missing.length; at += LINKS_AT_ONCE.value) {
        const group = missing.slice(at, at + LINKS_AT_ONCE.value);
        const links = group.map(async (name) => {
          await manifest.disk.link(join(manifest.path, name), join(directory, name));
          linked.add(name);
        });
        // Wait for all of them, also if one fails.
        for (const link of await Promise.allSettled(links))
          if (link.status === 'rejected') throw link.reason;
      }
      return files;
    } catch (error) {
      if (hasCode(error, 'ENOENT') && attempt < MAX_ATTEMPTS) continue;
      if (hasCode(error, 'ENOENT') || hasCode(error, 'EIO') || isNoSpace(asError(error)))
        throw error;
      // Systems report in many ways that they have no links, or do not allow them.
      return undefined;
    }
  }
}
