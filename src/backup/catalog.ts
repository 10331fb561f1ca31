import { dirname } from 'node:path';
import type { Clock } from '../base/clock.js';
import { BackupError } from './errors.js';
import {
  decisiveLine,
  EMPTY_REVISION,
  type HistoryLine,
  isSameLine,
  isUnrelated,
  parseLineName,
} from './line.js';
import { type Piece, type Position, parsePiece } from './pieces.js';
import { SegmentList } from './segment-list.js';
import type { BackupStorage } from './storage/storage.js';

/** Names that are examined in one turn of the event loop; this takes less than a millisecond. */
const NAMES_PER_TURN = 500;
/** Segments that are listed before the rest of their directory is skipped. */
const LISTED_SEGMENTS = 1000;

/** The saved files of one history of a cluster. A restored cluster starts a new history. */
export interface History {
  readonly cluster: string;
  readonly name: string;
  /** Undefined if an earlier version of kvorum began this timeline. */
  readonly line?: HistoryLine | undefined;
  /** Ascending by index. */
  readonly bases: readonly Piece[];
  /** Ascending by first entry; they may overlap where one member took over from another. */
  readonly segments: Iterable<Piece>;
}

/** A base, and the segments that follow it without a gap. */
export interface Chain {
  readonly base: Piece;
  /** The last position that can be restored from them. */
  readonly end: Position;
  /** Total size of the segments. */
  readonly segmentBytes: number;
}

/** The pieces in a directory of a storage; see {@link BackupStorage.list}. */
export function listPieces(
  storage: BackupStorage,
  clock: Pick<Clock, 'setImmediate'>,
  directory = '',
  after = '',
): AsyncGenerator<Piece> {
  return listParsed(storage, clock, parsePiece, directory, after);
}

/** The files whose names `parse` knows. */
export async function* listParsed<File>(
  storage: BackupStorage,
  clock: Pick<Clock, 'setImmediate'>,
  parse: (name: string) => File | undefined,
  directory: string,
  after = '',
): AsyncGenerator<File> {
  let count = 0;
  for await (const name of storage.list(directory, after)) {
    const file = parse(name);
    if (file !== undefined) yield file;
    if (++count % NAMES_PER_TURN === 0) {
      await new Promise<void>((resolve) => clock.setImmediate(resolve));
    }
  }
}

/**
 * The bases in a directory of a storage, ascending. Most segments are skipped: a directory can have tens
 * of thousands, of which S3 lists a thousand in a call.
 */
export async function* listBases(
  storage: BackupStorage,
  clock: Pick<Clock, 'setImmediate'>,
  directory = '',
): AsyncGenerator<Piece> {
  for (let after: string | undefined = ''; after !== undefined; ) {
    const pieces = listPieces(storage, clock, directory, after);
    after = undefined;
    let segments = 0;
    for await (const piece of pieces) {
      if (piece.kind === 'base') yield piece;
      else if (++segments === LISTED_SEGMENTS) {
        // The name of the base, `snapshot-…`, comes after all segments of the directory.
        after = `${dirname(piece.name)}/s`;
        break;
      }
    }
  }
}

/** All histories of a storage, the oldest first. */
export async function readCatalog(
  storage: BackupStorage,
  clock: Pick<Clock, 'setImmediate'>,
  directory = '',
): Promise<History[]> {
  const histories = new Map<string, History & { bases: Piece[]; segments: SegmentList }>();
  const lines = new Map<string, HistoryLine>();
  const parse = (name: string) => parsePiece(name) ?? parseLineName(name);
  for await (const piece of listParsed(storage, clock, parse, directory)) {
    const { cluster, history: name } = piece;
    const key = `${name}/${cluster}`;
    if ('line' in piece) {
      lines.set(key, decisiveLine(lines.get(key), piece.line));
      continue;
    }
    const history = histories.get(key) ?? {
      cluster,
      name,
      bases: [],
      segments: new SegmentList(piece),
    };
    histories.set(key, history);
    if (piece.kind === 'base') history.bases.push(piece);
    else history.segments.add(piece);
  }
  const sorted = [...histories].sort(([a], [b]) => (a < b ? -1 : 1));
  for (const [, { bases }] of sorted) bases.sort((a, b) => a.index - b.index);
  const clustersWithKeys = new Set<string>();
  return sorted.map(([key, history]) => {
    const { cluster, name, bases } = history;
    let line = lines.get(key);
    if (bases.length === 0) return { ...history, line };
    if (hasKeys(history)) clustersWithKeys.add(cluster);
    // Earlier versions wrote no lineage file. An empty timeline after one with keys is the only
    // sign that it is unrelated.
    else if (clustersWithKeys.has(cluster)) line ??= { root: name, kind: 'unrelated' };
    return { ...history, line };
  });
}

