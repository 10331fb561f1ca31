import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import { type Entry, EntryType } from '../raft/index.js';
import { listParsed } from './catalog.js';
import { BackupError, DamageError } from './errors.js';
import {
  type BackupFile,
  parseFileName,
  parseQuestionName,
  parseTimeName,
  timeName,
} from './file-names.js';
import { EMPTY_REVISION } from './lineage.js';
import { readSegment } from './segment.js';
import type { BackupSource } from './source.js';
import { ENCRYPTED_SUFFIX } from './storage/encrypted.js';
import type { BackupStorage } from './storage/storage.js';

/**
 * Limit of segments that are searched for an entry that shows to which timeline of the cluster they
 * belong.
 */
export const COMPARED_SEGMENTS = 16;
/** Limit of compared entries; each may have to be read from the WAL. */
const COMPARED_ENTRIES = 100;
/** Questions and answers that are kept from one listing. Those who ask remove their older ones. */
const MAX_QUESTIONS = 100;

export const ENCRYPTED_TEXT =
  'the backup is encrypted, and this member has no key, so it saves nothing: ' +
  'restart it with --backup-encryption-key-file, or with another --backup-url';

/**
 * Whether an entry identifies its timeline. Two timelines can have equal empty entries, but not
 * equal requests, because request ids contain the time.
 */
export const identifiesTimeline = ({ type, data }: Entry): boolean =>
  type === EntryType.normal && data.length > 0;

/** Returns an entry of this member's log; undefined if the log does not contain it. */
export type OwnEntry = (index: number) => Promise<Entry | undefined>;

/**
 * To which timeline a backup belongs: to that of this member's log, to another one, or unknown
 * because its entries and this member's log do not overlap.
 */
export type Ownership = 'own' | 'other' | 'unknown';

/** What keeps the newest state from being restored. */
export interface Damage {
  readonly kind: 'missing' | 'unreadable';
  readonly text: string;
  /** A new full backup from this entry on replaces what is lost. */
  readonly index: number;
}

export interface KnownFilesDependencies {
  readonly storage: BackupStorage;
  /** The cluster of this member. */
  readonly cluster: string;
  readonly source?: Pick<BackupSource, 'forcedIndex'>;
  readonly clock: Pick<Clock, 'setImmediate'>;
  readonly logger: Logger;
}

/**
 * What a member knows about the newest timeline of its cluster in the backup, whichever member
 * writes it.
 */
export class KnownFiles {
  readonly #dependencies: KnownFilesDependencies;
  #isOwn = false;
  /** The latest segments, ascending. */
  #segments: BackupFile[] = [];
  /** The first entry after the last gap in the segments. */
  #gapEnd = 0;
  /** The name of the last known file. */
  #newestName = '';
  timeline = '';
  /** Whether any timeline has had a key. */
  hasSeenKeys = false;
  /** The directory for new files: that of the newest full backup, or 0 before the first one. */
  directory = 0;
  /** The newest full backup in the timeline. */
  full: BackupFile | undefined;
  /** Total size of the segments since that full backup. */
  segmentBytes = 0;
  /** The last segment before damaged ones, whose entries must be saved again. */
  beforeDamage: BackupFile | undefined;
  /** The names of the questions and answers (`single-writer.ts`) in the last listing. */
  questions: readonly string[] = [];
  /** The last segment in the last listing, which has none that this member has written. */
  listedSegment: BackupFile | undefined;
  /** Another cluster writes into the timeline too, such as one on a copy of this member's disk. */
  isShared = false;
  /** The last listing has shown an encrypted file to a member without a key. */
  lacksKey = false;
  /** Set until a new full backup makes the damaged file unnecessary. */
  damage: Damage | undefined;

  constructor(dependencies: KnownFilesDependencies) {
    this.#dependencies = dependencies;
  }

  get cluster(): string {
    return this.#dependencies.cluster;
  }

  get openQuestions(): string[] {
    return this.questions.filter(
      (name) => !name.includes('-by-') && this.answererOf(name) === undefined,
    );
  }

  /** The id of the cluster that has answered a question; undefined if none has. */
  answererOf(question: string): string | undefined {
    return this.questions.find((name) => name.startsWith(`${question}-`))?.split('-by-')[1];
  }

  get lastSegment(): BackupFile | undefined {
    return this.#segments.at(-1);
  }

  /** The file with the latest position. */
  get last(): BackupFile | undefined {
    const { lastSegment, full } = this;
    return (lastSegment?.index ?? -1) < (full?.index ?? -1) ? full : lastSegment;
  }

  /**
   * Whether the newest segments do not follow a full backup, so that they cannot be used until there is a
   * new one.
   */
  get needsFullBackup(): boolean {
    return this.lacksFullBackup || this.damage !== undefined;
  }

  /** Whether that is because none was saved for them, not because of damage. */
  get lacksFullBackup(): boolean {
    return this.full === undefined || this.full.index + 1 < this.#gapEnd;
  }

  get #endsBeforeForce(): boolean {
    const { index = Number.POSITIVE_INFINITY } = this.lastSegment ?? {};
    return index < (this.#dependencies.source?.forcedIndex ?? 0);
  }

