/** What a member does when disks fill, as a pure function. docs/internals-store.md has the rules in words. */
import { invariant } from '../../base/invariant.js';
import type { SpaceReport, SpaceState } from '../../peer/index.js';
import { LEAVES_FREE_BYTES, type Work } from '../../storage/space-budget.js';
import type { Fitness, ServicePhase } from '../service-state.js';

/** Times are counted in checks, because a pause of the process says nothing about freeing. */
export const CHECK_MS = 50;
/** With no free space and nothing being freed for this long, a member is full. Most readers have ended by then. */
export const FULL_AFTER_MS = 1500;
/** How long freeing or the alarm may take. A call that has waited so long can be answered before it times out. */
export const PATIENCE_MS = 2 * FULL_AFTER_MS;

export interface Measurements {
  readonly freeSpaceFor: (work: Work) => number;
  readonly isAmple: boolean;
  /** The space reserved for entries that are not in the store yet. */
  readonly promisedBytes: number;
  /** The size of a write or snapshot that is too large for the disk; 0 if there is none. */
  readonly wantedBytes: number;
  readonly isFreeing: boolean;
  /** When a reader ends there will be something to free, and that needs the reserve. */
  readonly hasReader: boolean;
  /** While this member refuses committed entries, the newest one that it knows of; otherwise 0. */
  readonly refusedIndex: number;
  readonly lastIndex: number;
  /** Many appends wait, and freeing all dead records would make space for puts. */
  readonly isOutpaced: boolean;
  readonly nowMs: number;
  /** The service phase if a full disk is among the causes; otherwise `serving`. */
  readonly phase: ServicePhase;
  /** Whether the member is out of service, for any cause. */
  readonly isOutOfService: boolean;
  readonly role: 'leader' | 'follower' | 'learner';
  /** The other voters that can be reached. */
  readonly others: readonly (Partial<SpaceReport> & { readonly id: bigint })[];
  /** 1 if a witness lets either of two go on alone. */
  readonly quorumSize: number;
}

/** The state, and for how long its causes have held. */
export const START = {
  state: 'ample' as SpaceState,
  fitness: 'follows' as Fitness,
  /** The member has free space for puts, and is not out of service because of a full disk. */
  takesPuts: true,
  /** No free space for puts, not counting the time of freeing. */
  stuckMs: 0,
  /** The committed entry that its clients wait for. Taking earlier ones does not help them, so `refusedMs` goes on. */
  awaitedIndex: 0,
  refusedMs: 0,
  /** A reader has kept tables meanwhile, so freeing gets all its time. */
  hadReader: false,
  asksToWait: false,
  /** Since when another member asks puts to wait. Clients wait by the clock, so this is not counted in checks. */
  askedSinceMs: Infinity,
  /** Full disks leave no quorum for puts. */
  noQuorumMs: 0,
  /** A leader that cannot log the alarm acts as if it had. */
  isAlarmOverdue: false,
};
export type SpaceCondition = Readonly<typeof START>;

export function nextCondition(last: SpaceCondition, now: Measurements): SpaceCondition {
  const { refusedIndex, role } = now;
  const hasSpace = now.freeSpaceFor('put') > 0 && now.wantedBytes === 0;
  const stuckMs = hasSpace ? 0 : last.stuckMs + (now.isFreeing ? 0 : CHECK_MS);
  const isBehind = now.lastIndex < last.awaitedIndex && (refusedIndex > 0 || !hasSpace);
  const awaitedIndex = isBehind ? last.awaitedIndex : refusedIndex;
  const stepMs = refusedIndex > 0 ? CHECK_MS : -CHECK_MS;
  const refusedMs = isBehind ? Math.max(0, last.refusedMs + stepMs) : 0;
  const hadReader = now.hasReader || (awaitedIndex > 0 && last.hadReader);
  const timed = { ...last, stuckMs, awaitedIndex, refusedMs, hadReader };
  const fitness = fitnessOf(timed, now);
  const state = stateOf(timed, fitness, now);
  const takesPuts = state !== 'full' && now.phase === 'serving';
  const asksToWait =
    refusedIndex > 0 && !hasSpace && now.isOutpaced && (now.isFreeing || hadReader);
  invariant(fitness !== 'cannot follow' || isBehind, 'only a member that lacks entries leaves');
  // One that is out of service for lack of space counts as full, also to itself, so that it returns if it is needed.
  const areFull = now.others.map(
    (other) => other.state === 'full' || (other.isOutOfService && !other.isSlow),
  );
  if (role !== 'learner') areFull.push(!takesPuts);
  const withSpace = areFull.filter((isFull) => !isFull).length;
  const lacksQuorum = withSpace < areFull.length && withSpace < now.quorumSize;
  const noQuorumMs = lacksQuorum ? last.noQuorumMs + CHECK_MS : 0;
  const isAlarmOverdue = role === 'leader' && noQuorumMs > (canLogAlarm(now) ? PATIENCE_MS : 0);
  const isAsked = now.others.some((other) => other.asksToWait);
  const askedSinceMs = isAsked ? Math.min(last.askedSinceMs, now.nowMs) : Infinity;
  return {
    ...timed,
    state,
    fitness,
    takesPuts,
    asksToWait,
    askedSinceMs,
    noQuorumMs,
    isAlarmOverdue,
  };
}

const canLogAlarm = ({ freeSpaceFor }: Measurements): boolean => freeSpaceFor('alarm') > 0;

