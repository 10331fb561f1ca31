/** Compares what was seen in a scene with what the oracle knows to be possible. */
import { Oracle } from './oracle.js';
import {
  LEASE_SECONDS,
  type Plan,
  SNAPSHOT_BYTES_PER_MS,
  SNAPSHOT_BYTES_PER_VALUE_BYTE,
} from './plan.js';
import type { Call, Election, Look, Observations } from './scene.js';

const MOST_MOVES = 2;
/** Writes resume within this time. It leaves time for two moves, and for the timeouts of streams before each. */
const RESUME_MS = 30_000;
/** Writes go on if one succeeds in each such period. */
const LONGEST_GAP_MS = 10_000;
/** A connection that was blocked under the former leader stays so for this long. */
const AFTER_ELECTION_MS = 6000;
const LEAVE_MS = 15_000;
/** A quorum counts as serving for so long after it has acknowledged a write. */
const SERVING_MS = 2000;
/** A new leader adds an election timeout to each lease. It then has to notice the end, and to commit the revocation. */
const REVOCATION_MS = 4000;
/** What a snapshot takes beside the time of its values on the link: its start and installation, and other bytes. */
const SNAPSHOT_EXTRA = { ms: 5000, share: 0.1 };
/** A member has caught up when it has applied what any other had so many looks, or two seconds, before. */
const CAUGHT_UP_LOOKS = 4;

interface Case extends Observations {
  readonly plan: Plan;
  readonly oracle: Oracle;
}

/** What is wrong; nothing if the scene has passed. */
export function judge(plan: Plan, observations: Observations): string[] {
  const found = { ...observations, plan, oracle: new Oracle(plan) };
  return RULES.flatMap((rule) => [...rule(found)]);
}

const RULES = [
  writesResume,
  sparedMembersFailNoCall,
  leadershipSettles,
  wellLeadersRest,
  unrenewedLeaseExpires,
  snapshotEnds,
  followersServe,
  bestLeaderStays,
  slownessChangesNothing,
  starvedFollowersLeave,
  deafMembersStay,
  allReturn,
];

function* writesResume({ plan, oracle, calls, looks, elections }: Case): Generator<string> {
  const leader = looks.at(-1)?.leader;
  const able = oracle.members.filter((member) => oracle.couldLead(member));
  if (!able.some((member) => member === leader || oracle.canBeTested(member))) return;
  // A fault that comes back may hit another leader, so writes may have to resume more than once.
  const gapMs = oracle.isSteady ? LONGEST_GAP_MS : RESUME_MS;
  const goOn = (among: readonly Call[]): boolean =>
    longestGapMs(among, RESUME_MS - gapMs, plan.durationMs) <= gapMs;
  // The last look may fall into an election that such a fault has caused.
  if ((leader === undefined && oracle.isSteady) || !goOn(calls)) {
    yield `writes do not resume or go on, although one of [${able}] could lead`;
    return;
  }
  const served = oracle.members.filter((member) => goOn(at(calls, member)));
  if (plan.loadAt === 'all' && served.length < oracle.quorum)
    yield `writes go on only at [${served}], which is no quorum`;
  // The oracle cannot say how quick a quorum with a borderline disk is.
  if (leader === undefined || !oracle.couldLead(leader)) return;
  const sinceMs = Math.max(RESUME_MS, (elections.at(-1)?.atMs ?? 0) + AFTER_ELECTION_MS);
  const late = calls.filter(({ beganMs }) => beganMs >= sinceMs);
  for (const member of oracle.circleOf(leader))
    yield* failures(at(late, member), `at ${member}, whose link to the leader ${leader} works`);
}

function* sparedMembersFailNoCall({ plan, calls }: Case): Generator<string> {
  for (const member of plan.spared ?? [])
    yield* failures(at(calls, member), `at ${member}, whose links to a quorum work`);
}

function* leadershipSettles(found: Case): Generator<string> {
  const { elections, oracle } = found;
  if (!oracle.isSteady) return;
  const counts = ({ followsTransfer }: Election): boolean => followsTransfer || oracle.couldAnyStay;
  // A member that has caught up may be the better leader, so the count begins anew then.
  const caughtUpMs = caughtUpMsOf(found);
  const lists = movesOf(elections, counts).flatMap((moves) =>
    Object.values(Object.groupBy(moves, ({ atMs }) => (atMs < caughtUpMs ? 'before' : 'after'))),
  );
  for (const moves of lists)
    if (moves.length > MOST_MOVES)
      yield `the leadership moves ${moves.length} times: ${list(moves)}`;
}

