import type { Clock } from '../base/clock.js';
import { nextTurn } from '../base/clock.js';
import { listBases, listParsed } from './catalog.js';
import { parseHashName } from './hash-record.js';
import {
  decisiveLine,
  EMPTY_REVISION,
  type HistoryLine,
  isSameLine,
  parseLineName,
  readLine,
} from './line.js';
import { type Piece, parsePiece } from './pieces.js';
import type { BackupStorage } from './storage/storage.js';

/** Files that are removed together. */
const FILES_AT_ONCE = 500;

export interface RetentionOptions {
  /** The longest time between two bases of a cluster that is in use. */
  readonly baseIntervalMs: number;
  readonly retentionMs: number;
}

/**
 * Yields the expired files of a cluster, in groups to be removed together. Those are the files
 * before the last full backup that is older than the retention time. Only the lineage of the newest
 * full backup counts, so one lineage never expires another. There can be millions of files, so only
 * the full backups are kept in memory.
 *
 * The caller can stop after any group: restores need none of these files, and the next call finds
 * the rest.
 */
export async function* expiredFiles(
  storage: BackupStorage,
  cluster: string,
  clock: Pick<Clock, 'setImmediate'>,
  options: RetentionOptions,
): AsyncGenerator<readonly string[]> {
  const bases: Piece[] = [];
  const lines = new Map<string, HistoryLine>();
  for await (const base of listBases(storage, clock, cluster)) {
    bases.push(base);
    if (lines.has(base.history)) continue;
    await nextTurn(clock);
    lines.set(base.history, await readLine(storage, base));
    await nextTurn(clock);
  }
  const own = [...lines.values()].at(-1);
  const isOwn = ({ history }: Pick<Piece, 'history'>): boolean =>
    isSameLine(own, lines.get(history));
  const kept = lastBaseBefore(bases.filter(isOwn), options);
  if (kept === undefined) return;
  let names: string[] = [];
  const lineFiles: string[] = [];
  const parse = (name: string) => parsePiece(name) ?? parseHashName(name) ?? parseLineName(name);
  for await (const piece of listParsed(storage, clock, parse, cluster)) {
    if (piece.history > kept.history) break;
    // An empty store never expires older data. Earlier versions did not mark the timeline of a
    // cluster that restarted empty as unrelated.
    if (piece.history < kept.history && kept.revision <= EMPTY_REVISION) continue;
    if ('line' in piece) {
      lines.set(piece.history, decisiveLine(lines.get(piece.history), piece.line));
      if (piece.history < kept.history && isOwn(piece)) lineFiles.push(piece.name);
      continue;
    }
    if (!isOwn(piece)) continue;
    if (piece.history === kept.history) {
      if (piece.directory > kept.directory) break;
      const isHashOfKept = !('kind' in piece) && piece.directory === kept.directory;
      if (piece.index > kept.index || piece.name === kept.name || isHashOfKept) continue;
    }
    names.push(piece.name);
    if (names.length < FILES_AT_ONCE) continue;
    yield names;
    names = [];
  }
  if (names.length > 0) yield names;
  // Remove the lineage files last. Without them, the remaining files of their timelines would count
  // as the main lineage.
  while (lineFiles.length > 0) yield lineFiles.splice(0, FILES_AT_ONCE);
}

/** A base, and the one before it whose time is not later. */
interface Step {
  readonly base: Piece;
  readonly before: Step | undefined;
}

/**
 * Returns the last base before the retention time; undefined if there is none.
 *
 * Any clock may be wrong, so no time is trusted by itself: the times between bases are added up,
 * and none counts for more than the interval at which bases are saved. So if a clock is wrong for a
 * while, everything before seems at most one interval older than it is. That much more is kept. A
 * clock that is wrong after each start would count each time, so bases whose times do not fit the
 * others are left out.
 */
function lastBaseBefore(
  bases: readonly Piece[],
  { baseIntervalMs, retentionMs }: RetentionOptions,
): Piece | undefined {
  let ageMs = 0;
  let next = longestAscending(bases);
  for (let step = next; step !== undefined; step = step.before) {
    const betweenMs = (next?.base.unixMs ?? 0) - step.base.unixMs;
    ageMs += Math.min(betweenMs, baseIntervalMs);
    if (ageMs >= retentionMs + baseIntervalMs) return step.base;
    next = step;
  }
  return undefined;
}

/** Returns the end of the longest subsequence whose times ascend. */
function longestAscending(bases: readonly Piece[]): Step | undefined {
  // For each length, the subsequence that ends with the earliest time.
  const ends: Step[] = [];
  for (const base of bases) {
    // Most bases follow the last one.
    const slot = ends.findLastIndex((end) => end.base.unixMs <= base.unixMs);
    ends[slot + 1] = { base, before: ends[slot] };
  }
  return ends.at(-1);
}
