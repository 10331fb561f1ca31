import { basename, dirname } from 'node:path';
import type { DatabaseDisk, OpenDatabase } from '../../src/storage/backend/database.js';
import type { DiskCallback, DiskFile, OpenMode } from '../../src/storage/disk.js';
import type { Dice } from '../support/dice.js';
import { openSimDatabase } from './database.js';
import { FileTree, TreeDisk } from './file-tree.js';
import { type Node, SimFile, systemError } from './files.js';
import type { Life } from './life.js';
import type { StoredRecords } from './stored-records.js';

/** What happens in the middle of a write. */
export interface Strike {
  writesBefore: number;
  /** Only changes of names count: what is half done is often so between two of them. */
  readonly isOfNames: boolean;
  readonly run: () => void;
}

interface Work {
  readonly kind?: 'names' | 'WAL' | 'store' | undefined;
  readonly isSync?: boolean;
}

/** A machine's disk. It outlives processes, and a loss of power in part. */
export class SimDisk extends FileTree {
  readonly #dice: Dice;
  readonly #loadMs: number;
  /** How long a write or sync takes at most, in ms. */
  slownessMs = 1;
  /** What each sync takes on top of that, in ms. */
  flushMs = 0;
  /** What each write to a database takes on top of that, in ms: LevelDB stalls when its merges fall behind. */
  storeStallMs = 0;
  /** Work that has begun under one of these two goes on after the disk has healed. */
  readonly #delayed = new Set<() => void>();
  /** What other programs leave. */
  freeBytes = 1e12;
  sizeBytes = Infinity;
  /** Writes and syncs do not come back before this is over. */
  #hangs: Promise<void> | undefined;
  #hangsOnlyWal = false;
  #unhang: () => void = () => {};
  /** The next write fails with this. */
  nextError: string | undefined;
  #strike: Strike | undefined;
  /** No file can be opened: the process has as many as it may have. */
  isOutOfHandles = false;
  /** Reading records of a database, beside single ones, fails. */
  isUnreadable = false;
  /** Some of what was written is no longer what it was. */
  isDamaged = false;
  /** Size of the values that were read from its databases, singly or through views. */
  readRecordBytes = 0;

  /** `loadMs`: how long it takes to read all keys of a database, which others need not wait for. */
  constructor(dice: Dice, loadMs = 0) {
    super();
    this.#dice = dice;
    this.#loadMs = loadMs;
  }

  /** Resolves when a process could have read all keys. */
  async whenLoaded(life: Life): Promise<void> {
    if (this.#loadMs > 0) await new Promise<void>((resolve) => life.later(this.#loadMs, resolve));
  }

  /** Whether a database can set its files aside this time. */
  canLink(): boolean {
    return this.#dice.chance(70);
  }

  get reportedFreeBytes(): number {
    return Math.min(
      this.freeBytes,
      this.sizeBytes < Infinity ? this.sizeBytes - this.root.takenBytes : Infinity,
    );
  }

  /** What a database is told when it asks. Other programs take space, and give it back. */
  freeBytesNow(): number {
    return Math.min(this.reportedFreeBytes, this.#dice.pick([56 << 20, Infinity, Infinity]) ?? 0);
  }

  /** Whether a database finds its manifest too long this time. */
  hasLongManifest(): boolean {
    return this.#dice.chance(10);
  }

  /** `isOnlyWal`: the WAL has a disk of its own, and only that hangs. */
  hang({ isOnlyWal = false } = {}): void {
    this.#hangsOnlyWal = isOnlyWal;
    this.#hangs ??= new Promise((resolve) => {
      this.#unhang = resolve;
    });
  }

  unhang(): void {
    this.#unhang();
    this.#hangs = undefined;
  }

  /** Calls back in the middle of a write, after so many others. */
  duringWrite(strike: Strike): void {
    this.#strike = { ...strike };
  }

  get isHealthy(): boolean {
    const fails = this.nextError !== undefined || this.isOutOfHandles || this.isUnreadable;
    const isQuick = this.slownessMs <= 1 && this.flushMs + this.storeStallMs === 0;
    return !fails && this.#hangs === undefined && isQuick && this.#delayed.size === 0;
  }

  /** Whatever made it slow, or fail, is over. */
  heal(): void {
    this.unhang();
    this.#strike = undefined;
    this.slownessMs = 1;
    this.flushMs = 0;
    this.storeStallMs = 0;
    this.freeBytes = 1e12;
    this.nextError = undefined;
    this.isOutOfHandles = false;
    this.isUnreadable = false;
  }

