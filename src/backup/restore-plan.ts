import { shellLine } from '../base/shell-line.js';
import {
  chainsOf,
  farthest,
  findPiece,
  type History,
  hasKeys,
  hasPiece,
  mainLineOf,
  piecesOf,
  segmentsAfter,
} from './catalog.js';
import { BackupError, MomentError } from './errors.js';
import { withoutIdleHistories } from './idle-histories.js';
import { isSameLine } from './line.js';
import { MAX_CLOCK_DIFFERENCE_MS, type Piece, type Position } from './pieces.js';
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
 * The files needed to restore a moment: the segments are applied to the base up to an entry or a
 * revision.
 */
export interface RestorePlan {
  readonly base: Piece;
  readonly segments: readonly Piece[];
  /** The last entry before the moment; undefined if a revision was requested. */
  readonly last: Pick<Position, 'index' | 'unixMs'> | undefined;
  /** The moment is later than the last saved write. */
  readonly isLate: boolean;
  /**
   * When the backup continues after that with a new history. The cluster may have been restored in
   * the meantime, and written to without a backup.
   */
  readonly nextUnixMs?: number | undefined;
}

/** A state that the store had at the requested time, and the history that leads to it. */
interface End extends Position {
  readonly history: History;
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
export function lineAt(
  all: readonly History[],
  { unixMs = Number.POSITIVE_INFINITY, revision }: Moment,
): History[] {
  const main = mainLineOf(all);
  if (main.length === all.length || !Number.isFinite(revision ?? unixMs)) return main;
  const isBefore = (position: Position): boolean => position.unixMs <= unixMs;
  const hasMoment = (history: History): boolean =>
    revision === undefined
      ? hasPiece(history, isBefore) && hasPiece(history, (piece) => piece.unixMs >= unixMs)
      : hasRevision(history, revision);
  if (main.some(hasMoment)) return main;
  const writtenMs = (history: History): number =>
    farthest(piecesOf(history), isBefore)?.unixMs ?? 0;
  const [lastWritten] = all.filter(hasKeys).sort((a, b) => writtenMs(b) - writtenMs(a));
  const named = revision === undefined ? lastWritten : all.findLast(hasMoment);
  return named === undefined ? main : all.filter(({ line }) => isSameLine(line, named.line));
}

const hasRevision = (history: History, revision: number): boolean =>
  history.bases.some((base) => base.revision <= revision) &&
  hasPiece(history, (piece) => piece.revision >= revision);

/**
 * Finds the files needed to restore a moment. If some are missing, it fails instead of using an
 * earlier moment.
 * @throws BackupError if the moment cannot be restored
 */
export async function planRestore(
  storage: BackupStorage,
  all: readonly History[],
  { unixMs = Number.POSITIVE_INFINITY, revision, expectedRevision }: Moment,
): Promise<RestorePlan> {
  const histories = lineAt(all, { unixMs, revision });
  if (!histories.some(({ bases }) => bases.length > 0)) {
    throw new BackupError('the backup does not have a base yet');
  }
  if (revision !== undefined) return planToRevision(histories, revision);
  return planToTime(
    storage,
    await withoutIdleHistories(storage, histories),
    unixMs,
    expectedRevision,
  );
}

/**
 * Finds the last entry that any member had applied at that time. A member that was disconnected
 * saves the same entries with later times.
 */
async function planToTime(
  storage: BackupStorage,
  histories: readonly History[],
  unixMs: number,
  expectedRevision: number | undefined,
): Promise<RestorePlan> {
  const isBefore = (position: Position): boolean => position.unixMs <= unixMs;
  const history = historyAt(storage, histories, unixMs);
  const known = farthest(piecesOf(history), isBefore) as Piece;
  const next: Piece[] = [];
  // The nearest piece after the known ones.
  let after: Piece | undefined;
  for (const piece of piecesOf(history)) {
    if (piece.index <= known.index) continue;
    if (after === undefined || piece.first < after.first) after = piece;
    if (piece.kind === 'segment' && piece.first <= known.index + 1) next.push(piece);
  }
  const parts = await Promise.all(next.map((segment) => readSegment(storage, segment)));
  const marks = parts.flatMap((part) => part.marks);
  const last = farthest<Position>([known, ...marks], isBefore) ?? known;
  if (last.revision !== expectedRevision) {
    const newest = { ...last, history };
    const earlier = await endsBeforeReturns(storage, histories, known, newest, unixMs);
    const end = chooseEnd(earlier, newest, unixMs, expectedRevision);
    if (end !== newest)
      return { ...filesTo(storage, histories, end.history, end), last: end, isLate: false };
  }
  // A time within a gap is refused. The exact time before the gap is allowed, because this error
  // suggests it.
  if (next.length === 0 && after !== undefined && known.unixMs < unixMs) {
    throw withoutWrites(known, baseAfter(histories, history, known));
  }
  if (Number.isFinite(unixMs) && unixMs - last.unixMs > MAX_UNTIMED_MS)
    checkTimed(last, next, parts);
  const isLate = after === undefined && Number.isFinite(unixMs) && last.unixMs < unixMs;
  const nextUnixMs = isLate ? await continuedAt(storage, histories, history, last) : undefined;
  return { ...filesTo(storage, histories, history, last), last, isLate, nextUnixMs };
}

/**
 * Returns when the backup continues after the end of a history; undefined if it does not.
 * @throws BackupError if writes in between are known to be missing, because the backup was away for
 * too long
 */
async function continuedAt(
  storage: BackupStorage,
  histories: readonly History[],
  history: History,
  last: Position,
): Promise<number | undefined> {
  const [segment] = histories[histories.indexOf(history) + 1]?.segments ?? [];
  const base = baseAfter(histories, history, last);
  if (segment !== undefined && (await isBehindLoss(storage, segment)))
    throw withoutWrites(last, base);
  return (base ?? segment)?.unixMs;
}

/** Whether a segment records that entries before it were lost. False if it cannot be read. */
async function isBehindLoss(storage: BackupStorage, segment: Piece): Promise<boolean> {
  try {
    return (await readSegment(storage, segment)).lostFrom !== undefined;
  } catch (error) {
    if (error instanceof BackupError) return false;
    throw error;
  }
}

/**
 * The next base in a history or after it. Segments in front of it cannot be restored if there is a
 * gap before them.
 */
function baseAfter(
  histories: readonly History[],
  history: History,
  { index }: Position,
): Piece | undefined {
  const later = histories.slice(histories.indexOf(history) + 1);
  return history.bases.find((base) => base.index > index) ?? later.flatMap(({ bases }) => bases)[0];
}

function withoutWrites(last: Position, next: Position | undefined): BackupError {
  const from = timeText(last.unixMs);
  return new MomentError(({ at }) =>
    next === undefined
      ? `the writes after ${from} are missing in the backup, and nothing later can be restored without a new base: use ` +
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
  histories: readonly History[],
  history: History,
  end: Position,
): Pick<RestorePlan, 'base' | 'segments'> {
  const base = history.bases.findLast(({ index }) => index <= end.index);
  const isThere = base?.index === end.index;
  const segments = isThere ? [] : segmentsTo(history, base, ({ index }) => index >= end.index);
  if (base === undefined || segments === undefined) {
    throw notLedTo(storage, histories, {
      history: history.name,
      index: end.index,
      unixMs: end.unixMs,
    });
  }
  return { base, segments };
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
  histories: readonly History[],
  known: Piece,
  newest: End,
  unixMs: number,
): Promise<(End | undefined)[]> {
  const ends: (End | undefined)[] = [];
  const begin = findPiece(newest.history, (piece) => piece.unixMs <= unixMs) ?? known;
  // A restored cluster uses the same indexes again, but all that it writes comes after the older
  // histories.
  const afterOlder = { ...begin, first: Infinity, index: Infinity };
  for (const history of histories.slice(0, histories.indexOf(newest.history) + 1)) {
    const isOlder = history !== newest.history;
    const pieces = piecesUpTo(history, isOlder ? afterOlder : known);
    for (const segment of segmentsBeforeReturns(pieces, unixMs)) {
      const end = await endBefore(storage, history, segment, unixMs);
      if (end !== undefined || !isOlder) ends.push(end && { ...end, history });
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
function* segmentsBeforeReturns(pieces: Iterable<Piece>, unixMs: number): Generator<Piece> {
  // Of the later segments that end before the current piece, which can be millions, only the first
  // and the newest time count.
  let ended: { readonly first: Piece; readonly newestMs: number } | undefined;
  let others: Piece[] = [];
  for (const piece of pieces) {
    for (const segment of others) {
      if (segment.index >= piece.first) continue;
      const newestMs = Math.max(ended?.newestMs ?? 0, segment.unixMs);
      ended = { first: ended?.first ?? segment, newestMs };
    }
    others = others.filter(({ index }) => index >= piece.first);
    if (piece.unixMs <= unixMs) {
      if (ended && ended.newestMs - piece.unixMs > MAX_CLOCK_DIFFERENCE_MS) yield ended.first;
      ended = undefined;
      // If two members saved the same entries, the earlier time counts.
      others = others.filter(({ index }) => index > piece.index);
    }
    if (piece.unixMs >= unixMs) others.push(piece);
  }
}

/** The last position at a time, of those up to a segment. */
async function endBefore(
  storage: BackupStorage,
  history: History,
  segment: Piece,
  unixMs: number,
): Promise<Position | undefined> {
  const { marks } = await readSegment(storage, segment);
  return (
    farthest<Position>([...marks, segment], (end) => end.unixMs <= unixMs) ??
    farthest(piecesOf(history), (piece) => piece.unixMs <= unixMs && piece.index < segment.first)
  );
}

/** The segments that begin up to a piece, and then that piece. */
function* piecesUpTo(history: History, last: Piece): Generator<Piece> {
  for (const segment of history.segments) {
    if (segment.first > last.index) break;
    yield segment;
  }
  yield last;
}

/** The segments that lead from a base to a position; undefined if some are missing. */
function segmentsTo(
  history: History,
  base: Piece | undefined,
  isReached: (position: Position) => boolean,
): Piece[] | undefined {
  if (base === undefined) return undefined;
  const segments: Piece[] = [];
  for (const segment of segmentsAfter(history, base)) {
    segments.push(segment);
    if (isReached(segment)) return segments;
  }
  return segments.length === 0 && isReached(base) ? segments : undefined;
}

/**
 * Checks that the entries after a position were really written after the requested time, and not
 * just recorded late.
 * @throws BackupError if the backup does not show that
 */
function checkTimed(last: Position, segments: readonly Piece[], parts: readonly Segment[]): void {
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
      `the backup does not tell which writes between ${timeText(last.unixMs)} and ${timeText(after.unixMs)} had been made ` +
      `by then, because nobody recorded their times: use one of these two times with ${at}, or a revision with ${revision}`,
  );
}

/**
 * The newest history at a time; if it had no base yet, an older one that was still being written.
 */
function historyAt(storage: BackupStorage, histories: readonly History[], unixMs: number): History {
  const isBefore = (position: Position): boolean => position.unixMs <= unixMs;
  const begun = histories.filter((history) => hasPiece(history, isBefore));
  const newest = begun.at(-1);
  if (newest === undefined) throw beginsLater(histories);
  // Only the index of a base is exact: its time is when it was certainly complete, and writes may
  // have been made meanwhile.
  const hasBase = (history: History): boolean => {
    const known = farthest(piecesOf(history), isBefore) as Piece;
    return history.bases.some(({ index }) => index <= known.index);
  };
  const found = begun.findLast(
    (history) =>
      hasBase(history) &&
      (history === newest || hasPiece(history, (piece) => piece.unixMs >= unixMs)),
  );
  if (found === undefined) {
    throw notLedTo(storage, histories, farthest(piecesOf(newest), isBefore) as Piece);
  }
  return found;
}

function planToRevision(histories: readonly History[], revision: number): RestorePlan {
  // A restored cluster can use revisions again; the newest history takes precedence.
  const history = histories.findLast((some) => hasRevision(some, revision));
  const base = history?.bases.findLast((some) => some.revision <= revision);
  // The base may not have its last revision yet, so the next segment is always needed.
  const segments = history && segmentsTo(history, base, (piece) => piece.revision >= revision);
  if (base === undefined || segments === undefined) throw withoutRevision(histories, revision);
  return { base, segments, last: undefined, isLate: false };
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
function withoutRevision(histories: readonly History[], revision: number): BackupError {
  const chains = histories.flatMap(chainsOf);
  const before = chains
    .map(({ end }) => end)
    .filter((end) => end.revision < revision)
    .sort((a, b) => a.revision - b.revision)
    .at(-1);
  const [after] = chains
    .map(({ base }) => base)
    .filter((base) => base.revision > revision)
    .sort((a, b) => a.revision - b.revision);
  const nearest = [before, after].flatMap((position) => (position ? [positionText(position)] : []));
  const has = nearest.join(', then ');
  return new BackupError(
    `the backup does not have revision ${revision}: the nearest ones are ${has}`,
  );
}

function beginsLater(histories: readonly History[]): BackupError {
  const [first] = histories.flatMap(({ bases }) => bases);
  const begin = first === undefined ? 'nothing' : positionText(first);
  return new BackupError(`the backup does not have that moment: it begins with ${begin}`);
}

/** The error for an entry that is in the backup but cannot be restored. */
function notLedTo(
  { url }: BackupStorage,
  histories: readonly History[],
  wanted: Pick<Piece, 'history' | 'index' | 'unixMs'>,
): BackupError {
  const isEarlier = ({ history, index }: Piece): boolean =>
    history < wanted.history || (history === wanted.history && index <= wanted.index);
  const end = histories.flatMap(chainsOf).findLast(({ base }) => isEarlier(base))?.end;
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
