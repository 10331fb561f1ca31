import { entryOf } from '../model/state.js';
import {
  type Bounds,
  honoursStamps,
  type Log,
  logOf,
  NO_STAMP,
  type Proposal,
  type World,
} from './state.js';

/** One step of the leaders. Each public method is a step, which changes the world that it was given. */
export class ClusterStep {
  readonly #world: World;
  readonly #bounds: Bounds;

  constructor(world: World, bounds: Bounds) {
    this.#world = world;
    this.#bounds = bounds;
  }

  /** The next term gets a leader. Raft guarantees only that its log begins with what is committed. */
  elect(log: Log, world = this.#world): void {
    world.logs = [...world.logs, log + entryOf(world.logs.length + 1)];
  }

  /** The newest leader commits up to an entry of its term. What an older one commits, it could have committed earlier. */
  commit(index: number, world = this.#world): void {
    world.committed = logOf(world, world.logs.length).slice(0, index);
  }

  /** A leader logs another member's request. It may not know yet that its term is over. */
  logOther(term: number): void {
    this.#append(term, entryOf(term));
  }

  /** The proposal reaches the log of its leader, in that leader's term. */
  log(proposal: Proposal): void {
    this.#replace(proposal);
    this.#append(proposal.to, entryOf(proposal.to).toUpperCase());
  }

  /** The leader holds the proposal back, as it does during a transfer or with a full disk. */
  hold(proposal: Proposal): void {
    this.#replace(proposal, { ...proposal, isHeld: true });
  }

  /** The member that has the proposal is in a later term by now. It drops it, or passes it to that term's leader. */
  carry(proposal: Proposal, term: number): void {
    if (this.#isBoundToItsTerm(proposal)) this.#replace(proposal);
    else this.#replace(proposal, { to: term, stamp: NO_STAMP, isHeld: false });
  }

  #isBoundToItsTerm({ to, stamp, isHeld }: Proposal): boolean {
    const { bug } = this.#bounds;
    if (bug === 'carry a held proposal into a later term' && isHeld) return false;
    if (bug === 'accept a stamp of an earlier term' && !isHeld) return false;
    return stamp !== NO_STAMP && honoursStamps(to, this.#bounds);
  }

  #append(term: number, entry: Log, world = this.#world): void {
    world.logs = world.logs.with(term - 1, logOf(world, term) + entry);
  }

  #replace(proposal: Proposal, ...successors: Proposal[]): void {
    const { proposals } = this.#world;
    this.#world.proposals = proposals.toSpliced(proposals.indexOf(proposal), 1, ...successors);
  }
}