  /** As a snapshot of the volume would have it now. */
  copy(): SimDisk {
    const copy = new SimDisk(this.#dice, this.#loadMs);
    this.root.copyTo(copy.root);
    return copy;
  }

  losePower(): void {
    this.root.losePower(this.#dice);
  }

  /**
   * Does something that takes time, for a process. If that ends meanwhile, the kernel had not heard of it yet, or it
   * is `interrupted`.
   */
  carryOut<T>(
    life: Life,
    action: () => T,
    interrupted: () => unknown = action,
    { kind, isSync = false }: Work = {},
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      let isDone = false;
      const act = (): void => {
        if (isDone) return;
        isDone = true;
        this.#delayed.delete(act);
        forget();
        try {
          const error = this.nextError;
          this.nextError = undefined;
          if (error !== undefined) throw systemError(error, 'a write');
          resolve(action());
        } catch (error) {
          reject(error);
        }
      };
      const start = (): void => {
        const extraMs = (isSync ? this.flushMs : 0) + (kind === 'store' ? this.storeStallMs : 0);
        const durationMs = this.#dice.below(1000 * this.slownessMs) / 1000 + extraMs;
        if (extraMs > 0 && life.isAlive) this.#delayed.add(act);
        this.#begun(life, durationMs, kind === 'names');
        life.later(durationMs, act);
      };
      const forget = life.atEnd(() => {
        if (!isDone && this.#dice.chance(50)) interrupt(interrupted);
        isDone = true;
        this.#delayed.delete(act);
      });
      if (this.#hangs === undefined || (this.#hangsOnlyWal && kind !== 'WAL')) start();
      else void this.#hangs.then(() => life.later(0, start));
    });
  }

  #begun(life: Life, durationMs: number, isOfNames: boolean): void {
    const strike = this.#strike;
    if (strike === undefined || (strike.isOfNames && !isOfNames)) return;
    if (strike.writesBefore-- > 0) return;
    this.#strike = undefined;
    life.later((durationMs * this.#dice.below(100)) / 100, strike.run);
  }

  /** The records of the database in a directory; undefined if there is none. */
  databaseOf(path: string): StoredRecords | undefined {
    const node = this.find(path);
    return node?.kind === 'directory' ? node.records : undefined;
  }

  /** A file or directory is gone for good. */
  lose(path: string): void {
    const parent = this.directory(dirname(path));
    parent.change((entries) => entries.delete(basename(path)));
    parent.sync();
  }
}

function interrupt(action: () => unknown): void {
  try {
    action();
  } catch {
    // Nobody is there any more to hear of it.
  }
}

/** A disk as one process sees it. */
export class ProcessDisk extends TreeDisk implements DatabaseDisk {
  readonly openDatabase: OpenDatabase;
  readonly #disk: SimDisk;
  readonly #life: Life;

  constructor(disk: SimDisk, life: Life) {
    super(disk);
    this.#disk = disk;
    this.#life = life;
    this.openDatabase = openSimDatabase(disk, life);
  }

  async moveDatabase(from: string, to: string): Promise<void> {
    const disk = this.#disk;
    const move = (): void => {
      disk.directory(to).records = disk.databaseOf(from)?.copy();
    };
    await disk.carryOut(this.#life, move, move, { kind: 'names' });
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const disk = this.#disk;
    if (disk.isOutOfHandles) throw systemError('EMFILE', path);
    if (mode === 'create') {
      const file = new SimFile();
      file.writtenUnixMs = this.#life.unixMs();
      await this.change(dirname(path), (entries) => entries.set(basename(path), file));
    }
    return new ProcessFile(disk.file(path), disk, this.#life, dirname(path).endsWith('/wal'));
  }

  async freeBytes(): Promise<number> {
    return this.#disk.reportedFreeBytes;
  }

  async sizeBytes(): Promise<number> {
    return this.#disk.sizeBytes;
  }

  async syncDirectory(path: string): Promise<void> {
    const sync = (): void => this.#disk.directory(path).sync();
    await this.#disk.carryOut(this.#life, sync, sync, { isSync: true });
  }

  protected async change(
    directory: string,
    change: (entries: Map<string, Node>) => void,
  ): Promise<void> {
    const action = (): void => this.#disk.directory(directory).change(change);
    await this.#disk.carryOut(this.#life, action, action, { kind: 'names' });
  }
}

class ProcessFile implements DiskFile {
  readonly #file: SimFile;
  readonly #disk: SimDisk;
  readonly #life: Life;
  readonly #kind: 'WAL' | undefined;

  constructor(file: SimFile, disk: SimDisk, life: Life, isOfWal: boolean) {
    this.#kind = isOfWal ? 'WAL' : undefined;
    this.#file = file;
    this.#disk = disk;
    this.#life = life;
  }

  write(bytes: Uint8Array, sizeBytes: number, position: number, done: DiskCallback): void {
    this.#file.writtenUnixMs = this.#life.unixMs();
    const write = (): void => this.#file.write(bytes.subarray(0, sizeBytes), position);
    this.#later(done, { isSync: false }, write);
  }

  sync(done: DiskCallback): void {
    this.#later(done, { isSync: true }, () => this.#file.sync());
  }

  writeThrough(bytes: Uint8Array, sizeBytes: number, position: number, done: DiskCallback): void {
    const written = bytes.subarray(0, sizeBytes);
    this.#file.writtenUnixMs = this.#life.unixMs();
    // The kernel has it then, and the disk not yet: power that is lost now tears it.
    const interrupted = (): void => this.#file.write(written, position);
    const write = (): void => this.#file.writeThrough(written, position);
    this.#later(done, { isSync: true }, write, interrupted);
  }

  async read(
    target: Uint8Array,
    offset: number,
    sizeBytes: number,
    position: number,
  ): Promise<number> {
    return this.#file.read(target, offset, sizeBytes, position);
  }

  async truncate(sizeBytes: number): Promise<void> {
    await this.#disk.carryOut(this.#life, () => this.#file.truncate(sizeBytes));
  }

  async sizeBytes(): Promise<number> {
    return this.#file.sizeBytes;
  }

  async close(): Promise<void> {}

  async [Symbol.asyncDispose](): Promise<void> {}

  #later(done: DiskCallback, work: Work, action: () => void, interrupted = action): void {
    this.#disk.carryOut(this.#life, action, interrupted, { ...work, kind: this.#kind }).then(
      () => done(null),
      (error: unknown) => done(error instanceof Error ? error : new Error(String(error))),
    );
  }
}
