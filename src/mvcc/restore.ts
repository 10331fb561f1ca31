import { type Clock, nextTurn } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import { knob } from '../base/knob.js';
import { Bucket } from '../storage/backend/index.js';
import { RECORD_COST_BYTES } from './checkpoint/checkpointer.js';
import { CheckpointLoader } from './checkpoint/load.js';
import { CorruptStoreError } from './errors.js';
import { rowsPerChunk } from './key-index/key-rows.js';
import type { KeySpace } from './key-space.js';
import { emptyMeta, readMetaInto } from './record.js';
import { RevisionGaps } from './revision-gaps.js';
import {
  codeOfRevisionKey,
  encodeMainRevision,
  isRevisionKey,
  isTombstoneCode,
  mainOfRevisionKey,
} from './revision-key.js';
import type { LeaseAttachments, MvccDependencies, RecordStore } from './types.js';

/** Keys attached to their leases per turn of the event loop. */
const LEASES_PER_TURN = knob('restore.LEASES_PER_TURN', 8192, [1, 2]);

const FINISHED_COMPACTION = Buffer.from('finishedCompactRev');
const SCHEDULED_COMPACTION = Buffer.from('scheduledCompactRev');

/** A revision stored in the meta bucket; undefined if it was never written. */
function readMetaRevision(store: RecordStore, key: Buffer): number | undefined {
  const value = store.getSync(Bucket.meta, key);
  if (value === undefined) return undefined;
  if (!isRevisionKey(value)) {
    throw new CorruptStoreError(`mvcc: meta/${key} is not a revision: ${value.toString('hex')}`);
  }
  return mainOfRevisionKey(value);
}

/** The stored revisions of the last scheduled and the last finished compaction. */
export class CompactionMarks {
  private readonly store: RecordStore;

  constructor(store: RecordStore) {
    this.store = store;
  }

  get finished(): number | undefined {
    return readMetaRevision(this.store, FINISHED_COMPACTION);
  }

  get scheduled(): number | undefined {
    return readMetaRevision(this.store, SCHEDULED_COMPACTION);
  }

  markFinished(revision: number): void {
    this.store.put(Bucket.meta, FINISHED_COMPACTION, encodeMainRevision(revision));
  }

  markScheduled(revision: number): void {
    this.store.put(Bucket.meta, SCHEDULED_COMPACTION, encodeMainRevision(revision));
  }
}

/** How a key space was restored. */
export interface Restored {
  /** The revision of the checkpoint that was used, if any. */
  readonly checkpointRevision: number | undefined;
  /** The records that were read, as the checkpointer counts them. */
  readonly readBytes: number;
}

/**
 * Fills an empty key space from the checkpoint, if there is a usable one, and from the records after
 * it: the index, the newest records, the revision, and the leases of existing keys. The caller must
 * resume an unfinished compaction.
 * @throws CorruptStoreError
 */
export async function restoreKeySpace(
  space: KeySpace,
  dependencies: MvccDependencies,
): Promise<Restored> {
  const { records: store, leases, clock } = dependencies;
  const { scheduled = -1, finished = -1 } = new CompactionMarks(store);
  const checkpointRevision = await useCheckpoint(space, finished, dependencies);
  // After a usable checkpoint no record is removed, whatever compaction is scheduled.
  const removedUpTo = checkpointRevision ?? Math.max(scheduled, finished);
  const restorer = new RecordRestorer(space, checkpointRevision, removedUpTo);
  if (checkpointRevision === undefined) {
    await store.visitAll(Bucket.key, restorer.visit);
    for (const _ of space.tree.finishLoad(false)) await nextTurn(clock);
  } else {
    await store.visitAll(Bucket.key, restorer.visit, encodeMainRevision(checkpointRevision + 1));
    // The store counts its records by itself only when all are read.
    if (restorer.hasGap) await store.checkComplete?.();
  }
  space.compactedRevision = finished;
  // The newest revisions may have been deletions that a compaction has removed.
  space.revision = Math.max(space.revision, finished, scheduled);
  await attachLeases(space, leases, clock);
  return { checkpointRevision, readBytes: restorer.readBytes };
}

/** Returns the revision of the checkpoint, if the key space has taken its index. */
async function useCheckpoint(
  space: KeySpace,
  finished: number,
  { records: { checkpoint: file }, clock, logger }: MvccDependencies,
): Promise<number | undefined> {
  if (file === undefined) return undefined;
  const loaded = await new CheckpointLoader(file, clock).load(finished).catch((error: unknown) => {
    logger.info('reading all records, since the checkpoint of the index cannot be used', {
      reason: errorText(error),
    });
    return undefined;
  });
  if (loaded === undefined) return undefined;
  space.tree = loaded.tree;
  space.revision = loaded.revision;
  space.records.recent.beginAfter(loaded.revision);
  return loaded.revision;
}

/** Adds records to a key space in the order of their revisions. */
class RecordRestorer {
  private readonly space: KeySpace;
  /** Reused for all records. */
  private readonly meta = emptyMeta();

  /** The tree comes from a checkpoint, so it is kept in order; otherwise it is built at the end. */
  private readonly isBuilt: boolean;
  private readonly gaps: RevisionGaps;
  private readonly compactedRevision: number;
  readBytes = 0;
  hasGap = false;

  constructor(space: KeySpace, checkpointRevision: number | undefined, compactedRevision: number) {
    this.space = space;
    this.isBuilt = checkpointRevision !== undefined;
    this.gaps = new RevisionGaps((checkpointRevision ?? 0) + 1);
    this.compactedRevision = compactedRevision;
  }

  /** A RecordVisitor. Throws {@link CorruptStoreError}. */
  readonly visit = (key: Buffer, source: Buffer, start: number, end: number): void => {
    if (!isRevisionKey(key)) {
      throw new CorruptStoreError(`mvcc: invalid key in the key bucket: ${key.toString('hex')}`);
    }
    const { space, meta } = this;
    const main = mainOfRevisionKey(key);
    const code = codeOfRevisionKey(key);
    if (this.gaps.isBefore(main, code, this.compactedRevision)) this.hasGap = true;
    const address = space.records.adopt(main, code, source, start, end);
    readMetaInto(meta, source, start, end);
    const name = source.toString('latin1', meta.keyOffset, meta.keyOffset + meta.keyLength);
    const known = space.tree.get(name);
    const entry = known ?? space.tree.create(name);
    const wasLive = entry.isLive;
    const size = end - start;
    this.readBytes += size + RECORD_COST_BYTES;
    if (isTombstoneCode(code)) entry.change(main, code, 0, 0, 0n, address, size);
    else entry.change(main, code, meta.createRevision, meta.version, meta.lease, address, size);
    space.revision = main;
    if (known === undefined) {
      if (this.isBuilt) space.tree.insert(name, entry);
      else space.tree.load(entry.row);
    } else if (this.isBuilt && !(wasLive && entry.version > 1)) {
      space.tree.adjustLive(name, Number(entry.isLive) - Number(wasLive), main);
    }
  };
}

async function attachLeases(
  space: KeySpace,
  leases: LeaseAttachments,
  clock: Clock,
): Promise<void> {
  const { rows } = space.tree;
  let attached = 0;
  for (let first = 0; first < rows.length; first += rowsPerChunk()) {
    for (const [index, lease] of rows.chunkOf(first).leases?.entries() ?? []) {
      if (lease === 0n) continue;
      leases.attach(lease, rows.keyOf(first + index));
      if (++attached % LEASES_PER_TURN.value === 0) await nextTurn(clock);
    }
  }
}
