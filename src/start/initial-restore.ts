import {
  BackupError,
  type BackupFile,
  type BackupStorage,
  findForeignFiles,
  hasFile,
  type Moment,
  MomentError,
  mainLineageOf,
  newestRevisionOf,
  planRestore,
  REVISION_STEP,
  readCatalog,
  skipDamage,
  type Timeline,
  timeName,
  withoutIdleTimelines,
  writersOf,
} from '../backup/index.js';
import type { Clock } from '../base/clock.js';
import { layoutOf } from '../base/layout.js';
import type { Logger } from '../base/logger.js';
import { descendsFrom } from '../base/timeline.js';
import { formatId } from '../membership/index.js';
import { restoreBackup } from '../recovery/backup/restore-backup.js';
import { chooseRevisionBump, isBumpedFrom } from '../recovery/backup/revision-bump.js';
import { BootstrapError } from '../server/errors.js';
import type { OwnBackup, Restorer, SavedCluster } from '../server/options.js';
import { initialClusterOf } from '../server/state/initial-cluster.js';
import type { Disk } from '../storage/disk.js';
import {
  type AddressOptions,
  findSavedCluster,
  readSavedCluster,
  stateOfFullBackup,
} from './saved-cluster.js';
import { findSuccessor } from './successor.js';

export interface InitialRestoreOptions extends AddressOptions {
  /** The id of the saved cluster; '' for this one, or else the only one there. */
  readonly cluster: string;
  /** The moment to restore; undefined for the newest. */
  readonly unixMs: number | undefined;
  /** Without a backup, the cluster begins empty. */
  readonly isOptional: boolean;
}

export interface InitialRestoreDependencies {
  readonly storage: BackupStorage;
  /** The same location with encryption if `storage` is without, and the reverse. Only for names. */
  readonly hiddenStorage: BackupStorage;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** What a member needs to restore exactly the state of another one. As JSON, this is an origin. */
interface Point {
  readonly cluster: string;
  readonly unixMs: number;
  readonly index: number;
  readonly revision: number;
  readonly revisionBump: number;
}

interface Choice {
  readonly cluster: string;
  readonly moment: Moment;
  readonly revisionBump: number;
}

const BEGIN_EMPTY = 'start all initial members once without the --initial-restore flags';
/** A server has no flag for a revision. */
const MOMENT_FLAGS = {
  at: '--initial-restore-at',
  revision: '--revision in "etcdutl backup restore"',
};

/**
 * Restores a continuous backup at the first start of an initial member (`--initial-restore-url`).
 */
export class InitialRestore implements Restorer {
  readonly #options: InitialRestoreOptions;
  readonly #dependencies: InitialRestoreDependencies;
  /** The id of the cluster to restore; '' until it is known. */
  #cluster: string;
  /** The cluster that has a member at this one's address, and another id than its flags give. */
  #atAddress: string | undefined;
  /** The ids of this member's cluster, if the source is the backup to which that saves. */
  #ownClusters: readonly string[] = [];

  constructor(options: InitialRestoreOptions, dependencies: InitialRestoreDependencies) {
    this.#options = options;
    this.#cluster = options.cluster;
    this.#dependencies = dependencies;
  }

  async allowsEmpty(): Promise<boolean> {
    if (!this.#options.isOptional) return false;
    const { storage, hiddenStorage, clock, logger } = this.#dependencies;
    return await explained(async () => {
      const saved = await withoutIdleTimelines(storage, await readCatalog(storage, clock));
      if (saved.length > 0 || (await readCatalog(hiddenStorage, clock)).length > 0) return false;
      const { notes, unknown } = await this.#findForeignFiles();
      if (unknown !== undefined) return false;
      // Warn, because a mistyped URL looks just like a first installation.
      logger.warn('there is no backup to restore, so this member begins empty', {
        url: storage.url,
        ...(notes.length > 0 && { 'other-files': notes }),
      });
      return true;
    });
  }

  #findForeignFiles(): ReturnType<typeof findForeignFiles> {
    const { storage, hiddenStorage } = this.#dependencies;
    return findForeignFiles(storage.listAll ? storage : hiddenStorage);
  }

