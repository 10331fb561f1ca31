import { dirname } from 'node:path';
import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import { readBaseFile } from './base-file.js';
import { chainsOf, farthest, type History, piecesOf } from './catalog.js';
import { BackupError } from './errors.js';
import { isSameLine } from './line.js';
import type { Piece } from './pieces.js';
import { readSegment } from './segment.js';
import type { BackupStorage } from './storage/storage.js';

const timeText = (unixMs: number): string => new Date(unixMs).toISOString();

/** The results of a check, one line each. */
export interface Findings {
  /** Damaged and deleted files. */
  readonly damage: string[];
  /** Periods that were never saved, because the storage was unavailable for too long. */
  readonly outages: string[];
}

/** Reads all files and calls `onRead` for each. */
export async function findDamage(
  storage: BackupStorage,
  histories: readonly History[],
  dependencies: {
    readonly clock: Pick<Clock, 'setImmediate'>;
    readonly onRead: (piece: Piece) => void;
  },
): Promise<Findings> {
  const findings: Findings = { damage: [], outages: [] };
  findUseless(histories, findings);
  for (const history of histories) {
    const lostFrom = new Map<number, number>();
    for (const piece of piecesOf(history)) {
      try {
        if (piece.kind === 'base') for await (const _ of readBaseFile(storage, piece));
        else {
          const lost = (await readSegment(storage, piece)).lostFrom;
          if (lost !== undefined) lostFrom.set(piece.first, lost);
        }
      } catch (error) {
        const isKnown = error instanceof BackupError;
        findings.damage.push(
          isKnown ? error.message : `${piece.name} cannot be read: ${errorText(error)}`,
        );
      }
      dependencies.onRead(piece);
      await new Promise<void>((resolve) => dependencies.clock.setImmediate(resolve));
    }
    const outages = { lostFrom, areOfNewest: isNewest(history, histories) };
    findGapBefore(history, histories, outages, findings);
    findGaps(history, outages, findings);
  }
  return findings;
}

/** Whether the cluster has not been restored since. */
const isNewest = (history: History, histories: readonly History[]): boolean =>
  histories.findLast(
    ({ cluster, line }) => cluster === history.cluster && isSameLine(line, history.line),
  ) === history;

/**
 * A history without a base cannot be restored. That is damage only for the newest one; others were
 * replaced.
 */
function findUseless(histories: readonly History[], { damage, outages }: Findings): void {
  for (const history of histories) {
    if (history.bases.length > 0) continue;
    const list = isNewest(history, histories) ? damage : outages;
    list.push(`${history.cluster}/${history.name} has no base: nothing of it can be restored`);
  }
}

/** What the segments of a timeline record about outages. */
interface Outages {
  /**
   * For the first entry of each segment written after an outage: the first one that was never
   * saved.
   */
  readonly lostFrom: ReadonlyMap<number, number>;
  /** Whether the history has the newest state of its cluster. */
  readonly areOfNewest: boolean;
}

/**
 * Finds entries that are missing since the last history: an outage may have ended with a restart of
 * the members.
 */
function findGapBefore(
  history: History,
  histories: readonly History[],
  outages: Outages,
  findings: Findings,
): void {
  const [next] = history.segments;
  // Without a recorded loss this is a restored cluster, whose indexes do not continue the previous
  // timeline's.
  if (next === undefined || !outages.lostFrom.has(next.first)) return;
  const before = histories
    .slice(0, histories.indexOf(history))
    .findLast(({ cluster }) => cluster === history.cluster);
  const last = before && farthest(piecesOf(before));
  if (last !== undefined && next.first > last.index + 1) {
    explainGap(history, { last, next }, outages, findings);
  }
}

/** Finds entries that are missing between the saved ones. */
function findGaps(history: History, outages: Outages, findings: Findings): void {
  let last = history.bases[0];
  for (const segment of history.segments) {
    if (last !== undefined && segment.first > last.index + 1) {
      explainGap(history, { last, next: segment }, outages, findings);
    }
    if (segment.index > (last?.index ?? -1)) last = segment;
  }
  findings.damage.push(...missingBases(history));
}

/**
 * An outage is damage only if no base follows it, because then the newest state cannot be restored.
 */
function explainGap(
  { bases }: History,
  { last, next }: { readonly last: Piece; readonly next: Piece },
  { lostFrom, areOfNewest }: Outages,
  { damage, outages }: Findings,
): void {
  const times = `between ${timeText(last.unixMs)} and ${timeText(next.unixMs)}`;
  const first = last.index + 1;
  const neverSaved = Math.max(first, lostFrom.get(next.first) ?? next.first);
  if (neverSaved > first) {
    const entries = `entries ${first} to ${neverSaved - 1}`;
    damage.push(`${entries} are missing behind ${last.name}, written ${times}`);
  }
  if (neverSaved === next.first) return;
  const entries = `entries ${neverSaved} to ${next.first - 1}`;
  const outage = `${times} the backup could not be written: ${entries} were never saved`;
  const hasBase = bases.some(({ index }) => index >= next.first - 1);
  if (hasBase || !areOfNewest) outages.push(outage);
  else damage.push(`${outage}, and without a new base nothing after them can be restored`);
}

/**
 * Finds directories whose base is missing and whose segments do not follow an older base either.
 * Segments before the first base, and between an outage and the next base, never had one.
 */
function missingBases(history: History): string[] {
  const chains = chainsOf(history);
  const indexes = new Set(history.bases.map(({ index }) => index));
  const directories = new Set<string>();
  for (const segment of history.segments) {
    if (segment.directory === 0 || indexes.has(segment.directory)) continue;
    const isInChain = chains.some(
      ({ base, end }) => segment.index > base.index && segment.index <= end.index,
    );
    if (!isInChain) directories.add(dirname(segment.name));
  }
  return [...directories].map(
    (directory) => `${directory} cannot be used: its snapshot is missing`,
  );
}
