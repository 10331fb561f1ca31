import type { Timeline } from '../base/timeline.js';
import { formatId, type Member } from '../membership/index.js';
import type { OtherMember, Position } from '../proto/generated/kvorumpb.js';
import { requestTimeoutMs } from '../server/options.js';
import type { GuardedServer } from '../start/index.js';
import { anyOf, type Found, SERVICE_CAUSES } from './catalog.js';
import type { ClosedMembers } from './closed-members.js';

export const CATCHING_UP = 'it catches up with the leader';

export const nameOf = ({ name, id }: Member): string => name || formatId(id);

/** The ids of this member and of those that it reaches. */
export function reachedBy(server: GuardedServer): Set<bigint> {
  const { memberId, peerStatistics } = server;
  const ignored = server.timelineGuard.others;
  const active = [...peerStatistics].filter(
    ([id, peer]) => peer.activeSinceMs !== undefined && !ignored.includes(id),
  );
  return new Set([memberId, ...active.map(([id]) => id)]);
}

/** Those of {@link reachedBy} that are not out of service. */
export function inServiceFor(server: GuardedServer): Set<bigint> {
  return new Set([...reachedBy(server)].filter((id) => !server.raft.isOutOfService(id)));
}

/** Why a member is out of service; undefined if it is not, as far as this member knows. */
export function serviceCauseOf(
  id: bigint,
  { raft }: GuardedServer,
  closed?: Pick<ClosedMembers, 'has'>,
): keyof typeof SERVICE_CAUSES | undefined {
  return closed?.has(id) ? 'full' : raft.outOfServiceCause(id);
}

/** Whether writes work and how many losses they survive, as far as this member sees. It asks nobody. */
export function judgeQuorum(
  server: GuardedServer,
  closed?: Pick<ClosedMembers, 'has'>,
): { verdict: string; found: Found } {
  const { cluster } = server;
  const witness = server.witness?.status;
  const reached = inServiceFor(server);
  const voters = cluster.votingMembers();
  if (voters.length === 0) return judgeNewMember(server);
  const absenceOf = (member: Member): string => {
    const cause = serviceCauseOf(member.id, server, closed);
    return withCause(
      placeOf(member, server.hasHadLeader),
      cause
        ? `out of service: ${SERVICE_CAUSES[cause].trouble}`
        : server.peerStatistics.get(member.id)?.lastFailure,
    );
  };
  const present = voters.filter(({ id }) => reached.has(id)).length;
  const spare = present - (Math.floor(voters.length / 2) + 1);
  // Another leader may reach members that this one does not, and steps down if it has no quorum.
  const isLed = server.isLeader ? witness?.state === 'alone' : reached.has(server.leaderId);
  const lacksQuorum = spare < 0 && !isLed;
  const absent = anyOf(
    cluster
      .members()
      .filter(({ id }) => !reached.has(id) && id !== server.memberId)
      .map(absenceOf),
  );
  const inState = (state: string): string | false => witness?.state === state && witness.reason;
  const ignored = othersOf(server).map(
    ({ name, peerUrls }) => `${name || 'a former member'} at ${peerUrls.join(' ')}`,
  );
  const found: Found = {
    other_history: anyOf(ignored),
    [server.hasHadLeader ? 'no_quorum' : 'waiting_for_members']: lacksQuorum && absent,
    no_leader:
      !lacksQuorum && !(server.hasRecentLeader && !hasLostLeader(server)) && heldBackText(server),
    no_commits:
      !lacksQuorum && commitsNothing(server) && `for ${Math.round(uncommittedMs(server) / 1000)} s`,
    members_down: !lacksQuorum && absent,
    witness_alone: witness?.state === 'alone' && '',
    witness_behind: inState('behind'),
    witness_unusable: inState('unusable'),
    witness_unused: voters.length === 2 && inState('unused'),
  };
  const count = `${present} of ${voters.length} ${voters.length === 1 ? 'member' : 'members'}`;
  const acknowledgesNothing = server.isVoter && server.metrics.logHungMs > 0;
  const outlook = lacksQuorum
    ? 'no quorum, so nothing can be written here'
    : outlookOf(server, spare - Number(acknowledgesNothing), voters.length - present);
  return { verdict: `${count}; ${outlook}`, found };
}

const uncommittedMs = ({ raft, options }: GuardedServer): number =>
  raft.intake.uncommittedTicks * options.tickMs;
const commitsNothing = (server: GuardedServer): boolean =>
  uncommittedMs(server) >= requestTimeoutMs(server.options);

