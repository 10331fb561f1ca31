import { join } from 'node:path';
import { unlessAborted } from '../../base/abort.js';
import type { Random } from '../../base/random.js';
import { type Disk, hasCode, readWholeFile } from '../../storage/disk.js';
import { writeBlocks } from '../../storage/write-blocks.js';
import { BackupError } from '../errors.js';
import type { ConditionalRecords, Replacement, VersionedRecord } from './records.js';

/**
 * A listing is not atomic. It could miss all versions of a record only if as many were written
 * while it runs.
 */
export const KEPT_VERSIONS = 16;
/** Far more than a record has. A foreign file of any size is not read into memory. */
const MAX_FILE_BYTES = 1 << 20;
/** The other machine may run as another user. The directory's own permissions keep strangers out. */
const PERMISSIONS = 0o644;
const ID_BYTES = 16;
/** The first line of a version's file: its id in hexadecimal. */
const FIRST_LINE = /^([0-9a-f]{32})\n/;
/** `<record>.<number>` is a version, `<record>.<number>.<id>.part` a draft of one. */
const FILE_NAME = /^(.+?)\.(\d{15})(\.[0-9a-f]{32}\.part)?$/;

const CONFLICT: Replacement = { outcome: 'conflict' };

interface RecordFile {
  readonly path: string;
  readonly number: number;
  readonly isDraft: boolean;
}

/**
 * Records in a directory that several machines share, without locks or clocks. Each version is a file
 * with a number, and the highest number counts. The file starts with a random id, so a version
 * (`<number>-<id>`) never recurs, even if the directory is emptied. To replace version n:
 *
 * 1. Write and sync a draft.
 * 2. Check that n is the newest file, and has the expected id.
 * 3. Link the draft to n + 1. Only one writer can, also on NFS.
 * 4. Check that n is still there, in case somebody is emptying the directory. Sync the directory.
 * 5. Remove the drafts for numbers up to n, and only then old versions. So a writer that has
 *    stalled after step 2 has lost its draft before its number is free again.
 *
 * A crash leaves at most a draft, which a later step 5 removes.
 */
export class DirectoryRecords implements ConditionalRecords {
  readonly #root: string;
  readonly #disk: Disk;
  readonly #random: Random;
  /** Also after an abort, as long as the file system has not answered. */
  #isBusy = false;

  constructor(root: string, dependencies: { readonly disk: Disk; readonly random: Random }) {
    this.#root = root;
    this.#disk = dependencies.disk;
    this.#random = dependencies.random;
  }

  read(name: string, signal?: AbortSignal): Promise<VersionedRecord | undefined> {
    return this.#exclusively(signal, async () => {
      const record = await this.#readNewest(name);
      // Its writer may not have synced the directory yet, and the caller will act on it.
      if (record !== undefined) await this.#disk.syncDirectory(this.#root);
      return record;
    });
  }

  replace(
    name: string,
    bytes: Buffer,
    version: string | undefined,
    signal?: AbortSignal,
  ): Promise<Replacement> {
    return this.#exclusively(signal, async () => {
      const number = (Number(/^\d{1,14}(?=-)/.exec(version ?? '')?.[0]) || 0) + 1;
      const id = this.#random.bytes(ID_BYTES).toString('hex');
      const draft = `${this.#pathOf(name, number)}.${id}.part`;
      try {
        await this.#write(draft, [Buffer.from(`${id}\n`), bytes]);
        if ((await this.#readNewest(name))?.version !== version) return CONFLICT;
        signal?.throwIfAborted();
        if (!(await this.#link(draft, name, number, id))) return CONFLICT;
      } finally {
        await this.#disk.remove(draft).catch(() => {});
      }
      if (version !== undefined && (await this.#read(name, number - 1)).version !== version) {
        throw new BackupError(`${name} in ${this.#root} was exchanged while it was written`);
      }
      await this.#disk.syncDirectory(this.#root);
      // The record is written. What cannot be removed now is removed next time.
      await this.#removeOld(name, number).catch(() => {});
      return { outcome: 'replaced', version: `${number}-${id}` };
    });
  }

  /**
   * A call to a hung share cannot be cancelled, and blocks a thread of Node's pool, which the log
   * needs too. So there is never a second one.
   */
  async #exclusively<T>(signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
    signal?.throwIfAborted();
    if (this.#isBusy) throw new BackupError(`${this.#root} has not answered an earlier call yet`);
    this.#isBusy = true;
    const ended = work()
      .catch((error: unknown) => this.#explain(error))
      .finally(() => {
        this.#isBusy = false;
      });
    return await (signal === undefined ? ended : unlessAborted(ended, signal));
  }

  /** The root is never created: a share that is not mounted must not look like an empty one. */
  async #explain(error: unknown): Promise<never> {
    // Without the draft's random id, a lasting failure has one text, and is logged once.
    if (error instanceof Error) error.message = error.message.replace(/\.\w{32}\.part/, '.part');
    if (!hasCode(error, 'ENOENT') || (await this.#disk.exists(this.#root))) throw error;
    throw new BackupError(
      `the directory ${this.#root} does not exist: create it, or mount its file system`,
    );
  }

  async #write(path: string, blocks: readonly Buffer[]): Promise<void> {
    await using file = await this.#disk.open(path, 'create', { permissions: PERMISSIONS });
    await writeBlocks(file, blocks);
  }

  /** Resolves to false if another writer has taken the number. */
  async #link(draft: string, name: string, number: number, id: string): Promise<boolean> {
    try {
      await this.#disk.link(draft, this.#pathOf(name, number));
      return true;
    } catch (error) {
      if (!hasCode(error, 'EEXIST')) throw error;
      // NFS repeats a call whose answer was lost, and then reports our own link as an obstacle.
      return (await this.#read(name, number)).version === `${number}-${id}`;
    }
  }

  async #readNewest(name: string): Promise<VersionedRecord | undefined> {
    const newest = (await this.#filesOf(name)).findLast(({ isDraft }) => !isDraft);
    return newest && this.#read(name, newest.number);
  }

  async #read(name: string, number: number): Promise<VersionedRecord> {
    const path = this.#pathOf(name, number);
    const content = Buffer.from(await readWholeFile(this.#disk, path, MAX_FILE_BYTES));
    const [line, id] = FIRST_LINE.exec(content.toString('latin1', 0, 2 * ID_BYTES + 1)) ?? [];
    if (line === undefined) throw new BackupError(`${path} is damaged, or not a record of kvorum`);
    return { bytes: content.subarray(line.length), version: `${number}-${id}` };
  }

  async #removeOld(name: string, newest: number): Promise<void> {
    const files = await this.#filesOf(name);
    const drafts = files.filter(({ isDraft, number }) => isDraft && number < newest);
    const old = files.filter(({ isDraft, number }) => !isDraft && number <= newest - KEPT_VERSIONS);
    for (const { path } of [...drafts, ...old]) {
      await this.#disk.remove(path).catch((error: unknown) => {
        if (!hasCode(error, 'ENOENT')) throw error;
      });
    }
  }

  /** Ascending by number. */
  async #filesOf(name: string): Promise<RecordFile[]> {
    return (await this.#disk.readDirectory(this.#root)).flatMap((entry) => {
      const [, record, number, draft] = FILE_NAME.exec(entry) ?? [];
      if (record !== name) return [];
      const isDraft = draft !== undefined;
      return [{ path: join(this.#root, entry), number: Number(number), isDraft }];
    });
  }

  #pathOf(name: string, number: number): string {
    return join(this.#root, `${name}.${String(number).padStart(15, '0')}`);
  }
}
