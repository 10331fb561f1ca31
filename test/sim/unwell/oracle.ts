import { type LinkTrouble, membersOf, type Plan } from './plan.js';

/** A disk syncs well within the election timeout of 1 s, or surely not. Nothing is demanded of those between. */
const QUICK_FLUSH_MS = 100;
const LATE_FLUSH_MS = 1500;

/** What a cluster can do under the faults of a plan. It knows nothing of what the members do. */
export class Oracle {
  readonly members: readonly number[];
  /** With a witness, one member is enough. */
  readonly quorum: number;
  readonly #plan: Plan;

  constructor(plan: Plan) {
    this.#plan = plan;
    this.members = membersOf(plan.size);
    this.quorum = plan.size === 2 ? 1 : (plan.size + 1) / 2;
  }

  /** Whether small messages arrive. */
  passesSmall(from: number, to: number): boolean {
    const isCut = (one: number, other: number) => this.#has(one, other, 'cut', 'silent cut');
    return !isCut(from, to) && !isCut(to, from) && !this.#has(from, to, 'dead');
  }

  passesLarge(from: number, to: number): boolean {
    return this.passesSmall(from, to) && !this.#has(from, to, 'wrong MTU', 'wrong MTU with TLS');
  }

  hasQuickDisk(member: number): boolean {
    return this.#flushMs(member) <= QUICK_FLUSH_MS;
  }

  /** The members with quick disks whose links to a leader work in both directions. The leader may be among them. */
  circleOf(leader: number): number[] {
    return this.members.filter(
      (member) =>
        this.hasQuickDisk(member) &&
        this.passesLarge(leader, member) &&
        this.passesLarge(member, leader),
    );
  }

  /** Whether it could lead a working quorum. */
  couldLead(member: number): boolean {
    return this.hasQuickDisk(member) && this.circleOf(member).length >= this.quorum;
  }

  get couldAnyLead(): boolean {
    return this.members.some((member) => this.couldLead(member));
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
    const { members } = this;
    const flushMs = this.#flushMs(0);
    return (
      flushMs < Infinity &&
      members.every((member) => this.#flushMs(member) === flushMs) &&
      members.every((from) => members.every((to) => this.passesLarge(from, to)))
    );
  }

  hearsNobody(member: number): boolean {
    return this.members.every((other) => other === member || !this.passesSmall(other, member));
  }

  /** Whether it exchanges heartbeats with a leader, but gets none of its entries. */
  isStarvedBy(leader: number, member: number): boolean {
    const isHeard = this.passesSmall(leader, member) && this.passesSmall(member, leader);
    return isHeard && !this.passesLarge(leader, member);
  }

  /** A lost write that it forwards blocks the connection that its answers take. */
  #answersHeartbeats(member: number, leader: number): boolean {
    const forwards = this.#plan.loadAt === 'all';
    const answers = forwards ? this.passesLarge(member, leader) : this.passesSmall(member, leader);
    return answers && this.passesSmall(leader, member);
  }

  /** As {@link couldLead}, but with borderline disks, and with followers that send nothing large. */
  #mayLead(leader: number): boolean {
    const isInTime = (member: number): boolean => this.#flushMs(member) < LATE_FLUSH_MS;
    const voters = this.members.filter(
      (member) =>
        isInTime(member) && this.passesLarge(leader, member) && this.passesSmall(member, leader),
    );
    return isInTime(leader) && voters.length >= this.quorum;
  }

  #flushMs(member: number): number {
    const flushes = this.#plan.troubles.map((trouble) =>
      trouble.kind === 'disks' && trouble.members.includes(member) ? trouble.flushMs : 0,
    );
    return Math.max(0, ...flushes);
  }

  #has(from: number, to: number, ...kinds: LinkTrouble[]): boolean {
    return this.#plan.troubles.some(
      (trouble) =>
        trouble.kind !== 'disks' &&
        kinds.includes(trouble.kind) &&
        trouble.links.some((link) => link[0] === from && link[1] === to),
    );
  }
}