/** If the Raft log has no members yet, the member knows them only from its flags. */
function judgeNewMember(server: GuardedServer): { verdict: string; found: Found } {
  const { bootstrapGate: gate, options } = server;
  if (gate === undefined) {
    const verdict = 'this member is new, and has not got the list of members yet';
    const others = options.initialMembers.flatMap(({ name }) =>
      name === options.name ? [] : name,
    );
    const waiting = `no leader has contacted it; ${others.join(', ') || 'the others'} need a quorum, and must reach ${options.advertisePeerUrls.join(' ')}`;
    return { verdict, found: { starting: server.hasRecentLeader ? CATCHING_UP : waiting } };
  }
  const absent = options.initialMembers.flatMap(({ name, peerUrls }) => {
    const failure = name === options.name ? undefined : gate.failureOf(name);
    return failure === undefined ? [] : withCause(`${name} at ${peerUrls.join(' ')}`, failure);
  });
  const { length } = options.initialMembers;
  const count = `${length - absent.length} of ${length} members`;
  if (gate.hasFoundData) {
    const verdict = `${count}; this one has no data, and needs a quorum of the others to join`;
    return { verdict, found: { no_quorum: absent.join('; ') } };
  }
  const verdict = `${count}; the cluster begins when most of them run`;
  return { verdict, found: { waiting_for_members: anyOf(absent) } };
}

const withCause = (text: string, cause: string | undefined): string =>
  cause === undefined ? text : `${text} (${cause})`;

/**
 * What `kvorum status` needs to choose among the surviving members. Nobody can log in without a
 * quorum, so this needs no authentication. Names, URLs and the end of the Raft log are included
 * only while the quorum may be lost. A member that is out of service lists names and URLs too,
 * because it refuses the usual call for them.
 */
export function positionOf(server: GuardedServer, found: Found): Position {
  const { cluster, leaderId } = server;
  const reached = reachedBy(server);
  const present = cluster.votingMembers().filter(({ id }) => reached.has(id)).length;
  const isLeaderless = leaderId === 0n || hasLostLeader(server);
  const mayLackQuorum = isLeaderless || (!server.isLeader && present < cluster.quorumSize());
  const heldBackBy = server.campaignHold.lacked?.memberId;
  const isSurvivor = server.hasHadLeader && mayLackQuorum;
  const listsMembers = isSurvivor || server.isOutOfService;
  return {
    clusterId: formatId(server.clusterId),
    memberId: formatId(server.memberId),
    leaderId: isLeaderless || (found.no_quorum && !server.isLeader) ? '' : formatId(leaderId),
    members: cluster.members().map(({ id, name, clientUrls, isLearner }) => ({
      id: formatId(id),
      name: listsMembers ? name : '',
      clientUrls: listsMembers ? [...clientUrls] : [],
      isLearner,
      hasOtherHistory: server.timelineGuard.others.includes(id),
    })),
    logEnd: isSurvivor ? server.logEnd : undefined,
    timeline: shownTimeline(cluster.timeline, cluster.restoredRevision),
    peerUrls: [...server.options.advertisePeerUrls],
    others: othersOf(server),
    lacksEntriesOf: heldBackBy === undefined ? '' : formatId(heldBackBy),
  };
}

/** A learner never campaigns, so it remembers a leader that is gone. A voter would forget it within this time. */
function hasLostLeader({ isLearner, raft, scope, options }: GuardedServer): boolean {
  const silentMs = scope.nowMs() - raft.driver.leaderHeardMs;
  return isLearner && silentMs > 2 * options.electionTicks * options.tickMs;
}

function heldBackText({ campaignHold: { lacked }, cluster }: GuardedServer): string {
  const member = lacked && cluster.member(lacked.memberId);
  return member ? `it lacks entries that ${placeOf(member, true)} has committed` : '';
}

function othersOf({ timelineGuard: { others, known } }: GuardedServer): OtherMember[] {
  return others.map((id) => {
    const [peer, member] = [known.of(id), known.member(id)];
    const { timeline, history } = peer.answer?.standing ?? {};
    return {
      name: member ? nameOf(member) : '',
      peerUrls: [...known.urlsOf(peer)],
      timeline: shownTimeline(timeline, history?.restoredRevision),
    };
  });
}

/** A record gets its revision with its id, so before that a restore shows its own. */
function shownTimeline(
  timeline: Timeline | null | undefined,
  restoredRevision = 0,
): Position['timeline'] {
  if (!timeline) return undefined;
  const { id, kind, ancestors, unixMs } = timeline;
  const revision = id === '' && kind === 'restore' ? restoredRevision : timeline.revision;
  return { id, kind, parentId: ancestors[0] ?? '', revision, unixMs };
}

function placeOf(member: Member, hasHadLeader: boolean): string {
  const role = member.isLearner ? 'the learner ' : '';
  const remark = hasHadLeader && member.name === '' ? ', which has never started' : '';
  return `${role}${nameOf(member)} at ${member.peerUrls.join(' ')}${remark}`;
}

function outlookOf(server: GuardedServer, spare: number, lost: number): string {
  if (server.isOutOfService) return 'this one is out of service';
  if (!server.hasRecentLeader) return 'no leader, so nothing can be written here';
  if (server.isStalled) return 'the disk hangs, so writes wait here';
  if (commitsNothing(server)) return 'nothing is committed, so writes fail';
  if (server.alarms.areRaised || server.refusesPuts) return 'an alarm stops writes';
  if (lost === 0 && server.metrics.logHungMs === 0 && server.witness?.status.state === 'ready') {
    return 'with the witness, writes survive one loss';
  }
  const more = lost > 0 ? 'more ' : '';
  if (spare <= 0) return `one ${more}loss stops writes`;
  return `writes survive ${spare === 1 ? `one ${more}loss` : `${spare} ${more}losses`}`;
}
