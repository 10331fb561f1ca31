import {
  BackupError,
  type BackupFile,
  farthest,
  filesOf,
  hasData,
  otherPartOf,
  readCatalog,
  WrongKeyError,
} from '../backup/index.js';
import { errorText } from '../base/errors.js';
import { formatId } from '../membership/index.js';
import type { OwnBackup } from '../server/options.js';
import { initialClusterOf } from '../server/state/initial-cluster.js';
import type { Start } from './context.js';
import type { Surroundings } from './facts.js';
import { findSavedCluster } from './saved-cluster.js';

/** A member whose cluster runs does not need its backup, so a hanging storage delays its questions only this long. */
const PATIENCE_MS = 3000;
/** Pause after a search has failed. */
const RETRY_MS = 2000;

type Outcome = Pick<Surroundings, 'backup' | 'backupProblem'>;

/** For a member without data: finds out what `--backup-url` has of its cluster. */
export class OwnBackupSearch {
  readonly #start: Start;
  #search: Promise<void> | undefined;
  #outcome: Outcome = { backup: 'unreadable', backupProblem: 'it has not been searched yet' };
  /** The ids under which this member's cluster has saved, also at other addresses or with another setting of encryption. */
  #clusters: string[] = [];
  /** The id of the saved cluster that has this member's address, or that its flags give. */
  cluster: string | undefined;

  constructor(start: Start) {
    this.#start = start;
  }

  /** Call it again while the backup is unreadable. A slow search goes on between the calls. */
  async take(): Promise<Outcome> {
    const { backup, scope } = this.#start;
    if (backup === undefined) return { backup: 'none', backupProblem: '' };
    const isFirst = this.#search === undefined;
    this.#search ??= this.#searchUntilRead();
    if (isFirst) await Promise.race([this.#search, scope.sleep(PATIENCE_MS)]);
    return this.#outcome;
  }

  async #searchUntilRead(): Promise<void> {
    try {
      await this.#find();
      this.#outcome = { backup: this.#clusters.length > 0 ? 'saved' : 'none', backupProblem: '' };
    } catch (error) {
      this.#outcome = { backup: 'unreadable', backupProblem: errorText(error) };
      const again = (): Promise<void> => this.#searchUntilRead();
      void this.#start.scope.sleep(RETRY_MS).then(again, () => {});
    }
  }

  async #find(): Promise<void> {
    const start = this.#start;
    const { backup, options, layout, scope } = start;
    if (backup === undefined) return;
    const own = formatId(initialClusterOf(options).clusterId);
    const clusters = new Set<string>();
    let unread: string | undefined;
    for (const part of [otherPartOf(backup), backup]) {
      const timelines = await readCatalog(part, scope);
      const { atAddress, namesake, ...found } = await findSavedCluster(
        part,
        timelines,
        options,
        layout.searchDirectory,
        start,
      );
      const ofFlags = timelines.find(({ cluster }) => cluster === own)?.cluster;
      for (const cluster of [ofFlags, atAddress ?? namesake]) if (cluster) clusters.add(cluster);
      if (part === backup) this.cluster = atAddress ?? ofFlags;
      unread ??= found.unread;
    }
    if (clusters.size === 0 && unread !== undefined)
      throw new BackupError(
        `cluster ${unread} there is damaged, or needs its --backup-encryption-key-file`,
      );
    this.#clusters = [...clusters];
  }

  /**
   * Undefined if no client has written to those clusters. Call it when none of their members runs.
   * @throws the storage's error
   */
  async readData(): Promise<OwnBackup | undefined> {
    const { backup, scope } = this.#start;
    const ends: BackupFile[] = [];
    for (const part of backup ? [backup, otherPartOf(backup)] : []) {
      for (const cluster of this.#clusters) {
        const timelines = await readCatalog(part, scope, cluster);
        const newest = timelines.at(-1);
        // What cannot be read without another key may be anything.
        const isUsed = await hasData(part, timelines).catch((error: unknown) => {
          if (!(error instanceof WrongKeyError)) throw error;
          return true;
        });
        if (isUsed && newest) ends.push(farthest(filesOf(newest)) as BackupFile);
      }
    }
    const last = ends.toSorted((a, b) => (a.timeline < b.timeline ? -1 : 1)).at(-1);
    return last && { clusters: this.#clusters, last };
  }
}
