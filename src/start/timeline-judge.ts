import type { Logger } from '../base/logger.js';
import type { Scope } from '../base/scope.js';
import { formatId, type Landmark, type Member, quorumOf } from '../membership/index.js';
import { NO_NODE, type NodeId } from '../raft/index.js';
import type { ServerOptions } from '../server/options.js';
import type { RaftDriver } from '../server/replication/raft-driver.js';
import { lacksEntry, type OwnData } from './landmarks.js';
import { meet, type OtherSide, type OwnSide } from './meeting.js';
import { timelineOf } from './own-timeline.js';
import { type Answer, isAt, type PeerTimelines } from './peer-timelines.js';
import type { TimelineFile } from './timeline-file.js';

/** After this time, log that this member is behind. Usually the member that is ahead has won an election by then. */
const REPORT_BEHIND_MS = 4000;
/** The member that is ahead may be restarting, to be forced. It counts this long after its last answer. */
const AHEAD_COUNTS_MS = 15_000;
/** A process that has missed this many ticks was paused. */
const PAUSE_TICKS = 5;

export interface TimelineJudgeDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly known: PeerTimelines;
  readonly file: TimelineFile;
  readonly driver: Pick<RaftDriver, 'lastWriteUnixMs' | 'leader'>;
  /** Stops the member for good: without a reason because it was removed, with one because its data is outdated. */
  readonly exclude: (reason?: string) => void;
}

/** An entry that another member has committed, and this one lacks. */
interface Lacked extends Landmark {
  readonly memberId: NodeId;
  readonly sinceMs: number;
  readonly answeredMs: number;
  readonly isReported: boolean;
}

/**
 * Draws two conclusions from the answers of the other members:
 *
 * 1. Another timeline has replaced this one (`meeting.ts`), so the member stops for good.
 * 2. There is no leader, and another member has committed an entry that this one lacks. Then it
 *    neither campaigns nor votes for a candidate that lacks it too. Otherwise two members with
 *    older copies of their disks could elect each other.
 */
export class TimelineJudge {
  readonly #options: ServerOptions;
  readonly #data: OwnData;
  readonly #dependencies: TimelineJudgeDependencies;
  #lacked: Lacked | undefined;
  /** Since its first leader in this process, or since its last pause. */
  #runningSinceUnixMs: number | undefined;
  #tickMs: number;

  constructor(options: ServerOptions, data: OwnData, dependencies: TimelineJudgeDependencies) {
    this.#options = options;
    this.#data = data;
    this.#dependencies = dependencies;
    this.#tickMs = dependencies.scope.nowMs();
  }

  get lacked(): (Landmark & { readonly memberId: NodeId }) | undefined {
    return this.#lacked;
  }

  get hasSeenLeader(): boolean {
    return this.#runningSinceUnixMs !== undefined;
  }

  get lastWriteUnixMs(): number {
    const { file, driver } = this.#dependencies;
    return Math.max(file.lastWriteUnixMs, driver.lastWriteUnixMs);
  }

  tick(): void {
    const { scope, driver } = this.#dependencies;
    const wasPaused = scope.nowMs() - this.#tickMs > PAUSE_TICKS * this.#options.tickMs;
    this.#tickMs = scope.nowMs();
    if (wasPaused && this.hasSeenLeader) this.#runningSinceUnixMs = scope.unixMs();
    if (driver.leader === NO_NODE) return;
    this.#runningSinceUnixMs ??= scope.unixMs();
    this.#lacked = undefined;
  }

