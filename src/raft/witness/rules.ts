import { invariant } from '../../base/invariant.js';
import type { RaftCore } from '../core.js';
import { Campaign, runCampaign } from '../election.js';
import { releaseConfirmedReads, releaseReadsAfterCommit } from '../reads.js';
import { broadcastAppend, maybeCommit } from '../replication.js';
import { becomeFollower, becomeLeader } from '../transitions.js';
import { formatNodeId, NO_NODE, type NodeId, RaftState } from '../types.js';
import { blockingChange } from './quorum.js';
import { type WitnessRecord, WitnessState } from './state.js';

/**
 * A witness lets either of two voters go on without the other. docs/internals-witness.md has the rules
 * and why they are safe. Ticks only decide when the witness is asked, never what may be done.
 */

/** Begins an epoch; 0 ends it. It has no effect unless this member is one of exactly two voters. */
export function useWitness(core: RaftCore, epoch: number): void {
  if (core.witness?.epoch === epoch) return;
  const { incoming, outgoing } = core.tracker.voters;
  const isPair = incoming.length === 2 && outgoing.length === 0 && incoming.includes(core.id);
  const partner = incoming.find((id) => id !== core.id) ?? NO_NODE;
  core.witness = isPair && epoch !== 0 ? new WitnessState(epoch, partner) : undefined;
}

export function tickWitness(core: RaftCore, witness: WitnessState): void {
  if (core.state === RaftState.follower) return;
  if (core.state !== RaftState.leader) {
    witness.waitedTicks++;
    return;
  }
  const match = core.tracker.get(witness.partner)?.match ?? 0;
  const ownMatch = core.tracker.get(core.id)?.match ?? 0;
  // A partner whose disk hangs answers heartbeats, but does not advance.
  const works = witness.hasHeard && (match > witness.lastMatch || match >= ownMatch);
  witness.waitedTicks = works ? 0 : witness.waitedTicks + 1;
  witness.keepsUp = works && match >= witness.lastCommitted;
  witness.hasHeard = false;
  witness.lastMatch = match;
  witness.lastCommitted = core.log.committed;
}

/** Whether the owner should read the record now, and pass it to {@link witnessRead}. */
export function needsWitness(core: RaftCore, witness: WitnessState): boolean {
  if (wantsToGoAlone(core, witness)) return true;
  return mayListPartner(core, witness) && witness.seen?.members.length !== 2;
}

/** Returns the record that should replace the one that was read, if that is still there. */
export function witnessRead(
  core: RaftCore,
  witness: WitnessState,
  record: WitnessRecord,
): WitnessRecord | undefined {
  if (record.epoch !== witness.epoch) return undefined;
  witness.seen = record;
  // Another member has replaced this leader's record.
  if (witness.isAlone && !listsOnly(core, record)) witness.isAlone = false;
  if (record.term > core.term) {
    if (core.state === RaftState.leader) becomeFollower(core, core.term, NO_NODE);
    return undefined;
  }
  const members = wantsToGoAlone(core, witness)
    ? claim(core, witness, record)
    : listPartner(core, witness, record);
  if (members === undefined) return undefined;
  invariant(!witness.isAlone, 'a leader stops being alone before it changes the record');
  witness.requested = { epoch: witness.epoch, term: core.term, leader: core.id, members };
  return witness.requested;
}

/** The witness has confirmed the write of a record that {@link witnessRead} has returned. */
export function witnessWritten(core: RaftCore, witness: WitnessState, record: WitnessRecord): void {
  if (record.epoch !== witness.epoch) return;
  witness.seen = record;
  if (record !== witness.requested || !listsOnly(core, record)) return;
  invariant(core.state !== RaftState.follower, 'a claim ends with the role in which it was made');
  if (core.state !== RaftState.leader) {
    becomeLeader(core);
    broadcastAppend(core);
  }
  witness.isAlone = true;
  core.logger.warn('going on alone', { id: formatNodeId(core.id), term: core.term });
  decideAlone(core);
}

/** Commits the entries and answers the reads that have waited for the partner, or for a change. */
export function decideAlone(core: RaftCore): void {
  if (maybeCommit(core)) {
    releaseReadsAfterCommit(core);
    broadcastAppend(core);
  }
  releaseConfirmedReads(core);
}

function listsOnly(core: RaftCore, { term, members }: WitnessRecord): boolean {
  return term === core.term && members.length === 1 && members[0] === core.id;
}

function wantsToGoAlone(core: RaftCore, witness: WitnessState): boolean {
  if (core.state === RaftState.follower || witness.isAlone || !core.mayCampaign) return false;
  const { electionTicks } = core.options;
  // A candidate has waited for an election timeout already.
  return witness.waitedTicks >= (core.state === RaftState.leader ? 1 : 0.5) * electionTicks;
}

/** The members of a record with which this one goes on alone; undefined if it may not, or not yet. */
function claim(core: RaftCore, witness: WitnessState, record: WitnessRecord): NodeId[] | undefined {
  if (!record.members.includes(core.id)) return undefined;
  if (core.state === RaftState.leader) return [core.id];
  // The change may be committed, and others may have a quorum of the next configuration.
  if (blockingChange(core, core.log.lastIndex()) !== undefined) return undefined;
  if (core.state === RaftState.preCandidate) {
    const { waitedTicks } = witness;
    runCampaign(core, Campaign.election);
    witness.waitedTicks = waitedTicks;
  }
  witness.isClaiming = true;
  // After a crash it must not return to a term in which it follows the partner.
  return core.tracker.hasGranted(core.id) ? [core.id] : undefined;
}

function mayListPartner(core: RaftCore, witness: WitnessState): boolean {
  if (witness.isAlone && witness.isPartnerUnfit) return false;
  return core.state === RaftState.leader && witness.keepsUp && core.committedInTerm;
}

/** The members of a record that lists both; undefined if it does already, or must not yet. */
function listPartner(
  core: RaftCore,
  witness: WitnessState,
  record: WitnessRecord,
): NodeId[] | undefined {
  if (record.members.length === 2 || !mayListPartner(core, witness)) return undefined;
  // From here on every commit needs the partner. So once it has all committed entries, it never lacks one.
  witness.isAlone = false;
  witness.requested = undefined;
  const match = core.tracker.get(witness.partner)?.match ?? 0;
  return match >= core.log.committed ? [...core.tracker.voters.incoming] : undefined;
}
