import {
  type LinkTrouble,
  membersOf,
  type Plan,
  SLOW_BYTES_PER_MS,
  type Trouble,
  troublesOf,
} from './plan.js';

/** A disk syncs well within the election timeout of 1 s, or surely not. Nothing is demanded of those between. */
const QUICK_FLUSH_MS = 100;
const LATE_FLUSH_MS = 1500;

/** Whether it is the same at all times. */
const holdsStill = ({ kind, rhythm }: Trouble): boolean =>
  rhythm === undefined && kind !== 'packet loss';

/**
 * What a cluster can do under the faults of a plan. It knows nothing of what the members do.
 *
 * What a fault touches now and then is neither sure to work nor sure to fail. So such a fault always counts where the
 * oracle says that something is possible, and never where it says that something is impossible.
 */
export class Oracle {
  /** The voters. */
  readonly members: readonly number[];
  /** With a witness, one member is enough. */
  readonly quorum: number;
  readonly #plan: Plan;
  readonly #troubles: readonly Trouble[];
  readonly #steadyTroubles: readonly Trouble[];

  constructor(plan: Plan) {
    this.#plan = plan;
    this.#troubles = troublesOf(plan);
    this.#steadyTroubles = this.#troubles.filter(holdsStill);
    this.members = membersOf(plan.size);
    this.quorum = plan.size === 2 ? 1 : (plan.size + 1) / 2;
  }

  /** Whether no fault changes, so that the members can find a leader for good. */
  get isSteady(): boolean {
    return this.#troubles.every(holdsStill);
  }

