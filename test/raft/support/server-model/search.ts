import assert from 'node:assert/strict';
import { termAt, upTo } from '../model/state.js';
import { ClusterStep } from './cluster.js';
import { MemberStep } from './member.js';
import { brokenProgress, brokenSafety, type Property } from './properties.js';
import { type Bounds, INITIAL_WORLD, logOf, type World } from './state.js';

/** More would not fit into the heap. */
const MAX_STATES = 5_000_000;

const FIELDS = Object.keys(INITIAL_WORLD) as (keyof World)[];

interface State {
  readonly world: Readonly<World>;
  /** The shortest way here. */
  readonly before?: State;
  readonly move?: string;
}

export interface Result {
  readonly states: number;
  readonly violation?: { readonly property: Property; readonly story: string };
}

type Choice<Step> = [name: string, take: (step: Step) => void];

/** Visits every state within the bounds, the nearest first, until one is not safe. Then checks progress from each. */
export function search(bounds: Bounds): Result {
  const states: State[] = [{ world: INITIAL_WORLD }];
  const known = new Set([keyOf(INITIAL_WORLD)]);
  const violated = (property: Property, state: State): Result => ({
    states: states.length,
    violation: { property, story: storyOf(state).join(', ') },
  });
  for (const state of states) {
    const broken = brokenSafety(state.world);
    if (broken !== undefined) return violated(broken, state);
    for (const [move, world] of successorsOf(state.world, bounds)) {
      const key = keyOf(world);
      if (known.has(key)) continue;
      known.add(key);
      assert.ok(states.push({ world, before: state, move }) <= MAX_STATES, 'too many states');
    }
  }
  for (const state of states) {
    const broken = brokenProgress(state.world, bounds);
    if (broken !== undefined) return violated(broken, state);
  }
  return { states: states.length };
}

const keyOf = (world: World): string => JSON.stringify(Object.values(world));

/** Most steps are not possible in most states. This notices it much faster than a key does. */
const isSame = (a: World, b: World): boolean => FIELDS.every((field) => a[field] === b[field]);

const storyOf = ({ before, move }: State): string[] =>
  before === undefined || move === undefined ? [] : [...storyOf(before), move];

/** There is no clock: any step may happen at any moment. */
function* successorsOf(world: World, bounds: Bounds): Iterable<[move: string, next: World]> {
  for (const [name, take] of [...leaderChoices(world, bounds), ...proposalChoices(world, bounds)]) {
    const next = { ...world };
    take(new ClusterStep(next, bounds));
    yield [name, next];
  }
  for (const [name, take] of memberChoices(world, bounds)) {
    const next = { ...world };
    take(new MemberStep(next, bounds));
    if (!isSame(next, world)) yield [`the member ${name}`, next];
  }
}

const range = (first: number, last: number): number[] => upTo(last).slice(first);

function* leaderChoices(world: World, { leaders, entries }: Bounds): Iterable<Choice<ClusterStep>> {
  const { logs, committed } = world;
  const newest = logs.length;
  for (const term of range(1, newest)) {
    const log = logOf(world, term);
    if (log.length < entries) yield [`leader ${term} logs an entry`, (step) => step.logOther(term)];
    if (!log.startsWith(committed)) continue;
    for (const index of range(committed.length, log.length)) {
      const prefix = log.slice(0, index);
      if (newest < leaders.length)
        yield [`leader ${newest + 1} is elected with (${prefix})`, (step) => step.elect(prefix)];
      if (index > committed.length && termAt(prefix) === newest)
        yield [`(${prefix}) is committed`, (step) => step.commit(index)];
    }
  }
}

function* proposalChoices(world: World, { requests = 0 }: Bounds): Iterable<Choice<ClusterStep>> {
  for (const proposal of world.proposals) {
    const leader = `leader ${proposal.to}`;
    if (logOf(world, proposal.to).length < requests)
      yield [`${leader} logs the request`, (step) => step.log(proposal)];
    if (!proposal.isHeld) yield [`${leader} holds the request`, (step) => step.hold(proposal)];
    for (const term of range(proposal.to + 1, world.logs.length))
      yield [`${leader} has the request in term ${term}`, (step) => step.carry(proposal, term)];
  }
}

function* memberChoices(world: World, bounds: Bounds): Iterable<Choice<MemberStep>> {
  for (const term of range(world.term, world.logs.length)) {
    const log = logOf(world, term);
    yield [`gets a heartbeat of term ${term}`, (step) => step.hearHeartbeat(term)];
    for (const index of upTo(log.length))
      yield [
        `gets (${log.slice(0, index)}) in term ${term}`,
        (step) => step.hearAppend(term, index),
      ];
  }
  yield ['applies an entry', (step) => step.apply()];
  if (bounds.requests) yield ['proposes', (step) => step.propose()];
  if (bounds.slowDisk) {
    yield ['ends a write', (step) => step.endWrite()];
    yield ['writes the store', (step) => step.writeStore()];
  }
  if (bounds.crashes) {
    yield ['restarts', (step) => step.crash()];
    yield ['reads', (step) => step.read()];
  }
  if (!bounds.snapshots) return;
  for (const index of range(world.applied + 1, world.committed.length))
    yield [`installs a snapshot at ${index}`, (step) => step.installSnapshot(index)];
}
