import { dirname } from 'node:path';
import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import { chainsOf, farthest, filesOf, type Timeline } from './catalog.js';
import { BackupError } from './errors.js';
import type { BackupFile } from './file-names.js';
import { readFullBackup } from './full-backup-file.js';
import { isSameLineage } from './lineage.js';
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
  timelines: readonly Timeline[],
  dependencies: {
    readonly clock: Pick<Clock, 'setImmediate'>;
    readonly onRead: (file: BackupFile) => void;
  },
): Promise<Findings> {
  const findings: Findings = { damage: [], outages: [] };
  findUseless(timelines, findings);
  for (const timeline of timelines) {
    const lostFrom = new Map<number, number>();
    for (const file of filesOf(timeline)) {
      try {
        if (file.kind === 'full') for await (const _ of readFullBackup(storage, file));
        else {
          const lost = (await readSegment(storage, file)).lostFrom;
          if (lost !== undefined) lostFrom.set(file.first, lost);
        }
      } catch (error) {
        const isKnown = error instanceof BackupError;
        findings.damage.push(
          isKnown ? error.message : `${file.name} cannot be read: ${errorText(error)}`,
        );
      }
      dependencies.onRead(file);
      await new Promise<void>((resolve) => dependencies.clock.setImmediate(resolve));
    }
    const outages = { lostFrom, areOfNewest: isNewest(timeline, timelines) };
    findGapBefore(timeline, timelines, outages, findings);
    findGaps(timeline, outages, findings);
  }
  return findings;
}

/** Whether the cluster has not been restored since. */
const isNewest = (timeline: Timeline, timelines: readonly Timeline[]): boolean =>
  timelines.findLast(
    ({ cluster, lineage }) =>
      cluster === timeline.cluster && isSameLineage(lineage, timeline.lineage),
  ) === timeline;

/**
 * A timeline without a full backup cannot be restored. That is damage only for the newest one; others were
 * replaced.
 */
function findUseless(timelines: readonly Timeline[], { damage, outages }: Findings): void {
  for (const timeline of timelines) {
    if (timeline.fullBackups.length > 0) continue;
    const list = isNewest(timeline, timelines) ? damage : outages;
    list.push(
      `${timeline.cluster}/${timeline.name} has no full backup: nothing of it can be restored`,
    );
  }
}

/** What the segments of a timeline record about outages. */
interface Outages {
  /**
   * For the first entry of each segment written after an outage: the first one that was never
   * saved.
   */
  readonly lostFrom: ReadonlyMap<number, number>;
  /** Whether the timeline has the newest state of its cluster. */
  readonly areOfNewest: boolean;
}

/**
 * Finds entries that are missing since the last timeline: an outage may have ended with a restart of
 * the members.
 */
function findGapBefore(
  timeline: Timeline,
  timelines: readonly Timeline[],
  outages: Outages,
  findings: Findings,
): void {
  const [next] = timeline.segments;
  // Without a recorded loss this is a restored cluster, whose indexes do not continue the previous
  // timeline's.
  if (next === undefined || !outages.lostFrom.has(next.first)) return;
  const before = timelines
    .slice(0, timelines.indexOf(timeline))
    .findLast(({ cluster }) => cluster === timeline.cluster);
  const last = before && farthest(filesOf(before));
  if (last !== undefined && next.first > last.index + 1) {
    explainGap(timeline, { last, next }, outages, findings);
  }
}

/** Finds entries that are missing between the saved ones. */
function findGaps(timeline: Timeline, outages: Outages, findings: Findings): void {
  let last = timeline.fullBackups[0];
  for (const segment of timeline.segments) {
    if (last !== undefined && segment.first > last.index + 1) {
      explainGap(timeline, { last, next: segment }, outages, findings);
    }
    if (segment.index > (last?.index ?? -1)) last = segment;
  }
  findings.damage.push(...missingFullBackups(timeline));
}

/**
 * An outage is damage only if no full backup follows it, because then the newest state cannot be restored.
 */
function explainGap(
  { fullBackups }: Timeline,
  { last, next }: { readonly last: BackupFile; readonly next: BackupFile },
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
  const hasFullBackup = fullBackups.some(({ index }) => index >= next.first - 1);
  if (hasFullBackup || !areOfNewest) outages.push(outage);
  else damage.push(`${outage}, and without a new full backup nothing after them can be restored`);
}

/**
 * Finds directories whose full backup is missing and whose segments do not follow an older full backup either.
 * Segments before the first full backup, and between an outage and the next full backup, never had one.
 */
function missingFullBackups(timeline: Timeline): string[] {
  const chains = chainsOf(timeline);
  const indexes = new Set(timeline.fullBackups.map(({ index }) => index));
  const directories = new Set<string>();
  for (const segment of timeline.segments) {
    if (segment.directory === 0 || indexes.has(segment.directory)) continue;
    const isInChain = chains.some(
      ({ full, end }) => segment.index > full.index && segment.index <= end.index,
    );
    if (!isInChain) directories.add(dirname(segment.name));
  }
  return [...directories].map(
    (directory) => `${directory} cannot be used: its snapshot is missing`,
  );
}
