import { dirname } from 'node:path';
import type { Clock } from '../base/clock.js';
import { knob } from '../base/knob.js';
import { BackupError } from './errors.js';
import { type BackupFile, type Position, parseFileName } from './file-names.js';
import {
  decisiveLineage,
  EMPTY_REVISION,
  isSameLineage,
  isUnrelated,
  type Lineage,
  parseLineageName,
} from './lineage.js';
import { SegmentList } from './segment-list.js';
import type { BackupStorage } from './storage/storage.js';
import { parseMarkName, type WriterMark } from './writer-marks.js';

/** Names that are examined in one turn of the event loop; this takes less than a millisecond. */
const NAMES_PER_TURN = knob('catalog.NAMES_PER_TURN', 500, [2]);
/** Segments that are listed before the rest of their directory is skipped. */
const LISTED_SEGMENTS = knob('catalog.LISTED_SEGMENTS', 1000, [2]);

/** The saved files of one timeline of a cluster. A restored cluster starts a new timeline. */
export interface Timeline {
  readonly cluster: string;
  readonly name: string;
  /** Undefined if the timeline has no lineage file, as in the oldest backups. */
  readonly lineage?: Lineage | undefined;
  readonly marks?: readonly WriterMark[] | undefined;
  /** Ascending by index. */
  readonly fullBackups: readonly BackupFile[];
  /** Ascending by first entry; they may overlap where one member took over from another. */
  readonly segments: Iterable<BackupFile>;
}

/** A full backup, and the segments that follow it without a gap. */
export interface Chain {
  readonly full: BackupFile;
  /** The last position that can be restored from them. */
  readonly end: Position;
  /** Total size of the segments. */
  readonly segmentBytes: number;
}

/** The files in a directory of a storage; see {@link BackupStorage.list}. */
export function listBackupFiles(
  storage: BackupStorage,
  clock: Pick<Clock, 'setImmediate'>,
  directory = '',
  after = '',
): AsyncGenerator<BackupFile> {
  return listParsed(storage, clock, parseFileName, directory, after);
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
    if (++count % NAMES_PER_TURN.value === 0) {
      await new Promise<void>((resolve) => clock.setImmediate(resolve));
    }
  }
}

/**
 * The full backups in a directory of a storage, ascending. Most segments are skipped: a directory can have tens
 * of thousands, of which S3 lists a thousand in a call.
 */
export async function* listFullBackups(
  storage: BackupStorage,
  clock: Pick<Clock, 'setImmediate'>,
  directory = '',
): AsyncGenerator<BackupFile> {
  for (let after: string | undefined = ''; after !== undefined;) {
    const files = listBackupFiles(storage, clock, directory, after);
    after = undefined;
    let segments = 0;
    for await (const file of files) {
      if (file.kind === 'full') yield file;
      else if (++segments === LISTED_SEGMENTS.value) {
        // The name of the full backup, `snapshot-…`, comes after all segments of the directory.
        after = `${dirname(file.name)}/s`;
        break;
      }
    }
  }
}

/** All timelines of a storage, the oldest first. */
export async function readCatalog(
  storage: BackupStorage,
  clock: Pick<Clock, 'setImmediate'>,
  directory = '',
): Promise<Timeline[]> {
  const timelines = new Map<
    string,
    Timeline & { fullBackups: BackupFile[]; segments: SegmentList }
  >();
  const lineages = new Map<string, Lineage>();
  const marksOf = new Map<string, WriterMark[]>();
  const parse = (name: string) =>
    parseFileName(name) ?? parseLineageName(name) ?? parseMarkName(name);
  for await (const file of listParsed(storage, clock, parse, directory)) {
    const { cluster, timeline: name } = file;
    const key = `${name}/${cluster}`;
    if ('mark' in file) {
      marksOf.getOrInsert(key, []).push(file.mark);
      continue;
    }
    if ('lineage' in file) {
      lineages.set(key, decisiveLineage(lineages.get(key), file.lineage));
      continue;
    }
    const timeline = timelines.get(key) ?? {
      cluster,
      name,
      fullBackups: [],
      segments: new SegmentList(file),
    };
    timelines.set(key, timeline);
    if (file.kind === 'full') timeline.fullBackups.push(file);
    else timeline.segments.add(file);
  }
  const sorted = [...timelines].sort(([a], [b]) => (a < b ? -1 : 1));
  for (const [, { fullBackups }] of sorted) fullBackups.sort((a, b) => a.index - b.index);
  const clustersWithKeys = new Set<string>();
  return sorted.map(([key, timeline]) => {
    const { cluster, name, fullBackups } = timeline;
    const marks = marksOf.get(key);
    let lineage = lineages.get(key);
    if (fullBackups.length === 0) return { ...timeline, lineage, marks };
    if (hasKeys(timeline)) clustersWithKeys.add(cluster);
    // Without a lineage file, an empty timeline after one with keys is the only sign that it is
    // unrelated.
    else if (clustersWithKeys.has(cluster)) lineage ??= { root: name, kind: 'unrelated' };
    return { ...timeline, lineage, marks };
  });
}

