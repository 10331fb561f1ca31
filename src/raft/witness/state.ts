import type { NodeId } from '../types.js';

/** What a witness stores. It is only ever replaced by compare-and-swap. */
export interface WitnessRecord {
  /** The index of the entry that switched the witness on. A record of another epoch is ignored. */
  readonly epoch: number;
  /** The term of the member that has written it. */
  readonly term: number;
  readonly leader: NodeId;
  /** The voters that hold every committed entry. Only they may go on alone. */
  readonly members: readonly NodeId[];
}

/** What one of two voters knows about their witness. None of it survives a restart. */
export class WitnessState {
  readonly epoch: number;
  /** The other voter. */
  readonly partner: NodeId;
  /** The last record that was read or written. It may be outdated, so safety never rests on it. */
  seen: WitnessRecord | undefined;
  /** The record that this member has asked to write last, in its present role and term. */
  requested: WitnessRecord | undefined;
  /**
   * Leader only: it is a quorum by itself. That holds from the confirmed write of a record that
   * lists only this member until before the next write is requested.
   */
  isAlone = false;
  /** Ticks for which the partner has let this leader or candidate wait. */
  waitedTicks = 0;
  /** Candidate only: it is asking the witness for this term, so it must not start another election yet. */
  isClaiming = false;
  /** Leader only: whether the partner has answered since the last tick. */
  hasHeard = false;
  /** Leader only: the partner's `match` and the commit index at the last tick. */
  lastMatch = 0;
  lastCommitted = 0;
  /** Leader only: the partner answers, and is less than a tick behind. */
  keepsUp = false;
  /** The partner will soon refuse entries, so a leader that is alone stays so. */
  isPartnerUnfit = false;

  constructor(epoch: number, partner: NodeId) {
    this.epoch = epoch;
    this.partner = partner;
  }

  /** The role or the term has changed. */
  reset(): void {
    this.requested = undefined;
    this.isAlone = false;
    this.waitedTicks = 0;
    this.isClaiming = false;
    this.hasHeard = false;
    this.lastMatch = 0;
    this.keepsUp = false;
  }
}
