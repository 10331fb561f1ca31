import { dirname } from 'node:path';
import {
  BackupError,
  type BackupStorage,
  DamageError,
  farthest,
  type History,
  listPieces,
  type Piece,
  piecesOf,
  readCatalog,
  readSegment,
  segmentsAfter,
} from '../../../backup/index.js';
import { errorText } from '../../../base/errors.js';
import { makeFolder } from '../../../storage/make-folder.js';
import { Replay, type ReplayDependencies } from '../replay.js';
import { unpackBase } from '../restore-backup.js';
import type { StandbyDirectory, StandbyState } from './directory.js';

/** Damaged files that are remembered, so that they are not downloaded again and again. */
const MAX_DAMAGED = 1000;

export interface StandbyDependencies extends ReplayDependencies {
  readonly storage: BackupStorage;
  /** The same location with encryption if `storage` is without, and the reverse. Only for names. */
  readonly hiddenStorage: BackupStorage;
  /** Cancels the making of a store. */
  readonly signal?: AbortSignal;
}

/** The standby's own store has failed. Unlike a failure of the backup, this does not pass. */
export class StandbyStoreError extends Error {
  override readonly name = 'StandbyStoreError';
}

/** Where to stop following. */
export interface Limit {
  /** The last entry to apply. */
  readonly index?: number;
  /** Ends the work after the current segment. */
  readonly checkInterrupted?: () => Promise<boolean>;
}

/**
 * A store that follows a backup. The caller holds the lock of its directory.
 *
 * - {@link applyNext} lists only new files, and applies the segments that follow the store.
 * - {@link resynchronize} reads all names. It is for what that leaves: a gap, a damaged file, a new
 *   history. If no segments lead on, a new store is made of a base, beside the old one.
 */
