import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { parseTimeline, type Timeline } from '../base/timeline.js';
import { isWrite } from '../server/replication/raft-driver.js';
import { type Disk, readWholeFile } from '../storage/disk.js';
import { writeSmallFile } from '../storage/write-blocks.js';
import type { Start } from './context.js';
import { lastTermOf, type OwnData } from './landmarks.js';
import { timelineOf } from './own-timeline.js';

/** A record has about a kilobyte, and a token. */
const MAX_FILE_BYTES = 1 << 20;
/** More than can run at the addresses of one cluster. */
const MAX_OUTLASTED = 16;

export interface SavedTimeline {
  readonly timeline: Timeline | undefined;
  readonly restoredRevision: number;
  /** No entry up to this one is a client's write that came after `lastWriteUnixMs`. */
  readonly index: number;
  readonly term: number;
  readonly lastWriteUnixMs: number;
  readonly outlasted: readonly string[];
}

/** Undefined if the file is missing or damaged. Every use of it has a careful default. */
export async function readTimelineFile({
  disk,
  layout,
}: Pick<Start, 'disk' | 'layout'>): Promise<SavedTimeline | undefined> {
  try {
    const bytes = await readWholeFile(disk, layout.timelineFile, MAX_FILE_BYTES);
    const { timeline, ...rest } = JSON.parse(Buffer.from(bytes).toString());
    const counts = [rest.restoredRevision, rest.index, rest.term, rest.lastWriteUnixMs];
    return counts.every(Number.isFinite) && Array.isArray(rest.outlasted)
      ? { ...rest, timeline: parseTimeline(timeline) }
      : undefined;
  } catch {
    return undefined;
  }
}

/**
 * The file `member/timeline`. It keeps two things outside the store: the timeline's record, for a
 * repair, and what `meeting.ts` must know of the past.
 *
 * Writes do not touch the file. If the WAL has a write that the file does not cover, the WAL's own
 * modification time counts. That may be later than the write, which only keeps a member from stopping.
 */
export class TimelineFile {
  /** The last write of a client, as of the start or the last save. */
  lastWriteUnixMs: number;
  /** The ids of the timelines that this one has met, and was in use beside. */
  outlasted: readonly string[];
  readonly #data: OwnData;
  readonly #path: string;
  readonly #disk: Disk;
  readonly #logger: Logger;
  #savedText = '';
  #saving: Promise<void> = Promise.resolve();

  static async open(data: OwnData, start: Start): Promise<TimelineFile> {
    return new TimelineFile(data, await readTimelineFile(start), start);
  }

  private constructor(data: OwnData, saved: SavedTimeline | undefined, start: Start) {
    const { storage, earlier } = data.log;
    const end = storage.lastIndex() + 1;
    const coversAll =
      saved !== undefined &&
      storage.term(saved.index) === saved.term &&
      (saved.index + 1 === end ||
        storage.entries(saved.index + 1, end, Number.MAX_SAFE_INTEGER)?.some(isWrite) === false);
    const uncoveredUnixMs = coversAll ? 0 : (earlier?.unixMs ?? start.clock.unixMs());
    this.lastWriteUnixMs = Math.max(saved?.lastWriteUnixMs ?? 0, uncoveredUnixMs);
    this.outlasted = saved?.outlasted ?? [];
    this.#data = data;
    this.#path = start.layout.timelineFile;
    this.#disk = start.disk;
    this.#logger = start.logger;
  }

  async outlast(id: string, unixMs: number): Promise<void> {
    if (this.outlasted.includes(id)) return;
    this.outlasted = [id, ...this.outlasted].slice(0, MAX_OUTLASTED);
    await this.save(unixMs);
  }

  /** `unixMs` must cover all writes in the log. It never rejects: the member works without the file. */
  save(unixMs = 0): Promise<void> {
    const { log, state } = this.#data;
    this.lastWriteUnixMs = Math.max(this.lastWriteUnixMs, unixMs);
    const text = JSON.stringify({
      timeline: timelineOf(this.#data),
      restoredRevision: state.cluster.restoredRevision,
      index: log.storage.lastIndex(),
      term: lastTermOf(log.storage),
      lastWriteUnixMs: this.lastWriteUnixMs,
      outlasted: this.outlasted,
    } satisfies SavedTimeline);
    if (text === this.#savedText) return this.#saving;
    this.#savedText = text;
    this.#saving = this.#saving
      .then(() =>
        text === this.#savedText ? writeSmallFile(this.#disk, this.#path, text) : undefined,
      )
      .catch((error: unknown) =>
        this.#logger.warn('cannot write the timeline file', { error: errorText(error) }),
      );
    return this.#saving;
  }
}
