/**
 * Several servers, each with its own clients, have the machine in turns. All processes read the turns from the wall
 * clock, so they need not tell each other anything.
 */
export interface Rota {
  readonly parties: number;
  /** Which of them this is, from 0. */
  readonly own: number;
}

/** Short beside the spells in which a shared machine is slow, long beside the timers of a server. */
export const TURN_MS = 4000;
/** After a turn, for the answers that are still under way. */
export const REST_MS = 200;
const SLOT_MS = TURN_MS + REST_MS;

/** A B C C B A: what one party leaves for the disk to do does not always meet the same other one. */
function partyOf(slot: number, parties: number): number {
  const place = slot % (2 * parties);
  return Math.min(place, 2 * parties - 1 - place);
}

/** When the party's present turn began, or else when its next one begins. */
export function beginningOfTurnMs({ parties, own }: Rota, nowMs: number): number {
  let slot = Math.floor((nowMs + REST_MS) / SLOT_MS);
  while (partyOf(slot, parties) !== own) slot++;
  return slot * SLOT_MS;
}

/** The time on the clock in which each party gets at least `ownMs`, and all the same. */
export function timeForAllMs(ownMs: number, parties: number): number {
  return Math.ceil(ownMs / (2 * TURN_MS)) * 2 * parties * SLOT_MS;
}

/** The part of the clock's time that is one party's. */
export function shareOfTime(parties: number): number {
  return TURN_MS / (parties * SLOT_MS);
}