function fitnessOf(last: SpaceCondition, now: Measurements): Fitness {
  const isHopeless = last.stuckMs >= FULL_AFTER_MS && !now.isFreeing && !last.hadReader;
  if (last.refusedMs >= (isHopeless ? 5 * CHECK_MS : PATIENCE_MS) && now.refusedIndex > 0)
    return 'cannot follow';
  const mayReturn = now.refusedIndex === 0 && (now.freeSpaceFor('put') > 0 || last.noQuorumMs > 0);
  return mayReturn ? 'follows' : 'unwell';
}

function stateOf(last: SpaceCondition, fitness: Fitness, now: Measurements): SpaceState {
  if (now.phase !== 'serving') return fitness === 'follows' ? 'tight' : 'full';
  const isExhausted = last.stuckMs >= FULL_AFTER_MS;
  // It stays full until optional work has free space again, so that the alarm is not raised on and off.
  const wasFull = !last.takesPuts;
  const lacksSpace = now.freeSpaceFor(wasFull ? 'optional' : 'put') <= 0;
  const refuses = now.role !== 'leader' && now.wantedBytes > 0;
  if ((lacksSpace || refuses) && (wasFull || isExhausted)) return 'full';
  return now.isAmple ? 'ample' : 'tight';
}

const othersInService = ({ others }: Measurements): Measurements['others'] =>
  others.filter((other) => !other.isOutOfService);

/**
 * The decision that applies until the first measurement. Each measurement makes a new one, which the rest of the
 * member follows.
 */
export const FIRST_DECISION = {
  /** The kind of work whose space limit a follower applies to puts that are not known to be committed. */
  followerWork: 'put' as Work,
  /** How many bytes of puts a leader may have under way, so that they fit on its followers' disks. */
  quorumBytes: Infinity,
  /** Full disks leave no quorum for puts. */
  lacksQuorum: false,
  /** Freeing cannot make more space now. */
  isExhausted: false,
  wantedBytes: 0,
  /** Readers must give up the files that they keep. */
  isNeededBack: false,
  /** Puts have to wait, or soon will. */
  isShort: false,
  /** The others should ask for this member's report, although they have free space. */
  wantsToBeAsked: false,
  raisesAlarm: false,
  /** The members to whom a leader that is short of space should hand over. */
  betterOff: [] as readonly bigint[],
};
export type SpaceDecision = Readonly<typeof FIRST_DECISION>;

export function decide(condition: SpaceCondition, now: Measurements): SpaceDecision {
  const { wantedBytes } = now;
  const quorumBytes = now.role === 'leader' ? underWayBytes(condition, now) : Infinity;
  const leftBytes = Math.min(now.freeSpaceFor('put'), quorumBytes) - now.promisedBytes;
  const isShort = leftBytes <= 0 || wantedBytes > 0 || !condition.takesPuts;
  const isAlarmDue = raisesAlarm(condition, now);
  const handsOver = now.role === 'leader' && isShort && quorumBytes > 0 && !isAlarmDue;
  return {
    followerWork: followerWork(condition, now),
    quorumBytes,
    lacksQuorum: condition.noQuorumMs > 0,
    isExhausted: condition.stuckMs >= FULL_AFTER_MS,
    wantedBytes,
    isNeededBack: condition.refusedMs >= FULL_AFTER_MS,
    isShort,
    wantsToBeAsked: now.isOutOfService || condition.isAlarmOverdue,
    raisesAlarm: isAlarmDue,
    betterOff: handsOver ? successors(condition, now) : [],
  };
}

/** An alarm that nobody can commit would wait in the log, and refuse puts when a stopped member is back. */
function raisesAlarm({ noQuorumMs }: SpaceCondition, now: Measurements): boolean {
  const canCommit = canLogAlarm(now) && othersInService(now).length + 1 >= now.quorumSize;
  return now.role === 'leader' && noQuorumMs > 0 && canCommit;
}

export function followerWork({ stuckMs, noQuorumMs }: SpaceCondition, now: Measurements): Work {
  // It gives the leader time for the alarm. Then it uses its reserve, because only a later entry can help it.
  const isWedged = stuckMs >= PATIENCE_MS && !now.isFreeing;
  if (now.phase === 'leaving' || (isWedged && noQuorumMs > 0 && !now.hasReader)) return 'deletion';
  return isWedged || now.quorumSize === 1 ? 'catchUp' : 'put';
}

/** The alarm and the deletions follow the puts in the log. So those may take only a part of a quorum's reserves. */
export function underWayBytes({ askedSinceMs }: SpaceCondition, now: Measurements): number {
  if (askedSinceMs <= now.nowMs && now.nowMs < askedSinceMs + PATIENCE_MS) return 0;
  const reserves = othersInService(now).map(({ state = 'ample', snapshotBytes = 0 }) =>
    state === 'ample' ? Infinity : Math.min(snapshotBytes, LEAVES_FREE_BYTES.put),
  );
  reserves.sort((a, b) => Number(a < b) - Number(a > b));
  return (reserves[now.quorumSize - 2] ?? Infinity) / 4;
}

/** Those to whom a leader that is short of space may hand over: a quorum that is better off, or none. */
export function successors({ state }: SpaceCondition, now: Measurements): bigint[] {
  const betterOff = othersInService(now).filter(({ state: other = 'full', snapshotBytes = 0 }) => {
    if (now.wantedBytes > 0) return other !== 'full' && snapshotBytes > now.wantedBytes;
    return other === 'ample' ? state !== 'ample' : other === 'tight' && state === 'full';
  });
  return betterOff.length >= now.quorumSize ? betterOff.map(({ id }) => id) : [];
}
