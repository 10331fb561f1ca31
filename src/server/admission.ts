import type { Clock } from '../base/clock.js';
import { EtcdError } from '../base/errors.js';
import {
  createMessage,
  DEFAULT_MESSAGE_SIZE_BYTES,
  EntryType,
  type Message,
  MessageType,
  ProposalDroppedError,
  type RaftView,
} from '../raft/index.js';
import { ENTRY_OVERHEAD_BYTES } from '../storage/wal/index.js';
import type { MemberMetrics } from './metrics.js';
import { MAX_BATCH_BYTES, type PendingWrite } from './replication/proposals.js';
import type { RaftDriver } from './replication/raft-driver.js';
import type { Cost } from './space/entry-cost.js';
import type { FreeSpace } from './space/free-space.js';
import { type Alarms, AlarmType } from './state/alarms.js';

/** Members that forward a write give up after 7 s or more, and it should not enter the log after that. */
export const MAX_FORWARDED_WAIT_MS = 5000;

const TOO_LARGE =
  'the disk is too full for this request: free space, or delete fewer keys at a time and compact';

export interface AdmissionDependencies {
  readonly clock: Clock;
  readonly freeSpace: Pick<
    FreeSpace,
    | 'decision'
    | 'sizeOf'
    | 'costOf'
    | 'leftFor'
    | 'measuredFor'
    | 'promise'
    | 'refuseWrite'
    | 'forgetWrites'
    | 'onStale'
  >;
  /** Puts are refused while `explanation` is set. It can change between two measurements of the disks. */
  readonly space: { readonly explanation: string | undefined };
  readonly driver: Pick<RaftDriver, 'propose' | 'stepProposal' | 'process'>;
  readonly node: Pick<RaftView, 'isLeader' | 'term' | 'proposalTerm'>;
  readonly alarms: Pick<Alarms, 'isRaised'>;
  readonly metrics: Pick<MemberMetrics, 'droppedProposals'>;
}

interface WaitingWrite extends PendingWrite {
  readonly cost: Cost;
  /**
   * The term with which another member has stamped its write; 0 if none. That member repeats the write in a later term.
   */
  readonly onlyInTerm?: number;
  /** Set for a forwarded entry, which may be a membership change. */
  readonly type?: EntryType;
  /** The write is in the log, was forwarded to the leader, or was given up. */
  isDone: boolean;
}

/**
 * The queue in front of the Raft log. A write waits here while disk space is short. A write that another member has
 * forwarded also waits while Raft refuses proposals. Waiting writes are tried in order of arrival, each until its
 * deadline. A write that fits overtakes those that do not, so deletions and compactions can still free space.
 *
 * Only this member's own clients can be told of a refusal. A forwarded write that is given up is only counted.
 */
export class Admission {
  readonly #maxBytes: number;
  readonly #dependencies: AdmissionDependencies;
  #waiting: WaitingWrite[] = [];
  #waitingBytes = 0;

  /** Beyond `maxBytes`, writes of other members are dropped. This member's own have their limit in `Proposals`. */
  constructor(maxBytes: number, dependencies: AdmissionDependencies) {
    this.#maxBytes = maxBytes;
    this.#dependencies = dependencies;
  }

