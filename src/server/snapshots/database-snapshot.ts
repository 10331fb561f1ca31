import { type Backend, BUCKET_NAMES, type FrozenState } from '../../storage/backend/index.js';
import {
  type BoltLayout,
  type BoltRecords,
  BoltWriteError,
  measureBoltFile,
  writeBoltFile,
} from '../../storage/bolt/index.js';
import { type DatabaseMembership, membershipOf } from './frozen-membership.js';

/**
 * The complete state after one entry as an etcd database file, for backups and for members that lag behind:
 * all ten buckets in bbolt's format. Later writes are not included.
 *
 * ```ts
 * const database = await DatabaseSnapshot.open(backend);
 * try {
 *   for await (const block of database.blocks()) … // database.sizeBytes in total
 * } finally {
 *   await database.close();
 * }
 * ```
 */
export class DatabaseSnapshot {
  readonly #state: FrozenState;
  readonly #layout: BoltLayout;
  /** Called once when the snapshot is closed. */
  #ended: (() => void) | undefined;

  private constructor(state: FrozenState, layout: BoltLayout, ended: (() => void) | undefined) {
    this.#ended = ended;
    this.#state = state;
    this.#layout = layout;
  }

  /**
   * Freezes the state, including everything written before the call, and computes the size of the file, which
   * reads all data once. The caller must close the result, because it keeps deleted data on disk. If `signal`
   * is aborted first, rejects with its reason.
   */
  static async open(backend: Backend, signal?: AbortSignal): Promise<DatabaseSnapshot> {
    const ended = backend.timeExport();
    return DatabaseSnapshot.of(await backend.freeze(), { signal, ended });
  }

  /** Does the same with an already frozen state, which it takes over. */
  static async of(
    state: FrozenState,
    {
      signal,
      ended,
    }: { readonly signal?: AbortSignal | undefined; readonly ended?: () => void } = {},
  ): Promise<DatabaseSnapshot> {
    try {
      // `blocks` verifies the checksums when it reads the data again, so this pass need not.
      const layout = await measureBoltFile(bucketsOf(state, true), signal).catch(
        (error: unknown) => {
          if (!(error instanceof BoltWriteError)) throw error;
          // A key out of order means damage. Read again with checksums, so that it is reported as
          // damage.
          return measureBoltFile(bucketsOf(state), signal);
        },
      );
      return new DatabaseSnapshot(state, layout, ended);
    } catch (error) {
      await state.close();
      throw error;
    }
  }

  /** The size of the file, a multiple of the page size 4096. */
  get sizeBytes(): number {
    return this.#layout.sizeBytes;
  }

  /** The index of the last entry in the state. */
  get consistentIndex(): number {
    return this.#state.consistentIndex;
  }

  /** Term of that entry. */
  get term(): number {
    return this.#state.term;
  }

  /** The configuration and the members after that entry. */
  membership(): Promise<DatabaseMembership> {
    return membershipOf(this.#state);
  }

  /**
   * The content of the file in blocks of 32 KiB, each valid until the next. It can be read several times.
   * @throws BackendCorruptError in place of a block with damaged data
   */
  blocks(): AsyncGenerator<Buffer> {
    return writeBoltFile(bucketsOf(this.#state), this.#layout);
  }

  /** Like {@link blocks}, for a reader that may be slow: it keeps only the tables that it has yet to read. Nothing can be read after it. */
  lastBlocks(): AsyncGenerator<Buffer> {
    this.#state.releaseAsRead?.();
    return this.blocks();
  }

  /** Idempotent. */
  close(): Promise<void> {
    this.#ended?.();
    this.#ended = undefined;
    return this.#state.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close().catch(() => {});
  }
}

function bucketsOf(state: FrozenState, needsOnlySizes = false): BoltRecords[] {
  return BUCKET_NAMES.map((name) => ({
    name,
    visit: (visit) => state.visit(name, visit, needsOnlySizes),
  }));
}