export const hasKeys = (timeline: Timeline): boolean =>
  hasFile(timeline, ({ revision }) => revision > EMPTY_REVISION);

/** Of a cluster's timelines, those that restores and standbys use. Without a main lineage, that is the oldest. */
export function mainLineageOf(timelines: readonly Timeline[]): Timeline[] {
  const first = timelines.find(({ lineage }) => !isUnrelated(lineage)) ?? timelines[0];
  return timelines.filter(({ lineage }) => isSameLineage(lineage, first?.lineage));
}

/** The newest of a cluster's timelines, if restores skip it because it is unrelated. */
export function passedOver(timelines: readonly Timeline[]): Timeline | undefined {
  return mainLineageOf(timelines).at(-1) === timelines.at(-1) ? undefined : timelines.at(-1);
}

export function newestRevisionOf(timelines: readonly Timeline[]): number {
  let newest = 0;
  for (const timeline of timelines) {
    for (const { revision } of filesOf(timeline)) newest = Math.max(newest, revision);
  }
  return newest;
}

/**
 * The full backups and segments of a timeline. There can be millions, so do not turn them into an array.
 */
export function* filesOf({ fullBackups, segments }: Timeline): Generator<BackupFile> {
  yield* fullBackups;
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

/** The first full backup that meets a condition; if there is none, the first segment. */
export function findFile(
  timeline: Timeline,
  condition: (file: BackupFile) => boolean,
): BackupFile | undefined {
  for (const file of filesOf(timeline)) if (condition(file)) return file;
  return undefined;
}

/** Whether any file of a timeline meets a condition. */
export function hasFile(timeline: Timeline, condition: (file: BackupFile) => boolean): boolean {
  return findFile(timeline, condition) !== undefined;
}

/**
 * The timelines of one cluster, or of the only one.
 * @throws BackupError if there are several to choose from
 */
export function timelinesOf(timelines: readonly Timeline[], cluster: string): readonly Timeline[] {
  if (cluster !== '') return timelines.filter((timeline) => timeline.cluster === cluster);
  const clusters = new Set(timelines.map((timeline) => timeline.cluster));
  if (clusters.size < 2) return timelines;
  throw new BackupError(
    `several clusters are saved there: choose one of ${[...clusters].join()} with --cluster`,
  );
}

/** The segments that follow a full backup without a gap. */
export function* segmentsAfter(
  { segments }: Pick<Timeline, 'segments'>,
  full: Pick<Position, 'index'>,
): Generator<BackupFile> {
  let last = full.index;
  for (const segment of segments) {
    if (segment.index <= last) continue;
    if (segment.first > last + 1) return;
    yield segment;
    last = segment.index;
  }
}

function chainFrom(timeline: Timeline, full: BackupFile): Chain {
  let end = full;
  let segmentBytes = 0;
  for (const segment of segmentsAfter(timeline, full)) {
    end = segment;
    segmentBytes += segment.sizeBytes;
  }
  return { full, end, segmentBytes };
}

/** All chains of a timeline. Between two chains, entries are missing. */
export function chainsOf(timeline: Timeline): Chain[] {
  const chains: Chain[] = [];
  for (const full of timeline.fullBackups) {
    if (full.index > (chains.at(-1)?.end.index ?? -1)) chains.push(chainFrom(timeline, full));
  }
  return chains;
}
