import { ClusterStep } from './cluster.js';
import { MemberStep } from './member.js';
import { type Bounds, isServing, logOf, NO_STAMP, requestsIn, type World } from './state.js';

export const Property = {
  atMostOnce: 'a request is committed at most once',
  committed: 'what a member applies and answers is committed',
  store: 'the store is never ahead of the WAL',
  monotony: 'what a member serves never goes back',
  repetition: 'a stamped request is answered after a change of leader',
  hungDisk: 'a member whose disk hangs applies all that is committed',
} as const;
export type Property = (typeof Property)[keyof typeof Property];

/** What does not hold in this state. */
export function brokenSafety(world: World): Property | undefined {
  const { committed, log, applied, wal, store, served } = world;
  if (requestsIn(committed) > 1) return Property.atMostOnce;
  if (!committed.startsWith(log.slice(0, applied))) return Property.committed;
  if (!wal.log.startsWith(store)) return Property.store;
  return isServing(world) && applied < served ? Property.monotony : undefined;
}

/** What does not hold if all proposals on their way are lost, the newest leader stays, and no write ends any more. */
export function brokenProgress(before: World, bounds: Bounds): Property | undefined {
  const world: World = { ...before, proposals: [] };
  catchUp(world, bounds);
  if (world.applied < world.committed.length) return Property.hungDisk;

  const { request, stamp, logs } = before;
  if (request !== 'waiting' || stamp === NO_STAMP || stamp === logs.length) return undefined;
  new MemberStep(world, bounds).propose();
  for (const proposal of world.proposals) new ClusterStep(world, bounds).log(proposal);
  catchUp(world, bounds);
  return brokenSafety(world) ?? (world.request === 'answered' ? undefined : Property.repetition);
}

/** The newest leader commits its log, and the member applies what it can. */
function catchUp(world: World, bounds: Bounds): void {
  const term = world.logs.length;
  const { length } = logOf(world, term);
  new ClusterStep(world, bounds).commit(length);
  const member = new MemberStep(world, bounds);
  member.hearAppend(term, length);
  for (let index = world.applied; index < length; index++) member.apply();
}
