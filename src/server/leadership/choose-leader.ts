/** Who should lead, as a pure function. docs/internals-raft.md has the rules in words. */
import { Intake, type MemberHealth, WalSpeed } from '../../proto/generated/healthpb.js';
import { dials, type Lapses } from './lapses.js';

/**
 * A successor's disk must be this many times as quick as the leader's, because disks of one kind take turns at being
 * the slowest.
 */
const QUICKER_DISK = 4;
/**
 * Starting a WAL segment takes about this many writes. If they lasted an election timeout on the successor, it would
 * hand over again.
 */
const WRITES_PER_SEGMENT = 4;

export interface Situation {
  readonly members: readonly MemberHealth[];
  readonly leaderId: bigint;
  readonly quorumSize: number;
  readonly committedIndex: number;
  /** A witness lets the other of two voters go on alone. */
  readonly hasStandIn: boolean;
  readonly electionTimeoutMs: number;
  /** The leader stops, or is removed. */
  readonly mustGo: boolean;
  /** The leader goes now, with or without a successor. A transfer that may fail is still better than an election. */
  readonly isLastChance: boolean;
  /** The members with more space than a leader that is short of it. */
  readonly betterOff: readonly bigint[];
  /** If set, only disks and links that have passed a test count. Otherwise untested ones are assumed to work. */
  readonly isTested: boolean;
  /** A transfer to this member has just failed, so an equally good member is preferred. */
  readonly failedId: bigint;
  readonly lapses: Pick<Lapses, 'isWell' | 'patienceMs'>;
}

export type Reason = 'must go' | 'disk' | 'commits nothing' | 'space' | 'link' | 'priority';

export interface Choice {
  readonly id: bigint;
  readonly reason: Reason;
  /** The successor may never get the end of the leader's log, and is elected without it. */
  readonly isForced: boolean;
  /** In a transfer for a link: the voters that only the successor reaches. */
  readonly forIds: readonly bigint[];
}

/** The possible successors, the best one first. None if the leader should stay. */
export function chooseLeader(situation: Situation): Choice[] {
  const leader = situation.members.find(({ id }) => id === situation.leaderId);
  if (leader === undefined) return [];
  const prospects = new Prospects(situation, leader);
  const choices = situation.members.flatMap((member) => {
    // The member may lack the end of the log because of its link, or because the leader's uncommitted entries fill its
    // memory.
    const mayLack = member.intake !== Intake.CURRENT || leader.wal === WalSpeed.TOO_SLOW;
    const isForced = mayLack && !prospects.commits(leader);
    const isElectable = prospects.isElectable(member, isForced);
    const counts = isElectable || (situation.isLastChance && prospects.mayTry(member));
    const reason = counts && prospects.advantageOf(member);
    if (!reason) return [];
    const rank = [Number(isElectable), ...prospects.rankOf(member)];
    const forIds = reason === 'link' ? prospects.gainedBy(member) : [];
    return { id: member.id, reason, isForced, forIds, rank };
  });
  return choices.sort((a, b) => compare(b.rank, a.rank));
}

/** What each member could do as the leader. */
class Prospects {
  readonly #situation: Situation;
  readonly #leader: MemberHealth;

  constructor(situation: Situation, leader: MemberHealth) {
    this.#situation = situation;
    this.#leader = leader;
  }

  mayTry(member: MemberHealth): boolean {
    return member !== this.#leader && !member.isLearner && member.isHeard && member.mayLead;
  }

