import { type Entry, EntryType } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';
import { SPACE_STEP_BYTES, spaceIn } from '../../storage/free-bytes.js';
import { allowanceOf, freeSpaceFor, UNLIMITED, type Work } from '../../storage/space-budget.js';
import type { Wal } from '../../storage/wal/index.js';
import type { AppendSpace } from '../replication/append-gate.js';
import { type Cost, type CostSource, costOf, plainBytesOf } from './entry-cost.js';
import { FIRST_DECISION, type SpaceDecision } from './space-state.js';

const requestOf = ({ type, data }: Entry): Uint8Array =>
  type === EntryType.normal ? data : new Uint8Array(0);

export interface FreeSpaceDependencies extends CostSource {
  readonly disk: Disk;
  readonly wal: Pick<Wal, 'sizeBytes'>;
  readonly backend: Backend;
  /** A directory on the store's disk that no snapshot replaces. */
  readonly storeDirectory: string;
  readonly walDirectory: string;
}

/**
 * A member's account of its disks: the free space at the last measurement, less what it has promised to entries
 * that are not in the store yet. It does not know whether WAL and store share a disk, so the fuller one counts.
 */
export class FreeSpace implements AppendSpace {
  /** Called when a new measurement is due. */
  onStale: () => void = () => {};
  /** What the budget allows the WAL. */
  walAllowanceBytes = Infinity;
  readonly #dependencies: FreeSpaceDependencies;
  #decision = FIRST_DECISION;
  /**
   * What was too large for the disk: the leader's last append or snapshot. The next field has the largest waiting
   * write. 0 if there is none.
   */
  #refused: number | 'snapshot' = 0;
  #refusedWriteBytes = 0;
  #storeSpace = UNLIMITED;
  #walSpace = UNLIMITED;
  /** What the entries between two measurements will take. */
  #promises: { lastIndex: number; sizeBytes: number }[] = [];
  /** Promised since the last measurement began. */
  #recentBytes = 0;
  /** The entries up to this one are known to be committed. */
  #committedIndex = 0;
  /** The first entry of an append that was refused since the last check. */
  #refusedIndex = Infinity;
  /** A waiting append is offered again and again. */
  #priced: { readonly last: Entry | undefined; readonly cost: Cost } | undefined;

  constructor(dependencies: FreeSpaceDependencies) {
    this.#dependencies = dependencies;
  }

  /** What follows from the last measurement. */
  get decision(): SpaceDecision {
    return this.#decision;
  }

  follow(decision: SpaceDecision): void {
    const { space } = this.#dependencies.backend;
    this.#decision = decision;
    space.wantedBytes = decision.wantedBytes;
    space.isNeededBack = decision.isNeededBack;
  }

