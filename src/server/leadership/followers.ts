import type { Member } from '../../membership/index.js';
import {
  Intake,
  type MemberHealth,
  newMemberHealth,
  WalSpeed,
} from '../../proto/generated/healthpb.js';
import type { NodeId, RaftView } from '../../raft/index.js';
import type { PeerLink } from '../peer-link.js';
import { Wait } from '../replication/wait.js';
import type { PeerSpace } from '../space/peer-space.js';
import type { MemberTests } from './member-tests.js';

export const SPACE_RANKS = { full: 0, tight: 1, ample: 2 };

export interface FollowersDependencies {
  readonly node: Pick<RaftView, 'term' | 'lastIndex' | 'matchIndex'>;
  readonly peers: Pick<PeerLink, 'partialBytesFrom' | 'activeSinceMs'>;
  readonly tests: Pick<MemberTests, 'hasFailed'>;
  readonly others: Pick<PeerSpace, 'all'>;
}

class Follower {
  report: MemberHealth | undefined;
  /** How many of the leader's reports it has answered without one. */
  unreportedCount = 0;
  silentTicks = Infinity;
  /** For how long it has been silent, or has got none of the entries that it lacks. */
  missedTicks = 0;
  /** For how long it has lacked entries, and has acknowledged none. */
  stalledTicks = 0;
  match = 0;
  partialBytes: number | undefined;
  readonly acknowledgement = new Wait();
}

/** What a leader knows of the other members in one term. An acknowledgement outranks every report and test. */
export class Followers {
  readonly #electionTicks: number;
  readonly #dependencies: FollowersDependencies;
  #followers = new Map<NodeId, Follower>();

  constructor(electionTicks: number, dependencies: FollowersDependencies) {
    this.#electionTicks = electionTicks;
    this.#dependencies = dependencies;
  }

  /** A member has answered a heartbeat. */
  heard(id: NodeId, report: MemberHealth | undefined): void {
    const follower = this.#followers.get(id);
    if (follower === undefined) return;
    follower.silentTicks = 0;
    if (report !== undefined) Object.assign(follower, { report, unreportedCount: 0 });
  }

  /** Counts a tick. Returns whether all have answered the last heartbeat. */
  tick(): boolean {
    let haveAnswered = true;
    for (const follower of this.#followers.values())
      if (++follower.silentTicks > 1) haveAnswered = false;
    return haveAnswered;
  }

  missedTicks(id: NodeId): number {
    return this.#followers.get(id)?.missedTicks ?? 0;
  }

  /** The health to assume for a member that sends no report. */
  assume({ id, isLearner }: Member, isHeard: boolean): MemberHealth {
    const isOut = this.#dependencies.others.all.find((other) => other.id === id)?.isOutOfService;
    const intake = isHeard ? Intake.CURRENT : Intake.NONE;
    const known = {
      id,
      isLearner,
      isHeard,
      mayLead: isHeard && !isOut,
      intake,
      freeSpace: SPACE_RANKS.ample,
    };
    return { ...newMemberHealth(), ...known };
  }

  judge(members: readonly Member[]): MemberHealth[] {
    const known = this.#followers;
    this.#followers = new Map();
    return members.map((member) => this.#judgeOne(member, known.get(member.id) ?? new Follower()));
  }

  #judgeOne(member: Member, follower: Follower): MemberHealth {
    const { node, peers, tests } = this.#dependencies;
    const { id, isLearner } = member;
    this.#followers.set(id, follower);
    const [match, partialBytes] = [node.matchIndex(id) ?? 0, peers.partialBytesFrom(id)];
    const acknowledges = match > follower.match;
    // Heartbeat responses may wait behind a large proposal.
    if (acknowledges || partialBytes > (follower.partialBytes ?? Infinity))
      follower.silentTicks = 0;
    Object.assign(follower, { match, partialBytes });
    follower.stalledTicks = acknowledges || match >= node.lastIndex ? 0 : follower.stalledTicks + 1;
    follower.acknowledgement.tick(match, node.lastIndex);
    const isHeard = follower.silentTicks <= this.#electionTicks / 2;
    // An etcd has taken its place.
    if (isHeard && ++follower.unreportedCount > this.#electionTicks) follower.report = undefined;

    const { report, stalledTicks } = follower;
    const waits = report ? report.intake === Intake.NONE : stalledTicks > this.#electionTicks;
    follower.missedTicks = !isHeard || (waits && stalledTicks > 0) ? follower.missedTicks + 1 : 0;
    const isDown = tests.hasFailed(id) || peers.activeSinceMs(id) === undefined;
    const isSuspect = follower.missedTicks > 0 && isDown;
    const isLinkBroken = isSuspect && follower.missedTicks > this.#electionTicks;
    if (!isHeard) return { ...this.assume(member, false), isLinkBroken };

    // An etcd does not say whether it waits for its link or for its disk. While large messages pass, it is the disk.
    const isStarved = report ? follower.missedTicks > 0 : isSuspect;
    // Allow two election timeouts, because an acknowledgement waits for up to two writes to the WAL.
    const lags = follower.acknowledgement.usualTicks >= 2 * this.#electionTicks;
    const laggingOrCurrent = lags ? Intake.LAGGING : Intake.CURRENT;
    const known = report ?? {
      ...this.assume(member, true),
      wal: lags && !isStarved ? WalSpeed.TOO_SLOW : WalSpeed.QUICK,
      logTerm: match > 0 ? node.term : 0,
      logIndex: match,
      storedIndex: match,
    };
    const intake = isStarved ? Intake.NONE : laggingOrCurrent;
    return { ...known, id, isLearner, isLinkBroken, intake };
  }
}