  /** Call it after all members have been asked. */
  judge(): void {
    const { known, driver } = this.#dependencies;
    this.tick();
    const answers = known.members.flatMap((member) => {
      const { answer, isOther = false } = known.find(member.id) ?? {};
      return answer ? { member, answer, isOther } : [];
    });
    const same = answers.filter(({ answer }) => answer.relation === 'same');
    const others = answers.filter(({ isOther }) => isOther);
    if (driver.leader === NO_NODE) this.#findLacked(same);
    for (const other of others) if (this.#yieldTo(other, same, others)) return;
  }

  #findLacked(same: readonly Answered[]): void {
    const { scope, logger } = this.#dependencies;
    const nowMs = scope.nowMs();
    const endOf = ({ answer }: Answered): Landmark | undefined =>
      answer.standing.history && answer.standing.landmarks?.at(-1);
    const ahead = same.find((each) => lacksEntry(this.#data, endOf(each)));
    const entry = ahead && endOf(ahead);
    const before = this.#lacked;
    if (ahead === undefined || entry === undefined) {
      const isOver = before && nowMs - before.answeredMs > AHEAD_COUNTS_MS;
      if (isOver || !lacksEntry(this.#data, before)) this.#lacked = undefined;
      return;
    }
    const { id: memberId, peerUrls } = ahead.member;
    const sinceMs = before?.sinceMs ?? nowMs;
    const isReported = nowMs - sinceMs >= REPORT_BEHIND_MS;
    this.#lacked = { ...entry, memberId, sinceMs, answeredMs: nowMs, isReported };
    if (!isReported || before?.isReported) return;
    logger.warn(
      'this member does not campaign, because another has committed entries that it lacks. If no leader ' +
        'is elected, force that member (see "kvorum status --cluster"), or stop it to give those entries up',
      { 'remote-peer-id': formatId(memberId), 'remote-peer-urls': peerUrls },
    );
  }

  /** Returns whether the member stops. */
  #yieldTo(other: Answered, same: readonly Answered[], others: readonly Answered[]): boolean {
    const { scope, file, exclude } = this.#dependencies;
    const side = otherSideOf(other.answer, other.member);
    const own = this.#ownSide(side, same, others);
    const verdict = meet(own, side, scope.unixMs());
    // The verdict must not change at the next start, with a clock, or when a client writes at the other side.
    if (verdict === 'keep' && side.timeline)
      void file.outlast(side.timeline.id, this.lastWriteUnixMs);
    if (verdict !== 'yield') return false;
    const urls = other.member.peerUrls.join();
    if (side.contact === 'removed-us') exclude();
    else exclude(`the member at ${urls} serves a cluster that was restored without this one`);
    return true;
  }

  #ownSide(other: OtherSide, same: readonly Answered[], others: readonly Answered[]): OwnSide {
    const { known, file } = this.#dependencies;
    const { log, state } = this.#data;
    const isVoter = ({ member }: Answered): boolean => !member.isLearner;
    const own = Number(!state.cluster.isLearner(log.memberId));
    const voters = own + known.members.filter(({ isLearner }) => !isLearner).length;
    const reports = same.filter(({ answer }) => answer.standing.history?.unixMs);
    const answered = reports.filter(({ answer }) => answer.askedUnixMs >= other.beganUnixMs);
    // A voter whose address the other timeline has taken cannot have stored a later write.
    const taken = others.filter(
      ({ answer }) => answer.standing.timeline?.id === other.timeline?.id,
    );
    const present = own + answered.filter(isVoter).length;
    const left = voters - others.filter(isVoter).length;
    const hasQuorum = left >= quorumOf(voters) || Boolean(state.cluster.witness?.epoch);
    const writes = reports.map(({ answer }) => lastWriteOf(answer));
    const outlasted = reports.flatMap(({ answer }) => answer.standing.history?.outlasted ?? []);
    return {
      ...ownSideOf(this.#data, this.#options, Math.max(this.lastWriteUnixMs, ...writes)),
      isComplete: present + taken.filter(isVoter).length > voters - quorumOf(voters),
      isQuorate: present >= Math.min(quorumOf(voters), left),
      hasOutlasted: [...file.outlasted, ...outlasted].includes(other.timeline?.id ?? ''),
      servingSinceUnixMs: hasQuorum ? this.#runningSinceUnixMs : undefined,
    };
  }
}

interface Answered {
  readonly member: Member;
  readonly answer: Answer;
}

/** What a member knows by itself, as at its start. */
export function ownSideOf(
  data: OwnData,
  { initialClusterToken }: Pick<ServerOptions, 'initialClusterToken'>,
  lastWriteUnixMs: number,
): OwnSide {
  const timeline = timelineOf(data);
  return {
    timeline,
    token: timeline?.token || initialClusterToken,
    restoredRevision: data.state.cluster.restoredRevision,
    lastWriteUnixMs: Math.max(lastWriteUnixMs, timeline?.unixMs ?? 0),
    isComplete: true,
    isQuorate: true,
    hasOutlasted: false,
    servingSinceUnixMs: undefined,
  };
}

/**
 * Two clocks may differ, and one may have been set since. So a time in an answer is read both as it
 * stands and as an age, and the reading counts that keeps this member from stopping.
 */
export function otherSideOf(
  answer: Answer,
  member: Pick<Member, 'peerUrls'> & Partial<Pick<Member, 'isLearner'>>,
): OtherSide {
  const { history } = answer.standing;
  const timeline = history && answer.standing.timeline?.id ? answer.standing.timeline : undefined;
  const { unixMs = 0, lastWriteUnixMs = 0 } = history ?? {};
  const byOwnClock = (thenUnixMs = 0): number =>
    thenUnixMs > unixMs ? 0 : Math.min(thenUnixMs, answer.askedUnixMs - (unixMs - thenUnixMs));
  // A forced start gets its id, and with it its time, in a moment.
  const isForking = answer.standing.timeline?.id === '';
  const isRemoval =
    history?.hasRemovedAsker === true && answer.relation !== 'other-cluster' && !isForking;
  const isAtVoter = !member.isLearner && isAt(answer, member.peerUrls);
  return {
    timeline,
    restoredRevision: history?.restoredRevision ?? 0,
    beganUnixMs: byOwnClock(timeline?.forkUnixMs),
    servesSinceUnixMs: answer.answeredUnixMs - (unixMs - (timeline?.unixMs ?? 0)),
    hasWrites: lastWriteUnixMs > (timeline?.unixMs ?? 0),
    hasLeader: history?.leader === 'now',
    contact: isRemoval ? 'removed-us' : isAtVoter ? 'at-voter' : 'none',
  };
}

function lastWriteOf({ standing: { history }, answeredUnixMs }: Answer): number {
  const { unixMs = 0, lastWriteUnixMs = 0 } = history ?? {};
  return Math.max(lastWriteUnixMs, answeredUnixMs - (unixMs - lastWriteUnixMs));
}
