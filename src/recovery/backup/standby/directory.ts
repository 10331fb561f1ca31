import { join } from 'node:path';
import {
  BackupError,
  type BackupFile,
  type BackupStorage,
  type Position,
  readCatalog,
} from '../../../backup/index.js';
import {
  DAMAGED_MEMBER,
  KEPT_STORE,
  layoutOf,
  memberLayoutOf,
  PROMOTION_REQUEST,
  STANDBY_DIRECTORY,
  STANDBY_LOCK,
  STANDBY_STATE,
  STANDBY_STORE,
  UNFINISHED_MEMBER,
} from '../../../base/layout.js';
import { shellLine } from '../../../base/shell-line.js';
import {
  assertNotInUse,
  Backend,
  BackendLockedError,
  damageBehind,
} from '../../../storage/backend/index.js';
import { readWholeFile } from '../../../storage/disk.js';
import { makeDurableDirectory } from '../../../storage/make-directory.js';
import { writeSmallFile } from '../../../storage/write-blocks.js';
import { isVacant } from '../../directory/new-member.js';
import type { ReplayDependencies } from '../replay.js';

const STORE_NAME = new RegExp(`^${STANDBY_STORE}([0-9TZ.]+)-[0-9-]+$`);
const MAX_STATE_BYTES = 1 << 16;
/** An older request for a promotion was left by a killed command, and is ignored. */
const REQUEST_MS = 30_000;

/** What a standby holds. The store has at least this position, and may be ahead of it. */
export interface StandbyState extends Position {
  readonly cluster: string;
  readonly timeline: string;
  /** The directory with the store, which is named after the full backup that it was made of. */
  readonly store: string;
  /** The name of the last applied segment, after which listings begin; '' for the whole cluster. */
  readonly cursor: string;
  /** The newest revision in any file of the cluster. */
  readonly newestRevision: number;
  /** Set once a promotion has begun to change the store, which cannot follow any more then. */
  readonly revisionBump?: number;
}

/** The content of `state.json`, in which the timeline is called `history`. */
type StoredState = Omit<StandbyState, 'timeline'> & { readonly history: string };

/** The data directory of a standby. An empty `member.part` keeps a member from starting here without data. */
export class StandbyDirectory {
  readonly dataDir: string;
  readonly path: string;
  readonly #dependencies: ReplayDependencies;

  constructor(dataDir: string, dependencies: ReplayDependencies) {
    this.dataDir = dataDir;
    this.path = join(dataDir, STANDBY_DIRECTORY);
    this.#dependencies = dependencies;
  }

  backendOf({ store }: Pick<StandbyState, 'store'>): string {
    return memberLayoutOf(join(this.path, store)).backendPath;
  }

  /** @throws BackupError if the directory has other content */
  async checkUsable(): Promise<void> {
    const { disk } = this.#dependencies;
    const { memberDirectory, promotedMark } = layoutOf(this.dataDir);
    const hasMember = await disk.exists(memberDirectory);
    const isUsable =
      !hasMember &&
      ((await disk.exists(this.path)) ||
        (await isVacant({ dataDir: this.dataDir, walDir: '' }, disk)));
    if (isUsable) return;
    const advice = hasMember
      ? `. If its member has taken the standby's place and is to start, run: ${shellLine('touch', promotedMark)}`
      : '';
    throw new BackupError(
      `data-dir ${JSON.stringify(this.dataDir)} is not empty, and no standby: name another --data-dir${advice}`,
    );
  }