export const hasKeys = (history: History): boolean =>
  hasPiece(history, ({ revision }) => revision > EMPTY_REVISION);

/** Of a cluster's histories, those that restores and standbys use. Without a main line, that is the oldest. */
export function mainLineOf(histories: readonly History[]): History[] {
  const first = histories.find(({ line }) => !isUnrelated(line)) ?? histories[0];
  return histories.filter(({ line }) => isSameLine(line, first?.line));
}

/** The newest of a cluster's timelines, if restores skip it because it is unrelated. */
export function passedOver(histories: readonly History[]): History | undefined {
  return mainLineOf(histories).at(-1) === histories.at(-1) ? undefined : histories.at(-1);
}

export function newestRevisionOf(histories: readonly History[]): number {
  let newest = 0;
  for (const history of histories) {
    for (const { revision } of piecesOf(history)) newest = Math.max(newest, revision);
  }
  return newest;
}

/**
 * The bases and segments of a history. There can be millions, so do not turn them into an array.
 */
export function* piecesOf({ bases, segments }: History): Generator<Piece> {
  yield* bases;
  yield* segments;
}

/** The position with the highest index of those that meet a condition. */
export function farthest<Found extends Position>(
  positions: Iterable<Found>,
  condition: (position: Position) => boolean = () => true,
): Found | undefined {
  let best: Found | undefined;
  for (const position of positions) {
    if (position.index > (best?.index ?? -1) && condition(position)) best = position;
  }
  return best;
}

/** The first base that meets a condition; if there is none, the first segment. */
export function findPiece(
  history: History,
  condition: (piece: Piece) => boolean,
): Piece | undefined {
  for (const piece of piecesOf(history)) if (condition(piece)) return piece;
  return undefined;
}

/** Whether any piece of a history meets a condition. */
export function hasPiece(history: History, condition: (piece: Piece) => boolean): boolean {
  return findPiece(history, condition) !== undefined;
}

/**
 * The histories of one cluster, or of the only one.
 * @throws BackupError if there are several to choose from
 */
export function historiesOf(histories: readonly History[], cluster: string): readonly History[] {
  if (cluster !== '') return histories.filter((history) => history.cluster === cluster);
  const clusters = new Set(histories.map((history) => history.cluster));
  if (clusters.size < 2) return histories;
  throw new BackupError(
    `several clusters are saved there: choose one of ${[...clusters].join()} with --cluster`,
  );
}

/** The segments that follow a base without a gap. */
export function* segmentsAfter(
  { segments }: Pick<History, 'segments'>,
  base: Pick<Position, 'index'>,
): Generator<Piece> {
  let last = base.index;
  for (const segment of segments) {
    if (segment.index <= last) continue;
    if (segment.first > last + 1) return;
    yield segment;
    last = segment.index;
  }
}

function chainFrom(history: History, base: Piece): Chain {
  let end = base;
  let segmentBytes = 0;
  for (const segment of segmentsAfter(history, base)) {
    end = segment;
    segmentBytes += segment.sizeBytes;
  }
  return { base, end, segmentBytes };
}

/** All chains of a history. Between two chains, entries are missing. */
export function chainsOf(history: History): Chain[] {
  const chains: Chain[] = [];
  for (const base of history.bases) {
    if (base.index > (chains.at(-1)?.end.index ?? -1)) chains.push(chainFrom(history, base));
  }
  return chains;
}
