import { join } from 'node:path';
import { BackupError, type Position } from '../../../backup/index.js';
import {
  layoutOf,
  memberLayoutOf,
  PROMOTION_REQUEST,
  STANDBY_FOLDER,
  STANDBY_LOCK,
  STANDBY_STATE,
  STANDBY_STORE,
  UNFINISHED_MEMBER,
} from '../../../base/layout.js';
import { Backend, BackendLockedError } from '../../../storage/backend/index.js';
import { readWholeFile } from '../../../storage/disk.js';
import { makeFolder } from '../../../storage/make-folder.js';
import { writeSmallFile } from '../../../storage/write-blocks.js';
import { isVacant } from '../../start/directory/new-member.js';
import type { ReplayDependencies } from '../replay.js';

const MAX_STATE_BYTES = 1 << 16;
/** A request to take over that is older was left by a command that was killed. */
const REQUEST_MS = 30_000;

/** What a standby holds. Its position is durable; the store may be further. */
export interface StandbyState extends Position {
  readonly cluster: string;
  readonly history: string;
  /** The folder with the store, which is named after the base that it was made of. */
  readonly store: string;
  /** The name of the last applied segment, after which listings begin; '' for the whole cluster. */
  readonly cursor: string;
  /** The newest revision in any file of the cluster. */
  readonly newestRevision: number;
  /** Set once a promotion has begun to change the store, which cannot follow any more then. */
  readonly revisionBump?: number;
}

/** The data directory of a standby. An empty `member.part` keeps a member from starting here without data. */
export class StandbyDirectory {
  readonly dataDir: string;
  readonly folder: string;
  readonly #dependencies: ReplayDependencies;

  constructor(dataDir: string, dependencies: ReplayDependencies) {
    this.dataDir = dataDir;
    this.folder = join(dataDir, STANDBY_FOLDER);
    this.#dependencies = dependencies;
  }

  backendOf({ store }: Pick<StandbyState, 'store'>): string {
    return memberLayoutOf(join(this.folder, store)).backendPath;
  }

  /** @throws BackupError if the directory has other content */
  async checkUsable(): Promise<void> {
    const { disk } = this.#dependencies;
    const isUsable =
      !(await disk.exists(layoutOf(this.dataDir).memberFolder)) &&
      ((await disk.exists(this.folder)) ||
        (await isVacant({ dataDir: this.dataDir, walDir: '' }, disk)));
    if (isUsable) return;
    throw new BackupError(`data-dir ${JSON.stringify(this.dataDir)} is not empty, and no standby`);
  }

  async create(): Promise<void> {
    await makeFolder(join(this.dataDir, UNFINISHED_MEMBER), this.#dependencies.disk);
    await makeFolder(this.folder, this.#dependencies.disk);
  }

  /** Returns the function that releases the lock; undefined if another process has it. */
  async lock(): Promise<(() => Promise<void>) | undefined> {
    try {
      const lock = await Backend.open(
        { path: join(this.folder, STANDBY_LOCK) },
        this.#dependencies,
      );
      return () => lock.close();
    } catch (error) {
      if (error instanceof BackendLockedError) return undefined;
      throw error;
    }
  }

  /** Undefined if the standby has no store yet. */
  async readState(): Promise<StandbyState | undefined> {
    const { disk } = this.#dependencies;
    const path = join(this.folder, STANDBY_STATE);
    if (!(await disk.exists(path))) return undefined;
    const state = parseState(Buffer.from(await readWholeFile(disk, path, MAX_STATE_BYTES)));
    if (state !== undefined) return state;
    throw new BackupError(`${path} is damaged: empty the directory, and follow the backup again`);
  }

  async writeState(state: StandbyState): Promise<void> {
    const { disk } = this.#dependencies;
    const text = `${JSON.stringify(state, undefined, 2)}\n`;
    await writeSmallFile(disk, join(this.folder, STANDBY_STATE), text);
  }

  /** Removes the stores that were replaced or never completed. */
  async removeStoresExcept(store: string | undefined): Promise<void> {
    const { disk } = this.#dependencies;
    for (const name of await disk.readDirectory(this.folder)) {
      if (name.startsWith(STANDBY_STORE) && name !== store)
        await disk.removeTree(join(this.folder, name));
    }
  }

  async requestPromotion(): Promise<void> {
    await writeSmallFile(this.#dependencies.disk, join(this.folder, PROMOTION_REQUEST), '');
  }

  async withdrawRequest(): Promise<void> {
    await this.#dependencies.disk.removeTree(join(this.folder, PROMOTION_REQUEST));
  }

  async checkRequested(): Promise<boolean> {
    const { disk, clock } = this.#dependencies;
    const writtenMs = await disk
      .writtenUnixMs(join(this.folder, PROMOTION_REQUEST))
      .catch(() => undefined);
    return writtenMs !== undefined && Math.abs(clock.unixMs() - writtenMs) < REQUEST_MS;
  }

  checkPromoted(): Promise<boolean> {
    return this.#dependencies.disk.exists(layoutOf(this.dataDir).promotedMark);
  }

  /** Removes all that only a standby needs. */
  async remove(): Promise<void> {
    await this.#dependencies.disk.removeTree(this.folder);
    await this.#dependencies.disk.removeTree(join(this.dataDir, UNFINISHED_MEMBER));
  }
}

function parseState(bytes: Buffer): StandbyState | undefined {
  try {
    const state: StandbyState = JSON.parse(bytes.toString());
    const { index, revision, unixMs, newestRevision, cluster, history, cursor, store } = state;
    const isValid =
      [index, revision, unixMs, newestRevision].every(Number.isFinite) &&
      [cluster, history, cursor].every((text) => typeof text === 'string') &&
      /^store-[\w.-]+$/.test(store);
    return isValid ? state : undefined;
  } catch {
    return undefined;
  }
}
