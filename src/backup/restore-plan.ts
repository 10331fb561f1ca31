import { shellLine } from '../base/shell-line.js';
import {
  chainsOf,
  farthest,
  filesOf,
  findFile,
  hasFile,
  hasKeys,
  mainLineageOf,
  segmentsAfter,
  type Timeline,
} from './catalog.js';
import { disputeText, isDisputed } from './disputes.js';
import { AdvisedError, BackupError, MomentError } from './errors.js';
import { type BackupFile, MAX_CLOCK_DIFFERENCE_MS, type Position } from './file-names.js';
import { withoutIdleTimelines } from './idle-timelines.js';
import { isSameLineage } from './lineage.js';
import { readSegment, type Segment } from './segment.js';
import type { BackupStorage } from './storage/storage.js';

/** The requested moment; by default the newest one. */
export interface Moment {
  readonly unixMs?: number | undefined;
  readonly revision?: number | undefined;
  /**
   * The revision that the store must have had at that time. If the time occurred twice, this
   * chooses the state.
   */
  readonly expectedRevision?: number | undefined;
}

/**
 * The files needed to restore a moment: the segments are applied to the full backup up to an entry or a
 * revision.
 */
export interface RestorePlan {
  readonly full: BackupFile;
  readonly segments: readonly BackupFile[];
  /** The last entry before the moment; undefined if a revision was requested. */
  readonly last: Pick<Position, 'index' | 'unixMs'> | undefined;
  /** The moment is later than the last saved write. */
  readonly isLate: boolean;
  /**
   * When the backup continues after that with a new timeline. The cluster may have been restored in
   * the meantime, and written to without a backup.
   */
  readonly nextUnixMs?: number | undefined;
}

/** A state that the store had at the requested time, and the timeline that leads to it. */
interface End extends Position {
  readonly timeline: Timeline;
}

/**
 * A restored state may be older than requested by this much, if a restarted member no longer knew
 * the exact times.
 */
const MAX_UNTIMED_MS = 10_000;

const DAY_MS = 86_400_000;

const timeText = (unixMs: number): string => new Date(unixMs).toISOString();
const positionText = ({ revision, unixMs }: Position): string =>
  `revision ${revision} at ${timeText(unixMs)}`;

const nearest = (positions: readonly Position[]): Position | undefined =>
  [...positions].sort((a, b) => a.index - b.index)[0];

/**
 * The timelines of a cluster in which to look for a moment. That is the main lineage, unless the
 * operator has named a moment that only an unrelated one has. Asking for the time of the restored
 * state gives the same lineage again.
 */
export function lineageAt(
  all: readonly Timeline[],
  { unixMs = Number.POSITIVE_INFINITY, revision }: Moment,
): Timeline[] {
  const main = mainLineageOf(all);
  if (main.length === all.length || !Number.isFinite(revision ?? unixMs)) return main;
  const isBefore = (position: Position): boolean => position.unixMs <= unixMs;
  const hasMoment = (timeline: Timeline): boolean =>
    revision === undefined
      ? hasFile(timeline, isBefore) && hasFile(timeline, (file) => file.unixMs >= unixMs)
      : hasRevision(timeline, revision);
  if (main.some(hasMoment)) return main;
  const writtenMs = (timeline: Timeline): number =>
    farthest(filesOf(timeline), isBefore)?.unixMs ?? 0;
  const [lastWritten] = all.filter(hasKeys).sort((a, b) => writtenMs(b) - writtenMs(a));
  const named = revision === undefined ? lastWritten : all.findLast(hasMoment);
  return named === undefined
    ? main
    : all.filter(({ lineage }) => isSameLineage(lineage, named.lineage));
}

const hasRevision = (timeline: Timeline, revision: number): boolean =>
  timeline.fullBackups.some((full) => full.revision <= revision) &&
  hasFile(timeline, (file) => file.revision >= revision);

/**
 * Finds the files needed to restore a moment. If some are missing, it fails instead of using an
 * earlier moment.
 * @throws BackupError if the moment cannot be restored, or two clusters have it
 */
