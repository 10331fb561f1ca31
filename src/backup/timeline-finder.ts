import { skipDamage } from './errors.js';
import type { Position } from './file-names.js';
import { identifiesTimeline, type OwnEntry } from './known-files.js';
import type { OwnLineage } from './own-lineage.js';
import { readSegment } from './segment.js';
import {
  OTHERS_SAVE_MS,
  type SegmentWriter,
  type SegmentWriterDependencies,
} from './segment-writer.js';
import type { SingleWriter } from './single-writer.js';
import { entryAt } from './source.js';

/** How far back to search for an entry that identifies a new timeline. */
const SEARCHED_ENTRIES = 100;

export interface TimelineFinderDependencies extends SegmentWriterDependencies {
  readonly segments: SegmentWriter;
  readonly ownLineage: OwnLineage;
  readonly writer: SingleWriter;
}

/**
 * Finds where the member's log continues the backup: at the end of its timeline, or in a new one.
 */
export class TimelineFinder {
  readonly #dependencies: TimelineFinderDependencies;
  readonly #ownEntry: OwnEntry;
  /** A timeline that may not belong to this member's log, and since when it has not grown. */
  #unknown = { name: '', sinceMs: 0 };
  /** Since when the newest timeline is known to be that of another cluster, and not this member's. */
  #displacedSinceMs: number | undefined;
  /** When the storage was last listed. */
  listedMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: TimelineFinderDependencies) {
    this.#dependencies = dependencies;
    this.#ownEntry = (index) => entryAt(dependencies.source, index);
  }

  /**
   * Lists what other members have written, and tells the segment writer where to continue. Returns
   * false if this member must wait before it writes. Only the first member begins a timeline before
   * its entries are `patienceMs` old.
   */
  async find(patienceMs: number): Promise<boolean> {
    const { source, known, recorder, segments, ownLineage, writer, clock } = this.#dependencies;
    recorder.mark();
    await ownLineage.load();
    let ownership = await known.refresh(this.#ownEntry);
    this.listedMs = clock.nowMs();
    if (ownership === 'own' && (await this.#findIntruder())) {
      known.isShared = true;
      ownership = 'other';
    }
    if (ownership === 'own') {
      await ownLineage.learn();
      await writer.keep();
      this.#displacedSinceMs = undefined;
      const { beforeDamage } = known;
      const end = beforeDamage ?? (await this.#findEnd());
      if (end !== undefined) segments.continueAfter(end);
      // Save the damaged entries again at once. The other members do not know of the damage, and
      // will soon write later segments.
      if (beforeDamage !== undefined) await segments.writeAll();
      known.beforeDamage = undefined;
      return true;
    }
    const isUndecided = ownership === 'unknown' && !(await this.#checkAheadOfCluster());
    if (isUndecided && this.#mayOverlapSoon()) return false;
    let waitedMs = recorder.unsavedMs;
    if (segments.hasPosition && recorder.applyTimes.oldestMs === undefined) {
      this.#displacedSinceMs ??= clock.nowMs();
      waitedMs = clock.nowMs() - this.#displacedSinceMs;
    }
    const isInTurn = (): boolean => source.rank === 0 || waitedMs >= patienceMs;
    // Restores use the newest timeline, so a member that is cut off must not begin one. Check the
    // rank again afterwards: until an initial member has applied the others' entries, it sees
    // itself as the first.
    if (!(isInTurn() && (await source.isCurrent()) && isInTurn())) return false;
    return (await writer.mayBegin(ownership, patienceMs)) && this.#beginTimeline();
  }

  /**
   * Whether a segment that has appeared beside this member's own has entries of another log. Only the
   * member whose turn it is to write checks that, because it seldom sees such a segment.
   */
  async #findIntruder(): Promise<boolean> {
    const { storage, source, known, segments } = this.#dependencies;
    const file = known.listedSegment;
    const isInTurn = segments.isWriter || source.rank === 0;
    if (file === undefined || !isInTurn || !segments.isInNewestTimeline) return false;
    if (file.index > source.position.index && !(await source.isCurrent())) return false;
    if (file.index > source.position.index) return true;
    const saved = (await readSegment(storage, file).catch(skipDamage))?.entries.at(-1);
    const own = saved && (await this.#ownEntry(saved.index));
    return (
      !!saved && !!own && (own.term !== saved.term || Buffer.compare(own.data, saved.data) !== 0)
    );
  }

  /**
   * The file after which the next segment begins. That is the last segment even if there is a newer
   * full backup, so that the moments between the two can be restored. It is the full backup only if
   * this member's log lacks the entries in between.
   */
  async #findEnd(): Promise<Position | undefined> {
    const { known, source } = this.#dependencies;
    const { last, lastSegment } = known;
    if (lastSegment === undefined || lastSegment === last) return last;
    const next = lastSegment.index + 1;
    const isThere = next > source.position.index || (await this.#ownEntry(next)) !== undefined;
    return isThere ? lastSegment : last;
  }

  /** False if another member has just begun one, or the old one is this member's after all. */
  async #beginTimeline(): Promise<boolean> {
    const { source, known, segments, ownLineage, writer, clock, logger } = this.#dependencies;
    const { url } = this.#dependencies.storage;
    const { timeline } = known;
    // Compare again. After a power failure, the member can compare the saved entries only once it
    // has reapplied them.
    const ownership = await known.refresh(this.#ownEntry);
    if (ownership === 'own' || known.timeline !== timeline) return false;
    const { last } = known;
    const { index, revision } = source.position;
    const first = await this.#findIdentifyingEntry(index);
    const hasGap = ownership === 'unknown' && last !== undefined && last.index < first - 1;
    if (hasGap) {
      logger.warn(
        'what follows the end of the backup is no longer in the log, so a new backup begins',
        {
          url,
          'last-saved-index': last.index,
          'first-index': first,
        },
      );
    }
    const unixMs = clock.unixMs();
    const name = known.nextTimeline(unixMs);
    const lineage = await ownLineage.choose(name, ownership);
    // Choosing the lineage took several listings. Another member may have begun a timeline
    // meanwhile.
    if ((await known.refresh(this.#ownEntry)) === 'own' || known.timeline !== timeline)
      return false;
    await ownLineage.begin(name, lineage);
    await writer.begin(name);
    known.begin(name);
    this.#displacedSinceMs = undefined;
    const lostFrom = hasGap ? last.index + 1 : undefined;
    await segments.begin({ index: first - 1, revision, unixMs }, lostFrom);
    return true;
  }

  /** The last entry that identifies this member's log; if there is none, the next one. */
  async #findIdentifyingEntry(last: number): Promise<number> {
    for (let index = last; index > last - SEARCHED_ENTRIES; index--) {
      const entry = await this.#ownEntry(index);
      if (entry === undefined) break;
      if (identifiesTimeline(entry)) return index;
    }
    return last + 1;
  }

  /** Whether the timeline has more entries than this cluster has committed, as after a restore. */
  async #checkAheadOfCluster(): Promise<boolean> {
    const { source, known } = this.#dependencies;
    const { last } = known;
    const isAhead = (): boolean => last !== undefined && last.index > source.position.index;
    return isAhead() && (await source.isCurrent()) && isAhead();
  }

  /** Whether it is worth waiting for the timeline and this member's log to share an entry. */
  #mayOverlapSoon(): boolean {
    const { source, known, recorder, clock } = this.#dependencies;
    if (source.isAlone) return false;
    const { last, timeline } = known;
    const name = last?.name ?? timeline;
    if (name !== this.#unknown.name) this.#unknown = { name, sinceMs: clock.nowMs() };
    if (source.position.index === last?.index) {
      // Nothing has changed since. The next entry will show whether the timeline is this member's.
      recorder.applyTimes.saved(last.index);
      return true;
    }
    return clock.nowMs() - this.#unknown.sinceMs < OTHERS_SAVE_MS * (source.rank + 1);
  }
}
