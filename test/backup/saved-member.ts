import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { MissingFileError } from '../../src/backup/errors.js';
import type { Position } from '../../src/backup/file-names.js';
import {
  Backup,
  type BackupSource,
  type BackupStorage,
  chainsOf,
  type Provenance,
  readCatalog,
} from '../../src/backup/index.js';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { type Entry, EntryType } from '../../src/raft/index.js';
import { ManualClock } from '../support/manual-clock.js';
import { compressionEnded } from './compression.js';

/** A storage in memory, which can be away. */
export class MemoryStorage implements BackupStorage {
  readonly url = 'memory:';
  readonly files = new Map<string, Buffer>();
  isAway = false;
  /** Whole stores are taken only when this ends. */
  isHanging = false;
  /** A quota that a whole store is too large for. */
  takesBases = true;
  /** How many of the next reads fail. */
  failingReads = 0;

  async *list(directory: string, after = ''): AsyncGenerator<string> {
    this.#mustBeThere();
    const names = [...this.files.keys()].filter(
      (name) => name.startsWith(directory) && name > after,
    );
    yield* names.sort();
  }

  async write(
    name: string,
    content: Iterable<Buffer> | AsyncIterable<Buffer>,
    sizeBytes: number,
  ): Promise<void> {
    while (this.isHanging && name.endsWith('.db')) await nextTurn();
    const blocks: Buffer[] = [];
    for await (const block of content) blocks.push(block);
    // S3 has to be told before.
    assert.equal(Buffer.concat(blocks).length, sizeBytes);
    this.#mustBeThere();
    if (!this.takesBases && name.endsWith('.db')) throw new Error('the storage is full');
    this.files.set(name, Buffer.concat(blocks));
  }

  async *read(name: string): AsyncGenerator<Buffer> {
    this.#mustBeThere();
    if (this.failingReads-- > 0) throw new Error('the storage is busy');
    const file = this.files.get(name);
    if (file === undefined) throw new MissingFileError(`${name} is missing`);
    yield file;
  }

  async remove(names: readonly string[]): Promise<void> {
    for (const name of names) this.files.delete(name);
  }

  #mustBeThere(): void {
    if (this.isAway) throw new Error('the storage is away');
  }
}

/** Until a cluster has waited for an answer of its predecessor, and has saved. */
export const TAKE_OVER_MS = 17_000;

/** The log of a cluster. */
export class SharedLog {
  readonly entries: Entry[] = [];
  /** The revision after all entries. */
  revision = 1;
  /** What its members have on their disks. */
  provenance: Provenance = 'unknown';
  cluster = 'c1';
  timeline: BackupSource['timeline'];
  readonly #origin: string;

  /** Two timelines of a cluster have other content at the same indexes. */
  constructor(origin: string) {
    this.#origin = origin;
  }

  write(count = 1): void {
    for (let left = count; left > 0; left--) {
      const index = this.entries.length + 1;
      const data = Buffer.from(`${this.#origin} ${index}`);
      this.entries.push({ type: EntryType.normal, term: 1, index, data });
      this.revision++;
    }
  }

  /** A new leader begins with an entry that writes nothing. */
  elect(): void {
    const index = this.entries.length + 1;
    this.entries.push({ type: EntryType.normal, term: 2, index, data: Buffer.alloc(0) });
  }
}

/** A member without a store, with a clock of its own: one whose clock stands is dead. */
export class SavedMember implements BackupSource {
  readonly cluster: string;
  readonly clock = new ManualClock();
  readonly backup: Backup;
  /** Entries before this one are cut off. */
  firstIndex = 1;
  /** How many of them are read at once. */
  entriesAtOnce = Number.POSITIVE_INFINITY;
  /** Whether it has a quorum behind it. */
  isUpToDate = true;
  fullBackups = 0;
  openBases = 0;
  rank: number;
  readonly isAlone: boolean;
  readonly earlier: BackupSource['earlier'];
  readonly #log: SharedLog;
  /** What it has applied if that is not everything: it was cut off, or its store has lost the newest entries. */
  #applied: Pick<Position, 'index' | 'revision'> | undefined;

  constructor(
    storage: BackupStorage,
    log: SharedLog,
    rank = 0,
    isAlone = true,
    earlier?: BackupSource['earlier'],
    aheadMs = 0,
  ) {
    this.clock.aheadMs = aheadMs;
    this.cluster = log.cluster;
    this.earlier = earlier;
    this.#log = log;
    this.rank = rank;
    this.isAlone = isAlone;
    this.backup = new Backup(
      { baseIntervalMs: 3_600_000, retentionMs: 0 },
      { storage, source: this, clock: this.clock, logger: silentLogger },
    );
    this.backup.start();
  }

  get timeline() {
    return this.#log.timeline;
  }

  get position() {
    const { entries, revision } = this.#log;
    return this.#applied ?? { index: entries.length, revision };
  }

  /** Cuts it off from the other members, or connects it again. */
  cutOff(isCutOff: boolean): void {
    this.#applied = isCutOff ? this.position : undefined;
    this.isUpToDate = !isCutOff;
  }

  /** Its store lacks the newest entries, as after a power failure. It has to apply them again. */
  loseNewest(count: number): void {
    const { index, revision } = this.position;
    this.#applied = { index: index - count, revision: revision - count };
  }

  async entries(first: number, last: number): Promise<readonly Entry[] | undefined> {
    if (first < this.firstIndex || last > this.position.index) return undefined;
    return this.#log.entries.slice(first - 1, Math.min(last, first - 1 + this.entriesAtOnce));
  }

  async isCurrent(): Promise<boolean> {
    if (this.isUpToDate) this.#applied = undefined;
    return this.isUpToDate;
  }

  async hash() {
    const { revision } = this.position;
    return { hash: revision * 7, hashRevision: revision, compactRevision: -1 };
  }

  async readProvenance(): Promise<Provenance> {
    return this.#log.provenance;
  }

  async rememberRoot(root: string): Promise<void> {
    this.#log.provenance = { root };
  }

  retain(): () => void {
    return () => {};
  }

  async openImage() {
    this.fullBackups++;
    this.openBases++;
    let isOpen = true;
    const content = Buffer.from('the whole store');
    return {
      ...this.position,
      unixMs: this.clock.unixMs(),
      sizeBytes: content.length,
      async *blocks() {
        yield content;
      },
      close: async () => {
        if (isOpen) this.openBases--;
        isOpen = false;
      },
    };
  }
}

/** Lets members live for a while by their clocks, which stand still while the members work. */
export async function live(
  members: readonly SavedMember[],
  durationMs: number,
  each: () => void = () => {},
): Promise<void> {
  for (let passedMs = 0; passedMs < durationMs; passedMs += 100) {
    each();
    for (const { clock } of members) clock.advance(100);
    await compressionEnded();
  }
}

/** What can be restored, as ranges of entries, by timeline. */
export async function savedRanges(storage: BackupStorage): Promise<string[]> {
  const timelines = await readCatalog(storage, systemClock);
  return timelines.map((timeline) =>
    chainsOf(timeline)
      .map(({ full, end }) => `${full.index}-${end.index}`)
      .join(),
  );
}