export async function planRestore(
  storage: BackupStorage,
  all: readonly Timeline[],
  { unixMs = Number.POSITIVE_INFINITY, revision, expectedRevision }: Moment,
): Promise<RestorePlan> {
  const timelines = lineageAt(all, { unixMs, revision });
  if (!timelines.some(({ fullBackups }) => fullBackups.length > 0)) {
    throw new BackupError('the backup does not have a full backup yet');
  }
  const checkUndisputed = (timeline: Timeline | undefined): void => {
    if (timeline && isDisputed(timeline, timelines))
      throw new AdvisedError(disputeText(storage.url, timeline, timelines));
  };
  // A rival counts even before it has a full backup, and while no client writes to it.
  if (revision === undefined)
    checkUndisputed(timelines.findLast((each) => hasFile(each, (file) => file.unixMs <= unixMs)));
  const plan =
    revision === undefined
      ? await planToTime(
          storage,
          await withoutIdleTimelines(storage, timelines),
          unixMs,
          expectedRevision,
        )
      : planToRevision(timelines, revision);
  checkUndisputed(timelines.find(({ name }) => name === plan.full.timeline));
  return plan;
}

/**
 * Finds the last entry that any member had applied at that time. A member that was disconnected
 * saves the same entries with later times.
 */
async function planToTime(
  storage: BackupStorage,
  timelines: readonly Timeline[],
  unixMs: number,
  expectedRevision: number | undefined,
): Promise<RestorePlan> {
  const isBefore = (position: Position): boolean => position.unixMs <= unixMs;
  const timeline = timelineAt(storage, timelines, unixMs);
  const known = farthest(filesOf(timeline), isBefore) as BackupFile;
  const next: BackupFile[] = [];
  // The nearest file after the known ones.
  let after: BackupFile | undefined;
  for (const file of filesOf(timeline)) {
    if (file.index <= known.index) continue;
    if (after === undefined || file.first < after.first) after = file;
    if (file.kind === 'segment' && file.first <= known.index + 1) next.push(file);
  }
  const parts = await Promise.all(next.map((segment) => readSegment(storage, segment)));
  const marks = parts.flatMap((part) => part.marks);
  const last = farthest<Position>([known, ...marks], isBefore) ?? known;
  if (last.revision !== expectedRevision) {
    const newest = { ...last, timeline };
    const earlier = await endsBeforeReturns(storage, timelines, known, newest, unixMs);
    const end = chooseEnd(earlier, newest, unixMs, expectedRevision);
    if (end !== newest)
      return { ...filesTo(storage, timelines, end.timeline, end), last: end, isLate: false };
  }
  // A time within a gap is refused. The exact time before the gap is allowed, because this error
  // suggests it.
  if (next.length === 0 && after !== undefined && known.unixMs < unixMs) {
    throw withoutWrites(known, fullBackupAfter(timelines, timeline, known));
  }
  if (Number.isFinite(unixMs) && unixMs - last.unixMs > MAX_UNTIMED_MS)
    checkTimed(last, next, parts);
  const isLate = after === undefined && Number.isFinite(unixMs) && last.unixMs < unixMs;
  const nextUnixMs = isLate ? await continuedAt(storage, timelines, timeline, last) : undefined;
  return { ...filesTo(storage, timelines, timeline, last), last, isLate, nextUnixMs };
}

/**
 * Returns when the backup continues after the end of a timeline; undefined if it does not.
 * @throws BackupError if writes in between are known to be missing, because the backup was away for
 * too long
 */
async function continuedAt(
  storage: BackupStorage,
  timelines: readonly Timeline[],
  timeline: Timeline,
  last: Position,
): Promise<number | undefined> {
  const [segment] = timelines[timelines.indexOf(timeline) + 1]?.segments ?? [];
  const full = fullBackupAfter(timelines, timeline, last);
  if (segment !== undefined && (await isBehindLoss(storage, segment)))
    throw withoutWrites(last, full);
  return (full ?? segment)?.unixMs;
}

