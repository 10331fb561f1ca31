/** This member's own timeline: what its data says, and what a start changes about it. */
import { crc32c } from '../base/crc32c.js';
import { forkOf, type Timeline } from '../base/timeline.js';
import type { Standing } from '../peer/index.js';
import { BOOTSTRAP_TERM } from '../recovery/directory/initial-wal.js';
import { RESTORE_KEY } from '../server/state/state.js';
import { timelineOfEntry } from '../server/state/timeline-entry.js';
import { Bucket } from '../storage/backend/index.js';
import { committedIndexOf, type OwnData } from './landmarks.js';
import { hasHadLeader } from './raft-log.js';
import { jumpToTerm, restoredTerm } from './term-jump.js';

/** A member without data has no timeline yet, so it accepts any. */
export const hasData = ({ log, state }: OwnData): boolean =>
  hasHadLeader(log) || state.cluster.restoredRevision > 0;

/** Its data is restored, and it has applied nothing since. So it has not published itself (`publisher.ts`). */
export const isJustRestored = ({ state }: OwnData): boolean =>
  state.cluster.restoredRevision > 0 && state.backend.consistentTerm === BOOTSTRAP_TERM;

/** The records in the entries after `index`, up to `last`. */
function recordsAfter({ log: { storage } }: OwnData, index: number, last: number): Timeline[] {
  const first = Math.max(index + 1, storage.firstIndex());
  const end = Math.min(last, storage.lastIndex()) + 1;
  const entries = first < end ? storage.entries(first, end, Number.MAX_SAFE_INTEGER) : [];
  return entries?.flatMap((entry) => timelineOfEntry(entry) ?? []) ?? [];
}

/** The last committed record. After a power failure, only the WAL may have it. */
export function timelineOf(data: OwnData): Timeline | undefined {
  const { backend, cluster } = data.state;
  const unapplied = recordsAfter(data, backend.consistentIndex, committedIndexOf(data));
  return unapplied.at(-1) ?? cluster.timeline;
}

/** What this member tells the others. A record that it has only logged may already be committed. */
export function timelineReport(data: OwnData): Pick<Standing, 'timeline' | 'loggedTimelines'> {
  const logged = recordsAfter(data, committedIndexOf(data), Number.POSITIVE_INFINITY);
  return { timeline: timelineOf(data) ?? null, loggedTimelines: logged.map(({ id }) => id) };
}

/**
 * Forks the timeline of restored data. The first start does this, because the restore itself may
 * have been made by etcd's `etcdutl`. It can be repeated until there is a leader.
 */
export async function beginRestoredTimeline(data: OwnData, hasKeys: boolean): Promise<void> {
  const { backend, cluster, store } = data.state;
  // A restored snapshot without keys gets no higher term, so it does not outrank initial members that have started empty.
  if (!hasKeys && cluster.timeline === undefined) return;
  if (hasKeys) {
    await jumpToTerm(restoredTerm(store.revision), data.log);
    backend.put(Bucket.cluster, RESTORE_KEY, Buffer.from(String(store.revision)));
    cluster.restoredRevision = store.revision;
  }
  const fork = forkOf(cluster.timeline, 'restore', 0);
  cluster.setTimeline({ ...fork, restoredHash: hashOfRestored(data, fork) });
  backend.closeGroup();
  await backend.sync();
}

/**
 * Leases and users change without a new revision, and two clusters can have the same one. A start
 * must not read all keys, so the parent's id and the first key stand for them.
 */
function hashOfRestored({ state: { store, lessor, auth } }: OwnData, fork: Timeline): number {
  const { count, records } = store.range({ start: '\0', end: '\0', limit: 1 });
  const leases = lessor.idsByExpiry().reduce((sum, id) => sum + id, 0n);
  const counts = Buffer.from([fork.ancestors[0], count, leases, auth.revision].join());
  return crc32c(Buffer.concat([counts, ...records]));
}

/**
 * An etcd that starts on restored data keeps the record of the old cluster.
 * Drops it where that shows: the record is from another restore, or from an entry beyond the store.
 */
export function dropInheritedTimeline({ state: { backend, cluster } }: OwnData): void {
  const { timeline } = cluster;
  if (timeline === undefined) return;
  const { consistentIndex, consistentTerm } = backend;
  const isBeyond = timeline.index > consistentIndex || timeline.term > consistentTerm;
  if (!isBeyond && !cluster.isTimelineOutdated) return;
  cluster.setTimeline(undefined);
  backend.closeGroup();
}