function* wellLeadersRest(found: Case): Generator<string> {
  for (const moves of movesFromWellLeaders(found))
    if (moves.length > MOST_MOVES)
      yield `the leadership leaves a well leader with a well quorum ${moves.length} times: ${list(moves)}`;
}

function* unrenewedLeaseExpires(found: Case): Generator<string> {
  const { leaseSeconds = LEASE_SECONDS } = found.plan;
  for (const { sinceMs, looks } of restsOf(found)) {
    const dueMs = sinceMs + leaseSeconds * 1000 + REVOCATION_MS;
    const look = looks.findLast(({ atMs, hasLease }) => hasLease && atMs > dueMs);
    if (look)
      yield `a lease of ${leaseSeconds} s that nobody renews is there at ${time(look.atMs)}, although well members have led since ${time(sinceMs)}`;
  }
}

/** Each rest leaves the time to send the whole store once. A snapshot of the leader before must not delay that. */
function* snapshotEnds(found: Case): Generator<string> {
  const { plan, oracle, snapshotReceivers } = found;
  if (plan.behind === undefined) return;
  const { member, snapshotMs } = plan.behind;
  const caughtUpMs = caughtUpMsOf(found);
  if (caughtUpMs < Infinity && !snapshotReceivers.includes(member))
    yield `${member} has caught up without a snapshot, so the scene shows nothing`;
  for (const { sinceMs, leaders, looks } of restsOf(found)) {
    const rates = leaders.map((leader) => oracle.snapshotBytesPerMs(leader, member) ?? 0);
    const storedBytes = looks[0]?.writtenBytes ?? 0;
    const snapshotBytes =
      snapshotMs * SNAPSHOT_BYTES_PER_MS + storedBytes * SNAPSHOT_BYTES_PER_VALUE_BYTE;
    const isDue = ({ atMs, writtenBytes }: Look): boolean =>
      (atMs - sinceMs - SNAPSHOT_EXTRA.ms) * Math.min(...rates) >
      (snapshotBytes + writtenBytes - storedBytes) * (1 + SNAPSHOT_EXTRA.share);
    const dueMs = looks.find(isDue)?.atMs ?? Infinity;
    if (caughtUpMs <= dueMs) continue;
    const when = caughtUpMs === Infinity ? 'never' : `only at ${time(caughtUpMs)}`;
    yield `${member} catches up ${when}, although its link could carry everything from ${time(sinceMs)} to ${time(dueMs)}`;
  }
}

function* followersServe({ wronglyOut }: Case): Generator<string> {
  for (const [member, { atMs, text }] of wronglyOut) yield `at ${time(atMs)}, ${member} ${text}`;
}

/** When the member that was behind has caught up; infinite if it has not, or if there is none. */
function caughtUpMsOf({ plan: { behind }, looks }: Case): number {
  if (behind === undefined) return Infinity;
  const hasCaughtUp = ({ appliedIndexes }: Look, at: number): boolean => {
    const before = looks[Math.max(0, at - CAUGHT_UP_LOOKS)]?.appliedIndexes ?? [];
    return (appliedIndexes[behind.member] ?? 0) >= Math.max(...before);
  };
  return looks.find(hasCaughtUp)?.atMs ?? Infinity;
}

/**
 * The changes of the leader that count. The operator's do not, and since each may undo a move that was needed, it
 * begins a new list.
 */
function movesOf(
  elections: readonly Election[],
  counts: (election: Election, former: number) => boolean,
): Election[][] {
  const lists: Election[][] = [[]];
  for (const [at, election] of elections.entries()) {
    const former = elections[at - 1]?.leader ?? 0;
    if (election.isAskedFor) lists.push([]);
    else if (election.leader !== former && counts(election, former)) lists.at(-1)?.push(election);
  }
  return lists;
}

const movesFromWellLeaders = ({ elections, oracle }: Case): Election[][] =>
  movesOf(elections, (_, former) => oracle.couldLead(former));

/** A time in which the leadership had to stay where it was. */
interface Rest {
  readonly sinceMs: number;
  /** More than one only if it has moved all the same. */
  readonly leaders: number[];
  readonly looks: readonly Look[];
}