/** Whether a segment records that entries before it were lost. False if it cannot be read. */
async function isBehindLoss(storage: BackupStorage, segment: BackupFile): Promise<boolean> {
  try {
    return (await readSegment(storage, segment)).lostFrom !== undefined;
  } catch (error) {
    if (error instanceof BackupError) return false;
    throw error;
  }
}

/**
 * The next full backup in a timeline or after it. Segments in front of it cannot be restored if there is a
 * gap before them.
 */
function fullBackupAfter(
  timelines: readonly Timeline[],
  timeline: Timeline,
  { index }: Position,
): BackupFile | undefined {
  const later = timelines.slice(timelines.indexOf(timeline) + 1);
  return (
    timeline.fullBackups.find((full) => full.index > index) ??
    later.flatMap(({ fullBackups }) => fullBackups)[0]
  );
}

function withoutWrites(last: Position, next: Position | undefined): BackupError {
  const from = timeText(last.unixMs);
  return new MomentError(({ at }) =>
    next === undefined
      ? `the writes after ${from} are missing in the backup, and nothing later can be restored without a new full backup: use ` +
        `that time with ${at}`
      : `the writes between ${from} and ${timeText(next.unixMs)} are missing in the backup: use one of these two times ` +
        `with ${at}`,
  );
}

/**
 * The files that lead to a position.
 * @throws BackupError if some are missing
 */
function filesTo(
  storage: BackupStorage,
  timelines: readonly Timeline[],
  timeline: Timeline,
  end: Position,
): Pick<RestorePlan, 'full' | 'segments'> {
  const full = timeline.fullBackups.findLast(({ index }) => index <= end.index);
  const isThere = full?.index === end.index;
  const segments = isThere ? [] : segmentsTo(timeline, full, ({ index }) => index >= end.index);
  if (full === undefined || segments === undefined) {
    throw notLedTo(storage, timelines, {
      timeline: timeline.name,
      index: end.index,
      unixMs: end.unixMs,
    });
  }
  return { full, segments };
}

/**
 * Chooses between several states at one time, which exist if a clock was behind or set back. If one
 * is at most 10 s older than that time, those more than a day older are ignored. `earlier` are in
 * the order in which the store had them.
 * @throws BackupError if several are left
 */
function chooseEnd(
  earlier: readonly (End | undefined)[],
  newest: End,
  unixMs: number,
  expectedRevision = -1,
): End {
  const ends = [...earlier, newest].filter((end) => end !== undefined);
  const expected = ends.findLast(({ revision }) => revision === expectedRevision);
  if (expected !== undefined) return expected;
  // The name of a segment that ends between two marks has too low a revision. The restore checks
  // the real one.
  if (expectedRevision > newest.revision) return newest;
  if (earlier.includes(undefined)) throw occurredTwice(unixMs, undefined, newest);
  const isWithin = (durationMs: number) => (end: Position) => unixMs - end.unixMs <= durationMs;
  const left = ends.some(isWithin(MAX_UNTIMED_MS)) ? ends.filter(isWithin(DAY_MS)) : ends;
  const end = left.at(-1) as End;
  const other = left.find(({ revision }) => revision !== end.revision);
  if (other === undefined) return end;
  throw occurredTwice(unixMs, other, end);
}

/**
 * Finds earlier states with the same wall-clock time as the newest one. They exist if a clock was
 * set back within the timeline, or if a restored cluster's clock was behind that of an older
 * timeline. Undefined stands for a state from before the timeline began.
 */
async function endsBeforeReturns(
  storage: BackupStorage,
  timelines: readonly Timeline[],
  known: BackupFile,
  newest: End,
  unixMs: number,
): Promise<(End | undefined)[]> {
  const ends: (End | undefined)[] = [];
  const begin = findFile(newest.timeline, (file) => file.unixMs <= unixMs) ?? known;
  // A restored cluster uses the same indexes again, but all that it writes comes after the older
  // timelines.
  const afterOlder = { ...begin, first: Infinity, index: Infinity };
  for (const timeline of timelines.slice(0, timelines.indexOf(newest.timeline) + 1)) {
    const isOlder = timeline !== newest.timeline;
    const files = filesUpTo(timeline, isOlder ? afterOlder : known);
    for (const segment of segmentsBeforeReturns(files, unixMs)) {
      const end = await endBefore(storage, timeline, segment, unixMs);
      if (end !== undefined || !isOlder) ends.push(end && { ...end, timeline });
    }
  }
  return ends;
}