export class Standby {
  readonly #cluster: string;
  readonly #directory: StandbyDirectory;
  readonly #dependencies: StandbyDependencies;
  readonly #damaged = new Map<string, Piece['kind']>();
  #replay: Replay | undefined;
  /** Undefined until there is a store. */
  state: StandbyState | undefined;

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
    const state = await directory.readState();
    await directory.removeStoresExcept(state?.store);
    if (state === undefined) return standby;
    const replay = await Replay.open(directory.backendOf(state), dependencies);
    const { index, revision } = replay;
    if (index < state.index) {
      await replay.close();
      const advice = 'empty the directory, and follow the backup again';
      throw new BackupError(`${directory.backendOf(state)} has lost entries: ${advice}`);
    }
    standby.#replay = replay;
    standby.state = { ...state, index, revision };
    return standby;
  }

  /** Returns whether the store has all that was listed. */
  async applyNext(limit: Limit = {}): Promise<boolean> {
    const { storage, clock } = this.#dependencies;
    if (this.state === undefined) return false;
    const { history, cursor } = this.state;
    let lastIndex = 0;
    for await (const piece of listPieces(storage, clock, this.#cluster, cursor)) {
      if (piece.history < history) continue;
      if (piece.history > history) return false;
      lastIndex = Math.max(lastIndex, piece.index);
      if (piece.kind === 'segment' && !(await this.#apply(piece, limit))) return false;
    }
    return this.state.index >= lastIndex;
  }

  /** @throws BackupError if the store cannot reach the newest state of the backup */
  async resynchronize(limit: Limit = {}): Promise<void> {
    const { storage, clock } = this.#dependencies;
    // A segment may have been put back. Bases are too large to be tried again.
    for (const [name, kind] of this.#damaged) if (kind === 'segment') this.#damaged.delete(name);
    const histories = await readCatalog(storage, clock, this.#cluster);
    const newest = histories.at(-1);
    if (newest === undefined || newest.name < (this.state?.history ?? '')) {
      throw this.#withoutHistory();
    }
    let newestRevision = this.state?.newestRevision ?? 0;
    for (const history of histories) {
      for (const { revision } of piecesOf(history)) {
        newestRevision = Math.max(newestRevision, revision);
      }
    }
    if (this.state !== undefined) this.state = { ...this.state, newestRevision };
    const lastIndex = limit.index ?? farthest(piecesOf(newest))?.index ?? 0;
    for (;;) {
      const damaged = this.#damaged.size;
      const index = await this.#applyChain(newest, limit);
      if (index >= lastIndex || (await limit.checkInterrupted?.())) return;
      // Another member may have saved the entries of a damaged segment, too.
      if (this.#damaged.size > damaged) continue;
      const base = newest.bases.findLast(
        (some) => some.index > index && some.index <= lastIndex && !this.#damaged.has(some.name),
      );
      if (base === undefined) {
        throw new BackupError(
          'the backup has later writes, but files that lead to them are missing or damaged; ' +
            '"etcdutl backup verify" lists them',
        );
      }
      await this.#replaceStore(base, newestRevision);
    }
  }

  /**
   * No new files may also mean that they go elsewhere.
   * @throws BackupError if the URL has none of this history, or the cluster has gone on with
   * another setting of encryption
   */
  async checkRightStorage(): Promise<void> {
    const { storage, hiddenStorage, clock } = this.#dependencies;
    const history = `${this.#cluster}/${this.state?.history ?? ''}`;
    const hasPieceAfter = async (part: BackupStorage, after: string): Promise<boolean> => {
      for await (const _ of listPieces(part, clock, this.#cluster, after)) return true;
      return false;
    };
    if (await hasPieceAfter(hiddenStorage, `${history}/~`)) {
      throw new BackupError(
        'the newest state was saved with another setting of --backup-encryption-key-file',
      );
    }
    if (!(await hasPieceAfter(storage, history))) throw this.#withoutHistory();
  }

  async close(): Promise<void> {
    await this.#replay?.close();
    this.#replay = undefined;
  }

  #withoutHistory(): BackupError {
    const { url } = this.#dependencies.storage;
    return new BackupError(`${url} has no files of the history that the standby follows`);
  }

  /** Returns the last entry that the store has of this history; -1 if it is of another one. */
  async #applyChain(history: History, limit: Limit): Promise<number> {
    if (this.state?.history !== history.name) return -1;
    const segments = this.#withoutDamaged(history.segments);
    for (const segment of segmentsAfter({ segments }, this.state)) {
      if (!(await this.#apply(segment, limit))) break;
    }
    return this.state.index;
  }

  *#withoutDamaged(pieces: Iterable<Piece>): Generator<Piece> {
    for (const piece of pieces) {
      if (this.#damaged.size === 0 || !this.#damaged.has(piece.name)) yield piece;
    }
  }

  /** False if the segment cannot be used, or the limit is reached. */
  async #apply(segment: Piece, limit: Limit): Promise<boolean> {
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
      const text = `${segment.name} cannot be applied: ${errorText(error)}`;
      throw new StandbyStoreError(text, { cause: error });
    }
    await this.#noteApplied(segment, state, replay);
    return true;
  }

  async #noteApplied(segment: Piece, state: StandbyState, replay: Replay): Promise<void> {
    const { index, revision } = replay;
    this.state = {
      ...{ ...state, index, revision, unixMs: segment.unixMs },
      cursor: index === segment.index ? segment.name : state.cursor,
      newestRevision: Math.max(state.newestRevision, segment.revision),
    };
    await this.#directory.writeState(this.state);
  }

  /** The old store can be promoted until the new one is complete. */
  async #replaceStore(base: Piece, newestRevision: number): Promise<void> {
    const { disk, logger } = this.#dependencies;
    const store = `store-${base.history}-${base.index}`;
    const backendPath = this.#directory.backendOf({ store });
    logger.info('reading a base', { name: base.name });
    try {
      await makeFolder(dirname(backendPath), disk);
      await unpackBase(base, backendPath, this.#dependencies);
    } catch (error) {
      await this.#directory.removeStoresExcept(this.state?.store);
      return this.#noteDamage(base, error);
    }
    const { cluster, history, index, revision, unixMs } = base;
    const state = { cluster, history, index, revision, unixMs, store, cursor: '', newestRevision };
    try {
      await this.close();
      await this.#directory.writeState(state);
      await this.#directory.removeStoresExcept(store);
      this.#replay = await Replay.open(backendPath, this.#dependencies);
    } catch (error) {
      throw new StandbyStoreError(errorText(error), { cause: error });
    }
    // A base can have slightly less than its name says.
    this.state = { ...state, revision: this.#replay.revision };
  }

  /** Throws any other error again. */
  #noteDamage({ name, kind }: Piece, error: unknown): undefined {
    if (!(error instanceof DamageError) || this.#damaged.size >= MAX_DAMAGED) throw error;
    this.#damaged.set(name, kind);
    this.#dependencies.logger.warn('the backup has a damaged file', { error: error.message });
    return undefined;
  }
}