  /** Whether small messages always arrive. */
  passesSmall(from: number, to: number): boolean {
    return passesSmall(this.#troubles, from, to);
  }

  passesLarge(from: number, to: number): boolean {
    return passesLarge(this.#troubles, from, to);
  }

  hasQuickDisk(member: number): boolean {
    return flushMsOf(this.#troubles, member) <= QUICK_FLUSH_MS;
  }

  /** The members with quick disks whose links to a leader work in both directions. The leader may be among them. */
  circleOf(leader: number): number[] {
    return this.members.filter(
      (member) =>
        this.#isLinked(leader, member) &&
        member !== this.#plan.behind?.member &&
        !(this.#refuses(leader, member) && this.#mayFallBehind(member)),
    );
  }

  /** The least rate at which a member gets a leader's snapshot and entries; undefined if they may not arrive. */
  snapshotBytesPerMs(leader: number, member: number): number | undefined {
    if (!this.#isLinked(leader, member) || this.#refuses(leader, member)) return undefined;
    const rates = this.#troubles.map((trouble) =>
      trouble.kind === 'slow link' && has([trouble], leader, member, trouble.kind)
        ? (trouble.bytesPerMs ?? SLOW_BYTES_PER_MS)
        : Infinity,
    );
    return Math.min(...rates);
  }

  /** Whether it could lead a working quorum. */
  couldLead(member: number): boolean {
    const circle = this.circleOf(member);
    return circle.includes(member) && circle.length >= this.quorum;
  }

  /** Whether tests of its links can be made. If not, a leader may refuse to hand over to it. */
  canBeTested(member: number): boolean {
    return this.members.every(
      (other) => !this.#refuses(member, other) && !this.#refuses(other, member),
    );
  }

  /** Whether a quorum keeps answering the heartbeats of some member. If not, even because lost writes block the answers, Raft deposes each leader. */
  get couldAnyStay(): boolean {
    const hearersOf = (leader: number): number[] =>
      this.members.filter((member) => this.#answersHeartbeats(member, leader));
    return this.members.some((leader) => hearersOf(leader).length >= this.quorum);
  }

  /** Whether a quorum hears the first leader, and no other member could be elected and commit, even with luck. */
  get isFirstLeaderBest(): boolean {
    // The witness confirms no reads for a leader that it does not list alone.
    const needed = Math.max(this.quorum, 2);
    const hearers = this.members.filter((member) => this.#answersHeartbeats(member, 0));
    return hearers.length >= needed && !this.members.slice(1).some((each) => this.#mayLead(each));
  }

  /**
   * Whether the first leader can learn what is committed. Among three, a follower that forwards writes may commit them
   * by itself (docs/internals-raft.md), so a read has to wait for it until the leader has committed as much.
   */
  get knowsCommits(): boolean {
    const { size, loadAt } = this.#plan;
    if (size === 5 || loadAt === 'leader') return true;
    return this.members.every((member) => this.#answersHeartbeats(member, 0));
  }

  /** Whether everything arrives, and no disk is slower than another. */
  get isOnlySlow(): boolean {
    const { size, hasLearner, behind } = this.#plan;
    const all = membersOf(size + (hasLearner ? 1 : 0));
    const flushMs = flushMsOf(this.#troubles, 0);
    const isEqual = (member: number): boolean =>
      [this.#troubles, this.#steadyTroubles].every((each) => flushMsOf(each, member) === flushMs);
    return (
      behind === undefined &&
      flushMs < Infinity &&
      this.members.every(isEqual) &&
      all.every((from) => all.every((to) => this.passesLarge(from, to)))
    );
  }

  hearsNobody(member: number): boolean {
    return this.members.every(
      (other) => other === member || !passesSmall(this.#steadyTroubles, other, member),
    );
  }

  /** Whether it exchanges heartbeats with a leader, but gets none of its entries. */
  isStarvedBy(leader: number, member: number): boolean {
    const isHeard = this.passesSmall(leader, member) && this.passesSmall(member, leader);
    return isHeard && !passesLarge(this.#steadyTroubles, leader, member);
  }

  #isLinked(leader: number, member: number): boolean {
    return (
      this.hasQuickDisk(member) &&
      this.passesLarge(leader, member) &&
      this.passesLarge(member, leader)
    );
  }

  #refuses(from: number, to: number): boolean {
    return has(this.#troubles, from, to, 'no new connections');
  }

  /** Under some leader it may miss so much that it needs a snapshot, which takes a new connection. */
  #mayFallBehind(member: number): boolean {
    return this.members.some((leader) => !this.#isLinked(leader, member));
  }

  /** A lost write that it forwards blocks the connection that its answers take. */
  #answersHeartbeats(member: number, leader: number): boolean {
    const forwards = this.#plan.loadAt === 'all';
    const answers = forwards ? this.passesLarge(member, leader) : this.passesSmall(member, leader);
    return answers && this.passesSmall(leader, member);
  }

  /** As {@link couldLead}, but with borderline disks, and with followers that send nothing large. */
  #mayLead(leader: number): boolean {
    const troubles = this.#steadyTroubles;
    const isInTime = (member: number): boolean => flushMsOf(troubles, member) < LATE_FLUSH_MS;
    const voters = this.members.filter(
      (member) =>
        isInTime(member) &&
        passesLarge(troubles, leader, member) &&
        passesSmall(troubles, member, leader),
    );
    return isInTime(leader) && voters.length >= this.quorum;
  }
}

function passesSmall(troubles: readonly Trouble[], from: number, to: number): boolean {
  const isCut = (one: number, other: number) => has(troubles, one, other, 'cut', 'silent cut');
  const stutters = troubles.some(
    (trouble) =>
      trouble.kind === 'stutter' &&
      (trouble.members.includes(from) || trouble.members.includes(to)),
  );
  const isLost = has(troubles, from, to, 'dead', 'packet loss');
  return !stutters && !isLost && !isCut(from, to) && !isCut(to, from);
}

function passesLarge(troubles: readonly Trouble[], from: number, to: number): boolean {
  const losesLarge = has(troubles, from, to, 'wrong MTU', 'wrong MTU with TLS');
  return !losesLarge && passesSmall(troubles, from, to);
}

function flushMsOf(troubles: readonly Trouble[], member: number): number {
  const flushes = troubles.map((trouble) =>
    trouble.kind === 'disks' && trouble.members.includes(member) ? trouble.flushMs : 0,
  );
  return Math.max(0, ...flushes);
}

function has(
  troubles: readonly Trouble[],
  from: number,
  to: number,
  ...kinds: LinkTrouble['kind'][]
): boolean {
  return troubles.some(
    (trouble) =>
      'links' in trouble &&
      kinds.includes(trouble.kind) &&
      trouble.links.some((link) => link[0] === from && link[1] === to),
  );
}
