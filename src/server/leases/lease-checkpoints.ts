import type { Clock } from '../../base/clock.js';
import { knob, relate } from '../../base/knob.js';
import type { Lease, Lessor } from '../../lease/index.js';
import type { LeaseCheckpoint } from '../../proto/generated/etcdserverpb.js';
import type { OwnRequests } from '../own-requests.js';
import type { LeadershipCheck } from './leadership-check.js';
import type { PendingRevocations } from './pending-revocations.js';

/** Interval between two checkpoints of a lease. */
const INTERVAL_MS = knob('lease-checkpoints.INTERVAL_MS', 5 * 60 * 1000, [100, 500, 500, 900]);
/** How often leases are checked. */
const CHECK_INTERVAL_MS = knob('lease-checkpoints.CHECK_INTERVAL_MS', 500, [50, 100]);
/** Leases per log entry, and entries per check. */
const MAX_BATCH = knob('lease-checkpoints.MAX_BATCH', 1000, [1, 2]);
const MAX_BATCHES_PER_CHECK = knob('lease-checkpoints.MAX_BATCHES_PER_CHECK', 10, [1, 2]);
relate(
  'leases are checked at least once between two checkpoints',
  () => CHECK_INTERVAL_MS.value > 0 && CHECK_INTERVAL_MS.value <= INTERVAL_MS.value,
);

export interface LeaseCheckpointsDependencies {
  readonly clock: Clock;
  readonly lessor: Lessor;
  readonly leadership: Pick<LeadershipCheck, 'ifConfirmed'>;
  readonly revocations: Pick<PendingRevocations, 'mayBeReplaced'>;
  readonly requests: Pick<OwnRequests, 'checkpointLeases'>;
}

/**
 * Every few minutes, writes the remaining time of long leases to the log, so that they do not start again
 * with their full time after a change of leader (feature gate LeaseCheckpoint). It runs on every member, but
 * only the leader's lessor schedules checkpoints. It first makes sure that this member is still the leader.
 */
export class LeaseCheckpoints {
  readonly #dependencies: LeaseCheckpointsDependencies;
  /** When each lease is due, earliest first; the interval is the same for all. */
  readonly #due = new Map<bigint, number>();
  /** Leases whose checkpoint is too low. The next leader would end them too early. */
  readonly #understated = new Set<bigint>();

  constructor(dependencies: LeaseCheckpointsDependencies) {
    this.#dependencies = dependencies;
    dependencies.lessor.observe({
      scheduled: (lease) => this.#schedule(lease),
      understated: ({ id }) => void this.#understated.add(id),
      revoked: (id) => void this.#due.delete(id),
      demoted: () => {
        this.#due.clear();
        this.#understated.clear();
      },
    });
  }

  start(): void {
    const { clock } = this.#dependencies;
    clock.setInterval(() => this.#check(), CHECK_INTERVAL_MS.value);
  }

  #schedule(lease: Lease): void {
    const leftSeconds =
      lease.remainingTtlSeconds > 0 ? lease.remainingTtlSeconds : lease.ttlSeconds;
    this.#due.delete(lease.id);
    this.#understated.delete(lease.id);
    if (leftSeconds * 1000 <= INTERVAL_MS.value) return;
    this.#due.set(lease.id, this.#dependencies.clock.nowMs() + INTERVAL_MS.value);
  }

  get #hasWork(): boolean {
    if (this.#understated.size > 0) return true;
    const [first] = this.#due.values();
    return first !== undefined && first <= this.#dependencies.clock.nowMs();
  }

  #check(): void {
    if (this.#hasWork) this.#dependencies.leadership.ifConfirmed(() => this.#propose());
  }

  #propose(): void {
    const { requests } = this.#dependencies;
    const corrections = this.#corrections();
    if (corrections.length > 0) requests.checkpointLeases(corrections);
    for (let batches = 0; batches < MAX_BATCHES_PER_CHECK.value; batches++) {
      const checkpoints = this.#takeDue();
      if (checkpoints.length > 0) requests.checkpointLeases(checkpoints);
      if (checkpoints.length < MAX_BATCH.value) return;
    }
  }

  /** Checkpoints that replace those that are too low. They are repeated until they are applied. */
  #corrections(): LeaseCheckpoint[] {
    const corrections: LeaseCheckpoint[] = [];
    for (const id of this.#understated) {
      if (corrections.length === MAX_BATCH.value) break;
      if (this.#dependencies.lessor.get(id) === undefined) this.#understated.delete(id);
      else corrections.push({ id, remainingTtl: 0 });
    }
    return corrections;
  }

  #takeDue(): LeaseCheckpoint[] {
    const { clock, lessor, revocations } = this.#dependencies;
    const nowMs = clock.nowMs();
    const checkpoints: LeaseCheckpoint[] = [];
    for (const [id, dueMs] of this.#due) {
      if (dueMs > nowMs || checkpoints.length === MAX_BATCH.value) break;
      this.#due.delete(id);
      const lease = lessor.get(id);
      if (lease === undefined || lessor.isExpired(lease)) continue;
      // Retry later in case Raft drops the proposal. When it is applied, the lease is scheduled again.
      this.#due.set(id, nowMs + INTERVAL_MS.value);
      // Round up, so that the lease never gets less than its remaining time.
      const remainingTtl = Math.ceil(lessor.remainingMs(lease) / 1000);
      // The lease was just renewed and has its full time, so no checkpoint is needed.
      if (remainingTtl >= lease.ttlSeconds) continue;
      if (revocations.mayBeReplaced(lease) || !lessor.expectCheckpoint(lease)) continue;
      checkpoints.push({ id, remainingTtl });
    }
    return checkpoints;
  }
}