/** An election restarts leases and snapshots. So each begins a new rest, unless it is a move too many. */
function restsOf(found: Case): Rest[] {
  const { elections, looks, oracle } = found;
  const excess = movesFromWellLeaders(found).flatMap((moves) => moves.slice(MOST_MOVES));
  const rests = [{ sinceMs: 0, leaders: [0] }];
  for (const election of elections) {
    const { atMs, leader } = election;
    if (excess.includes(election) && oracle.couldLead(leader)) rests.at(-1)?.leaders.push(leader);
    else rests.push({ sinceMs: atMs, leaders: [leader] });
  }
  return rests
    .map(({ sinceMs, leaders }, at) => {
      const untilMs = rests[at + 1]?.sinceMs ?? Infinity;
      return {
        sinceMs,
        leaders,
        looks: looks.filter(({ atMs }) => atMs > sinceMs && atMs < untilMs),
      };
    })
    .filter(({ leaders }) => leaders.every((leader) => oracle.couldLead(leader)));
}

function* bestLeaderStays(found: Case): Generator<string> {
  if (!found.oracle.isFirstLeaderBest || found.plan.transfersAtMs?.length) return;
  yield* leaderStays(found, 'nobody could do better');
  if (!found.oracle.knowsCommits) return;
  const reads = at(found.calls, 0).filter(({ kind }) => kind === 'read');
  yield* failures(reads, 'that only read, at a leader that a quorum hears');
}

function* slownessChangesNothing(found: Case): Generator<string> {
  const { oracle, plan, looks } = found;
  if (!oracle.isOnlySlow) return;
  const reason = 'everything arrives, and the disks are equal';
  // A member with priority may take the leadership back.
  if (!plan.preferred && !oracle.isFirstLeaderBest) yield* leaderStays(found, reason);
  const look = looks.find(({ outOfService }) => outOfService.length > 0);
  if (look) yield `[${look.outOfService}] out of service at ${time(look.atMs)}, although ${reason}`;
}

function* starvedFollowersLeave({ oracle, looks, calls }: Case): Generator<string> {
  const writtenMs = calls.filter(isGoodWrite).map(({ endedMs }) => endedMs);
  for (const member of oracle.members) {
    let fedMs = 0;
    for (const { atMs, leader, followers, outOfService } of looks) {
      const isStarved =
        leader !== undefined &&
        followers.includes(member) &&
        oracle.isStarvedBy(leader, member) &&
        writtenMs.some((ms) => ms <= atMs && ms > atMs - SERVING_MS);
      if (!isStarved) fedMs = atMs;
      else if (atMs - fedMs > LEAVE_MS && !outOfService.includes(member)) {
        yield `${member} is in service at ${time(atMs)}, although it hears ${leader} and has got no entries since ${time(fedMs)}`;
        break;
      }
    }
  }
}

function* deafMembersStay({ oracle, looks }: Case): Generator<string> {
  for (const member of oracle.members.filter((each) => oracle.hearsNobody(each))) {
    const look = looks.find(({ outOfService }) => outOfService.includes(member));
    if (look) yield `${member} is out of service at ${time(look.atMs)}, although it hears nobody`;
  }
}

function* allReturn({ unreturned }: Case): Generator<string> {
  if (unreturned.length > 0) yield `no write succeeds at [${unreturned}] after the faults`;
}

function* leaderStays({ looks, elections }: Case, reason: string): Generator<string> {
  const look = looks.find(({ leader }) => leader !== 0);
  if (elections.length > 0) yield `elected ${list(elections)}, although ${reason}`;
  else if (look) yield `the leader steps down at ${time(look.atMs)}, although ${reason}`;
}

function* failures(calls: readonly Call[], where: string): Generator<string> {
  const failedMs = calls.filter(({ isOk }) => !isOk).map(({ beganMs }) => beganMs);
  if (failedMs.length === 0) return;
  const period = `${time(Math.min(...failedMs))} to ${time(Math.max(...failedMs))}`;
  yield `${failedMs.length} of ${calls.length} calls fail ${where}, begun from ${period}`;
}

/** The longest time without an acknowledged write. */
function longestGapMs(calls: readonly Call[], beginMs: number, endMs: number): number {
  let [lastMs, longestMs] = [beginMs, 0];
  for (const ms of [...calls.filter(isGoodWrite).map(({ endedMs }) => endedMs), endMs]) {
    longestMs = Math.max(longestMs, ms - lastMs);
    lastMs = Math.max(lastMs, ms);
  }
  return longestMs;
}

const isGoodWrite = ({ kind, isOk }: Call): boolean => kind === 'write' && isOk;
const at = (calls: readonly Call[], member: number): Call[] =>
  calls.filter((call) => call.member === member);
const time = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

function list(elections: readonly Election[]): string {
  const first = elections.slice(0, 6).map(({ leader, atMs }) => `${leader} at ${time(atMs)}`);
  return first.join(', ') + (elections.length > first.length ? ', …' : '');
}