  /**
   * Takes this member's own writes. Returns true if Raft has taken them on the fast path, without the queue.
   * @throws ProposalDroppedError
   */
  submit(entries: readonly Uint8Array[], writeAt: (at: number) => PendingWrite): boolean {
    const { driver } = this.#dependencies;
    if (this.#ifItFits(entries, () => driver.propose(entries))) return true;
    this.#add(entries.map((_, at) => writeAt(at)));
    return false;
  }

  /**
   * Takes another member's proposal. A former leader forwards unstamped proposals, because their senders do not repeat
   * them.
   */
  receive(message: Message): void {
    const { clock, driver, node, metrics } = this.#dependencies;
    const { term: onlyInTerm, entries } = message;
    const step = (): void => driver.stepProposal(message);
    const isForThisLog = node.isLeader && (onlyInTerm === 0 || onlyInTerm === node.term);
    try {
      if (!isForThisLog) step();
      if (!isForThisLog || this.#ifItFits(entries.map(dataOf), step)) return;
    } catch (error) {
      if (!(error instanceof ProposalDroppedError)) throw error;
      if (!error.isTemporary) {
        metrics.droppedProposals.invalid += entries.length;
        return;
      }
    }
    const untilMs = clock.nowMs() + MAX_FORWARDED_WAIT_MS;
    this.#add(entries.map(({ data, type }) => ({ entry: data, type, untilMs, onlyInTerm })));
  }

  /**
   * Judges all waiting writes anew: drops those whose time or term is over, admits those that can enter now, and tells
   * `FreeSpace` which are still too large. Call it at each tick, after a measurement of the disks, and when the leader has changed.
   */
  reviewWaiting(): void {
    const { clock, node, freeSpace, metrics } = this.#dependencies;
    freeSpace.forgetWrites();
    if (this.#waiting.length === 0) return;
    const nowMs = clock.nowMs();
    for (const write of this.#waiting) {
      const hasExpired = write.untilMs <= nowMs;
      write.isDone = hasExpired || (write.onlyInTerm || node.term) !== node.term;
      if (write.isDone && write.refuse === undefined)
        metrics.droppedProposals[hasExpired ? 'timeout' : 'new_term']++;
    }
    this.#admit(this.#waiting.filter(({ isDone }) => !isDone));
    this.#waiting = this.#waiting.filter(({ isDone }) => !isDone);
    this.#waitingBytes = this.#waiting.reduce((sum, write) => sum + bytesOf(write), 0);
    if (this.#waiting.length > 0) freeSpace.onStale();
  }

  #ifItFits(entries: readonly Uint8Array[], propose: () => void): boolean {
    const { freeSpace, node } = this.#dependencies;
    if (freeSpace.decision.lacksQuorum) return false;
    // A follower counts its entries when they come back from the leader.
    const sizeBytes = node.isLeader ? freeSpace.sizeOf(entries) : 0;
    if (node.isLeader && sizeBytes > freeSpace.leftFor('put')) return false;
    propose();
    freeSpace.promise(sizeBytes);
    return true;
  }

  #add(writes: readonly Omit<WaitingWrite, 'cost' | 'isDone'>[]): void {
    const { clock, freeSpace, metrics } = this.#dependencies;
    const priced = writes.map((write) => {
      const cost = freeSpace.costOf(isChange(write) ? [] : [write.entry]);
      return { ...write, cost, isDone: false };
    });
    this.#admit(priced);
    for (const write of priced) {
      if (write.isDone || write.untilMs <= clock.nowMs()) continue;
      if (write.refuse === undefined && this.#waitingBytes + bytesOf(write) > this.#maxBytes) {
        metrics.droppedProposals.queue_full++;
        continue;
      }
      this.#waiting.push(write);
      this.#waitingBytes += bytesOf(write);
    }
    freeSpace.onStale();
  }

  /** Proposes the writes that fit, up to one batch, and refuses those that never will. */
  #admit(writes: readonly WaitingWrite[]): void {
    const { freeSpace, space } = this.#dependencies;
    const { explanation } = space;
    // Propose in parts of one Raft message each. A larger part could keep exceeding Raft's limit on uncommitted
    // entries, while newer proposals fit.
    const parts: WaitingWrite[][] = [];
    let admittedBytes = 0;
    let partEndBytes = 0;
    for (const write of writes) {
      const isOver = write.call?.isOver === true;
      if (!isOver && admittedBytes >= MAX_BATCH_BYTES.value) continue;
      const verdict = isOver ? 'over' : this.#decide(write, explanation !== undefined);
      if (verdict === 'go') {
        if (admittedBytes >= partEndBytes || isChange(write)) {
          parts.push([]);
          partEndBytes = isChange(write) ? 0 : admittedBytes + DEFAULT_MESSAGE_SIZE_BYTES.value;
        }
        parts.at(-1)?.push(write);
        admittedBytes += write.entry.length;
        freeSpace.promise(this.#promiseOf(write));
      } else if (verdict !== 'wait' && write.refuse !== undefined) {
        write.isDone = true;
        const reason = verdict === 'full' ? explanation : TOO_LARGE;
        write.refuse(isOver ? new EtcdError('Timeout') : new EtcdError('NoSpace', reason));
      }
    }
    const refusedAt = parts.findIndex((part) => !this.#propose(part));
    for (const write of refusedAt < 0 ? [] : parts.slice(refusedAt).flat())
      freeSpace.promise(-this.#promiseOf(write));
  }

  #promiseOf({ cost }: WaitingWrite): number {
    return this.#dependencies.node.isLeader ? cost.sizeBytes : 0;
  }

  /** Returns false if Raft refuses the writes for now, but may take them later. */
  #propose(part: readonly WaitingWrite[]): boolean {
    const { driver, node, metrics } = this.#dependencies;
    const term = node.proposalTerm;
    const entries = part.map(({ entry: data, type = EntryType.normal }) => ({
      type,
      term: 0,
      index: 0,
      data,
    }));
    try {
      // Leave `from` empty: the next leader may be the original sender, and a member ignores messages from itself.
      driver.stepProposal(createMessage({ type: MessageType.propose, term, entries }));
      driver.process();
    } catch (error) {
      if (!(error instanceof ProposalDroppedError)) throw error;
      if (error.isTemporary) return false;
      metrics.droppedProposals.invalid += part.length;
    }
    for (const write of part) {
      write.isDone = true;
      write.sent?.(term);
    }
    return true;
  }

  #decide(write: WaitingWrite, refusesPuts: boolean): 'go' | 'wait' | 'full' | 'too large' {
    const { freeSpace, node, alarms } = this.#dependencies;
    const { sizeBytes, work } = write.cost;
    if (work === 'put' && refusesPuts) {
      // Another member's put can be refused only through the log. So let it in if the NOSPACE alarm will refuse it
      // there, or forward it if this member no longer leads.
      const fits = alarms.isRaised(AlarmType.noSpace) && sizeBytes <= freeSpace.leftFor('deletion');
      return write.refuse === undefined && (fits || !node.isLeader) ? 'go' : 'full';
    }
    if (work === undefined || !node.isLeader) return 'go';
    // While any free space for puts is left, a put may exceed it. Otherwise small puts would keep a large one out for
    // ever.
    if (work === 'put' && (freeSpace.decision.lacksQuorum || freeSpace.leftFor('put') <= 0))
      return 'wait';
    const floor = work === 'put' ? 'catchUp' : 'deletion';
    if (sizeBytes <= freeSpace.leftFor(floor)) return 'go';
    if (sizeBytes <= freeSpace.measuredFor(floor)) return 'wait';
    freeSpace.refuseWrite(sizeBytes);
    return freeSpace.decision.isExhausted ? 'too large' : 'wait';
  }
}

const dataOf = ({ data }: { readonly data: Uint8Array }): Uint8Array => data;
const bytesOf = ({ entry }: PendingWrite): number => entry.length + ENTRY_OVERHEAD_BYTES;
const isChange = ({ type = EntryType.normal }: Pick<WaitingWrite, 'type'>): boolean =>
  type !== EntryType.normal;
