import { join } from 'node:path';
import {
  AdvisedError,
  ANY_LINEAGE,
  acceptLine,
  BackupError,
  type BackupFile,
  type BackupStorage,
  chainsOf,
  DamageError,
  disputeText,
  EMPTY_REVISION,
  farthest,
  filesOf,
  hasFile,
  hasKeys,
  isDisputed,
  listBackupFiles,
  mainLineageOf,
  newestRevisionOf,
  parseFileName,
  passedOver,
  readCatalog,
  readSegment,
  segmentsAfter,
  type Timeline,
  unrelatedText,
} from '../../../backup/index.js';
import { errorText } from '../../../base/errors.js';
import { shellLine } from '../../../base/shell-line.js';
import { BackendCorruptError, damageBehind } from '../../../storage/backend/index.js';
import { Replay, type ReplayDependencies } from '../replay.js';
import { unpackFullBackup } from '../restore-backup.js';
import type { StandbyDirectory, StandbyState } from './directory.js';

/** Damaged files that are remembered, so that they are not downloaded again and again. */
const MAX_DAMAGED = 1000;

export interface StandbyDependencies extends ReplayDependencies {
  readonly storage: BackupStorage;
  /** The same location with encryption if `storage` is without, and the reverse. Only for names. */
  readonly hiddenStorage: BackupStorage;
  /** What a printed command needs to read `storage`. */
  readonly keyFlags?: readonly string[];
  /** Cancels the making of a store. */
  readonly signal?: AbortSignal;
}

/** The standby's own store has failed. Unlike a failure of the backup, this is permanent. */
export class StandbyStoreError extends Error {
  override readonly name = 'StandbyStoreError';
}

/** Where to stop following. */
export interface Limit {
  /** The last entry to apply. */
  readonly index?: number;
  /** No new store is made if more old ones than this would have to be kept. */
  readonly keptStores?: number;
  /** Ends the work after the current segment. */
  readonly checkInterrupted?: () => Promise<boolean>;
}

/**
 * A store that follows a backup. The caller holds the lock of its directory.
 *
 * - {@link applyNext} lists only new files, and applies the segments that follow the store.
 * - {@link resynchronize} lists the whole backup. It handles a gap, a damaged file and a new
 *   timeline. If no segments continue the store, it builds a new store from a full backup, beside
 *   the old one.
 *
 * An old store is deleted only if its last entry is known to be elsewhere: in the new store or,
 * after a change of timeline, in the backup. Otherwise it is moved out and kept, before
 * `state.json` names the new store. So if `state.json` names an intact store, all others in the
 * directory can be deleted.
 */
export class Standby {
  readonly #cluster: string;
  readonly #directory: StandbyDirectory;
  readonly #dependencies: StandbyDependencies;
  readonly #damaged = new Map<string, BackupFile['kind']>();
  /**
   * Kept stores that are ahead of the one in use, and are deleted when it catches up. After a
   * restart they stay.
   */
  readonly #ahead = new Set<StandbyState>();
  #replay: Replay | undefined;
  #mayHaveOldStores = true;
  /** Undefined while there is no whole store. */
  state: StandbyState | undefined;
  /**
   * Why the last {@link resynchronize} has skipped the newest timeline; undefined if it has not.
   */
  warning: string | undefined;

  private constructor(
    cluster: string,
    directory: StandbyDirectory,
    dependencies: StandbyDependencies,
  ) {
    this.#cluster = cluster;
    this.#directory = directory;
    this.#dependencies = dependencies;
  }

  static async open(
    cluster: string,
    directory: StandbyDirectory,
    dependencies: StandbyDependencies,
  ): Promise<Standby> {
    const standby = new Standby(cluster, directory, dependencies);
    await standby.#openStore();
    return standby;
  }

  /** Nobody reads a standby, so its damage would show only after a promotion. */
  async checkStore(limit: Limit = {}): Promise<void> {
    try {
      for await (const _ of this.#replay?.checkTables() ?? []) {
        if (await limit.checkInterrupted?.()) return;
      }
    } catch (error) {
      await this.#storeFailed(error);
    }
  }

