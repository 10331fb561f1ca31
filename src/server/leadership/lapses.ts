import type { Clock } from '../../base/clock.js';
import { backOffMs } from '../../base/scope.js';
import { Intake, type MemberHealth } from '../../proto/generated/healthpb.js';

/** In election timeouts: a pause of 5, and twice as long each time, up to 60. */
export const pauseMs = (electionTimeoutMs: number, count: number): number =>
  backOffMs({ firstMs: 5, longestMs: 60 }, Math.max(1, count)) * electionTimeoutMs;

/** Whether a member can dial another, as it must to forward lease renewals. */
export const dials = (member: MemberHealth, id: bigint): boolean =>
  id === member.id || !member.isReported || [...member.connected, ...member.reached].includes(id);

const NO_LAPSE = {
  /** The lapses that would have cost a leader its leadership. */
  count: 0,
  isMissed: false,
  /** The last term whose leader has reached it. A new leader has reached nobody yet, so it misses nobody who is well. */
  reachedTerm: 0,
  beganMs: 0,
  missedMs: -Infinity,
  /** How long this lapse must last before it moves the leadership; infinite once it has. */
  patienceMs: 0,
};

/**
 * Remembers when the leader has missed each member. One that is reached again is *well* after a pause, which grows with
 * each long lapse. So a member that stutters or loses packets is never well. All members keep these records, from the
 * leader's reports, so that a new leader does not repeat the transfer that has made it the leader.
 */
export class Lapses {
  readonly #electionTimeoutMs: number;
  readonly #clock: Pick<Clock, 'nowMs'>;
  #records = new Map<bigint, typeof NO_LAPSE>();

  constructor(electionTimeoutMs: number, clock: Pick<Clock, 'nowMs'>) {
    this.#electionTimeoutMs = electionTimeoutMs;
    this.#clock = clock;
  }

  isWell(id: bigint): boolean {
    const { missedMs, count } = this.#records.get(id) ?? NO_LAPSE;
    return this.#clock.nowMs() - missedMs >= pauseMs(this.#electionTimeoutMs, count);
  }

  /** For how long another member must be better for this one; 0 if it was well before its lapse. */
  patienceMs(id: bigint): number {
    return (this.#records.get(id) ?? NO_LAPSE).patienceMs;
  }

  /** The leadership has moved for this member. Only the former leader may move it again before the member has been well. */
  movedFor(id: bigint): void {
    const lapse = { isMissed: true, missedMs: this.#clock.nowMs(), patienceMs: Infinity };
    this.#records.set(id, { ...NO_LAPSE, ...this.#records.get(id), ...lapse });
  }

  note(members: readonly MemberHealth[], leaderId: bigint, term: number): void {
    const [nowMs, timeoutMs] = [this.#clock.nowMs(), this.#electionTimeoutMs];
    const noteOne = (member: MemberHealth): [bigint, typeof NO_LAPSE] => {
      const record = this.#records.get(member.id) ?? { ...NO_LAPSE };
      const isWell = this.isWell(member.id);
      if (isWell) record.patienceMs = 0;
      if (nowMs - record.missedMs > 2 * pauseMs(timeoutMs, Infinity)) record.count = 0;
      if (member.intake !== Intake.NONE && dials(member, leaderId)) {
        if (record.isMissed && record.missedMs - record.beganMs >= timeoutMs / 2) record.count++;
        record.isMissed = false;
        record.reachedTerm = term;
      } else if (!record.isMissed && (record.reachedTerm === term || !isWell)) {
        const unwellMs = isWell ? 0 : pauseMs(timeoutMs, record.count);
        record.patienceMs = Math.max(record.patienceMs, unwellMs);
        record.isMissed = true;
        record.beganMs = nowMs;
      }
      if (record.isMissed) record.missedMs = nowMs;
      return [member.id, record];
    };
    this.#records = new Map(members.map(noteOne));
  }
}
