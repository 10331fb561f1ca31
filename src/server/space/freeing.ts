import type { MvccStore } from '../../mvcc/index.js';
import type { Backend } from '../../storage/backend/index.js';
import { SPACE_STEP_BYTES } from '../../storage/free-bytes.js';
import type { Wal } from '../../storage/wal/index.js';
import type { MemberSnapshots } from '../member-snapshots.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { FreeSpace } from './free-space.js';
import type { PeerSpace } from './peer-space.js';

/** A WAL that is over its allowance shrinks by one of so many files at a time. */
const WAL_STEPS = 4;

export interface FreeingDependencies {
  readonly freeSpace: FreeSpace;
  readonly others: PeerSpace;
  readonly driver: RaftDriver;
  readonly wal: Pick<Wal, 'sizeBytes' | 'segmentSizeBytes' | 'limitSegments' | 'indexToShrinkTo'>;
  readonly snapshots: Pick<MemberSnapshots, 'shrinkLog' | 'forgetEntry'>;
  readonly store: Pick<MvccStore, 'isFreeing' | 'freeSpace'>;
  readonly backend: Backend;
}

/** Returns a step that makes the store and the WAL give up what is optional, and says whether they are at work. */
export function freeing(maxWals: number, dependencies: FreeingDependencies): () => boolean {
  const { freeSpace, store, backend } = dependencies;
  let freedAt = '';
  return () => {
    const isShrinking = maxWals > 0 && freeWal(dependencies);
    const isFreeing = isShrinking || store.isFreeing || backend.space.rewritingBytes > 0;
    const leftBytes = freeSpace.measuredFor('optional') - backend.space.wantedBytes;
    const steps = Math.ceil(leftBytes / SPACE_STEP_BYTES);
    // Each attempt counts all keys, so there is none while nothing has changed.
    const circumstances = `${steps} ${backend.openViewCount}`;
    if (steps > 0 || (circumstances !== freedAt && store.freeSpace())) freedAt = circumstances;
    offerSnapshots(dependencies);
    return isFreeing;
  };
}

/** Returns whether the WAL is shrinking, or will when a slower member has caught up. */
function freeWal(dependencies: FreeingDependencies): boolean {
  const { freeSpace, wal, others, snapshots, driver, backend } = dependencies;
  const leastBytes = Math.min(SPACE_STEP_BYTES, wal.segmentSizeBytes);
  const segmentBytes = Math.max(leastBytes, freeSpace.walAllowanceBytes / WAL_STEPS);
  wal.limitSegments(segmentBytes);
  const allowedBytes = Math.max(freeSpace.walAllowanceBytes, 2 * segmentBytes);
  const isUrgent = freeSpace.measuredFor('optional') <= 0;
  if (wal.sizeBytes <= allowedBytes) return false;
  others.ask();
  const wanted = freeSpace.measuredFor('rescue') > 0 ? wal.indexToShrinkTo(allowedBytes) : 0;
  // Members with equal disks have no free space for a snapshot, so they wait for each other. One with free space waits for nobody.
  const isTight = !freeSpace.isAmple;
  const isTruncating = snapshots.shrinkLog(Math.min(wanted, others.neededIndex(() => isTight) + 1));
  const applied = backend.consistentIndex;
  // A file of the WAL ends with an entry, and can go only when the next file has some.
  if (isUrgent && wanted > applied && applied === driver.lastIndex) driver.proposeNothing();
  const awaited = others.neededIndex((state) => isTight && state !== 'full');
  return isTruncating || awaited + 1 < Math.min(wanted, applied);
}

/** A full member cannot reach a deletion through the puts before it. But what is left of the store may fit. */
function offerSnapshots({ others, backend, driver, snapshots }: FreeingDependencies): void {
  for (const { id, state, standsStill, snapshotBytes = 0 } of driver.isLeader ? others.all : []) {
    if (state !== 'full' || !standsStill || backend.sizeBytes() >= snapshotBytes) continue;
    snapshots.forgetEntry((driver.node.matchIndex(id) ?? 0) + 1);
    driver.reportUnreachable(id);
  }
}