/**
 * Finds the places where the recorded times go back to `unixMs` or before, after they had passed
 * it. That happens if a clock was set back, or the next writing member's clock was behind. For each
 * such place, yields the first segment that had passed the time. A file with exactly that time
 * counts as both before and after it.
 */
function* segmentsBeforeReturns(
  files: Iterable<BackupFile>,
  unixMs: number,
): Generator<BackupFile> {
  // Of the later segments that end before the current file, which can be millions, only the first
  // and the newest time count.
  let ended: { readonly first: BackupFile; readonly newestMs: number } | undefined;
  let others: BackupFile[] = [];
  for (const file of files) {
    for (const segment of others) {
      if (segment.index >= file.first) continue;
      const newestMs = Math.max(ended?.newestMs ?? 0, segment.unixMs);
      ended = { first: ended?.first ?? segment, newestMs };
    }
    others = others.filter(({ index }) => index >= file.first);
    if (file.unixMs <= unixMs) {
      if (ended && ended.newestMs - file.unixMs > MAX_CLOCK_DIFFERENCE_MS) yield ended.first;
      ended = undefined;
      // If two members saved the same entries, the earlier time counts.
      others = others.filter(({ index }) => index > file.index);
    }
    if (file.unixMs >= unixMs) others.push(file);
  }
}

/** The last position at a time, of those up to a segment. */
async function endBefore(
  storage: BackupStorage,
  timeline: Timeline,
  segment: BackupFile,
  unixMs: number,
): Promise<Position | undefined> {
  const { marks } = await readSegment(storage, segment);
  return (
    farthest<Position>([...marks, segment], (end) => end.unixMs <= unixMs) ??
    farthest(filesOf(timeline), (file) => file.unixMs <= unixMs && file.index < segment.first)
  );
}

/** The segments that begin up to a file, and then that file. */
function* filesUpTo(timeline: Timeline, last: BackupFile): Generator<BackupFile> {
  for (const segment of timeline.segments) {
    if (segment.first > last.index) break;
    yield segment;
  }
  yield last;
}

/** The segments that lead from a full backup to a position; undefined if some are missing. */
function segmentsTo(
  timeline: Timeline,
  full: BackupFile | undefined,
  isReached: (position: Position) => boolean,
): BackupFile[] | undefined {
  if (full === undefined) return undefined;
  const segments: BackupFile[] = [];
  for (const segment of segmentsAfter(timeline, full)) {
    segments.push(segment);
    if (isReached(segment)) return segments;
  }
  return segments.length === 0 && isReached(full) ? segments : undefined;
}

/**
 * Checks that the entries after a position were really written after the requested time, and not
 * just recorded late.
 * @throws BackupError if the backup does not show that
 */
function checkTimed(
  last: Position,
  segments: readonly BackupFile[],
  parts: readonly Segment[],
): void {
  const isLater = ({ index }: Pick<Position, 'index'>): boolean => index > last.index;
  const following = parts.filter(({ entries }) => entries.some(isLater));
  if (
    following.length === 0 ||
    following.some(({ timedFrom = Infinity }) => timedFrom <= last.index)
  )
    return;
  const marks = parts.flatMap((part) => part.marks).filter(isLater);
  const next = nearest(marks);
  // The members were restarted, but clients had not written anything.
  if (next?.revision === last.revision) return;
  const after = nearest([...marks, ...segments.filter(isLater)]) as Position;
  throw new MomentError(
    ({ at, revision }) =>
      `the backup does not show which writes between ${timeText(last.unixMs)} and ${timeText(after.unixMs)} had been made ` +
      `by then, because nobody recorded their times: use one of these two times with ${at}, or a revision with ${revision}`,
  );
}

/**
 * The newest timeline at a time; if it had no full backup yet, an older one that was still being written.
 */