  async create(): Promise<void> {
    await makeDurableDirectory(join(this.dataDir, UNFINISHED_MEMBER), this.#dependencies.disk);
    await makeDurableDirectory(this.path, this.#dependencies.disk);
  }

  /** Returns the function that releases the lock; undefined if another process has it. */
  async lock(): Promise<(() => Promise<void>) | undefined> {
    try {
      const path = join(this.path, STANDBY_LOCK);
      const lock = await Backend.open({ path }, this.#dependencies).catch(
        async (error: unknown) => {
          if (damageBehind(error) === undefined) throw error;
          await assertNotInUse(path, this.#dependencies.disk);
          await this.#dependencies.disk.removeTree(path);
          return Backend.open({ path }, this.#dependencies);
        },
      );
      return () => lock.close();
    } catch (error) {
      if (error instanceof BackendLockedError) return undefined;
      throw error;
    }
  }

  /** Undefined if the standby has no store yet, or the file is lost or damaged. */
  async readState(): Promise<StandbyState | undefined> {
    const { disk } = this.#dependencies;
    const path = join(this.path, STANDBY_STATE);
    if (!(await disk.exists(path))) return undefined;
    if ((await disk.fileSizeBytes(path)) > MAX_STATE_BYTES) return undefined;
    return parseState(Buffer.from(await readWholeFile(disk, path, MAX_STATE_BYTES)));
  }

  /** Forgets the store, so the next command builds a new one. */
  async removeState(): Promise<void> {
    await this.#dependencies.disk.removeTree(join(this.path, STANDBY_STATE));
  }

  /** The directories of all stores, those of older timelines first. */
  async listStores(): Promise<string[]> {
    return (await this.#namesIn(this.path)).filter((name) => STORE_NAME.test(name));
  }

  /**
   * Moves a store to a place where a promotion does not delete it, and it does not block a restore.
   */
  async keepStore(store: string): Promise<void> {
    const { disk } = this.#dependencies;
    await disk.rename(join(this.path, store), this.keptPathOf(store));
    for (const directory of [this.dataDir, this.path]) await disk.syncDirectory(directory);
  }

  keptPathOf(store: string): string {
    return join(this.dataDir, KEPT_STORE + store);
  }

  async listKeptPaths(): Promise<string[]> {
    return (await this.#namesIn(this.dataDir))
      .filter(
        (name) => name.startsWith(KEPT_STORE) && STORE_NAME.test(name.slice(KEPT_STORE.length)),
      )
      .map((name) => join(this.dataDir, name));
  }

  async warnOfKept(): Promise<void> {
    for (const path of await this.listKeptPaths()) {
      const salvage = shellLine(
        'etcdutl',
        'snapshot',
        'salvage',
        `${path}.db`,
        `--data-dir=${path}`,
      );
      this.#dependencies.logger.warn('an old store may have writes that the backup has lost', {
        advice: `it stays until you delete it. To save what is readable, run: ${salvage}`,
      });
    }
  }

  /** The timeline of the standby's data, which is also known without its state. */
  async readTimeline(): Promise<string | undefined> {
    const store = (await this.readState())?.store ?? (await this.listStores()).at(-1);
    return STORE_NAME.exec(store ?? '')?.[1];
  }

  /** The cluster of that timeline; undefined if neither the state nor the backup has it. */
  async findCluster(storage: BackupStorage): Promise<string | undefined> {
    const state = await this.readState();
    if (state !== undefined) return state.cluster;
    const timeline = await this.readTimeline();
    if (timeline === undefined) return undefined;
    const saved = await readCatalog(storage, this.#dependencies.clock).catch(() => []);
    const clusters = saved.filter(({ name }) => name === timeline).map(({ cluster }) => cluster);
    return clusters.length === 1 ? clusters[0] : undefined;
  }

  /**
   * Builds a store under a temporary name. Returns its final name, which it gets when `fill` has
   * made it durable.
   */
  async addStore(full: BackupFile, fill: (backendPath: string) => Promise<void>): Promise<string> {
    const { disk } = this.#dependencies;
    const part = `${STANDBY_STORE}part`;
    const taken = await this.listStores();
    let store = `${STANDBY_STORE}${full.timeline}-${full.index}`;
    while (taken.includes(store) || (await disk.exists(this.keptPathOf(store)))) store += '-2';
    try {
      await this.removeStore(part);
      await makeDurableDirectory(join(this.path, part), disk);
      await fill(this.backendOf({ store: part }));
    } catch (error) {
      await this.removeStore(part);
      throw error;
    }
    await disk.rename(join(this.path, part), join(this.path, store));
    await disk.syncDirectory(this.path);
    return store;
  }

  removeStore(store: string): Promise<void> {
    return this.#dependencies.disk.removeTree(join(this.path, store));
  }

  async writeState({ cluster, timeline, ...rest }: StandbyState): Promise<void> {
    const { disk } = this.#dependencies;
    const stored: StoredState = { cluster, history: timeline, ...rest };
    const text = `${JSON.stringify(stored, undefined, 2)}\n`;
    await writeSmallFile(disk, join(this.path, STANDBY_STATE), text);
  }

  /** Removes the stores that were replaced or never completed. */
  async removeStoresExcept(store: string | undefined): Promise<void> {
    const { disk } = this.#dependencies;
    for (const name of await disk.readDirectory(this.path)) {
      if (name.startsWith(STANDBY_STORE) && name !== store)
        await disk.removeTree(join(this.path, name));
    }
  }

  async requestPromotion(): Promise<void> {
    await writeSmallFile(this.#dependencies.disk, join(this.path, PROMOTION_REQUEST), '');
  }

  async withdrawRequest(): Promise<void> {
    await this.#dependencies.disk.removeTree(join(this.path, PROMOTION_REQUEST));
  }

  async checkRequested(): Promise<boolean> {
    const { disk, clock } = this.#dependencies;
    const writtenMs = await disk
      .writtenUnixMs(join(this.path, PROMOTION_REQUEST))
      .catch(() => undefined);
    return writtenMs !== undefined && Math.abs(clock.unixMs() - writtenMs) < REQUEST_MS;
  }

  checkPromoted(): Promise<boolean> {
    return this.#dependencies.disk.exists(layoutOf(this.dataDir).promotedMark);
  }

  /**
   * Whether the promoted member was set aside, and another member has replaced it or is about to.
   * The mark of the promotion moves to that member, so `backup follow` does not begin again.
   */
  async inheritPromotion(): Promise<boolean> {
    const { disk } = this.#dependencies;
    const { memberDirectory, promotedMark, replacedMember } = layoutOf(this.dataDir);
    const former = await this.#findPromotedAside();
    if (former === undefined) return false;
    if (await disk.exists(memberDirectory)) {
      // If this fails, the mark counts where it is.
      await disk.rename(memberLayoutOf(former).promotedMark, promotedMark).catch(() => {});
      return true;
    }
    if (await disk.exists(this.path)) return false;
    // If nothing shows that a member is being replaced or restored, the operator may want a standby
    // again. A member would start empty here.
    return former === replacedMember || disk.exists(join(this.dataDir, UNFINISHED_MEMBER));
  }

  async warnOfFormerMember(): Promise<void> {
    const former = await this.#findPromotedAside();
    if (former === undefined) return;
    const open = shellLine(
      'mv',
      join(this.dataDir, UNFINISHED_MEMBER),
      layoutOf(this.dataDir).memberDirectory,
    );
    this.#dependencies.logger.warn('the promoted member was set aside: this is a standby again', {
      advice: `to let a member join its cluster from here instead, stop this command, and run: ${shellLine('mv', this.path, former)} && ${open}`,
    });
  }

  /** Removes all that only a standby needs. */
  async remove(): Promise<void> {
    await this.#dependencies.disk.removeTree(this.path);
    await this.#dependencies.disk.removeTree(join(this.dataDir, UNFINISHED_MEMBER));
  }

  async #findPromotedAside(): Promise<string | undefined> {
    for (const name of (await this.#namesIn(this.dataDir)).reverse()) {
      if (!name.startsWith(DAMAGED_MEMBER) || name.startsWith(KEPT_STORE)) continue;
      const { memberDirectory, promotedMark } = memberLayoutOf(join(this.dataDir, name));
      // A salvaged file has such a name, too.
      if (await this.#dependencies.disk.exists(promotedMark).catch(() => false))
        return memberDirectory;
    }
    return undefined;
  }

  async #namesIn(directory: string): Promise<string[]> {
    const { disk } = this.#dependencies;
    return (await disk.exists(directory)) ? disk.readDirectory(directory) : [];
  }
}

function parseState(bytes: Buffer): StandbyState | undefined {
  try {
    const { history: timeline, ...rest }: StoredState = JSON.parse(bytes.toString());
    const state = { ...rest, timeline };
    const { index, revision, unixMs, newestRevision, cluster, cursor, store } = state;
    const isValid =
      [index, revision, unixMs, newestRevision].every(Number.isFinite) &&
      [cluster, timeline, cursor].every((text) => typeof text === 'string') &&
      STORE_NAME.exec(store)?.[1] === timeline &&
      (cursor === '' || cursor.startsWith(`${cluster}/${timeline}/`));
    return isValid ? state : undefined;
  } catch {
    return undefined;
  }
}
