import { runCompaction } from './compaction.js';
import type { AutoCompactionDependencies, AutoCompactor } from './types.js';

const INTERVAL_MS = 5 * 60_000;

/** Keeps a fixed number of revisions: every five minutes, it compacts all older ones. */
export class RevisionCompactor implements AutoCompactor {
  readonly #dependencies: AutoCompactionDependencies;
  readonly #retentionRevisions: number;
  #compactedRevision = 0;

  constructor(retentionRevisions: number, dependencies: AutoCompactionDependencies) {
    this.#dependencies = dependencies;
    this.#retentionRevisions = retentionRevisions;
  }

  start(): void {
    const { clock } = this.#dependencies;
    clock.setTimeout(() => void this.#check(), INTERVAL_MS);
  }

  async #check(): Promise<void> {
    const { driver, store } = this.#dependencies;
    const target = store.revision - this.#retentionRevisions;
    if (driver.isLeader && target > 0 && target !== this.#compactedRevision)
      await this.#compact(target);
    this.start();
  }

  async #compact(revision: number): Promise<void> {
    const isDone = await runCompaction(
      {
        mode: 'revision',
        revision,
        fields: { 'revision-compaction-retention': this.#retentionRevisions },
        retryIntervalMs: INTERVAL_MS,
      },
      this.#dependencies,
    );
    if (isDone) this.#compactedRevision = revision;
  }
}
