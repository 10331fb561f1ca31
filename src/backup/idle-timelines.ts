/**
 * A new timeline saves its segments at once, and its first full backup later. If the cluster is
 * lost in between, that timeline cannot be restored. Nothing is lost by skipping it, unless clients
 * have written to it.
 */
import { decodeInternalRequest, RequestKind } from '../proto/internal-request.js';
import { WireError } from '../proto/wire.js';
import type { Entry } from '../raft/index.js';
import { farthest, filesOf, hasKeys, type Timeline } from './catalog.js';
import { skipDamage } from './errors.js';
import { REVISION_STEP } from './file-names.js';
import { identifiesTimeline } from './known-files.js';
import { EMPTY_REVISION } from './lineage.js';
import { readSegment } from './segment.js';
import type { BackupStorage } from './storage/storage.js';

/** Requests that members make themselves, or that only read. The end of a lease with keys shows in the revision. */
const WITHOUT_DATA: ReadonlySet<RequestKind> = new Set([
  RequestKind.compaction,
  RequestKind.alarm,
  RequestKind.leaseRevoke,
  RequestKind.leaseCheckpoint,
  RequestKind.clusterVersionSet,
  RequestKind.clusterMemberAttrSet,
  RequestKind.authenticate,
  RequestKind.authStatus,
  RequestKind.authUserGet,
  RequestKind.authUserList,
  RequestKind.authRoleGet,
  RequestKind.authRoleList,
]);

/**
 * Leaves out the timelines that have no full backup, begin where the cluster's previous one ends, and have
 * no write. A cluster's first timeline may begin empty, or where another cluster ends.
 */
export async function withoutIdleTimelines(
  storage: BackupStorage,
  timelines: readonly Timeline[],
): Promise<Timeline[]> {
  const kept: Timeline[] = [];
  for (const timeline of timelines) {
    if (timeline.fullBackups.length === 0) {
      const previous = kept.findLast(({ cluster }) => cluster === timeline.cluster);
      const ends = previous ? [endOf(previous)] : [EMPTY_REVISION, ...kept.map(endOf)];
      const revision = endOf(timeline);
      const continues = ends.some(
        (end) => revision >= end && (revision - end) % REVISION_STEP === 0,
      );
      if (continues && (await lacksWrites(storage, timeline))) continue;
    }
    kept.push(timeline);
  }
  return kept;
}

/**
 * Whether clients have written anything that these timelines of one cluster hold.
 * @throws the storage's error, also for a wrong key
 */
export async function hasData(
  storage: BackupStorage,
  timelines: readonly Timeline[],
): Promise<boolean> {
  if (timelines.some((each) => each.fullBackups.length > 0 && hasKeys(each))) return true;
  for (const each of timelines) if (!(await lacksWrites(storage, each))) return true;
  return false;
}

const endOf = (timeline: Timeline): number => farthest(filesOf(timeline))?.revision ?? 0;

/** Also false if entries are missing or damaged, because those may be writes. */
async function lacksWrites(storage: BackupStorage, { segments }: Timeline): Promise<boolean> {
  let next: number | undefined;
  for (const file of segments) {
    if (file.first > (next ?? file.first)) return false;
    next = Math.max(next ?? 0, file.index + 1);
    const segment = await readSegment(storage, file).catch(skipDamage);
    if (!segment || segment.lostFrom !== undefined || segment.entries.some(isWrite)) return false;
  }
  return true;
}

/** Whether a client has changed something with it. */
export function isWrite(entry: Entry): boolean {
  try {
    return identifiesTimeline(entry) && !WITHOUT_DATA.has(decodeInternalRequest(entry.data).kind);
  } catch (error) {
    if (error instanceof WireError) return true;
    throw error;
  }
}
