import assert from 'node:assert/strict';
import { cached, type Move, type Place, Places } from './places.js';
import { brokenProgress, brokenSafety, Property, survivesForcedStart } from './properties.js';
import {
  canAnswer,
  PLAIN_REQUEST,
  type ReadRequest,
  readIndex,
  requestOf,
  secondIndex,
} from './reads.js';
import { type Bounds, IDS, type Id, initialMember, type Log, type Member } from './state.js';

/** More would not fit into the heap. */
const MAX_STATES = 5_000_000;
/** Three numbers below this fit into one. */
const MAX_PLACES = 2 ** 17;

type World = Record<Id, Place>;

interface State extends Readonly<World> {
  /** The longest log that any member has ever committed. */
  readonly committed: Log;
  /** The shortest way here. */
  readonly before: State | undefined;
  readonly move: Move | undefined;
  successors: readonly State[];
  /** The last read that was followed to this state. */
  read: Read | undefined;
}

interface Read {
  readonly request: ReadRequest;
  readonly mustSee: number;
  readonly origins: State[];
}

export interface Result {
  readonly states: number;
  readonly violation?: { readonly property: Property; readonly story: string };
}

/** Visits every state within the bounds, the nearest first, until a property does not hold. */
export const search = (bounds: Bounds): Result => new Search(bounds).run();

const membersOf = ({ A, B, C }: World): Member[] => [A.member, B.member, C.member];
const keyOf = (a: number, b: number, c: number): number => (a * MAX_PLACES + b) * MAX_PLACES + c;
const storyOf = ({ before, move }: State): string[] =>
  before === undefined || move === undefined ? [] : [...storyOf(before), move.name];

class Search {
  readonly #bounds: Bounds;
  readonly #places: Places;
  readonly #states: State[] = [];
  /** By what is committed, and then by the places. */
  readonly #known = new Map<Log, Map<number, State>>();
  /** Progress does not depend on the inboxes. */
  readonly #progressing = new Set<number>();
  #violation: Result['violation'];

  constructor(bounds: Bounds) {
    this.#bounds = bounds;
    this.#places = new Places(bounds);
  }

  run(): Result {
    const start = (id: Id) => this.#places.of(initialMember(id), []);
    this.#reach({ A: start('A'), B: start('B'), C: start('C') }, '');
    for (const state of this.#states) if (this.#violation === undefined) this.#expand(state);
    if (this.#violation === undefined) for (const read of this.#reads()) this.#follow(read);
    return { states: this.#states.length, ...(this.#violation && { violation: this.#violation }) };
  }

  #expand(state: State): void {
    const successors: State[] = [];
    for (const id of IDS) {
      for (const move of this.#places.movesOf(state[id])) {
        const next = this.#take(state, move);
        if (next !== state) successors.push(next);
      }
    }
    // A copy has no spare capacity.
    state.successors = successors.slice();
  }

  #take(state: State, move: Move): State {
    const { next, sent, announcer } = move;
    const { id, log, commit } = next.member;
    const world = { A: state.A, B: state.B, C: state.C };
    world[id] = next;
    for (const message of sent) world[message.to] = this.#places.post(world[message.to], message);
    if (world.A === state.A && world.B === state.B && world.C === state.C) return state;
    const committed = state.committed + log.slice(state.committed.length, commit);
    const reached = this.#reach(world, committed, state, move);
    if (
      announcer !== null &&
      !survivesForcedStart(next.member, state[announcer].member, this.#bounds)
    ) {
      this.#report(Property.forcedStart, [...storyOf(state), move.name]);
    }
    return reached;
  }

  #reach({ A, B, C }: World, committed: Log, before?: State, move?: Move): State {
    const known = cached(this.#known, committed, () => new Map<number, State>());
    assert.ok(Math.max(A.number, B.number, C.number) < MAX_PLACES, 'too many places');
    return cached(known, keyOf(A.number, B.number, C.number), () => {
      const state: State = { A, B, C, committed, before, move, successors: [], read: undefined };
      assert.ok(this.#states.push(state) <= MAX_STATES, 'too many states');
      this.#check(state);
      return state;
    });
  }

  #check(state: State): void {
    const members = membersOf(state);
    let broken = brokenSafety(members, state.committed, this.#bounds);
    const key = keyOf(state.A.memberNumber, state.B.memberNumber, state.C.memberNumber);
    if (!this.#progressing.has(key)) broken ??= brokenProgress(members, this.#bounds);
    if (broken === undefined) this.#progressing.add(key);
    else this.#report(broken, storyOf(state));
  }

  /** Every member begins a read in every state. Only a few dozen of these reads differ. */
  #reads(): Iterable<Read> {
    const reads = new Map<string, Read>();
    for (const state of this.#states) {
      const mustSee = state.committed.length;
      if (mustSee === 0) continue;
      const requests = membersOf(state).map((member) => requestOf(member, this.#bounds));
      for (const request of new Set([PLAIN_REQUEST, ...requests])) {
        const key = `${request.from} ${request.stamp} ${request.durable} ${mustSee}`;
        cached(reads, key, (): Read => ({ request, mustSee, origins: [] })).origins.push(state);
      }
    }
    return reads.values();
  }

  /** A request may be delayed and forwarded: it reaches every leader of every later state. */
  #follow(read: Read): void {
    for (const origin of read.origins) {
      if (origin.read === read) continue;
      origin.read = read;
      const later = [origin];
      for (const state of later) {
        if (this.#isAnsweredStale(read, membersOf(state))) {
          const begin = `a read begins with ${JSON.stringify(read.request)}`;
          const end = state === origin ? [] : ['it arrives in the state after', ...storyOf(state)];
          this.#report(Property.reads, [...storyOf(origin), begin, ...end]);
          return;
        }
        for (const next of state.successors) {
          if (next.read !== read) later.push(next);
          next.read = read;
        }
      }
    }
  }

  #isAnsweredStale({ request, mustSee }: Read, members: readonly Member[]): boolean {
    return members.some(
      (member) =>
        member.role === 'leader' &&
        (readIndex(member, request, this.#bounds) < mustSee ||
          secondIndex(member, members, this.#bounds) < mustSee) &&
        canAnswer(member, request, members, this.#bounds),
    );
  }

  #report(property: Property, steps: readonly string[]): void {
    this.#violation ??= { property, story: steps.join(', ') };
  }
}
