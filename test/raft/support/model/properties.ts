import { keptByForcedStart } from './disk.js';
import { questionIndex } from './reads.js';
import { Step } from './rules.js';
import {
  type Bounds,
  changeIn,
  entryOf,
  IDS,
  type Id,
  isQuorum,
  type Log,
  type Member,
  type Message,
  termAt,
  votersOf,
} from './state.js';

export const Property = {
  oneLeader: 'a term has one leader',
  agreement: 'all members commit the same entries',
  durability: 'what is committed is durable on a quorum',
  completeness: 'a later leader has all that is committed',
  reads: 'a read sees all that was committed before it began',
  questions: "the leader's own answers see all that is committed in its term",
  forcedStart: 'a forced start on the leader keeps what a follower has committed by itself',
  acknowledgements: 'one round of heartbeats replaces all lost acknowledgements',
  commits: 'two rounds of heartbeats bring the commit index to all',
  noWaiting: 'all commit without a heartbeat if nothing is lost',
  hungCatchesUp: 'a follower whose disk hangs catches up in two rounds of heartbeats',
  hungCommits: 'a follower whose disk hangs commits without a heartbeat',
} as const;
export type Property = (typeof Property)[keyof typeof Property];

/** What does not hold in this state. `committed` is the longest log that any member has ever committed. */
export function brokenSafety(
  members: readonly Member[],
  committed: Log,
  bounds: Bounds,
): Property | undefined {
  const agrees = ({ log, commit }: Member) =>
    commit <= log.length && committed.startsWith(log.slice(0, commit));
  if (!members.every(agrees)) return Property.agreement;

  // A change takes effect when it is applied, so the former voters may commit entries after it.
  const holders = members.filter(({ disk }) => disk.log.startsWith(committed)).map(({ id }) => id);
  const hasNewQuorum = changeIn(committed) > 0 && isQuorum(bounds.change ?? '', holders);
  if (!hasNewQuorum && !isQuorum(bounds.voters, holders)) return Property.durability;

  const leaders = members.filter(({ role }) => role === 'leader');
  for (const leader of leaders) {
    const { term, log } = leader;
    if (leaders.some((other) => other !== leader && other.term === term)) return Property.oneLeader;
    if (term >= termAt(committed) && !log.startsWith(committed)) return Property.completeness;
    if (term === termAt(committed) && questionIndex(leader, bounds) < committed.length)
      return Property.questions;
  }
  return undefined;
}

/** An announcement may arrive after any delay, so this also sees every later disk of the announcer. */
export function survivesForcedStart(follower: Member, announcer: Member, bounds: Bounds): boolean {
  return keptByForcedStart(announcer, bounds).startsWith(follower.log.slice(0, follower.commit));
}

/** What does not hold if all messages on their way are lost, and nothing goes wrong afterwards. */
export function brokenProgress(members: readonly Member[], bounds: Bounds): Property | undefined {
  const term = Math.max(...members.map((member) => member.term));
  const leader = members.find((member) => member.role === 'leader' && member.term === term);
  if (leader === undefined || !votersOf(leader, bounds).includes(leader.id)) return undefined;
  return (
    brokenWithSoundDisks(leader, members, bounds) ?? brokenWithHungDisk(leader, members, bounds)
  );
}

function brokenWithSoundDisks(
  { id, log }: Member,
  members: readonly Member[],
  bounds: Bounds,
): Property | undefined {
  const calm = new CalmCluster(members, bounds);

  calm.settleAfter(id, (step) => step.beat());
  if (IDS.some((each) => calm.member(id).match[each] < log.length))
    return Property.acknowledgements;

  calm.settleAfter(id, (step) => step.beat());
  if (!calm.haveAllCommitted(log.length)) return Property.commits;

  calm.settleAfter(id, writeAndAnnounce);
  return calm.haveAllCommitted(log.length + 1) ? undefined : Property.noWaiting;
}

function brokenWithHungDisk(
  leader: Member,
  members: readonly Member[],
  bounds: Bounds,
): Property | undefined {
  const { id, log } = leader;
  const { hungDisk } = bounds;
  if (hungDisk === undefined || hungDisk === id) return undefined;
  const sound = IDS.filter((each) => each !== hungDisk);
  if (!isQuorum(votersOf(leader, bounds), sound)) return undefined;
  const calm = new CalmCluster(members, bounds, hungDisk);

  calm.settleAfter(id, (step) => step.beat());
  calm.settleAfter(id, (step) => step.beat());
  if (!calm.haveAllCommitted(log.length)) return Property.hungCatchesUp;

  calm.settleAfter(id, writeAndAnnounce);
  return calm.haveAllCommitted(log.length + 1) ? undefined : Property.hungCommits;
}

function writeAndAnnounce(leader: Step): void {
  leader.append(entryOf(leader.me.term));
  leader.sync();
  for (const to of IDS) leader.announce(to);
}

/** Every message arrives once and in order, and every write is synced at once, except on a hung disk. */
class CalmCluster {
  readonly #steps: readonly Step[];
  readonly #hungDisk: Id | undefined;

  constructor(members: readonly Member[], bounds: Bounds, hungDisk?: Id) {
    this.#hungDisk = hungDisk;
    this.#steps = members.map((member) => new Step(member, bounds));
  }

  member(id: Id): Member {
    return this.#stepOf(id).me;
  }

  haveAllCommitted(index: number): boolean {
    return this.#steps.every(({ me }) => me.commit === index);
  }

  settleAfter(id: Id, take: (step: Step) => void): void {
    take(this.#stepOf(id));
    const network: Message[] = this.#stepOf(id).sent.splice(0);
    for (const message of network) {
      const step = this.#stepOf(message.to);
      step.receive(message);
      if (message.to !== this.#hungDisk) step.sync();
      network.push(...step.sent.splice(0));
    }
  }

  #stepOf(id: Id): Step {
    return this.#steps[IDS.indexOf(id)] as Step;
  }
}