  /** Returns whether the store has all that was listed. */
  async applyNext(limit: Limit = {}): Promise<boolean> {
    const { storage, clock } = this.#dependencies;
    if (this.state === undefined) return false;
    const { timeline, cursor } = this.state;
    let lastIndex = 0;
    for await (const file of listBackupFiles(storage, clock, this.#cluster, cursor)) {
      if (file.timeline < timeline) continue;
      if (file.timeline > timeline) return false;
      lastIndex = Math.max(lastIndex, file.index);
      if (file.kind === 'segment' && !(await this.#apply(file, limit))) return false;
    }
    if (this.state.index < lastIndex) return false;
    this.warning = undefined;
    await this.#removeOldStores();
    return true;
  }

  /** @throws BackupError if the store cannot reach the newest state of the backup */
  async resynchronize(limit: Limit = {}): Promise<void> {
    const { storage, clock } = this.#dependencies;
    // Try damaged segments again, because the operator may have replaced them. Full backups are too
    // large for that.
    for (const [name, kind] of this.#damaged) if (kind === 'segment') this.#damaged.delete(name);
    const timelines = await readCatalog(storage, clock, this.#cluster);
    const withFullBackups = timelines.filter(({ fullBackups }) => fullBackups.length > 0);
    const restorable = await this.#chooseTimeline(withFullBackups).catch(() => undefined);
    const newest = await this.#chooseTimeline(timelines);
    const newestRevision = Math.max(this.state?.newestRevision ?? 0, newestRevisionOf(timelines));
    if (this.state !== undefined) this.state = { ...this.state, newestRevision };
    // The newest timeline may never get a full backup. Then the end of the one before is the best there is.
    if (restorable !== undefined && restorable !== newest)
      await this.#reachEnd(restorable, timelines, limit);
    if (await this.#reachEnd(newest, timelines, limit)) await this.#removeOldStores();
  }

  /** False if it was interrupted. */
  async #reachEnd(timeline: Timeline, all: readonly Timeline[], limit: Limit): Promise<boolean> {
    const { storage, keyFlags = [] } = this.#dependencies;
    const lastIndex = limit.index ?? farthest(filesOf(timeline))?.index ?? 0;
    // Try each full backup once. Otherwise a disk that damages every store would make this loop
    // endless.
    for (const tried = new Set<BackupFile>(); ;) {
      const damaged = this.#damaged.size;
      const index = await this.#applyChain(timeline, limit);
      if (index >= lastIndex) return true;
      if (await limit.checkInterrupted?.()) return false;
      // Another member may have saved the entries of a damaged segment, too.
      if (this.#damaged.size > damaged) continue;
      const full = timeline.fullBackups.findLast(
        (some) => some.index > index && some.index <= lastIndex && !this.#damaged.has(some.name),
      );
      if (full === undefined || tried.has(full)) {
        throw new BackupError(
          'the backup has later writes, but files that lead to them are missing or damaged; ' +
            `"${shellLine('etcdutl', 'backup', 'verify', storage.url, ...keyFlags)}" lists them`,
        );
      }
      tried.add(full);
      await this.#replaceStore(full, all, limit);
    }
  }

  /**
   * Checks that a quiet backup is really idle, and that the cluster does not write somewhere else.
   * @throws BackupError if the URL has no files of this timeline, or the cluster has continued with
   * another setting of encryption
   */
  async checkRightStorage(): Promise<void> {
    const { storage, hiddenStorage, clock } = this.#dependencies;
    const timeline = `${this.#cluster}/${this.state?.timeline ?? ''}`;
    const hasFileAfter = async (part: BackupStorage, after: string): Promise<boolean> => {
      for await (const _ of listBackupFiles(part, clock, this.#cluster, after)) return true;
      return false;
    };
    if (await hasFileAfter(hiddenStorage, `${timeline}/~`)) {
      throw new BackupError(
        'the newest state was saved with another setting of --backup-encryption-key-file',
      );
    }
    if (!(await hasFileAfter(storage, timeline))) throw this.#withoutTimeline();
  }

  async close(): Promise<void> {
    const replay = this.#replay;
    this.#replay = undefined;
    await replay?.close();
  }

  async #openStore(): Promise<void> {
    try {
      const state = await this.#directory.readState();
      if (state === undefined) return;
      const path = this.#directory.backendOf(state);
      this.#replay = await Replay.open(path, this.#dependencies);
      const { index, revision } = this.#replay;
      if (index < state.index) throw new BackendCorruptError(`${path} has lost entries`);
      // A damaged cursor could sort after all future files, and the standby would never see them.
      const { index: listed = Infinity, directory = 0 } = parseFileName(state.cursor) ?? {};
      const cursor = Math.max(listed, directory) <= index ? state.cursor : '';
      this.state = { ...state, index, revision, cursor };
    } catch (error) {
      await this.#storeFailed(error);
    }
  }

  /** @throws StandbyStoreError unless the cause is damage, which {@link resynchronize} repairs */
  async #storeFailed(cause: unknown, prefix = ''): Promise<void> {
    const error = errorText(cause);
    if (damageBehind(cause) === undefined) throw new StandbyStoreError(prefix + error, { cause });
    this.#dependencies.logger.warn("the standby's store is damaged, and is made again", { error });
    this.state = undefined;
    // It reports the same damage.
    await this.close().catch(() => {});
  }

  async #removeOldStores(): Promise<void> {
    if (this.state === undefined) return;
    for (const old of this.#ahead) {
      if (old.timeline !== this.state.timeline || old.index > this.state.index) continue;
      await this.#dependencies.disk.removeTree(this.#directory.keptPathOf(old.store));
      this.#ahead.delete(old);
    }
    if (!this.#mayHaveOldStores) return;
    await this.#directory.removeStoresExcept(this.state.store);
    this.#mayHaveOldStores = false;
  }

  /** @throws BackupError if no timeline continues the standby's data */
  async #chooseTimeline(timelines: readonly Timeline[]): Promise<Timeline> {
    const { url } = this.#dependencies.storage;
    const main = mainLineageOf(timelines);
    const newest = main.at(-1);
    const passed = passedOver(timelines);
    this.warning = passed && unrelatedText(url, passed.name);
    const isEmpty = (this.state?.revision ?? Infinity) <= EMPTY_REVISION;
    const held = isEmpty ? undefined : await this.#directory.readTimeline();
    if (newest === undefined || newest.name < (held ?? '')) throw this.#withoutTimeline();
    if (isDisputed(newest, main)) throw new AdvisedError(disputeText(url, newest, main));
    const { root, kind } = newest.lineage ?? ANY_LINEAGE;
    if (held === undefined || newest.name === held || kind === 'accepted') return newest;
    if (this.state !== undefined && isRestoredWithout(this.state, main)) {
      throw new AdvisedError(
        `the backup has lost the standby's revision ${this.state.revision}, and the cluster has ` +
          `restored itself without it. To set that store aside and follow the cluster, run: ${acceptLine(url, newest.name)}`,
      );
    }
    // If the backup was lost together with the cluster, a new empty cluster calls itself the main
    // lineage. So follow a new timeline only if it has keys, and the backup still has ours or its
    // lineage is at least as old.
    const isSaved = timelines.some(
      ({ name, fullBackups }) => name === held && fullBackups.length > 0,
    );
    if (kind !== 'unrelated' && hasKeys(newest) && (isSaved || root <= held)) return newest;
    throw new AdvisedError(unrelatedText(url, newest.name));
  }

  #withoutTimeline(): BackupError {
    const { url } = this.#dependencies.storage;
    return new BackupError(`${url} has no files of the timeline that the standby follows`);
  }

  /** Returns the last entry that the store has of this timeline; -1 if it is of another one. */
  async #applyChain(timeline: Timeline, limit: Limit): Promise<number> {
    if (this.state?.timeline !== timeline.name) return -1;
    const segments = this.#withoutDamaged(timeline.segments);
    for (const segment of segmentsAfter({ segments }, this.state)) {
      if (!(await this.#apply(segment, limit))) break;
    }
    return this.state?.index ?? -1;
  }

  *#withoutDamaged(files: Iterable<BackupFile>): Generator<BackupFile> {
    for (const file of files) {
      if (this.#damaged.size === 0 || !this.#damaged.has(file.name)) yield file;
    }
  }

  /** False if the segment cannot be used, or the limit is reached. */
  async #apply(segment: BackupFile, limit: Limit): Promise<boolean> {
    const { state } = this;
    const replay = this.#replay;
    if (state === undefined || replay === undefined) return false;
    if (segment.index <= replay.index) {
      if (segment.name > state.cursor) this.state = { ...state, cursor: segment.name };
      // After a crash, the store can be one segment ahead of `state.json`.
      if (segment.index === replay.index && segment.unixMs > state.unixMs) {
        await this.#noteApplied(segment, state, replay);
      }
      return true;
    }
    const { index: lastIndex = Number.POSITIVE_INFINITY } = limit;
    if (segment.first > replay.index + 1 || this.#damaged.has(segment.name)) return false;
    if (replay.index >= lastIndex || (await limit.checkInterrupted?.())) return false;
    const content = await readSegment(this.#dependencies.storage, segment).catch((error: unknown) =>
      this.#noteDamage(segment, error),
    );
    if (content === undefined) return false;
    try {
      for (const entry of content.entries) if (entry.index <= lastIndex) await replay.apply(entry);
      await replay.sync();
    } catch (error) {
      await this.#storeFailed(error, `${segment.name} cannot be applied: `);
      return false;
    }
    await this.#noteApplied(segment, state, replay);
    return true;
  }

  async #noteApplied(segment: BackupFile, state: StandbyState, replay: Replay): Promise<void> {
    const { index, revision } = replay;
    this.state = {
      ...state,
      index,
      revision,
      unixMs: segment.unixMs,
      cursor: index === segment.index ? segment.name : state.cursor,
      newestRevision: Math.max(state.newestRevision, segment.revision),
    };
    await this.#directory.writeState(this.state);
  }

  /** The stores that must be kept when one of this full backup takes the place of `old`. */
  async #findNeeded(
    old: StandbyState | undefined,
    full: BackupFile,
    all: readonly Timeline[],
  ): Promise<string[]> {
    const stores = await this.#directory.listStores();
    if (old === undefined) return stores;
    const saved = all.filter(({ name }) => name === old.timeline);
    const end = full.timeline === old.timeline ? full : saved.flatMap(chainsOf).at(-1)?.end;
    return stores.filter((store) => store !== old.store || old.index > (end?.index ?? -1));
  }

  /** The old store can be promoted until the new one is complete. */
  async #replaceStore(full: BackupFile, all: readonly Timeline[], limit: Limit): Promise<void> {
    const directory = this.#directory;
    await this.#removeOldStores();
    const old = this.state ?? (await directory.readState());
    const needed = await this.#findNeeded(old, full, all);
    const kept = await directory.listKeptPaths();
    kept.push(...needed.map((store) => join(directory.path, store)));
    if (needed.length > 0 && kept.length > (limit.keptStores ?? Infinity)) {
      throw new BackupError(
        `too many old stores: delete or move away one of ${shellLine(...kept)}`,
      );
    }
    this.#dependencies.logger.info('reading a full backup', { name: full.name });
    const store = await directory
      .addStore(full, (path) => unpackFullBackup(full, path, this.#dependencies))
      .catch((error: unknown) => this.#noteDamage(full, error));
    if (store === undefined) return;
    this.#mayHaveOldStores = true;
    try {
      // The memory may not hold two indexes.
      await this.close();
      // This reads and verifies every record.
      this.#replay = await Replay.open(directory.backendOf({ store }), this.#dependencies);
    } catch (error) {
      await this.#storeFailed(error).finally(() => directory.removeStore(store));
      return this.#openStore();
    }
    const { cluster, timeline, index, unixMs } = full;
    // A full backup can have slightly less than its name says.
    const { revision } = this.#replay;
    const newestRevision = Math.max(old?.newestRevision ?? 0, newestRevisionOf(all));
    this.state = { cluster, timeline, index, revision, unixMs, store, cursor: '', newestRevision };
    try {
      for (const each of needed) await directory.keepStore(each);
      await directory.writeState(this.state);
    } catch (error) {
      return this.#storeFailed(error);
    }
    if (old !== undefined && needed.includes(old.store)) this.#ahead.add(old);
    await this.#removeOldStores();
  }

  /** Remembers a damaged file. @throws the error, if it is of another kind */
  #noteDamage({ name, kind }: BackupFile, error: unknown): undefined {
    if (!(error instanceof DamageError) || this.#damaged.size >= MAX_DAMAGED) throw error;
    this.#damaged.set(name, kind);
    this.#dependencies.logger.warn('the backup has a damaged file', { error: error.message });
    return undefined;
  }
}

/**
 * Whether the backup lacks the standby's last revision, and the cluster has since restored itself
 * without the operator's confirmation.
 */
function isRestoredWithout(
  { timeline, revision }: StandbyState,
  lineage: readonly Timeline[],
): boolean {
  const hasRevision = (file: BackupFile): boolean => file.revision >= revision;
  return (
    lineage.some((later) => later.name > timeline && later.lineage?.kind === 'unattended') &&
    // Without a full backup that old, the revision may simply have expired.
    lineage.some(({ name, fullBackups }) => name <= timeline && fullBackups.length > 0) &&
    !lineage.some((own) => own.name === timeline && hasFile(own, hasRevision))
  );
}
