import { exponentialBounds, Histogram, OutcomeHistograms } from '../base/metrics.js';
import type { RequestKind } from '../proto/internal-request.js';

/** From 1 ms to 8 s, for disk operations. */
const DISK_BOUNDS = exponentialBounds(0.001, 2, 14);
/** From 0.1 ms to 52 s, for applying entries. */
const APPLY_BOUNDS = exponentialBounds(0.0001, 2, 20);

/** The counters and measurements of a member. They are plain numbers that their owners increase. */
export class MemberMetrics {
  /** How often a new leader was found. */
  leaderChanges = 0;
  /** How often this leader sent a heartbeat to all members too late. */
  lateHeartbeats = 0;
  /** Proposals that were dropped or whose result is unknown. */
  failedProposals = 0;
  /**
   * Forwarded writes that this member has dropped, by reason. Their clients see a timeout, unless the sender repeats
   * the write.
   */
  readonly droppedProposals = { timeout: 0, new_term: 0, queue_full: 0, invalid: 0 };
  /** Entries that took longer to apply than expected. */
  slowApplies = 0;
  /** Requests for a read index without a timely response. */
  slowReadIndexes = 0;
  failedReadIndexes = 0;
  /** Logins with a wrong password or an unknown name. */
  failedLogins = 0;
  /** 1 while a leader's snapshot is replacing the state. */
  snapshotsBeingApplied = 0;
  learnerPromotions = 0;
  /** Failed promotions of learners by reason. */
  readonly failedLearnerPromotions = new Map<string, number>();
  /** Time from the proposal of a request to its result, in seconds. */
  readonly requests = new OutcomeHistograms<RequestKind>(DISK_BOUNDS);
  /** Time for applying an entry, in seconds. */
  readonly applies = new OutcomeHistograms<RequestKind>(APPLY_BOUNDS);
  /** Time for reading a range, without the wait for the leader, in seconds. */
  readonly ranges = new Histogram(APPLY_BOUNDS);
  readonly failedRanges = new Histogram(APPLY_BOUNDS);
  /** How long the current write to the WAL has been blocked; 0 if the disk works. */
  logHungMs = 0;
  /** The same for the store. */
  storeHungMs = 0;
  walWrittenBytes = 0;
  readonly walWrites = new Histogram(DISK_BOUNDS);
  readonly walSyncs = new Histogram(DISK_BOUNDS);
  readonly backendCommits = new Histogram(DISK_BOUNDS);
  /** Time for `.snap` files, in seconds: encoding, syncing, and total. */
  readonly snapEncodes = new Histogram(DISK_BOUNDS);
  readonly snapSyncs = new Histogram(DISK_BOUNDS);
  readonly snapSaves = new Histogram(DISK_BOUNDS);
  /** Time for creating a database file from a view of the store, in seconds. */
  readonly databaseSnapshots = new Histogram(exponentialBounds(0.01, 2, 17));
  readonly defragments = new Histogram(exponentialBounds(0.1, 2, 13));
  readonly hashes = new Histogram(exponentialBounds(0.01, 2, 15));
  #leader = 0n;

  /** Records the result of a learner's promotion. */
  promotionEnded(failure: Error | undefined): void {
    if (failure === undefined) {
      this.learnerPromotions++;
      return;
    }
    const { failedLearnerPromotions: failed } = this;
    failed.set(failure.message, (failed.get(failure.message) ?? 0) + 1);
  }

  /** Records the current leader, 0 if there is none. */
  leaderIs(leader: bigint): void {
    if (leader !== 0n && leader !== this.#leader) this.leaderChanges++;
    this.#leader = leader;
  }
}
