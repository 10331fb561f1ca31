import { dirname, resolve, sep } from 'node:path';
import type { Clock } from '../base/clock.js';
import { layoutOf } from '../base/layout.js';
import type { Logger } from '../base/logger.js';
import { type Anchor, replaceAliasInError, type TakeAnchor } from './anchors.js';
import {
  type Disk,
  type DiskFile,
  hasCode,
  type OpenMode,
  type OpenOptions,
  type PinnedDirectory,
} from './disk.js';

/** Reads harm nothing, so they rely on a check of this age. A start opens every table, one after the other. */
const READ_CHECK_MS = 100;
/**
 * How often a root with an alias is compared with its path. A difference causes only a warning, and comparing in every
 * check costs 1 % of the rate of puts.
 */
const ROOT_CHECK_MS = 100;

export interface AnchoredDiskOptions {
  readonly dataDir: string;
  /** `--wal-dir`, or empty. */
  readonly walDir: string;
  /** False if {@link AnchoredDisk.pin} must leave a path as it is. */
  readonly pins?: boolean;
}

export interface AnchoredDiskDependencies {
  readonly disk: Disk;
  readonly takeAnchor: TakeAnchor;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly logger: Pick<Logger, 'warn'>;
}

/** `name` changes the path's entry in its parent directory; `measure` concerns only the file system. */
type Use = 'measure' | 'read' | 'write' | 'name';

/** The member's files are out of its reach. To its callers, they do not exist. */
class FilesGoneError extends Error {
  readonly code = 'ENOENT';
}

/**
 * The disk of a member. Runbooks put a restored directory in place while the old process still runs, and that process
 * must neither change it nor read it as its own.
 *
 * 1. The *roots* are the data directory, `member` and the WAL's directory. Each is kept open by an *anchor*, and every path within
 *    them goes through the anchor's alias. So a member whose directory was moved goes on in the moved one, and can create
 *    nothing in one that was deleted.
 * 2. A root may also stay, and get other content. Three *sentinels* reveal that: the open segment is gone, or `backend`
 *    or `snap` is another directory. Then the member's files count as deleted. The same goes for a moved root on a
 *    system without aliases.
 * 3. The content may be exchanged between that check and the call. So changes within `backend` and `snap` go through
 *    their own aliases. That is not possible for names directly in a root. So creating a name, purging a segment and
 *    setting a store aside are checked again afterwards, and undone if necessary. Removing a mark or a leftover there
 *    cannot be undone.
 *
 * The member's own renames and removals pass through here, and update the anchors.
 */
export class AnchoredDisk implements Disk {
  readonly keepsOpenFiles: boolean;
  readonly pipes?: NonNullable<Disk['pipes']>;
  readonly #dependencies: AnchoredDiskDependencies;
  readonly #disk: Disk;
  readonly #pins: boolean;
  /** The deepest first. All paths in fields are absolute. */
  readonly #roots: readonly string[];
  readonly #sentinelDirectories: readonly string[];
  readonly #walDirectory: string;
  #segment: string | undefined;
  readonly #anchors = new Map<string, Anchor>();
  /** Directories that the member itself has set aside. A call that is under way may still use their aliases. */
  readonly #formerAnchors: Anchor[] = [];
  /** The anchors whose path did not exist at the last check. */
  readonly #missing = new WeakSet<Anchor>();
  #lastCheck: { readonly atMs: number; readonly loss: Promise<string | undefined> } | undefined;
  #rootsCheckedAtMs = Number.NEGATIVE_INFINITY;
  #isChecking = false;
  #hasWarned = false;
  #runningCalls = 0;
  #isClosed = false;
  #released: Promise<unknown> | undefined;

