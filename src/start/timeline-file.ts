import { errorText } from '../base/errors.js';
import { parseTimeline, type Timeline } from '../base/timeline.js';
import { readWholeFile } from '../storage/disk.js';
import { writeSmallFile } from '../storage/write-blocks.js';
import type { Start } from './context.js';
import type { OwnData } from './landmarks.js';
import { hasData, timelineOf } from './own-timeline.js';

/** A record has about a kilobyte, and a token. */
const MAX_FILE_BYTES = 1 << 20;

export interface SavedTimeline {
  readonly timeline: Timeline | undefined;
  readonly restoredRevision: number;
  /**
   * Tells a `--force-new-cluster` that was just set from a forgotten one. Every start rewrites the file.
   * An etcd would leave it as it is, so a take-over resets it.
   */
  readonly ranWithoutForce?: boolean | undefined;
}

type Dependencies = Pick<Start, 'disk' | 'layout' | 'logger' | 'flags'>;

/** Undefined if the file is missing or damaged. */
export async function readTimelineFile({
  disk,
  layout,
}: Pick<Start, 'disk' | 'layout'>): Promise<SavedTimeline | undefined> {
  try {
    const bytes = await readWholeFile(disk, layout.timelineFile, MAX_FILE_BYTES);
    const { timeline, restoredRevision, ranWithoutForce } = JSON.parse(
      Buffer.from(bytes).toString(),
    );
    return Number.isFinite(restoredRevision)
      ? {
          timeline: parseTimeline(timeline),
          restoredRevision,
          ranWithoutForce: typeof ranWithoutForce === 'boolean' ? ranWithoutForce : undefined,
        }
      : undefined;
  } catch {
    return undefined;
  }
}

/** Call it before a run with `--force-new-cluster`. Unlike {@link TimelineFile.save}, it rejects if the write fails. */
export async function forgetLastRun(start: Pick<Start, 'disk' | 'layout'>): Promise<void> {
  const saved = await readTimelineFile(start);
  if (saved?.ranWithoutForce !== true) return;
  const text = JSON.stringify({ ...saved, ranWithoutForce: false });
  await writeSmallFile(start.disk, start.layout.timelineFile, text);
}

/** The file `member/timeline`: a copy of the timeline's record, by which a member with a damaged store chooses a peer to copy. */
export class TimelineFile {
  readonly #data: OwnData;
  readonly #dependencies: Dependencies;
  /** The store's record at the last write; null before the first. */
  #saved: Timeline | undefined | null = null;
  #saving: Promise<void> = Promise.resolve();

  constructor(data: OwnData, { disk, layout, logger, flags }: Dependencies) {
    this.#data = data;
    this.#dependencies = { disk, layout, logger, flags };
  }

  /** Writes the file if the record has changed. It never rejects: the member works without the file. */
  save(): Promise<void> {
    const { timeline, restoredRevision } = this.#data.state.cluster;
    if (timeline === this.#saved || !hasData(this.#data)) return this.#saving;
    this.#saved = timeline;
    const { logger } = this.#dependencies;
    const saved: SavedTimeline = { timeline: timelineOf(this.#data), restoredRevision };
    this.#saving = this.#saving
      .then(() => this.#write(saved))
      .catch((error: unknown) =>
        logger.warn('cannot write the timeline file', { error: errorText(error) }),
      );
    return this.#saving;
  }

  async #write(saved: SavedTimeline): Promise<void> {
    const { disk, layout, flags } = this.#dependencies;
    const ranWithoutForce = !flags.isForced;
    await writeSmallFile(disk, layout.timelineFile, JSON.stringify({ ...saved, ranWithoutForce }));
  }
}
