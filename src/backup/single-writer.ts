import { listBackupFiles, listFullBackups } from './catalog.js';
import { BackupError } from './errors.js';
import { sortable, type TimelineName, timeName } from './file-names.js';
import { isWrite } from './idle-timelines.js';
import { ENCRYPTED_TEXT, KnownFiles, type Ownership } from './known-files.js';
import type { SegmentWriterDependencies } from './segment-writer.js';
import { otherPartOf } from './storage/encrypted.js';
import {
  acceptLine,
  hasMark,
  isUnsettled,
  readMarks,
  type WriterMark,
  writeMark,
  writersOf,
} from './writer-marks.js';

/** Members list the storage at least this often, and so see each question. */
export const LIST_INTERVAL_MS = 10_000;
/** Time for that listing, and for an answer. */
const ANSWER_MS = LIST_INTERVAL_MS + 2000;
/** Pause before a writer that has answered is asked again. */
const ASK_AGAIN_MS = 30_000;
/** Entries that are searched for a client's write after one listing. */
const SEARCHED_BYTES = 1 << 20;
const CONTENT = Buffer.from('A cluster asks whether another one still saves here.\n');

interface MarkedTimeline extends TimelineName {
  readonly marks: readonly WriterMark[];
}

/** The timeline whose writer this member has to wait for, and what it has heard from that one. */
interface Predecessor {
  readonly files: KnownFiles;
  /** The present question, and the newest file at that time. */
  question?: { readonly name: string; readonly atMs: number; readonly lastName: string };
  /** It has answered the present question, or the one before. */
  isRunning: boolean;
}

/** What the marks say about the timeline that this member would begin. */
interface Attempt {
  /** The newest timeline and this member's id. If one changes, the marks are read again. */
  readonly timeline: string;
  readonly id: string;
  /** Undefined if it may begin at once. */
  readonly predecessor: Predecessor | undefined;
  isRival: boolean;
  /** For a cluster that was there first: no client has written to it up to this entry since its start. */
  quietIndex?: number | undefined;
}

/**
 * Keeps two clusters from taking turns in one backup, such as an original and its restored copy.
 *
 * 1. Before a cluster begins a timeline behind that of another, it asks whether that one still runs:
 *    it writes a file `who-…`. A member with a quorum answers with another file. The cluster begins
 *    only after a question without an answer, during which the timeline has not grown.
 * 2. A cluster that was here before that other one needs no answer once clients have written to it.
 *    So an original that was down takes its backup back, but a lost machine that boots again does not.
 * 3. A cluster that knows that both have run marks its timeline as a rival's (`writer-marks.ts`).
 *    Restores then ask the operator.
 */
export class SingleWriter {
  readonly #dependencies: SegmentWriterDependencies;
  #attempt: Attempt | undefined;
  /** The last timeline that was found to be this member's. */
  #own: MarkedTimeline | undefined;

  constructor(dependencies: SegmentWriterDependencies) {
    this.#dependencies = dependencies;
  }

  /** Why a restore may not give this cluster's data; undefined if there is no other writer. */
  get conflict(): string | undefined {
    const { storage, known } = this.#dependencies;
    const { files, isRunning } = this.#attempt?.predecessor ?? {};
    if (isRunning) {
      return (
        `another running cluster saves timeline ${files?.timeline} at this URL, so this one saves nothing: ` +
        'stop one of the two, or give each a URL of its own'
      );
    }
    if (this.#own?.timeline !== known.timeline || !isUnsettled(this.#own.marks)) return undefined;
    return (
      'another cluster with the same origin has run beside this one and saved here too, so restores and standbys ' +
      `cannot choose. To choose this one, run: ${acceptLine(storage.url, known.timeline)}`
    );
  }

  get #id(): string {
    return this.#dependencies.source.timeline?.id ?? '';
  }

