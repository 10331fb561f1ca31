import {
  Backend,
  Bucket,
  FILES_MAGIC,
  type FrozenState,
  packFiles,
  type StoreFile,
  unpackFiles,
} from '../../storage/backend/index.js';
import { CONF_STATE_KEY, confStateJson } from '../state/conf-state.js';
import type { ConvertDependencies, ExpectedPosition } from './convert.js';
import { DatabaseSnapshot } from './database-snapshot.js';
import { SnapshotRefusedError } from './errors.js';
import { type DatabaseMembership, membershipOf } from './frozen-membership.js';

/** A state that is sent to another member. It must be closed. */
export type SentState = Pick<
  DatabaseSnapshot,
  | 'consistentIndex'
  | 'term'
  | 'sizeBytes'
  | 'membership'
  | 'blocks'
  | 'close'
  | typeof Symbol.asyncDispose
>;

/**
 * The complete state after one entry as LevelDB's own files and the checkpoint of the index. Neither
 * side reads or converts a record, and the receiver starts as the sender would.
 */
export class FileSnapshot implements SentState {
  readonly #state: FrozenState;
  readonly #files: readonly StoreFile[];
  readonly #closed: () => Promise<void>;

  private constructor(
    state: FrozenState,
    files: readonly StoreFile[],
    closed: () => Promise<void>,
  ) {
    this.#state = state;
    this.#files = files;
    this.#closed = closed;
  }

  /** Gives a bbolt file instead where the files cannot be frozen: without links, or on a full disk. */
  static async open(backend: Backend, signal: AbortSignal): Promise<SentState> {
    const ended = backend.timeExport();
    // Write the checkpoint first, so that the frozen store contains the checkpoint's seal.
    const checkpoint = await backend.checkpoint.open();
    const state = await backend.freeze().catch(async (error: unknown) => {
      await checkpoint?.close();
      throw error;
    });
    if (state.files === undefined) {
      await checkpoint?.close();
      return DatabaseSnapshot.of(state, { signal, ended });
    }
    const files = checkpoint === undefined ? state.files : [...state.files, checkpoint];
    return new FileSnapshot(state, files, async () => {
      ended();
      await checkpoint?.close();
    });
  }

  get consistentIndex(): number {
    return this.#state.consistentIndex;
  }

  get term(): number {
    return this.#state.term;
  }

  get sizeBytes(): number {
    return this.#files.reduce((sum, file) => sum + file.sizeBytes, 0);
  }

  membership(): Promise<DatabaseMembership> {
    return membershipOf(this.#state);
  }

  blocks(): AsyncGenerator<Buffer> {
    return packFiles(this.#files);
  }

  async close(): Promise<void> {
    await this.#state.close().finally(this.#closed);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close().catch(() => {});
  }
}

/** Whether a stream is that of a {@link FileSnapshot}, and the stream again from its beginning. */
export async function sniffFiles(
  stream: AsyncIterable<Buffer>,
): Promise<{ areFiles: boolean; body: AsyncIterable<Buffer> }> {
  const chunks = stream[Symbol.asyncIterator]();
  let head: Buffer = Buffer.alloc(0);
  while (head.length < FILES_MAGIC.length) {
    const next = await chunks.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* body(): AsyncGenerator<Buffer> {
    yield head;
    yield* { [Symbol.asyncIterator]: () => chunks };
  }
  return { areFiles: head.subarray(0, FILES_MAGIC.length).equals(FILES_MAGIC), body: body() };
}

/**
 * Makes a new backend in `directory` of the stream of a {@link FileSnapshot}. It is durable and closed
 * afterwards.
 * @throws SnapshotRefusedError, BackendError or the disk's errors; `directory` is unusable then
 */
export async function stageFiles(
  stream: AsyncIterable<Buffer>,
  directory: string,
  { index, term, confState }: ExpectedPosition,
  { disk, clock, logger, takeSpace }: ConvertDependencies,
): Promise<void> {
  await disk.makeDirectory(directory);
  await unpackFiles(stream, directory, { disk, clock, takeSpace });
  await using backend = await Backend.open({ path: directory }, { clock, logger, disk });
  if (backend.consistentIndex !== index) {
    throw new SnapshotRefusedError(
      `the files hold the state after entry ${backend.consistentIndex}, not ${index}`,
    );
  }
  if (confState !== undefined) backend.put(Bucket.meta, CONF_STATE_KEY, confStateJson(confState));
  backend.closeEntry(index, term);
  await backend.sync();
}
