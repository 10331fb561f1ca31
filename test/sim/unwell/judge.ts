/** Compares what was seen in a scene with what the oracle knows to be possible. */
import { Oracle } from './oracle.js';
import type { Plan } from './plan.js';
import type { Call, Election, Observations } from './scene.js';

const MOST_MOVES = 2;
/** Writes resume within this time. It leaves room for two moves, and for the timeouts of streams before each. */
const RESUME_MS = 30_000;
/** Writes go on if one succeeds in each such period. */
const LONGEST_GAP_MS = 10_000;
/** A connection that was blocked under the former leader stays so for this long. */
const AFTER_ELECTION_MS = 6000;
const LEAVE_MS = 15_000;
/** A quorum counts as serving for so long after it has acknowledged a write. */
const SERVING_MS = 2000;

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
  bestLeaderStays,
  slownessChangesNothing,
  starvedFollowersLeave,
  deafMembersStay,
  allReturn,
];

function* writesResume({ plan, oracle, calls, looks, elections }: Case): Generator<string> {
  if (!oracle.couldAnyLead) return;
  const goOn = (among: readonly Call[]): boolean =>
    longestGapMs(among, plan.durationMs) <= LONGEST_GAP_MS;
  const leader = looks.at(-1)?.leader;
  if (leader === undefined || !goOn(calls)) {
    const able = oracle.members.filter((member) => oracle.couldLead(member));
    yield `writes do not resume or go on, although one of [${able}] could lead`;
    return;
  }
  const served = oracle.members.filter((member) => goOn(at(calls, member)));
  if (plan.loadAt === 'all' && served.length < oracle.quorum)
    yield `writes go on only at [${served}], which is no quorum`;
  // The oracle cannot say how quick a quorum with a borderline disk is.
  if (!oracle.couldLead(leader)) return;
  const sinceMs = Math.max(RESUME_MS, (elections.at(-1)?.atMs ?? 0) + AFTER_ELECTION_MS);
  const late = calls.filter(({ beganMs }) => beganMs >= sinceMs);
  for (const member of oracle.circleOf(leader))
    yield* failures(at(late, member), `at ${member}, whose link to the leader ${leader} works`);
}

function* sparedMembersFailNoCall({ plan, calls }: Case): Generator<string> {
  for (const member of plan.spared ?? [])
    yield* failures(at(calls, member), `at ${member}, whose links to a quorum work`);
}

function* leadershipSettles({ elections, oracle }: Case): Generator<string> {
  const moves = elections.filter(
    ({ leader, followsTransfer }, at) =>
      leader !== (elections[at - 1]?.leader ?? 0) && (followsTransfer || oracle.couldAnyStay),
  );
  if (moves.length > MOST_MOVES) yield `the leadership moves ${moves.length} times: ${list(moves)}`;
}

function* bestLeaderStays(found: Case): Generator<string> {
  if (!found.oracle.isFirstLeaderBest) return;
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

/** The longest time without an acknowledged write. A first gap that ends at {@link RESUME_MS} is just allowed. */
function longestGapMs(calls: readonly Call[], endMs: number): number {
  let [lastMs, longestMs] = [RESUME_MS - LONGEST_GAP_MS, 0];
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
