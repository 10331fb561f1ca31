import type { Member } from '../../membership/index.js';
import { Intake, type MemberHealth, WalSpeed } from '../../proto/generated/healthpb.js';
import type { NodeId, RaftView } from '../../raft/index.js';
import type { PeerLink } from '../peer-link.js';
import { Wait } from '../replication/wait.js';
import type { LinkTests } from './link-tests.js';

export interface FollowersDependencies {
  readonly node: Pick<RaftView, 'term' | 'lastIndex' | 'matchIndex'>;
  readonly peers: Pick<PeerLink, 'partialBytesFrom'>;
  readonly links: Pick<LinkTests, 'hasFailed'>;
  /** The health to assume for a member that sends no report. */
  readonly assume: (member: Member, isHeard: boolean) => MemberHealth;
}

interface Follower {
  report: MemberHealth | undefined;
  /** Since this tick its responses have come without a report. */
  unreportedSinceTick: number;
  /** It runs 0.5.0, and says that it gets no entries while the leader's disk hangs. */
  waitsForDisk: boolean;
  silentTicks: number;
  partialBytes: number;
  readonly acknowledgement: Wait;
  /** Its link should be tested. */
  isInDoubt: boolean;
  /**
   * Set when a link test fails while nothing arrives, and cleared when a test passes. Small messages may get
   * through meanwhile.
   */
  isLinkBroken: boolean;
  healedCount: number;
}

/** What a leader knows of the other members in one term. */
export class Followers {
  readonly #electionTicks: number;
  readonly #dependencies: FollowersDependencies;
  readonly #followers = new Map<NodeId, Follower>();
  #ticks = 0;

  constructor(electionTicks: number, dependencies: FollowersDependencies) {
    this.#electionTicks = electionTicks;
    this.#dependencies = dependencies;
  }

  /** A member has answered a heartbeat. */
  heard(id: NodeId, report: MemberHealth | undefined, waitsForDisk: boolean): void {
    const follower = this.#followers.get(id);
    if (follower === undefined) return;
    follower.silentTicks = 0;
    follower.waitsForDisk = waitsForDisk;
    follower.unreportedSinceTick = report
      ? Infinity
      : Math.min(follower.unreportedSinceTick, this.#ticks);
    // Only one response in each tick has a report. If none has had one for an election timeout, the member now runs
    // an older version.
    const isOutdated = this.#ticks - follower.unreportedSinceTick > this.#electionTicks;
    if (report !== undefined || isOutdated) follower.report = report;
  }

  /**
   * Whether the link to `id` should be tested. False for half an election timeout, because a new leader has heard
   * nobody yet.
   */
  isInDoubt(id: NodeId): boolean {
    return this.#ticks > this.#electionTicks / 2 && this.#followers.get(id)?.isInDoubt === true;
  }

  healedCount(id: NodeId): number {
    return this.#followers.get(id)?.healedCount ?? 0;
  }

  tick(members: readonly Member[]): MemberHealth[] {
    this.#ticks++;
    for (const id of this.#followers.keys())
      if (!members.some((member) => member.id === id)) this.#followers.delete(id);
    return members.map((member) => this.#tickOne(member));
  }

  #tickOne(member: Member): MemberHealth {
    const { node, peers, links, assume } = this.#dependencies;
    const { id, isLearner } = member;
    const partialBytes = peers.partialBytesFrom(id);
    const follower = this.#followers.get(id) ?? {
      report: undefined,
      unreportedSinceTick: Infinity,
      waitsForDisk: false,
      silentTicks: Infinity,
      partialBytes,
      acknowledgement: new Wait(),
      isInDoubt: false,
      isLinkBroken: false,
      healedCount: 0,
    };
    this.#followers.set(id, follower);
    // Bytes of a large message count as a sign of life, because heartbeat responses may wait behind a large
    // proposal.
    follower.silentTicks = partialBytes === follower.partialBytes ? follower.silentTicks + 1 : 0;
    follower.partialBytes = partialBytes;
    const isHeard = follower.silentTicks <= this.#electionTicks / 2;
    const match = node.matchIndex(id) ?? 0;
    const waitedTicks = follower.acknowledgement.tick(match, node.lastIndex);
    // Allow two election timeouts, because an acknowledgement waits for up to two writes to the WAL.
    const lags = follower.acknowledgement.usualTicks >= 2 * this.#electionTicks;
    const { report } = follower;
    // Without a report, only a link test shows whether the member waits for its link or for its disk.
    const mayBeStarved = report ? report.intake === Intake.NONE : waitedTicks > this.#electionTicks;
    const isMissed = !isHeard || mayBeStarved;
    const isLinkBroken = links.hasFailed(id) && (isMissed || follower.isLinkBroken);
    if (follower.isLinkBroken && !isLinkBroken) follower.healedCount++;
    follower.isLinkBroken = isLinkBroken;
    follower.isInDoubt = isMissed || isLinkBroken;
    if (!isHeard) return { ...assume(member, false), isLinkBroken };
    const isStarved =
      follower.waitsForDisk || (mayBeStarved && (report !== undefined || isLinkBroken));
    const laggingOrCurrent = lags ? Intake.LAGGING : Intake.CURRENT;
    const known = report ?? {
      ...assume(member, true),
      wal: lags && !isStarved ? WalSpeed.TOO_SLOW : WalSpeed.QUICK,
      logTerm: match > 0 ? node.term : 0,
      logIndex: match,
      storedIndex: match,
    };
    const intake = isStarved ? Intake.NONE : laggingOrCurrent;
    return { ...known, id, isLearner, isLinkBroken, intake };
  }
}
