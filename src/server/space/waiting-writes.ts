import type { Clock } from '../../base/clock.js';
import { EtcdError } from '../../base/errors.js';
import { ProposalDroppedError } from '../../raft/index.js';
import { ENTRY_OVERHEAD_BYTES } from '../../storage/wal/index.js';
import { MAX_BATCH_BYTES } from '../replication/proposals.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { PendingWrite, WriteRoom } from '../replication/write-room.js';
import { type Alarms, AlarmType } from '../state/alarms.js';
import type { DiskRoom } from './disk-room.js';
import type { Cost } from './entry-cost.js';

const TOO_LARGE =
  'the disk is too full for this request: free space, or delete fewer keys at a time and compact';

export interface WaitingWritesDependencies {
  readonly clock: Clock;
  readonly room: DiskRoom;
  readonly driver: Pick<RaftDriver, 'isLeader' | 'propose' | 'node' | 'term'>;
  readonly alarms: Pick<Alarms, 'isRaised'>;
}

/** The cluster's room for puts, which are refused while there is an explanation. That may change between two checks. */
type Verdict = { readonly lacksQuorum: boolean; readonly explanation?: string | undefined };
type PricedWrite = PendingWrite & { readonly cost: Cost };

/**
 * Writes for which the leader has no room wait here, in the order of their arrival at any member. They are not in the
 * log yet, so the deletions and compactions that make room can pass them.
 */
export class WaitingWrites implements WriteRoom {
  readonly #maxBytes: number;
  readonly #dependencies: WaitingWritesDependencies;
  #waiting: PricedWrite[] = [];
  #waitingBytes = 0;
  #verdict: Verdict = { lacksQuorum: false };
  /** Freeing cannot make more room now. */
  #isExhausted = false;
  /** The size of the largest waiting write that is too large for the disk; 0 if there is none. */
  wantedBytes = 0;

  /** Beyond `maxBytes`, writes of other members are dropped. This member's own have their limit in `Proposals`. */
  constructor(maxBytes: number, dependencies: WaitingWritesDependencies) {
    this.#maxBytes = maxBytes;
    this.#dependencies = dependencies;
  }

  ifRoom(entries: readonly Uint8Array[], propose: () => void): boolean {
    const { room, driver } = this.#dependencies;
    if (this.#verdict.lacksQuorum) return false;
    // A follower counts its entries when they come back from the leader.
    const sizeBytes = driver.isLeader ? room.sizeOf(entries) : 0;
    if (driver.isLeader && sizeBytes > room.leftFor('put')) return false;
    propose();
    room.promise(sizeBytes);
    return true;
  }

  offer(writes: readonly PendingWrite[]): void {
    const { room } = this.#dependencies;
    this.#sort(writes.map((write) => ({ ...write, cost: room.costOf([write.entry]) })));
    room.onStale();
  }

  /** Call it after each check; returns how many still wait. One that has waited too long is dropped, and times out. */
  retry(verdict: Verdict, isExhausted: boolean): number {
    const { clock, driver } = this.#dependencies;
    const nowMs = clock.nowMs();
    const writes = this.#waiting.filter(
      ({ untilMs, onlyInTerm }) => untilMs > nowMs && (!onlyInTerm || onlyInTerm === driver.term),
    );
    this.#verdict = verdict;
    this.#isExhausted = isExhausted;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.wantedBytes = 0;
    this.#sort(writes);
    return this.#waiting.length;
  }

  #sort(writes: readonly PricedWrite[]): void {
    const { room, driver } = this.#dependencies;
    const batch: PricedWrite[] = [];
    let batchBytes = 0;
    let promisedBytes = 0;
    const reason = this.#verdict.explanation;
    for (const write of writes) {
      if (write.call?.isOver === true) {
        write.refuse?.(new EtcdError('Timeout'));
        continue;
      }
      const verdict =
        batchBytes < MAX_BATCH_BYTES.value ? this.#decide(write.cost, reason) : 'wait';
      if (verdict === 'go' || (verdict === 'full' && this.#isLeftToLog(write))) {
        const sizeBytes = driver.isLeader ? write.cost.sizeBytes : 0;
        room.promise(sizeBytes);
        promisedBytes += sizeBytes;
        batchBytes += write.entry.length;
        batch.push(write);
      } else if (verdict === 'wait' || write.refuse === undefined) this.#keep(write);
      else write.refuse(new EtcdError('NoSpace', verdict === 'full' ? reason : TOO_LARGE));
    }
    if (batch.length === 0) return;
    try {
      const term = driver.node.proposalTerm;
      driver.propose(batch.map(({ entry }) => entry));
      for (const { sent } of batch) sent?.(term);
    } catch (error) {
      room.promise(-promisedBytes);
      if (!(error instanceof ProposalDroppedError)) throw error;
      for (const write of batch) this.#keep(write);
    }
  }

  #decide({ sizeBytes, work }: Cost, refusal?: string): 'go' | 'wait' | 'full' | 'too large' {
    const { room, driver } = this.#dependencies;
    if (work === 'put' && refusal !== undefined) return 'full';
    if (work === undefined || !driver.isLeader) return 'go';
    // A put may begin at the border of its room, or small ones would keep a large one out for ever.
    if (work === 'put' && (this.#verdict.lacksQuorum || room.leftFor('put') <= 0)) return 'wait';
    const floor = work === 'put' ? 'catchUp' : 'deletion';
    if (sizeBytes <= room.leftFor(floor)) return 'go';
    if (sizeBytes <= room.measuredFor(floor)) return 'wait';
    this.wantedBytes = Math.max(this.wantedBytes, sizeBytes);
    return this.#isExhausted ? 'too large' : 'wait';
  }

  /** Only the log can answer another member's put: the alarm refuses it there, or the next leader decides. */
  #isLeftToLog({ refuse, cost }: PricedWrite): boolean {
    const { room, driver, alarms } = this.#dependencies;
    const fits = alarms.isRaised(AlarmType.noSpace) && cost.sizeBytes <= room.leftFor('deletion');
    return refuse === undefined && (fits || !driver.isLeader);
  }

  #keep(write: PricedWrite): void {
    if (write.refuse === undefined && this.#waitingBytes > this.#maxBytes) return;
    this.#waiting.push(write);
    this.#waitingBytes += write.entry.length + ENTRY_OVERHEAD_BYTES;
  }
}
