import { NO_NODE } from '../../raft/index.js';
import type { Wal } from '../../storage/wal/index.js';
import type { RaftDriver } from './raft-driver.js';

/** A heartbeat can bring a commit index a moment before the entries. */
const MIN_WAITED_TICKS = 2;
/** A vote takes up to this many writes, and must arrive within an election timeout. So a slower probe proves nothing. */
const WRITES_PER_VOTE = 3;

export interface StarvationDependencies {
  readonly wal: Pick<Wal, 'probe' | 'writingSinceMs'>;
  readonly room: { measuredFor(work: 'put'): number };
  readonly driver: Pick<RaftDriver, 'node' | 'reportStarved'>;
}

/**
 * Tells the leader that this follower gets none of the committed entries that it lacks, although it could store them. A
 * leader whose disk hangs gives way for that, and would leave no leader behind if this member could not store its vote.
 * A member that gets nothing writes nothing, so it probes its WAL once in each election timeout.
 */
export class Starvation {
  readonly #electionTicks: number;
  readonly #dependencies: StarvationDependencies;
  #ticks = 0;
  #committedIndex = 0;
  #waitedTicks = 0;
  #probeDueTick = 0;
  #provenUntilTick = 0;

  constructor(electionTicks: number, dependencies: StarvationDependencies) {
    this.#electionTicks = electionTicks;
    this.#dependencies = dependencies;
  }

  tick(diskHangs: boolean): void {
    const { wal, room, driver } = this.#dependencies;
    const { committedIndex, knownCommitIndex, leader } = driver.node;
    const waits = committedIndex === this.#committedIndex && committedIndex < knownCommitIndex;
    const couldStore = waits && leader !== NO_NODE && !diskHangs && room.measuredFor('put') > 0;
    this.#ticks++;
    this.#committedIndex = committedIndex;
    this.#waitedTicks = couldStore ? this.#waitedTicks + 1 : 0;
    const isWaiting = this.#waitedTicks >= MIN_WAITED_TICKS;
    driver.reportStarved(isWaiting && this.#ticks <= this.#provenUntilTick);
    if (isWaiting && this.#ticks >= this.#probeDueTick && wal.writingSinceMs === undefined)
      this.#probe();
  }

  #probe(): void {
    const startTick = this.#ticks;
    this.#probeDueTick = startTick + this.#electionTicks;
    this.#dependencies.wal.probe((error) => {
      const isQuick = (this.#ticks - startTick + 1) * WRITES_PER_VOTE <= this.#electionTicks;
      if (error === null && isQuick) this.#provenUntilTick = this.#probeDueTick;
    });
  }
}
