import { BusyInterval } from '../../base/busy-interval.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import type { Cluster } from '../../membership/index.js';
import type { MvccStore } from '../../mvcc/index.js';
import type { RoomReport, RoomState } from '../../peer/index.js';
import { formatNodeId, ProposalDroppedError } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import { ROOM_STEP_BYTES } from '../../storage/free-bytes.js';
import type { Wal } from '../../storage/wal/index.js';
import type { EtcdRollback } from '../etcd-rollback.js';
import type { MemberSnapshots } from '../member-snapshots.js';
import { successorsOf } from '../replication/log-monitor.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import { ELECTION_TIMEOUTS_PER_TRANSFER } from '../replication/store-monitor.js';
import { type Alarms, AlarmType } from '../state/alarms.js';
import type { DiskRoom } from './disk-room.js';
import type { PeerRooms } from './peer-rooms.js';
import type { WaitingWrites } from './waiting-writes.js';

/** The disks are measured this often while much is written or room is short, and otherwise each second. */
const BUSY_CHECK_MS = 50;
const IDLE_CHECK_MS = 1000;
/** With no room and nothing being freed for this long, a member is full. Most readers have ended by then. */
export const FULL_AFTER_MS = 1500;
/** A WAL that is over its allowance shrinks by one of so many files at a time. */
const WAL_STEPS = 4;
/** The share of the followers' reserves that puts under way may take. */
const UNDER_WAY_SHARE = 0.25;

export interface SpaceMonitorOptions {
  readonly memberId: bigint;
  readonly electionTimeoutMs: number;
  readonly maxWals: number;
}

export interface SpaceMonitorDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly room: DiskRoom;
  readonly others: PeerRooms;
  readonly writes: WaitingWrites;
  readonly driver: Pick<
    RaftDriver,
    | 'isLeader'
    | 'leadsAlone'
    | 'lastIndex'
    | 'matchIndex'
    | 'transferLeader'
    | 'propose'
    | 'process'
    | 'reportUnreachable'
  >;
  readonly wal: Pick<Wal, 'sizeBytes' | 'segmentSizeBytes' | 'limitSegments' | 'indexToShrinkTo'>;
  readonly snapshots: Pick<MemberSnapshots, 'shrinkLog' | 'forgetEntry'>;
  readonly etcdRollback: Pick<EtcdRollback, 'isOpen'>;
  readonly store: Pick<MvccStore, 'isFreeing' | 'freeSpace'>;
  readonly backend: Pick<Backend, 'space' | 'consistentIndex' | 'openViewCount' | 'sizeBytes'>;
  readonly cluster: Pick<Cluster, 'votingMembers'>;
  readonly alarms: Pick<Alarms, 'has' | 'isRaised'>;
  /** Raises the NOSPACE alarm. */
  readonly owner: { spaceExceeded(): Promise<void> };
}

/**
 * Measures the disks, and acts when room is short.
 *
 * 1. Puts wait, while the store and the WAL give up what is optional.
 * 2. If that cannot help, the member is *full*, and refuses the puts of its clients.
 * 3. A leader hands over if a quorum of the others is better off. It raises NOSPACE only if no quorum has room.
 * 4. A full follower gives the leader time for that. Then it takes puts into its reserve, because only a later entry
 *    can help it. After that it falls behind.
 */
export class SpaceMonitor {
  readonly #options: SpaceMonitorOptions;
  readonly #dependencies: SpaceMonitorDependencies;
  readonly #checks: BusyInterval;
  #isChecking = false;
  #isBusy = false;
  #isAsked = false;
  #isFull = false;
  #isRaising = false;
  /** Counted in checks: a pause of the process says nothing about freeing. */
  #stuckMs = 0;
  #transferredMs = -Infinity;
  /** The circumstances in which the store was last asked to free space. */
  #freedAt = '';

