import { NO_NODE } from '../../raft/index.js';
import type { Wal } from '../../storage/wal/index.js';
import type { RaftDriver } from './raft-driver.js';

/** A heartbeat can bring a commit index a moment before the entries. */
const MIN_WAITED_TICKS = 2;

export interface StarvationDependencies {
  readonly wal: Pick<Wal, 'probe' | 'writingSinceMs'>;
  readonly room: { measuredFor(work: 'put'): number };
  readonly driver: Pick<
    RaftDriver,
    'leader' | 'committedIndex' | 'knownCommitIndex' | 'reportStarved'
  >;
}

/**
 * Tells the leader that this follower gets none of the committed entries that it lacks, although it could store them. A
 * leader whose disk hangs gives way for that, and would leave no leader behind if this member could not store its vote.
 * A member that gets nothing writes nothing, so it probes its WAL once in each election timeout.
 */
export class Starvation {
  readonly #electionTicks: number;
  readonly #dependencies: StarvationDependencies;
  #committedIndex = 0;
  #waitedTicks = 0;
  /** For how much longer the last probe counts. */
  #provenTicks = 0;

  constructor(electionTicks: number, dependencies: StarvationDependencies) {
    this.#electionTicks = electionTicks;
    this.#dependencies = dependencies;
  }

  tick(diskHangs: boolean): void {
    const { wal, room, driver } = this.#dependencies;
    const { committedIndex, knownCommitIndex, leader } = driver;
    const waits = committedIndex === this.#committedIndex && committedIndex < knownCommitIndex;
    const couldStore = waits && leader !== NO_NODE && !diskHangs && room.measuredFor('put') > 0;
    this.#committedIndex = committedIndex;
    this.#waitedTicks = couldStore ? this.#waitedTicks + 1 : 0;
    this.#provenTicks = couldStore ? Math.max(0, this.#provenTicks - 1) : 0;
    driver.reportStarved(this.#provenTicks > 0);
    if (
      this.#waitedTicks < MIN_WAITED_TICKS ||
      this.#provenTicks > 1 ||
      wal.writingSinceMs !== undefined
    )
      return;
    wal.probe((error) => {
      if (error === null) this.#provenTicks = this.#electionTicks + 1;
    });
  }
}
