import type { RaftCore } from './core.js';
import { logAsEtcd, messageName } from './etcd-lines.js';
import { voteResponseType } from './messages.js';
import { jointIds } from './quorum/joint.js';
import { VoteResult } from './quorum/majority.js';
import { broadcastAppend } from './replication.js';
import {
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
} from './transitions.js';
import { formatNodeId, type Message, MessageType, NO_NODE, RaftState } from './types.js';

/** Elections (Raft paper §5.2, §5.4.1; pre-vote: Raft thesis §9.6). */

/** The reason for a campaign. */
export const Campaign = {
  /** To find out whether an election could be won. */
  preElection: 'CampaignPreElection',
  election: 'CampaignElection',
  /** The leader requested it, so voters do not wait until their lease has expired. */
  transfer: 'CampaignTransfer',
} as const;
export type Campaign = (typeof Campaign)[keyof typeof Campaign];

/** A candidate waits this many election timeouts for a slow witness before it starts over. */
const CLAIM_TIMEOUTS = 5;

/** The context of vote requests during a leadership transfer. */
const TRANSFER_CONTEXT = new TextEncoder().encode(Campaign.transfer);

/** Whether the leader itself requested this election. */
export function isTransferVote({ context }: Message): boolean {
  return (
    context.length === TRANSFER_CONTEXT.length &&
    TRANSFER_CONTEXT.every((byte, position) => context[position] === byte)
  );
}

/** Starts an election, if this member may lead and knows the current configuration. */
export function startElection(core: RaftCore, campaign: Campaign): void {
  const id = formatNodeId(core.id);
  if (core.state === RaftState.leader) {
    core.logger.debug('no election: already leader', { id });
  } else if (awaitsWitness(core)) {
    core.logger.debug('no election: waiting for the witness', { id });
  } else if (!core.mayCampaign) {
    core.logger.warn('no election: this member could not work as the leader now', { id });
  } else if (!core.promotable) {
    core.logger.warn('no election: unpromotable', { id });
  } else if (core.log.unappliedConfChange(core.log.committed) !== undefined) {
    core.logger.warn('no election: a configuration change is not applied yet', { id });
  } else {
    logAsEtcd(core, `is starting a new election at term ${core.term}`, { campaign });
    runCampaign(core, campaign);
  }
}

function awaitsWitness({ witness, options }: RaftCore): boolean {
  return (
    witness?.isClaiming === true && witness.waitedTicks < CLAIM_TIMEOUTS * options.electionTicks
  );
}

export function runCampaign(core: RaftCore, campaign: Campaign): void {
  const isPreElection = campaign === Campaign.preElection;
  if (isPreElection) becomePreCandidate(core);
  else becomeCandidate(core);
  const type = isPreElection ? MessageType.preVote : MessageType.vote;
  const term = isPreElection ? core.term + 1 : core.term;
  const last = core.log.lastEntryId();
  const context = campaign === Campaign.transfer ? TRANSFER_CONTEXT : undefined;
  for (const to of jointIds(core.tracker.voters)) {
    if (to === core.id) {
      // Like any other vote, the member's own vote counts once it is stable.
      core.send({ type: voteResponseType(type), to, term });
    } else {
      const request = `${messageName(type)} request to ${formatNodeId(to)} at term ${core.term}`;
      logAsEtcd(core, `[logterm: ${last.term}, index: ${last.index}] sent ${request}`);
      core.send({ type, to, term, index: last.index, logTerm: last.term, context });
    }
  }
}

/** Answers a vote or pre-vote request of this term or a later one. */
export function handleVoteRequest(core: RaftCore, request: Message): void {
  const isPreVote = request.type === MessageType.preVote;
  const canVote =
    core.vote === request.from ||
    (core.vote === NO_NODE && core.leader === NO_NODE) ||
    (isPreVote && request.term > core.term);
  // A learner votes too: an entry that it has not received yet may have made it a voter.
  const last = { term: request.logTerm, index: request.index };
  const granted = canVote && core.log.isUpToDate(last) && !precedesPartner(core, last);
  logVote(core, request, granted);
  const type = voteResponseType(request.type);
  if (!granted) {
    core.send({ type, to: request.from, term: core.term, reject: true });
    return;
  }
  // Use the term of the request: a pre-candidate would ignore a response with an older term.
  core.send({ type, to: request.from, term: request.term });
  if (!isPreVote) {
    core.electionElapsed = 0;
    core.vote = request.from;
  }
}

/**
 * A member that has run alone must lead again until the witness lists its partner. So it refuses a candidate
 * with an equal log. Only one of the two can have written that last term, so they never refuse each other.
 */
function precedesPartner(core: RaftCore, last: { term: number; index: number }): boolean {
  const record = core.witness?.seen;
  if (record?.leader !== core.id || record.members.length !== 1 || !core.mayCampaign) return false;
  return last.term === record.term && last.index === core.log.lastIndex();
}

/** Counts a response to this member's own campaign. */
export function handleVoteResponse(core: RaftCore, response: Message): void {
  const isPreElection = core.state === RaftState.preCandidate;
  const expected = isPreElection ? MessageType.preVoteResponse : MessageType.voteResponse;
  if (response.type !== expected) return;
  core.tracker.recordVote(response.from, !response.reject);
  const { granted, rejected, result } = core.tracker.tallyVotes();
  const name = messageName(response.type);
  const answer = response.reject ? `${name} rejection` : name;
  logAsEtcd(core, `received ${answer} from ${formatNodeId(response.from)} at term ${core.term}`);
  logAsEtcd(core, `has received ${granted} ${name} votes and ${rejected} vote rejections`);
  if (result === VoteResult.lost) {
    // If a pre-vote response had a higher term, this code is not reached, because the message has made this
    // member a follower.
    becomeFollower(core, core.term, NO_NODE);
  } else if (result === VoteResult.won) {
    if (isPreElection) {
      runCampaign(core, Campaign.election);
    } else if (core.tracker.hasGranted(core.id)) {
      becomeLeader(core);
      broadcastAppend(core);
    }
    // Otherwise wait until its own vote is stable too: after a crash, it could win the same term again, and write other
    // entries with the same terms and indexes.
  }
}

function logVote(core: RaftCore, request: Message, isGranted: boolean): void {
  const [candidate, ownVote] = [request.from, core.vote].map(formatNodeId);
  const { term, index } = core.log.lastEntryId();
  const name = messageName(request.type);
  const own = `[logterm: ${term}, index: ${index}, vote: ${ownVote}]`;
  const verdict = isGranted ? `cast ${name} for` : `rejected ${name} from`;
  const other = `[logterm: ${request.logTerm}, index: ${request.index}]`;
  logAsEtcd(core, `${own} ${verdict} ${candidate} ${other} at term ${core.term}`);
}