  private constructor(
    { dataDir, walDir, pins = true }: AnchoredDiskOptions,
    dependencies: AnchoredDiskDependencies,
  ) {
    this.#pins = pins;
    const layout = layoutOf(resolve(dataDir), walDir && resolve(walDir));
    const roots = new Set([resolve(dataDir), layout.memberDirectory, layout.walDirectory]);
    this.#dependencies = dependencies;
    this.#disk = dependencies.disk;
    this.keepsOpenFiles = this.#disk.keepsOpenFiles === true;
    if (this.#disk.pipes !== undefined) this.pipes = this.#disk.pipes;
    this.#roots = [...roots].sort(deepestFirst);
    this.#sentinelDirectories = [layout.backendPath, layout.snapDirectory];
    this.#walDirectory = layout.walDirectory;
  }

  /** Anchors the directories that exist, and the others when the member creates them. */
  static async open(
    options: AnchoredDiskOptions,
    dependencies: AnchoredDiskDependencies,
  ): Promise<AnchoredDisk> {
    const disk = new AnchoredDisk(options, dependencies);
    for (const path of disk.#directories) await disk.#anchor(path);
    return disk;
  }

  /** Later calls find no files. It does not wait for a call that hangs: that one releases the anchors when it ends. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#runningCalls > 0) return;
    const anchors = [...this.#anchors.values(), ...this.#formerAnchors.splice(0)];
    this.#anchors.clear();
    this.#released ??= Promise.all(anchors.map((anchor) => anchor.release()));
    await this.#released;
  }

  async findReplaced(): Promise<string | undefined> {
    for (const root of this.#roots.toReversed()) {
      if ((await this.#anchors.get(root)?.compare(root)) === 'other') return root;
    }
    return await this.#check('write');
  }

  /** LevelDB gets an alias too, because its threads must not write into a directory that has replaced its own. */
  pin(directory: string): Promise<PinnedDirectory> {
    return this.#call('read', directory, async (located) => {
      const anchor = this.#pins ? await this.#dependencies.takeAnchor(located) : undefined;
      const release = async (): Promise<void> => await anchor?.release();
      await this.#confirm(directory, release);
      return { path: this.#pins ? (anchor?.alias ?? located) : directory, release };
    });
  }

  open(path: string, mode: OpenMode, options?: OpenOptions): Promise<DiskFile> {
    if (mode === 'read')
      return this.#call('read', path, (located) => this.#disk.open(located, mode, options));
    return this.#call('write', path, (located) =>
      this.#anchoringSegment(path, located, async () => {
        const file = await this.#disk.open(located, mode, options);
        await this.#confirm(path, async () => {
          try {
            if (mode === 'create' && (await file.isAt?.(located))) await this.#disk.remove(located);
          } finally {
            await file.close();
          }
        });
        return file;
      }),
    );
  }

  exists(path: string): Promise<boolean> {
    return this.#call('read', path, (located) => this.#disk.exists(located)).catch(ifGone(false));
  }

  fileSizeBytes(path: string): Promise<number> {
    return this.#call('read', path, (located) => this.#disk.fileSizeBytes(located));
  }

  writtenUnixMs(path: string): Promise<number | undefined> {
    return this.#call('read', path, (located) => this.#disk.writtenUnixMs(located));
  }

  freeBytes(path: string): Promise<number> {
    return this.#call('measure', path, (located) => this.#disk.freeBytes(located));
  }

  reservedBytes(path: string): Promise<number> {
    return this.#call('measure', path, async (at) => (await this.#disk.reservedBytes?.(at)) ?? 0);
  }

  sizeBytes(path: string): Promise<number> {
    return this.#call('measure', path, async (at) => (await this.#disk.sizeBytes?.(at)) ?? 0);
  }

  readDirectory(path: string): Promise<string[]> {
    return this.#call('read', path, (located) => this.#disk.readDirectory(located));
  }

  isLocked(path: string): Promise<boolean> {
    return this.#call('read', path, (located) => this.#disk.isLocked(located));
  }

  syncDirectory(path: string): Promise<void> {
    return this.#call('read', path, (located) => this.#disk.syncDirectory(located));
  }

  async makeDirectory(path: string): Promise<void> {
    const absolute = resolve(path);
    // A moved root must not come back empty: "mv" would put the restored one into it.
    if (this.#roots.includes(absolute) && this.#anchors.has(absolute)) return;
    await this.#call('name', path, async (located) => {
      const isNew = this.#directories.includes(absolute) && !(await this.#disk.exists(located));
      if (isNew) await this.#releaseWithin(absolute);
      await this.#disk.makeDirectory(located);
      if (this.#directories.includes(absolute)) return await this.#anchor(absolute);
      await this.#confirm(path, async () => {
        if ((await this.#disk.readDirectory(located)).length === 0)
          await this.#disk.removeTree(located);
      });
    });
  }

  async rename(from: string, to: string): Promise<void> {
    const move = async (source: string, target: string): Promise<void> => {
      await this.#disk.rename(source, target);
      // Only the rename of a sentinel needs confirming: other sources in a root are temporary, so a restored copy lacks
      // them. Undoing it is safe, because a rename cannot replace a directory that has content.
      if (this.#sentinelDirectories.includes(resolve(from)))
        await this.#confirm(from, () => this.#disk.rename(target, source));
    };
    await this.#call('name', from, (source) =>
      this.#locating('name', to, (target) =>
        this.#anchoringSegment(to, source, () =>
          this.#changingNames([from, to], () => move(source, target)),
        ),
      ),
    );
  }

  link(from: string, to: string): Promise<void> {
    return this.#call('name', to, (target) =>
      this.#locating('name', from, (source) => this.#disk.link(source, target)),
    );
  }

  remove(path: string): Promise<void> {
    return this.#call('name', path, (located) =>
      this.#changingNames([path], () =>
        this.#isSegment(resolve(path))
          ? this.#removeSegment(path, located)
          : this.#disk.remove(located),
      ),
    );
  }

  removeTree(path: string): Promise<void> {
    return this.#call('name', path, (located) =>
      this.#changingNames([path], () => this.#disk.removeTree(located)),
    ).catch(ifGone(undefined));
  }

  /** Parents come first. */
  get #directories(): string[] {
    return [...this.#roots.toReversed(), ...this.#sentinelDirectories];
  }

  async #call<T>(use: Use, path: string, work: (located: string) => Promise<T>): Promise<T> {
    const isOwn = this.#isOwn(path);
    if (isOwn && this.#isClosed) throw new FilesGoneError(`the member of ${path} has stopped`);
    this.#runningCalls++;
    try {
      const lost = isOwn && use !== 'measure' ? await this.#check(use) : undefined;
      if (lost !== undefined) throw goneError(lost);
      return await this.#locating(use, path, work);
    } finally {
      this.#runningCalls--;
      if (this.#isClosed) await this.close();
      else if (this.#runningCalls === 0)
        for (const anchor of this.#formerAnchors.splice(0)) await anchor.release();
    }
  }

  #isOwn(path: string): boolean {
    const absolute = resolve(path);
    return this.#roots.some((root) => isWithin(absolute, root));
  }

  /** Call it after a change of `path`. If the member's files are gone by now, it takes the change back and rejects. */
  async #confirm(path: string, takeBack: () => Promise<void>): Promise<void> {
    if (!this.#isOwn(path)) return;
    // A check that is under way may have looked before the change.
    await this.#lastCheck?.loss;
    const lost = await this.#check('write');
    if (lost === undefined) return;
    // Undoing fails if the change has gone away with the member's files.
    await takeBack().catch(() => {});
    throw goneError(lost);
  }

  /**
   * Removes a segment by renaming it first: a restored copy has segments of the same names, and only a rename can be
   * undone. If a crash leaves the renamed file, opening the WAL removes it.
   */
  async #removeSegment(path: string, located: string): Promise<void> {
    const aside = `${located}.tmp`;
    try {
      await this.#disk.rename(located, aside);
    } catch (error) {
      if (hasCode(error, 'ENOENT')) throw error;
      // A full disk may refuse the rename, and needs the removal most.
      return await this.#disk.remove(located);
    }
    const putBack = (): Promise<void> => this.#disk.rename(aside, located).catch(() => {});
    await this.#confirm(path, putBack);
    await this.#disk.remove(aside).catch(async (error: unknown) => {
      await putBack();
      throw error;
    });
  }

  async #locating<T>(use: Use, path: string, work: (located: string) => Promise<T>): Promise<T> {
    const located = this.#locate(resolve(path), use) ?? path;
    try {
      return await work(located);
    } catch (error) {
      throw replaceAliasInError(error, located, path);
    }
  }

  /**
   * The path through the deepest directory that has an alias. Reads go through a root instead, so that they notice a
   * missing store.
   */
  #locate(path: string, use: Use): string | undefined {
    const isChange = use === 'write' || use === 'name';
    for (const anchored of isChange ? this.#directories.toSorted(deepestFirst) : this.#roots) {
      const anchor = this.#anchors.get(anchored);
      if (anchor?.alias === undefined || !isWithin(use === 'name' ? dirname(path) : path, anchored))
        continue;
      // To reads, a store that was moved away looks damaged. Refuse changes, so that it is not marked as damaged.
      if (this.#missing.has(anchor) && !this.#roots.includes(anchored)) throw goneError(anchored);
      return anchor.alias + path.slice(anchored === sep ? 0 : anchored.length);
    }
    return undefined;
  }

  /** Resolves to a path that shows that the member's files are gone. Simultaneous calls share one check. */
  #check(use: Use): Promise<string | undefined> {
    const atMs = this.#dependencies.clock.nowMs();
    const last = this.#lastCheck;
    if (last && (this.#isChecking || (use === 'read' && atMs - last.atMs < READ_CHECK_MS)))
      return last.loss;
    this.#isChecking = true;
    const areRootsDue = atMs - this.#rootsCheckedAtMs >= ROOT_CHECK_MS;
    if (areRootsDue) this.#rootsCheckedAtMs = atMs;
    const checks = [...this.#anchors]
      .filter(([path, { alias }]) => areRootsDue || !(alias && this.#roots.includes(path)))
      .map(([path, anchor]) => this.#lossOf(path, anchor));
    const loss = Promise.all(checks).then((paths) => {
      this.#isChecking = false;
      return paths.find((path) => path !== undefined);
    });
    this.#lastCheck = { atMs, loss };
    return loss;
  }

  async #lossOf(path: string, anchor: Anchor): Promise<string | undefined> {
    const isRoot = this.#roots.includes(path);
    const found = await anchor.compare(isRoot ? path : (this.#locate(path, 'name') ?? path));
    if (found === 'missing') this.#missing.add(anchor);
    else this.#missing.delete(anchor);
    // The member itself may have changed the name meanwhile.
    if (found === 'same' || this.#anchors.get(path) !== anchor) return undefined;
    // A missing store is damage, which the member repairs.
    if (found === 'missing' && this.#sentinelDirectories.includes(path)) return undefined;
    if (!this.#hasWarned) {
      this.#hasWarned = true;
      this.#dependencies.logger.warn(
        "another program has moved, deleted or replaced this member's files. The next start will not find " +
          'what it writes from now on: stop it, or put them back',
        { path },
      );
    }
    return isRoot && anchor.alias !== undefined ? undefined : path;
  }

  /** Runs a rename or removal of the member's own, and anchors what has the names afterwards. */
  async #changingNames(paths: readonly string[], change: () => Promise<void>): Promise<void> {
    const changed = paths.map((path) => resolve(path));
    for (const path of changed) {
      const found = await this.#anchors.get(path)?.compare(this.#locate(path, 'name') ?? path);
      if (found === 'other') throw goneError(path);
    }
    for (const path of changed) await this.#releaseWithin(path);
    try {
      await change();
    } finally {
      for (const directory of this.#directories) {
        if (changed.some((path) => isWithin(directory, path))) await this.#anchor(directory);
      }
    }
  }

  #isSegment(path: string): boolean {
    return dirname(path) === this.#walDirectory && path.endsWith('.wal');
  }

  /**
   * Runs `change`, and anchors the file if `name` is a segment. The WAL opens only its newest segment for writing, and
   * names a new one by a rename. The anchor is taken at `source` before the change, because afterwards the name may
   * already lead into a restored copy.
   */
  async #anchoringSegment<T>(name: string, source: string, change: () => Promise<T>): Promise<T> {
    const path = resolve(name);
    if (!this.#isSegment(path)) return await change();
    const anchor = await this.#dependencies.takeAnchor(source);
    const result = await change().catch(async (error: unknown) => {
      await anchor?.release();
      throw error;
    });
    const former = this.#segment;
    this.#segment = path;
    await this.#keep(path, anchor);
    if (former !== undefined && former !== path) await this.#releaseWithin(former);
    await this.#anchor(this.#walDirectory);
    return result;
  }

  async #anchor(path: string): Promise<void> {
    if (this.#anchors.has(path)) return;
    await this.#keep(path, await this.#dependencies.takeAnchor(this.#locate(path, 'name') ?? path));
  }

  async #keep(path: string, anchor: Anchor | undefined): Promise<void> {
    if (this.#anchors.has(path)) await anchor?.release();
    else if (anchor !== undefined) this.#anchors.set(path, anchor);
  }

  async #releaseWithin(directory: string): Promise<void> {
    const released = [...this.#anchors].filter(([path]) => isWithin(path, directory));
    for (const [path] of released) this.#anchors.delete(path);
    for (const [, anchor] of released) {
      if (anchor.alias !== undefined) this.#formerAnchors.push(anchor);
      else await anchor.release();
    }
  }
}

const deepestFirst = (one: string, other: string): number => other.length - one.length;

const isWithin = (path: string, directory: string): boolean =>
  path === directory || path.startsWith(directory.endsWith(sep) ? directory : directory + sep);

const goneError = (path: string): Error =>
  new FilesGoneError(`another program has moved, deleted or replaced ${path}`);

const ifGone =
  <T>(result: T) =>
  (error: unknown): T => {
    if (error instanceof FilesGoneError) return result;
    throw error;
  };