  constructor(options: SpaceMonitorOptions, dependencies: SpaceMonitorDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#checks = new BusyInterval(dependencies.scope, BUSY_CHECK_MS, () => {
      const wasBusy = this.#isBusy;
      this.#check();
      return wasBusy;
    });
  }

  start(): void {
    const { scope, room, alarms } = this.#dependencies;
    // A restart does not end the alarm. The first check corrects this if it was raised for a quota.
    this.#isFull = alarms.has({ memberId: this.#options.memberId, type: AlarmType.noSpace });
    room.onStale = () => this.#checks.wake();
    scope.setInterval(() => {
      if (!this.#checks.isAwake) this.#check();
    }, IDLE_CHECK_MS);
    this.#check();
  }

  /** Only a member that is short of room asks, so a leader then looks at all of them. */
  answer(): RoomReport {
    const { driver, backend, room } = this.#dependencies;
    this.#isAsked = driver.isLeader;
    if (this.#isAsked) this.#checks.wake();
    const snapshotBytes = Math.min(Number.MAX_SAFE_INTEGER, room.measuredFor('deletion'));
    return { state: this.#state, appliedIndex: backend.consistentIndex, snapshotBytes };
  }

  /** Whether full disks leave no quorum for puts. */
  get lacksQuorum(): boolean {
    const { others } = this.#dependencies;
    const { memberId } = this.#options;
    const isFull = (id: bigint): boolean =>
      id === memberId ? this.#isFull : others.stateOf(id) === 'full';
    const takesPuts = (id: bigint): boolean =>
      !isFull(id) && (id === memberId || others.isReachable(id));
    return this.#voters.some(isFull) && !this.#isQuorum(takesPuts);
  }

  /** Why this member takes no puts, which etcd's error does not say; undefined if it does. */
  get explanation(): string | undefined {
    if (this.#isFull) return "this member's disk is full";
    // A follower's puts would be refused in the log, which the full members have no room for.
    const { driver, alarms } = this.#dependencies;
    const decides = driver.isLeader || alarms.isRaised(AlarmType.noSpace);
    return decides && this.lacksQuorum ? 'the disks of other members are full' : undefined;
  }

  /**
   * The alarm and the deletions follow the puts that are in the log already. So those must fit into the reserves of a
   * quorum, and leave room for a rewrite.
   */
  get #quorumBytes(): number {
    const { others } = this.#dependencies;
    const voters = this.#voters;
    const present = voters.filter((id) => id === this.#options.memberId || others.isReachable(id));
    const reserves = present
      .map((id) => others.reserveOf(id))
      .sort((a, b) => Number(a < b) - Number(a > b));
    return (reserves[Math.floor(voters.length / 2)] ?? Infinity) * UNDER_WAY_SHARE;
  }

  get #state(): RoomState {
    if (this.#isFull) return 'full';
    return this.#dependencies.room.isAmple ? 'ample' : 'tight';
  }

  get #voters(): bigint[] {
    const { cluster, driver } = this.#dependencies;
    return driver.leadsAlone
      ? [this.#options.memberId]
      : cluster.votingMembers().map(({ id }) => id);
  }

  #isQuorum(counts: (id: bigint) => boolean): boolean {
    const voters = this.#voters;
    return voters.filter(counts).length > voters.length / 2;
  }

  #check(): void {
    const { scope, room, driver } = this.#dependencies;
    if (this.#isChecking) return;
    this.#isChecking = true;
    const checked = room.measure(driver.lastIndex).then(() => {
      this.#isChecking = false;
      if (!scope.isClosed) this.#act();
    });
    scope.spawn(checked);
  }

  #act(): void {
    const { room, others, writes, driver, backend, alarms, logger } = this.#dependencies;
    if (driver.isLeader) room.refusedBytes = 0;
    const wantedBytes = Math.max(room.refusedBytes, writes.wantedBytes);
    if (wantedBytes > 0 && backend.space.wantedBytes === 0)
      logger.warn(
        'a request, the end of a lease or a snapshot is too large for the free disk space',
      );
    backend.space.wantedBytes = wantedBytes;
    room.quorumBytes = driver.isLeader ? this.#quorumBytes : Infinity;
    const isShort = room.leftFor('put') <= 0 || wantedBytes > 0 || this.#isFull;
    const isAnyTight = isShort || !room.isAmple || this.#isAsked || others.isAnyTight;
    if (isAnyTight || alarms.isRaised(AlarmType.noSpace)) others.ask();
    this.#isAsked = false;

    const isFreeing = [this.#freeWal(), this.#freeStore()].includes(true);
    if (room.measuredFor('put') > 0 && wantedBytes === 0) this.#stuckMs = 0;
    else if (!isFreeing) this.#stuckMs += BUSY_CHECK_MS;
    const isExhausted = this.#stuckMs >= FULL_AFTER_MS;
    this.#decideFull(isExhausted);

    const { lacksQuorum } = this;
    if (driver.isLeader && lacksQuorum) this.#raiseAlarm();
    else if (driver.isLeader && isShort) this.#handOver();
    if (driver.isLeader && isAnyTight) this.#offerSnapshots();
    // When a reader ends there will be something to free, and that needs the room.
    const reserveWork = lacksQuorum && backend.openViewCount === 0 ? 'deletion' : 'catchUp';
    room.followerWork = this.#stuckMs >= 2 * FULL_AFTER_MS && !isFreeing ? reserveWork : 'put';
    const refusal = this.explanation === undefined ? undefined : this;
    writes.retry({
      isExhausted,
      refusal,
      isHandingOver: driver.isLeader && !lacksQuorum,
    });
    driver.process();
    this.#isBusy = isShort || refusal !== undefined || writes.count > 0;
    if (this.#isBusy) this.#checks.wake();
  }

  /** It stays full until optional work has room again, so that puts are not refused on and off. */
  #decideFull(isExhausted: boolean): void {
    const { room, logger } = this.#dependencies;
    const lacksRoom =
      room.refusedBytes > 0 || room.measuredFor(this.#isFull ? 'optional' : 'put') <= 0;
    const isFull = lacksRoom && (this.#isFull || isExhausted);
    if (isFull === this.#isFull) return;
    this.#isFull = isFull;
    if (isFull)
      logger.warn('the disk is full, and puts are refused: free space or enlarge the volume');
    else logger.info('the disk has room for puts again');
  }

  /** Returns whether the store is at work. */
  #freeStore(): boolean {
    const { room, store, backend } = this.#dependencies;
    const isFreeing = store.isFreeing || backend.space.rewritingBytes > 0;
    const steps = Math.ceil(
      (room.measuredFor('optional') - backend.space.wantedBytes) / ROOM_STEP_BYTES,
    );
    // Each attempt counts all keys, so there is none while nothing has changed.
    const circumstances = `${steps} ${backend.openViewCount}`;
    if (steps > 0 || (circumstances !== this.#freedAt && store.freeSpace()))
      this.#freedAt = circumstances;
    return isFreeing;
  }

  /** Returns whether the WAL is shrinking, or will when a slower member has caught up. */
  #freeWal(): boolean {
    const { room, wal, others, snapshots, etcdRollback, driver, backend } = this.#dependencies;
    if (this.#options.maxWals === 0) return false;
    const leastBytes = Math.min(ROOM_STEP_BYTES, wal.segmentSizeBytes);
    const segmentBytes = Math.max(leastBytes, room.walAllowanceBytes / WAL_STEPS);
    wal.limitSegments(segmentBytes);
    const allowedBytes = Math.max(room.walAllowanceBytes, 2 * segmentBytes);
    const isUrgent = room.measuredFor('optional') <= 0;
    // The way back to etcd needs all of the WAL, and is given up last.
    if (wal.sizeBytes <= allowedBytes || (etcdRollback.isOpen && !isUrgent)) return false;
    others.ask();
    const mayWrite = room.measuredFor('rescue') > 0;
    const wanted = mayWrite ? wal.indexToShrinkTo(allowedBytes) : 0;
    // Members with equal disks have no room for a snapshot, so they wait for each other. One with room waits for nobody.
    const isTight = !room.isAmple;
    const isTruncating = snapshots.shrinkLog(
      Math.min(wanted, others.neededIndex(() => isTight) + 1),
    );
    const appliedIndex = backend.consistentIndex;
    if (isUrgent && wanted > appliedIndex && appliedIndex === driver.lastIndex)
      this.#proposeNothing();
    const awaited = others.neededIndex((state) => isTight && state !== 'full');
    return isTruncating || awaited + 1 < Math.min(wanted, appliedIndex);
  }

  /** A file of the WAL ends with an entry, and can go only when the next file has some. */
  #proposeNothing(): void {
    const { driver } = this.#dependencies;
    try {
      if (driver.isLeader) driver.propose([Buffer.alloc(0)]);
    } catch (error) {
      if (!(error instanceof ProposalDroppedError)) throw error;
    }
  }

  /** A full member cannot reach a deletion through the puts before it. But what is left of the store may fit. */
  #offerSnapshots(): void {
    const { others, backend, driver, snapshots } = this.#dependencies;
    for (const id of others.stuckWithRoomFor(backend.sizeBytes())) {
      snapshots.forgetEntry((driver.matchIndex(id) ?? 0) + 1);
      driver.reportUnreachable(id);
    }
  }

  #raiseAlarm(): void {
    const { room, owner } = this.#dependencies;
    if (this.#isRaising || room.measuredFor('rescue') <= 0) return;
    this.#isRaising = true;
    void owner.spaceExceeded().finally(() => {
      this.#isRaising = false;
    });
  }

  #handOver(): void {
    const { scope, others, cluster, driver, logger } = this.#dependencies;
    const { memberId, electionTimeoutMs } = this.#options;
    const state = this.#state;
    const isBetterOff = (id: bigint): boolean => {
      const other = others.stateOf(id);
      return other !== state && (other === 'ample' || (other === 'tight' && state === 'full'));
    };
    const successor = successorsOf(memberId, cluster, driver).find(isBetterOff);
    const pauseMs = ELECTION_TIMEOUTS_PER_TRANSFER * electionTimeoutMs;
    if (
      successor === undefined ||
      !this.#isQuorum(isBetterOff) ||
      scope.nowMs() < this.#transferredMs + pauseMs
    )
      return;
    this.#transferredMs = scope.nowMs();
    logger.warn('transferring the leadership, because the disk is short of room', {
      'transferee-member-id': formatNodeId(successor),
    });
    driver.transferLeader(successor);
  }
}