  /** The name of a new timeline. It sorts after the previous one, whatever the clocks say. */
  nextTimeline(unixMs: number): string {
    const lastMs = this.timeline === '' ? 0 : parseTimeName(this.timeline);
    return timeName(Math.max(unixMs, lastMs + 1));
  }

  /** Starts a new timeline for this member's log. */
  begin(timeline: string): void {
    this.#enter(timeline);
    this.#isOwn = true;
  }

  /** The entries before this one will never be saved. */
  skipTo(index: number): void {
    this.#gapEnd = index;
  }

  /** Adds a file. */
  add(file: BackupFile): void {
    this.hasSeenKeys ||= file.revision > EMPTY_REVISION;
    if (file.timeline < this.timeline) return;
    if (file.timeline > this.timeline) this.#enter(file.timeline);
    this.directory = Math.max(this.directory, file.directory);
    if (file.kind === 'full') {
      this.#addFullBackup(file);
      return;
    }
    this.#newestName = file.name;
    this.segmentBytes += file.sizeBytes;
    if (file.first > (this.last?.index ?? file.first) + 1) this.#gapEnd = file.first;
    if (file.index > (this.#segments.at(-1)?.index ?? 0)) {
      this.#segments = [...this.#segments.slice(1 - COMPARED_SEGMENTS), file];
    }
  }

  /**
   * Lists the files written since the last call.
   * @throws BackupError if one is encrypted, and this member has no key
   */
  async list(): Promise<void> {
    const { storage, cluster, clock } = this.#dependencies;
    const questions: string[] = [];
    this.listedSegment = undefined;
    for await (const name of listParsed(storage, clock, String, cluster, this.#newestName)) {
      const file = parseFileName(name);
      if (file?.kind === 'segment') this.listedSegment = file;
      if (file !== undefined) this.add(file);
      else if (name.endsWith(ENCRYPTED_SUFFIX)) {
        this.lacksKey = true;
        throw new BackupError(ENCRYPTED_TEXT);
      } else if (parseQuestionName(name) && questions.push(name) > MAX_QUESTIONS) questions.shift();
    }
    this.lacksKey = false;
    this.questions = questions;
  }

  /** Lists the new files, and determines to which timeline they belong. */
  async refresh(ownEntry: OwnEntry): Promise<Ownership> {
    await this.list();
    if (this.isShared) return 'other';
    // A member that joins a forced cluster finds the old timeline its own, until it has applied the forced entries.
    if (this.#isOwn && !this.#endsBeforeForce) return 'own';
    const ownership = this.timeline === '' ? 'other' : await this.#compare(ownEntry);
    this.#isOwn = ownership === 'own';
    return ownership;
  }

  /** In an idle cluster, the replacement of a damaged full backup has the same index, and a later time. */
  #addFullBackup(full: BackupFile): void {
    if (full.name <= (this.full?.name ?? '')) return;
    this.full = full;
    this.segmentBytes = 0;
    if (full.index >= (this.damage?.index ?? 0)) this.damage = undefined;
  }

  #enter(timeline: string): void {
    this.timeline = timeline;
    this.#newestName = `${this.#dependencies.cluster}/${timeline}`;
    this.#isOwn = false;
    this.isShared = false;
    this.#segments = [];
    this.#gapEnd = 0;
    this.directory = 0;
    this.full = undefined;
    this.segmentBytes = 0;
    this.beforeDamage = undefined;
    this.damage = undefined;
  }

  /**
   * Compares the newest saved entries with our log, back to one that identifies a timeline. Damaged
   * segments are skipped. A segment that only cannot be read now is never skipped: if the member's
   * disk was rolled back, the newest segment may be the only one that differs.
   */
  async #compare(ownEntry: OwnEntry): Promise<Ownership> {
    let compared = 0;
    for (const file of this.#segments.toReversed()) {
      if ((await ownEntry(file.index)) === undefined) return 'unknown';
      const part = await readSegment(this.#dependencies.storage, file).catch((error: unknown) => {
        // The storage may be unavailable, or encrypted with another key.
        if (!(error instanceof DamageError)) throw error;
        this.#forget(file, error);
      });
      for (const saved of part?.entries.toReversed() ?? []) {
        const own = ++compared > COMPARED_ENTRIES ? undefined : await ownEntry(saved.index);
        if (own === undefined) return 'unknown';
        if (own.term !== saved.term || Buffer.compare(own.data, saved.data) !== 0) return 'other';
        if (!identifiesTimeline(saved)) continue;
        // After a forced start, begin a new timeline. The removed members may still be alive, and
        // write other entries into the old one.
        if (this.#endsBeforeForce) return 'other';
        // A full backup after the last segment proves nothing. It may contain entries that this
        // member has lost, or that a forced start has discarded.
        return this.last === this.lastSegment ? 'own' : 'unknown';
      }
    }
    return 'unknown';
  }

  /**
   * Makes the member save the entries of a damaged segment again, and then a full backup, which restores
   * can use instead.
   */
  #forget(segment: BackupFile, error: DamageError): void {
    this.beforeDamage = this.#segments.findLast(({ index }) => index < segment.index);
    this.#segments = this.#segments.filter((other) => other !== segment);
    this.#gapEnd = Math.max(this.#gapEnd, segment.index + 1);
    const message = 'the backup has a damaged file: what it held is saved again';
    this.#dependencies.logger.warn(message, { error: error.message });
  }
}