function timelineAt(
  storage: BackupStorage,
  timelines: readonly Timeline[],
  unixMs: number,
): Timeline {
  const isBefore = (position: Position): boolean => position.unixMs <= unixMs;
  const begun = timelines.filter((timeline) => hasFile(timeline, isBefore));
  const newest = begun.at(-1);
  if (newest === undefined) throw beginsLater(timelines);
  // Only the index of a full backup is exact: its time is when it was certainly complete, and writes may
  // have been made meanwhile.
  const hasFullBackup = (timeline: Timeline): boolean => {
    const known = farthest(filesOf(timeline), isBefore) as BackupFile;
    return timeline.fullBackups.some(({ index }) => index <= known.index);
  };
  const found = begun.findLast(
    (timeline) =>
      hasFullBackup(timeline) &&
      (timeline === newest || hasFile(timeline, (file) => file.unixMs >= unixMs)),
  );
  if (found === undefined) {
    throw notLedTo(storage, timelines, farthest(filesOf(newest), isBefore) as BackupFile);
  }
  return found;
}

function planToRevision(timelines: readonly Timeline[], revision: number): RestorePlan {
  // A restored cluster can use revisions again; the newest timeline takes precedence.
  const timeline = timelines.findLast((some) => hasRevision(some, revision));
  const full = timeline?.fullBackups.findLast((some) => some.revision <= revision);
  // The full backup may not have its last revision yet, so the next segment is always needed.
  const segments = timeline && segmentsTo(timeline, full, (file) => file.revision >= revision);
  if (full === undefined || segments === undefined) throw withoutRevision(timelines, revision);
  return { full, segments, last: undefined, isLate: false };
}

function occurredTwice(unixMs: number, first: Position | undefined, second: Position): BackupError {
  const when = first === undefined ? 'before the backup began' : `with ${positionText(first)}`;
  return new MomentError(
    ({ revision }) =>
      `${timeText(unixMs)} occurred twice, because a clock was behind or was set back: first ${when}, ` +
      `then with ${positionText(second)}. Choose one by adding its ${revision}`,
  );
}

/** The error for a missing revision, with the nearest ones that can be restored. */
function withoutRevision(timelines: readonly Timeline[], revision: number): BackupError {
  const chains = timelines.flatMap(chainsOf);
  const before = chains
    .map(({ end }) => end)
    .filter((end) => end.revision < revision)
    .sort((a, b) => a.revision - b.revision)
    .at(-1);
  const [after] = chains
    .map(({ full }) => full)
    .filter((full) => full.revision > revision)
    .sort((a, b) => a.revision - b.revision);
  const nearest = [before, after].flatMap((position) => (position ? [positionText(position)] : []));
  const has = nearest.join(', then ');
  return new BackupError(
    `the backup does not have revision ${revision}: the nearest ones are ${has}`,
  );
}

function beginsLater(timelines: readonly Timeline[]): BackupError {
  const [first] = timelines.flatMap(({ fullBackups }) => fullBackups);
  const begin = first === undefined ? 'nothing' : positionText(first);
  return new BackupError(`the backup does not have that moment: it begins with ${begin}`);
}

/** The error for an entry that is in the backup but cannot be restored. */
function notLedTo(
  { url }: BackupStorage,
  timelines: readonly Timeline[],
  wanted: Pick<BackupFile, 'timeline' | 'index' | 'unixMs'>,
): BackupError {
  const isEarlier = ({ timeline, index }: BackupFile): boolean =>
    timeline < wanted.timeline || (timeline === wanted.timeline && index <= wanted.index);
  const end = timelines.flatMap(chainsOf).findLast(({ full }) => isEarlier(full))?.end;
  const rest = (at: string): string =>
    end === undefined
      ? 'There is no earlier state either'
      : `To restore ${positionText(end)} instead, add ${at}=${timeText(end.unixMs)}`;
  return new MomentError(
    ({ at }) =>
      `the backup has writes up to ${timeText(wanted.unixMs)}, but files that lead to them are missing; ` +
      `"${shellLine('etcdutl', 'backup', 'verify', url)}" lists them. ${rest(at)}`,
  );
}