  /** Call it after each listing that shows the newest timeline to be this member's. */
  async keep(): Promise<void> {
    const { storage, source, known } = this.#dependencies;
    const own = { cluster: source.cluster, timeline: known.timeline };
    const id = this.#id;
    const isMarked = (): boolean => id === '' || writersOf(this.#own?.marks).includes(id);
    this.#attempt = undefined;
    // The operator may settle a dispute at any time.
    if (this.#own?.timeline !== own.timeline || isUnsettled(this.#own.marks) || !isMarked())
      this.#own = { ...own, marks: await readMarks(storage, own) };
    // Two members that write one file at once would disturb each other.
    if (!isMarked() && source.rank === 0) await writeMark(storage, own, { id });
    await this.#answer();
  }

  async #answer(): Promise<void> {
    const { storage, source, known, logger } = this.#dependencies;
    const open = known.openQuestions;
    const id = this.#id;
    // Without a quorum, this may be a member that a forced start or a restore has left behind.
    if (open.length === 0 || !(await source.isCurrent())) return;
    // It has caught up with a forced start meanwhile, and may be of the cluster that asks.
    if (id !== this.#id) return;
    for (const name of open)
      await storage.write(`${name}-${source.rank}-by-${id}`, [CONTENT], CONTENT.length);
    logger.info('another cluster waits to save at the URL of this one', { url: storage.url });
  }

  /**
   * Whether this member may begin a timeline now. Call it after each listing, until it says so.
   * Members of a higher rank have more `patienceMs`, so that the first one begins.
   * @throws BackupError if the location is encrypted, and this member has no key
   */
  async mayBegin(ownership: Ownership, patienceMs: number): Promise<boolean> {
    const { known, clock } = this.#dependencies;
    const attempt = await this.#updateAttempt(ownership);
    const { predecessor } = attempt;
    if (predecessor === undefined || (await this.#findNewWrite(attempt))) return true;
    const { files, question } = predecessor;
    if (files !== known) await files.list();
    if (question !== undefined) {
      const answerer = files.answererOf(question.name);
      if (answerer !== undefined) await this.#noteAnswer(answerer, ownership, attempt, predecessor);
      const waitMs = answerer === undefined ? ANSWER_MS + patienceMs : ASK_AGAIN_MS;
      if (clock.nowMs() - question.atMs < waitMs) return false;
      predecessor.isRunning &&= answerer !== undefined || files.last?.name !== question.lastName;
      if (answerer === undefined && files.last?.name === question.lastName) {
        await this.#withdraw(predecessor);
        return true;
      }
    }
    await this.#ask(predecessor);
    return false;
  }

  /** Writes the marks of a new timeline. They must come before its segments. */
  async begin(timeline: string): Promise<void> {
    const { storage, source } = this.#dependencies;
    const own = { cluster: source.cluster, timeline };
    const mark: WriterMark = { id: this.#id, kind: this.#attempt?.isRival ? 'rival' : undefined };
    if (mark.id !== '' || mark.kind) await writeMark(storage, own, mark);
    this.#own = { ...own, marks: [mark] };
    this.#attempt = undefined;
  }

  async #updateAttempt(ownership: Ownership): Promise<Attempt> {
    const [before, { timeline }, id] = [this.#attempt, this.#dependencies.known, this.#id];
    if (before?.timeline === timeline && before.id === id) return before;
    const found = await this.#readMarks(ownership);
    // A new cluster gets its id after its first question, which stays valid.
    const asked = before?.timeline === timeline ? before.predecessor : undefined;
    this.#attempt = {
      ...found,
      timeline,
      id,
      predecessor: found.predecessor && (asked ?? found.predecessor),
    };
    return this.#attempt;
  }

  async #ask(predecessor: Predecessor): Promise<void> {
    const { storage, source, clock } = this.#dependencies;
    const { files } = predecessor;
    await this.#withdraw(predecessor);
    // The name sorts after the files of its directory, so the writer's next listing has it.
    const directory = `${files.cluster}/${files.timeline}/${sortable(files.directory)}`;
    const name = `${directory}/who-${timeName(clock.unixMs())}-${source.rank}`;
    await storage.write(name, [CONTENT], CONTENT.length);
    predecessor.question = { name, atMs: clock.nowMs(), lastName: files.last?.name ?? '' };
  }

  /** Without retention, a member needs no permission to delete. The files are harmless then. */
  async #withdraw({ files, question }: Predecessor): Promise<void> {
    const names = files.questions.filter((name) => question && name.startsWith(question.name));
    if (names.length > 0) await this.#dependencies.storage.remove(names).catch(() => {});
  }

  async #noteAnswer(
    answerer: string,
    ownership: Ownership,
    attempt: Attempt,
    predecessor: Predecessor,
  ): Promise<void> {
    const id = this.#id;
    const { cluster, timeline } = predecessor.files;
    const hasOtherId = id !== '' && answerer !== '' && answerer !== id;
    // It may be a member of this cluster, whose log cannot be compared yet.
    if (!hasOtherId && ownership !== 'other') return;
    predecessor.isRunning = true;
    // The mark outlasts a restart. Without it, this cluster would later pass for a restore after a loss.
    if (hasOtherId && !attempt.isRival)
      await writeMark(this.#dependencies.storage, { cluster, timeline }, { id, kind: 'refused' });
    attempt.isRival = true;
  }

  async #readMarks(ownership: Ownership): Promise<Omit<Attempt, 'timeline' | 'id'>> {
    const { storage, source, known } = this.#dependencies;
    const waitFor = (files: KnownFiles): Predecessor => ({ files, isRunning: false });
    const id = this.#id;
    const { ancestors = [] } = source.timeline ?? {};
    const isFirst = known.timeline === '';
    if (known.isShared) return { predecessor: undefined, isRival: true };
    if (isFirst && storage.plain === undefined) {
      for await (const _ of otherPartOf(storage).list('')) throw new BackupError(ENCRYPTED_TEXT);
    }
    if (isFirst && ancestors.length === 0) return { predecessor: undefined, isRival: false };
    const all = await this.#readTimelines(isFirst ? '' : source.cluster);
    const wasRefused = all.some((each) =>
      each.marks.some((mark) => mark.kind === 'refused' && mark.id === id),
    );
    if (isFirst) {
      // The cluster that this one was restored from may save here under another cluster id.
      const [original] = ancestors.flatMap((each) =>
        all.filter(({ marks }) => writersOf(marks).includes(each)),
      );
      const files =
        original && new KnownFiles({ ...this.#dependencies, cluster: original.cluster });
      return { predecessor: files && waitFor(files), isRival: wasRefused };
    }
    const { marks } = all.find(({ timeline }) => timeline === known.timeline) ?? {};
    const writers = writersOf(marks);
    const firstOf = (ids: readonly string[]): number =>
      all.findIndex((each) => writersOf(each.marks).some((writer) => ids.includes(writer)));
    // After a gap, the log has nothing in common with its own timeline.
    const isBeyond = ownership === 'unknown' && (known.last?.index ?? 0) <= source.position.index;
    if (writers.includes(id) || (writers.length === 0 && isBeyond && ancestors.length === 0))
      return { predecessor: isBeyond ? undefined : waitFor(known), isRival: isUnsettled(marks) };
    const isDisplaced = firstOf([id]) >= 0 && (writers.length > 0 || ownership === 'other');
    const isOlder = isDisplaced && (writers.length === 0 || firstOf([id]) < firstOf(writers));
    const own = all.findLast((each) => writersOf(each.marks).includes(id));
    const mayTakeBack = own !== undefined && isOlder && !hasMark(marks, 'chosen');
    return {
      predecessor: waitFor(known),
      isRival: isDisplaced || wasRefused,
      quietIndex: mayTakeBack ? await this.#findQuietIndex(own) : undefined,
    };
  }

  /** A machine that has crashed mostly has a few unsaved writes. Those do not show that it is in use. */
  async #findQuietIndex({ cluster, timeline }: TimelineName): Promise<number> {
    const { storage, source, clock } = this.#dependencies;
    let index = source.earlier?.index ?? 0;
    for await (const file of listBackupFiles(storage, clock, `${cluster}/${timeline}`))
      index = Math.max(index, file.index);
    return index;
  }

  async #findNewWrite(attempt: Attempt): Promise<boolean> {
    const { source } = this.#dependencies;
    const { quietIndex = Number.POSITIVE_INFINITY } = attempt;
    const { index } = source.position;
    if (index <= quietIndex) return false;
    const entries = await source.entries(quietIndex + 1, index, SEARCHED_BYTES);
    // A log that has been truncated since was not idle.
    if (entries === undefined || entries.some(isWrite)) return true;
    attempt.quietIndex = quietIndex + entries.length;
    return false;
  }

  /** The timelines in a directory that have a full backup, and this cluster's newest one; the oldest first. */
  async #readTimelines(directory: string): Promise<MarkedTimeline[]> {
    const { storage, known, clock } = this.#dependencies;
    const found = new Map<string, MarkedTimeline>();
    const read = async ({ cluster, timeline }: TimelineName): Promise<void> => {
      const [key, name] = [`${cluster}/${timeline}`, { cluster, timeline }];
      if (!found.has(key)) found.set(key, { ...name, marks: await readMarks(storage, name) });
    };
    for await (const full of listFullBackups(storage, clock, directory)) await read(full);
    if (known.timeline !== '') await read(known);
    return [...found.values()];
  }
}