  /**
   * Whether `member` can win an election: a quorum that includes it must be able to sync its votes. In a forced
   * transfer, voters with a longer log refuse their vote, and so does a quorum if it lacks a committed entry.
   */
  isElectable(member: MemberHealth, isForced: boolean): boolean {
    const [{ intake }, { mustGo, committedIndex }] = [member, this.#situation];
    const catchesUp = intake === Intake.LAGGING && mustGo;
    if (!this.mayTry(member) || member.diskHangs) return false;
    if (intake !== Intake.CURRENT && !isForced && !catchesUp) return false;
    if (isForced && member.isReported && member.logIndex < committedIndex) return false;
    const votes = (voter: MemberHealth): boolean =>
      this.#syncs(voter, member) && !(isForced && compare(logOf(voter), logOf(member)) > 0);
    return votes(member) && this.#hasQuorum(member, votes);
  }

  /**
   * Whether a quorum would acknowledge the entries of `member` as leader. A voter that gets no entries now counts if it
   * has free space and the disk of `member` works, since it would catch up from that disk.
   */
  commits(member: MemberHealth): boolean {
    const acknowledges = (voter: MemberHealth): boolean => {
      if (voter.intake === Intake.NONE) return voter.freeSpace > 0 && !member.diskHangs;
      // While the leader's WAL hangs, a successor may lag only because uncommitted entries fill its memory.
      const isHeldUp = voter === member && this.#leader.wal === WalSpeed.TOO_SLOW;
      return voter.intake === Intake.CURRENT || isHeldUp;
    };
    return this.#hasQuorum(member, (voter) => this.#syncs(voter, member) && acknowledges(voter));
  }

  /**
   * Why `member` is strictly better than the leader; undefined if it is not. A later reason never overrides an earlier
   * one, so the leadership cannot move in a circle.
   */
  advantageOf(member: MemberHealth): Reason | undefined {
    const { mustGo, betterOff, electionTimeoutMs, lapses } = this.#situation;
    const leader = this.#leader;
    if (mustGo) return 'must go';
    if (!this.commits(member)) return undefined;
    if (!this.commits(leader)) return leader.diskHangs ? 'disk' : 'commits nothing';
    if (leader.diskHangs && QUICKER_DISK * stallMsOf(member) <= stallMsOf(leader)) return 'disk';
    if (betterOff.includes(member.id)) return 'space';
    const isSlower =
      member.walStallMs > Math.max(leader.walStallMs, electionTimeoutMs / WRITES_PER_SEGMENT);
    const isWorse = member.isBehind || isSlower || member.freeSpace < leader.freeSpace;
    if (!member.isReported || isWorse || !lapses.isWell(member.id)) return undefined;
    const served = this.#servedBy(member);
    const lost = this.#servedBy(leader).filter((voter) => !served.includes(voter));
    const gain = this.gainedBy(member).length - lost.length;
    if (gain !== 0) return gain > 0 ? 'link' : undefined;
    const isLost = (other: MemberHealth): boolean =>
      this.#areLinked(leader, other) && !this.#areLinked(member, other);
    const isPreferred = member.priority > leader.priority;
    return isPreferred && !this.#situation.members.some(isLost) ? 'priority' : undefined;
  }

  rankOf(member: MemberHealth): number[] {
    return [
      Number(this.commits(member)),
      -member.intake,
      member.freeSpace,
      Number(!member.isBehind),
      Number(this.#situation.lapses.isWell(member.id)),
      this.#servedBy(member).length,
      Number(member.id !== this.#situation.failedId),
      Number(member.isReported),
      member.priority,
      -stallMsOf(member),
      ...logOf(member),
    ];
  }

  /**
   * The voters that `member` would serve, and the leader does not. One that is missed must have passed a test with
   * `member`, and one whose own disk fails, or for which the leadership has already moved, does not count.
   */
  gainedBy(member: MemberHealth): bigint[] {
    const served = this.#servedBy(this.#leader);
    const gains = (voter: MemberHealth): boolean =>
      !served.includes(voter) &&
      (voter.intake !== Intake.NONE || hasPassed(member, voter)) &&
      voter.freeSpace > 0 &&
      !voter.diskHangs &&
      this.#situation.lapses.patienceMs(voter.id) < Infinity;
    return this.#servedBy(member).flatMap((voter) => (gains(voter) ? voter.id : []));
  }

  #servedBy(member: MemberHealth): MemberHealth[] {
    return this.#votersAt(member).filter((voter) => dials(voter, member.id));
  }

  #hasQuorum(member: MemberHealth, counts: (voter: MemberHealth) => boolean): boolean {
    const { quorumSize, hasStandIn } = this.#situation;
    const needed = hasStandIn && member !== this.#leader ? 1 : quorumSize;
    return this.#votersAt(member).filter(counts).length >= needed;
  }

  #votersAt(member: MemberHealth): MemberHealth[] {
    const { members } = this.#situation;
    return members.filter((other) => !other.isLearner && this.#areLinked(member, other));
  }

  /**
   * Whether Raft works between `a` and `b`, which needs only one of them to dial the other. A link of the leader also
   * counts as working if entries arrive over it.
   */
  #areLinked(a: MemberHealth, b: MemberHealth): boolean {
    const { isTested, mustGo } = this.#situation;
    if (a === b || hasPassed(a, b)) return true;
    if (a === this.#leader || b === this.#leader)
      return a.intake !== Intake.NONE && b.intake !== Intake.NONE;
    if (!a.isReported && !b.isReported) return a.isHeard && b.isHeard;
    if (isTested && !mustGo) return false;
    return a.connected.includes(b.id) || b.connected.includes(a.id);
  }

  /**
   * Whether `voter` would sync its WAL in time if `member` led. Only a successor needs a test to prove that. If the
   * leader does not hear the voter, the successor's test of its link to the voter is the proof.
   */
  #syncs(voter: MemberHealth, member: MemberHealth): boolean {
    const needsProof = this.#situation.isTested && member !== this.#leader;
    if (!voter.isHeard) return !needsProof || member.storing.includes(voter.id);
    return needsProof ? voter.wal === WalSpeed.QUICK : voter.wal !== WalSpeed.TOO_SLOW;
  }
}

const hasPassed = (a: MemberHealth, b: MemberHealth): boolean =>
  a.reached.includes(b.id) || b.reached.includes(a.id);
const logOf = ({ logTerm, logIndex }: MemberHealth): number[] => [logTerm, logIndex];
const stallMsOf = (member: MemberHealth): number =>
  Math.max(member.walStallMs, member.storeStallMs);

/** Compares lexicographically. */
function compare(a: readonly number[], b: readonly number[]): number {
  return a.map((value, at) => value - (b[at] ?? 0)).find((difference) => difference !== 0) ?? 0;
}
