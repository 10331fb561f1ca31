import type { Clock } from '../base/clock.js';
import { nextTurn } from '../base/clock.js';
import { knob } from '../base/knob.js';
import { listFullBackups, listParsed } from './catalog.js';
import {
  type BackupFile,
  parseFileName,
  parseQuestionName,
  type TimelineName,
} from './file-names.js';
import { parseHashName } from './hash-record.js';
import {
  ANY_LINEAGE,
  decisiveLineage,
  EMPTY_REVISION,
  isSameLineage,
  type Lineage,
  parseLineageName,
  readLineage,
} from './lineage.js';
import type { BackupStorage } from './storage/storage.js';
import { isUnsettled, parseMarkName, readMarks, writersOf } from './writer-marks.js';

/** Files that are removed together. */
const FILES_AT_ONCE = knob('expired.FILES_AT_ONCE', 500, [2]);

export interface RetentionOptions {
  /** The longest time between two full backups of a cluster that is in use. */
  readonly baseIntervalMs: number;
  readonly retentionMs: number;
}

/**
 * Yields the expired files of a cluster, in groups to be removed together. Those are the files
 * before the last full backup that is older than the retention time. Only the lineage of the newest
 * full backup counts, so one lineage never expires another. There can be millions of files, so only
 * the full backups are kept in memory. During a dispute (`disputes.ts`), only the newest timeline
 * expires.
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
  const fullBackups: BackupFile[] = [];
  const lineages = new Map<string, Lineage>();
  for await (const full of listFullBackups(storage, clock, cluster)) {
    fullBackups.push(full);
    if (lineages.has(full.timeline)) continue;
    await nextTurn(clock);
    lineages.set(full.timeline, await readLineage(storage, full));
    await nextTurn(clock);
  }
  const own = [...lineages.values()].at(-1);
  const newest = fullBackups.at(-1);
  const isInDispute = newest !== undefined && isUnsettled(await readMarks(storage, newest));
  await nextTurn(clock);
  const isOwn = ({ timeline }: Pick<BackupFile, 'timeline'>): boolean =>
    isInDispute ? timeline === newest.timeline : isSameLineage(own, lineages.get(timeline));
  const kept = lastFullBackupBefore(fullBackups.filter(isOwn), options);
  if (kept === undefined) return;
  let names: string[] = [];
  const lineageFiles: string[] = [];
  for await (const file of listParsed(storage, clock, parseAnyName, cluster)) {
    if (file.timeline > kept.timeline) break;
    // An empty store never expires older data: without a lineage file, nothing else shows that
    // the cluster has restarted empty.
    if (file.timeline < kept.timeline && kept.revision <= EMPTY_REVISION) continue;
    if ('lineage' in file)
      lineages.set(file.timeline, decisiveLineage(lineages.get(file.timeline), file.lineage));
    if ('lineage' in file || 'mark' in file) {
      if (file.timeline < kept.timeline && isOwn(file)) lineageFiles.push(file.name);
      continue;
    }
    if (!isOwn(file)) continue;
    if (file.timeline === kept.timeline) {
      if (file.directory > kept.directory) break;
      const isHashOfKept = !('kind' in file) && file.directory === kept.directory;
      if (file.index > kept.index || file.name === kept.name || isHashOfKept) continue;
    }
    names.push(file.name);
    if (names.length < FILES_AT_ONCE.value) continue;
    yield names;
    names = [];
  }
  if (names.length > 0) yield names;
  // Remove the lineage files last. Without them, the remaining files of their timelines would count
  // as the main lineage.
  while (lineageFiles.length > 0) yield lineageFiles.splice(0, FILES_AT_ONCE.value);
}

/**
 * Yields the files from before encryption was turned on, except another cluster's lineage.
 * Call it when encrypted files have expired: the encrypted ones that are left cover the retention time.
 */
export async function* expiredPlainFiles(
  storage: BackupStorage,
  newest: TimelineName,
  clock: Pick<Clock, 'setImmediate'>,
): AsyncGenerator<readonly string[]> {
  const { plain } = storage;
  if (plain === undefined) return;
  const { cluster } = newest;
  const lineage = await readLineage(storage, newest);
  const writers = writersOf(await readMarks(storage, newest));
  let [names, current, isOwn] = [[] as string[], '', false];
  for await (const { name, timeline } of listParsed(plain, clock, parseAnyName, cluster)) {
    if (timeline !== current) {
      const saved = await readLineage(plain, { cluster, timeline });
      const roots = [saved.root, lineage.root];
      isOwn =
        isSameLineage(saved, lineage) &&
        (roots[0] === roots[1] || roots.includes(ANY_LINEAGE.root));
      isOwn ||= writersOf(await readMarks(plain, { cluster, timeline })).some((id) =>
        writers.includes(id),
      );
      current = timeline;
    }
    if (!isOwn || names.push(name) < FILES_AT_ONCE.value) continue;
    yield names;
    names = [];
  }
  if (names.length > 0) yield names;
}

const parseAnyName = (name: string) =>
  parseFileName(name) ??
  parseHashName(name) ??
  parseLineageName(name) ??
  parseMarkName(name) ??
  parseQuestionName(name);

/** A full backup, and the one before it whose time is not later. */
interface Step {
  readonly full: BackupFile;
  readonly before: Step | undefined;
}

/**
 * Returns the last full backup before the retention time; undefined if there is none.
 *
 * Any clock may be wrong, so no time is trusted by itself: the times between full backups are added up,
 * and none counts for more than the interval at which full backups are saved. So if a clock is wrong for a
 * while, everything before seems at most one interval older than it is. That much more is kept. A
 * clock that is wrong after each start would count each time, so full backups whose times do not fit the
 * others are left out.
 */
function lastFullBackupBefore(
  fullBackups: readonly BackupFile[],
  { baseIntervalMs, retentionMs }: RetentionOptions,
): BackupFile | undefined {
  let ageMs = 0;
  let next = longestAscending(fullBackups);
  for (let step = next; step !== undefined; step = step.before) {
    const betweenMs = (next?.full.unixMs ?? 0) - step.full.unixMs;
    ageMs += Math.min(betweenMs, baseIntervalMs);
    if (ageMs >= retentionMs + baseIntervalMs) return step.full;
    next = step;
  }
  return undefined;
}

/** Returns the end of the longest subsequence whose times ascend. */
function longestAscending(fullBackups: readonly BackupFile[]): Step | undefined {
  // For each length, the subsequence that ends with the earliest time.
  const ends: Step[] = [];
  for (const full of fullBackups) {
    // Most full backups follow the last one.
    const slot = ends.findLastIndex((end) => end.full.unixMs <= full.unixMs);
    ends[slot + 1] = { full, before: ends[slot] };
  }
  return ends.at(-1);
}