  /** How much more space is needed. A refused snapshot has no known size, so it asks for all space that can be freed. */
  wantedBytes(isLeader: boolean): number {
    if (isLeader) this.#refused = 0;
    if (this.#refused === 'snapshot') return Number.MAX_SAFE_INTEGER;
    return Math.max(this.#refused, this.#refusedWriteBytes);
  }

  snapshotEnded(hasFitted: boolean): void {
    this.#refused = hasFitted ? 0 : 'snapshot';
  }

  /** A write is too large for the disk. That counts until {@link forgetWrites}. */
  refuseWrite(sizeBytes: number): void {
    this.#refusedWriteBytes = Math.max(this.#refusedWriteBytes, sizeBytes);
  }

  forgetWrites(): void {
    this.#refusedWriteBytes = 0;
  }

  /** One at a time. The log ends at `lastIndex`, and is in the WAL up to `durableIndex`. */
  async measure(lastIndex: number, durableIndex: number): Promise<void> {
    const { disk, backend, wal, storeDirectory, walDirectory } = this.#dependencies;
    const { consistentIndex, unflushedBytes, space } = backend;
    if (this.#recentBytes > 0) this.#promises.push({ lastIndex, sizeBytes: this.#recentBytes });
    this.#recentBytes = 0;
    // This comes before the measurement, so that no entry is missing from both. A new leader may have shortened the log.
    const doneIndex = Math.min(consistentIndex, durableIndex);
    const isPending = (index: number): boolean => Math.min(index, lastIndex) > doneIndex;
    this.#promises = this.#promises.filter((each) => isPending(each.lastIndex));
    [this.#storeSpace, this.#walSpace] = await Promise.all([
      spaceIn(disk, storeDirectory),
      spaceIn(disk, walDirectory),
    ]);
    const olderBytes = this.#promises.reduce((sum, each) => sum + each.sizeBytes, unflushedBytes);
    space.promisedBytes = olderBytes + this.#recentBytes;
    const walFreeBytes = freeSpaceFor('optional', this.#walSpace, backend.knownSizeBytes);
    this.walAllowanceBytes = allowanceOf(wal.sizeBytes, walFreeBytes - space.wantedBytes);
  }

  /** The free space for this work at the last measurement. */
  measuredFor(work: Work): number {
    const size = this.#dependencies.backend.knownSizeBytes;
    return Math.min(
      freeSpaceFor(work, this.#storeSpace, size),
      freeSpaceFor(work, this.#walSpace, size),
    );
  }

  /** What is left of that. The reserve of puts includes the running rewrite. */
  leftFor(work: Work): number {
    const { promisedBytes, rewritingBytes } = this.#dependencies.backend.space;
    if (work === 'put')
      return Math.min(this.measuredFor(work), this.#decision.quorumBytes) - promisedBytes;
    return this.measuredFor(work) - promisedBytes - rewritingBytes;
  }

  /** Whether the disk would have free space if the WAL gave up its old files. Disks of one size count as one. */
  get isAmple(): boolean {
    const walBytes = this.#dependencies.wal.sizeBytes;
    const isShared = this.#storeSpace.sizeBytes === this.#walSpace.sizeBytes;
    return this.measuredFor('besideReader') + (isShared ? walBytes : 0) >= 0;
  }

  /** Entries are not decoded while the disk has free space even for the deletion of every key. */
  sizeOf(entries: readonly Uint8Array[]): number {
    const isAmple = this.leftFor('besideReader') > this.#dependencies.backend.liveBytes;
    return isAmple ? plainBytesOf(entries) : this.costOf(entries).sizeBytes;
  }

  costOf(entries: readonly Uint8Array[]): Cost {
    return costOf(entries, this.#dependencies);
  }

  /** Call it in the step in which the entries join the log. A negative size takes a promise back. */
  promise(sizeBytes: number): void {
    this.#recentBytes += sizeBytes;
    this.#dependencies.backend.space.promisedBytes += sizeBytes;
    if (this.#recentBytes >= SPACE_STEP_BYTES) this.onStale();
  }

  /**
   * If this member has refused committed entries since the last call, returns the index of the newest committed entry;
   * otherwise 0. An entry counts as committed once another member has applied it.
   */
  takeRefusal(othersAppliedIndex: number, lastIndex: number): number {
    this.#committedIndex = Math.max(this.#committedIndex, othersAppliedIndex);
    const firstIndex = this.#refused === 'snapshot' ? 0 : this.#refusedIndex;
    this.#refusedIndex = Infinity;
    return firstIndex <= this.#committedIndex ? Math.max(this.#committedIndex, lastIndex + 1) : 0;
  }

  takes(entries: readonly Entry[], committedIndex: number): boolean {
    this.#committedIndex = Math.max(this.#committedIndex, committedIndex);
    const last = entries.at(-1);
    if (this.#priced === undefined || this.#priced.last !== last) {
      const requests = entries.map(requestOf);
      const sizeBytes = this.sizeOf(requests);
      if (sizeBytes <= this.leftFor('put')) return this.#take(sizeBytes);
      this.#priced = { last, cost: this.costOf(requests) };
    }
    const { sizeBytes, work } = this.#priced.cost;
    if (work === undefined) return this.#take(sizeBytes);
    const isPut = work === 'put';
    const { followerWork } = this.#decision;
    // As at the leader, a put may begin at the border of its space, however large it is.
    const floor = isPut && followerWork !== 'deletion' ? 'catchUp' : 'deletion';
    // The others have not waited for this member, so its clients would wait in vain.
    const isCommitted = (last?.index ?? 0) <= this.#committedIndex;
    const mayBegin = !isPut || isCommitted || this.leftFor(followerWork) > 0;
    if (mayBegin && sizeBytes <= this.leftFor(floor)) return this.#take(sizeBytes);
    this.#refused = sizeBytes > this.measuredFor(floor) ? sizeBytes : 0;
    this.#refusedIndex = entries[0]?.index ?? Infinity;
    this.onStale();
    return false;
  }

  #take(sizeBytes: number): true {
    this.#priced = undefined;
    this.#refused = 0;
    this.#refusedIndex = Infinity;
    this.promise(sizeBytes);
    return true;
  }
}