  /** @throws BackupError if a location without a backup has something else */
  async #checkNoForeignFiles(): Promise<void> {
    const { url } = this.#dependencies.storage;
    const { unknown } = await this.#findForeignFiles();
    if (unknown === undefined) return;
    throw new BackupError(
      `${url} has no backup, but other files, such as ${unknown}. Name one snapshot ` +
        `file, or the --backup-url of a cluster. To begin without data, move those files away, or ${BEGIN_EMPTY}`,
    );
  }

  /** Without the time, which may be left over. */
  get commandArguments(): string[] {
    return [
      this.#dependencies.storage.url,
      ...(this.#cluster === '' ? [] : [`--cluster=${this.#cluster}`]),
    ];
  }

  savedCluster(scratchDirectory: string): Promise<SavedCluster | undefined> {
    const { storage, clock } = this.#dependencies;
    const { clusterId, members } = initialClusterOf(this.#options);
    const ownUrls = members.flatMap(({ peerUrls }) => peerUrls);
    return explained(async () => {
      const timelines = await readCatalog(storage, clock);
      if (timelines.length === 0) return undefined;
      const options = this.#options;
      const found = await findSavedCluster(
        storage,
        timelines,
        options,
        scratchDirectory,
        this.#dependencies,
      );
      this.#atAddress = found.atAddress;
      const cluster = this.#chooseCluster(timelines, formatId(clusterId));
      this.#cluster = cluster;
      const saved = await readSavedCluster(storage, cluster, scratchDirectory, this.#dependencies);
      const savedUrls = saved?.members.flatMap(({ peerUrls }) => peerUrls) ?? [];
      const isOwn =
        cluster === formatId(clusterId) || savedUrls.some((url) => ownUrls.includes(url));
      if (saved && cluster === this.#atAddress)
        return { ...saved, clusterId: BigInt(`0x${cluster}`) };
      return isOwn ? saved : undefined;
    });
  }

  async covers({ clusters, last }: OwnBackup): Promise<boolean> {
    const { storage, hiddenStorage, clock } = this.#dependencies;
    const all = await explained(async () => [
      ...(await readCatalog(storage, clock)),
      ...(await readCatalog(hiddenStorage, clock)),
    ]);
    // Without a chosen cluster nothing is readable, and the restore says why.
    const isOwn =
      (this.#cluster === '' || clusters.includes(this.#cluster)) &&
      all.some(
        (each) =>
          each.cluster === last.cluster &&
          each.name === last.timeline &&
          hasFile(each, ({ index }) => index >= last.index),
      );
    this.#ownClusters = isOwn ? clusters : [];
    const first = all.find(({ cluster }) => cluster === this.#cluster);
    return isOwn || (first?.name ?? '') > timeName(last.unixMs);
  }

  restore(dataDir: string, origin: string | undefined): Promise<string> {
    return explained(() => this.#restore(dataDir, origin));
  }

  async #restore(dataDir: string, origin: string | undefined): Promise<string> {
    const { storage, clock, logger } = this.#dependencies;
    const all = await readCatalog(storage, clock);
    const choice = origin === undefined ? await this.#choose(all, dataDir) : choiceOf(origin);
    const { cluster, moment, revisionBump } = choice;
    const timelines = all.filter((timeline) => timeline.cluster === cluster);
    const { unixMs, index, revision } = await restoreBackup(
      storage,
      { ...this.#options, dataDir, walDir: '', moment, timelines, newestRevision: 0, revisionBump },
      this.#dependencies,
    );
    if (origin === undefined && moment.unixMs !== undefined)
      await this.#checkNotRestoredBefore({ unixMs: moment.unixMs, revision }, all, dataDir);
    const point: Point = { cluster, unixMs, index, revision, revisionBump };
    const restored = JSON.stringify(point);
    if (origin !== undefined && restored !== origin) {
      throw new BackupError(`another member has restored ${origin}, but this one ${restored}`);
    }
    logger.info('restored a backup for the first start', {
      url: storage.url,
      cluster,
      time: new Date(unixMs).toISOString(),
      revision,
      'bump-revision': revisionBump,
    });
    return restored;
  }

  /** `--initial-restore-at` acts once. If it is left over, it must not discard what was written since. */
  async #checkNotRestoredBefore(
    { unixMs, revision }: Pick<Point, 'unixMs' | 'revision'>,
    all: readonly Timeline[],
    dataDir: string,
  ): Promise<void> {
    const { storage } = this.#dependencies;
    const isSameState = (other: number): boolean =>
      other > revision && (other - revision) % REVISION_STEP === 0;
    const main = mainLineageOf(all.filter(({ cluster }) => this.#ownClusters.includes(cluster)));
    if (isSameState(newestRevisionOf(main))) return;
    for (const { fullBackups, segments } of main) {
      const [full] = fullBackups;
      const [first = full] = segments;
      if (!first || first.revision < revision + REVISION_STEP || !isBumpedFrom(revision, first))
        continue;
      const scratch = layoutOf(dataDir).scratchDirectory;
      const state =
        full &&
        (await stateOfFullBackup(storage, full, scratch, this.#dependencies).catch(skipDamage));
      if (state && !isSameState(state.restoredRevision ?? 0)) continue;
      const at = new Date(unixMs).toISOString();
      throw new BackupError(
        `the cluster has gone back to ${at} before, and the backup has what it wrote since. For the newest state, ` +
          'start all initial members without --initial-restore-at. To go back again on purpose, keep it, and give them a --backup-url that is empty',
      );
    }
  }

  async #choose(readable: readonly Timeline[], dataDir: string): Promise<Choice> {
    const { storage, hiddenStorage, clock } = this.#dependencies;
    const hidden = await readCatalog(hiddenStorage, clock);
    const used = await withoutIdleTimelines(storage, readable);
    const all = [...used, ...hidden].sort((a, b) => (a.name < b.name ? -1 : 1));
    if (all.length === 0) await this.#checkNoForeignFiles();
    const ownCluster = formatId(initialClusterOf(this.#options).clusterId);
    const cluster = this.#chooseCluster(all, ownCluster);
    const moment = { unixMs: this.#options.unixMs };
    const isChosen = (timeline: Timeline): boolean => timeline.cluster === cluster;
    if (this.#options.cluster === '') {
      await this.#checkNotCopy(readable, cluster, dataDir);
      this.#checkNotSucceeded(all, cluster);
    }
    const begun = all.filter((timeline) => isChosen(timeline) && hasBegun(timeline, moment));
    if (hidden.some((timeline) => timeline === begun.at(-1))) {
      throw new BackupError(
        'the state to restore was saved with another setting of --backup-encryption-key-file',
      );
    }
    checkHasFullBackup(all, cluster);
    const { full } = await planRestore(storage, readable.filter(isChosen), moment);
    // Clients may also have seen the revisions of this cluster's earlier timelines.
    const seen = [...readable, ...hidden].filter(
      (timeline) => isChosen(timeline) || timeline.cluster === ownCluster,
    );
    // No member runs while this one chooses the revision bump for all, so the rule for a single
    // member applies.
    const alone = this.#options.initialMembers.slice(0, 1);
    const revisionBump = chooseRevisionBump(full.revision, newestRevisionOf(seen), alone);
    return { cluster, moment, revisionBump };
  }

  /** A restored cluster with an id of its own may be a mere copy, if its original has gone on beside it. */
  async #checkNotCopy(all: readonly Timeline[], cluster: string, dataDir: string): Promise<void> {
    const first = all.find((each) => each.cluster === cluster && each.fullBackups.length > 0);
    const full = first?.fullBackups[0];
    if (first === undefined || full === undefined) return;
    const isLater = ({ unixMs }: BackupFile): boolean => timeName(unixMs) > first.name;
    const beside = all.filter((each) => each.cluster !== cluster && hasFile(each, isLater));
    if (beside.length === 0) return;
    const { storage } = this.#dependencies;
    // The directory of the restore is still free, and is removed again.
    const state = await stateOfFullBackup(storage, full, dataDir, this.#dependencies).catch(
      skipDamage,
    );
    const original = beside.find(({ marks }) =>
      writersOf(marks).some((id) => descendsFrom(state?.record, id)),
    );
    if (original === undefined) return;
    throw new BackupError(
      `cluster ${cluster} was restored from cluster ${original.cluster}, which has saved there since: ` +
        'set --initial-restore-cluster to the one that you want',
    );
  }

  #checkNotSucceeded(all: readonly Timeline[], cluster: string): void {
    const successor = this.#options.unixMs === undefined && findSuccessor(all, this.#options);
    if (successor) {
      throw new BackupError(
        `cluster ${successor} has taken this one's place. If it runs, add this member to it with ` +
          `"etcdctl member add". If it is lost, set --initial-restore-cluster=${successor}, or to ` +
          `give up its writes, --initial-restore-cluster=${cluster}`,
      );
    }
    const later = all.at(-1)?.cluster;
    if (later === cluster) return;
    this.#dependencies.logger.warn(
      `cluster ${later} has begun to save there after this one; if it has taken this one's place, ` +
        `empty all members and start them with --initial-restore-cluster=${later}`,
    );
  }

  #chooseCluster(timelines: readonly Timeline[], ownCluster: string): string {
    const saved = [...new Set(timelines.map(({ cluster }) => cluster))];
    const [first] = saved;
    if (first === undefined) {
      throw new BackupError(
        `there is no backup at ${this.#dependencies.storage.url}; to begin without data then, set ` +
          '--initial-restore-optional',
      );
    }
    // With --initial-restore-at, prefer the cluster of the flags: that moment may be from before
    // the cluster at our address began.
    const isPinned = this.#options.unixMs !== undefined && saved.includes(ownCluster);
    const own = isPinned ? ownCluster : (this.#atAddress ?? ownCluster);
    const wanted = this.#options.cluster || (saved.length === 1 ? first : own);
    if (saved.includes(wanted)) return wanted;
    throw new BackupError(
      `cluster ${wanted} is not saved there: set --initial-restore-cluster to one of ${saved.join()}`,
    );
  }
}

function checkHasFullBackup(all: readonly Timeline[], cluster: string): void {
  const whole = all
    .filter(({ fullBackups }) => fullBackups.length > 0)
    .map((timeline) => timeline.cluster);
  if (whole.includes(cluster)) return;
  const advice = whole.length > 0 ? `set --initial-restore-cluster=${whole.at(-1)}` : BEGIN_EMPTY;
  throw new BackupError(
    `the backup has writes of cluster ${cluster}, but does not have a full backup yet. To give them up, ${advice}`,
  );
}

function hasBegun(timeline: Timeline, { unixMs = Number.POSITIVE_INFINITY }: Moment): boolean {
  return hasFile(timeline, (file) => file.unixMs <= unixMs);
}

function choiceOf(origin: string): Choice {
  const { cluster, unixMs, revision, revisionBump }: Point = JSON.parse(origin);
  if (![unixMs, revision, revisionBump].every(Number.isFinite)) {
    throw new BackupError(
      `another member has restored ${origin}, which is not a moment of a backup`,
    );
  }
  return { cluster, moment: { unixMs, expectedRevision: revision }, revisionBump };
}

async function explained<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    const text = error instanceof MomentError ? error.describe(MOMENT_FLAGS) : error.message;
    throw new BootstrapError(`--initial-restore-url: ${text}`, { cause: error });
  }
}
