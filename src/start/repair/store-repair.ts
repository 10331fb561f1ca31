import { join } from 'node:path';
import { DamageError } from '../../backup/index.js';
import { errorText } from '../../base/errors.js';
import { invariant } from '../../base/invariant.js';
import { knob } from '../../base/knob.js';
import { memberLayoutOf } from '../../base/layout.js';
import type { Entry } from '../../raft/index.js';
import { Replay } from '../../recovery/backup/replay.js';
import { MissingStoreError } from '../../recovery/directory/log-checks.js';
import { saveConfState } from '../../server/raft-node.js';
import { consistentIndexOf } from '../../server/snapshots/recovery.js';
import { Backend } from '../../storage/backend/index.js';
import { makeDurableDirectory } from '../../storage/make-directory.js';
import { readEntries, WalDirectoryError, WalError } from '../../storage/wal/index.js';
import type { Start } from '../context.js';
import type { PlanFailure, RepairKind } from '../facts.js';
import type { PlanKind } from '../plan.js';
import { copyFromBackup } from './from-backup.js';
import { copyFromPeer } from './from-peer.js';
import type { OwnLog, StoreCopy } from './own-log.js';

/** At most this much of the WAL is in memory at a time. */
const REPLAYED_BYTES = knob('store-repair.REPLAYED_BYTES', 32 << 20, [1, 1000]);

/**
 * Replaces a damaged or missing store while the member is closed. Its log and vote stay, so it keeps
 * its id and all that it has acknowledged.
 *
 * 1. A copy of some state is made beside it: an empty one, another member's, or the backup's.
 * 2. If that is older than the log's newest snapshot, the entries in between are applied to it.
 * 3. The damaged store is set aside, and the copy takes its place.
 *
 * After a crash at any step the next start finds damage again, or a whole member.
 */
export class StoreRepair {
  readonly #log: OwnLog;
  readonly #damage: Error;
  readonly #start: Start;
  readonly #slowUrls = new Set<string>();

  constructor(log: OwnLog, damage: Error, start: Start) {
    this.#log = log;
    this.#damage = damage;
    this.#start = { ...start, logger: start.logger.child('server/repair') };
  }

  /** Returns whether the store is replaced; if not, the start's progress has the reason. */
  async run(kind: PlanKind): Promise<boolean> {
    const { layout, disk, clock, logger, progress, repairs, startedMs } = this.#start;
    const { backendPath, damagedBackend } = layout;
    invariant(
      kind === 'repair-from-log' || kind === 'repair-from-peer' || kind === 'repair-from-backup',
      'a damaged store is not opened',
    );
    // Delete the store that an earlier repair set aside, because we may need its space. But if the
    // current store is empty, that one is the last copy, and stays.
    const hasStore = !(this.#damage instanceof MissingStoreError);
    if (hasStore) await disk.removeTree(damagedBackend);
    const copy = await this.#makeCopy(kind);
    if ('isFinal' in copy) {
      await disk.removeTree(layout.scratchDirectory);
      repairs?.signal.throwIfAborted();
      progress.failures[kind] = copy;
      return false;
    }
    await disk.rename(
      backendPath,
      hasStore ? damagedBackend : join(layout.scratchDirectory, 'empty'),
    );
    await disk.syncDirectory(layout.memberDirectory);
    await disk.rename(copy.path, backendPath);
    await disk.syncDirectory(layout.memberDirectory);
    logger.warn('repaired the store', {
      damage: this.#damage.message,
      source: copy.source,
      'damaged-files': damagedBackend,
      'took-ms': Math.round(clock.nowMs() - startedMs),
    });
    progress.repairs++;
    progress.failures = {};
    if (repairs !== undefined) repairs.completed++;
    return true;
  }

  async #makeCopy(kind: RepairKind): Promise<StoreCopy | PlanFailure> {
    const start = this.#start;
    const { layout, disk, backup } = start;
    await disk.removeTree(layout.scratchDirectory);
    const path = memberLayoutOf(layout.scratchDirectory).backendPath;
    await makeDurableDirectory(path, disk);
    let copy: StoreCopy | PlanFailure = { path, source: 'its own log' };
    if (kind === 'repair-from-peer') copy = await copyFromPeer(this.#log, this.#slowUrls, start);
    if ('isFinal' in copy) return copy;
    try {
      if (kind === 'repair-from-backup' && backup)
        copy = await copyFromBackup(backup, path, this.#log, start);
      if (!this.#log.isShort) await this.#bringUp(copy);
      return copy;
    } catch (error) {
      const source = kind === 'repair-from-backup' ? 'the backup' : copy.source;
      const isFinal =
        error instanceof DamageError || (error instanceof WalError && kind === 'repair-from-log');
      return { text: `no repair from ${source}: ${errorText(error)}`, isFinal };
    }
  }

  async #bringUp({ path, following }: StoreCopy): Promise<void> {
    const start = this.#start;
    const { layout, disk, clock, logger, scope } = start;
    const { index: last, term, confState } = this.#log.snapshot;
    if ((await consistentIndexOf(path, start)) >= last) return;
    if (confState === undefined)
      throw new WalDirectoryError(`wal: no members are recorded at entry ${last}`);
    const replay = await Replay.open(path, start);
    const apply = async (entries: readonly Entry[]): Promise<void> => {
      scope.signal.throwIfAborted();
      for (const entry of entries) if (entry.index <= last) await replay.apply(entry);
    };
    try {
      for await (const entries of following ?? []) await apply(entries);
      invariant(replay.index >= this.#log.reachIndex, 'the log continues the copy');
      while (replay.index < last) {
        const range = { first: replay.index + 1, last, limitBytes: REPLAYED_BYTES.value };
        const entries = await readEntries(disk, layout.walDirectory, range);
        if (entries === undefined)
          throw new WalDirectoryError(`wal: entry ${range.first} cannot be read`);
        await apply(entries);
      }
      await replay.sync();
    } finally {
      await replay.close();
    }
    await using backend = await Backend.open({ path }, { disk, clock, logger });
    invariant(backend.consistentTerm === term, 'the copy ends with the entry of the snapshot');
    saveConfState(backend, confState);
    await backend.sync();
  }
}
