/** Scenes as plain data. Members are numbered, and member 0 leads when the faults begin. */
import { Dice } from '../../test/support/dice.js';

export type Fault =
  | { kind: 'stutter'; member: number; stopMs: number; runMs: number }
  | { kind: 'loss'; member: number; peers: number[]; percent: number }
  | { kind: 'slow'; member: number; peers: number[]; kilobitsPerSecond: number }
  | { kind: 'refusal'; member: number; peers: number[] };

/** A follower that is so far behind that it needs a snapshot, over a slow link. */
export interface Lag {
  readonly member: number;
  /** How long the store takes on that link. */
  readonly snapshotSeconds: number;
  /** When the leadership is moved on to the next member without a fault. */
  readonly movesAtMs: readonly number[];
}

export interface Scene {
  /** Its seed, or `minute`. */
  readonly name: string;
  readonly size: number;
  readonly durationMs: number;
  readonly faults: readonly Fault[];
  readonly lag?: Lag | undefined;
}

const DURATION_MS = 40_000;

/** It lasts more than twice as long as its snapshot, so that a server that takes twice as long shows. */
export const MINUTE: Scene = {
  name: 'minute',
  size: 5,
  durationMs: 160_000,
  faults: [{ kind: 'stutter', member: 3, stopMs: 2000, runMs: 300 }],
  lag: { member: 4, snapshotSeconds: 60, movesAtMs: [] },
};

/** The faults hit a minority, so a quorum could serve throughout. */
export function drawScene(seed: number): Scene {
  const dice = new Dice(seed);
  const size = dice.oneOf([3, 5]);
  const lag = dice.chance(40) ? drawLag(dice, size) : undefined;
  const sick = new Set(lag === undefined ? [] : [lag.member]);
  while (sick.size < (size - 1) / 2) sick.add(dice.below(size));
  const count = dice.between(lag === undefined ? 1 : 0, size === 3 ? 2 : 3);
  const faults = new Map<string, Fault>();
  while (faults.size < count) {
    const fault = drawFault(dice, dice.oneOf([...sick]), size);
    // A member has one rhythm, and its link one rate.
    if (fault.kind === 'slow' && fault.member === lag?.member) continue;
    faults.set(`${fault.kind} ${fault.member}`, fault);
  }
  return { name: String(seed), size, durationMs: DURATION_MS, faults: [...faults.values()], lag };
}

function drawLag(dice: Dice, size: number): Lag {
  const snapshotSeconds = dice.between(6, 14);
  const everyMs = dice.between(2, snapshotSeconds - 1) * 1000;
  const length = dice.oneOf([0, 1, 1, 2, 3]);
  const movesAtMs = Array.from({ length }, (_, position) => (position + 1) * everyMs);
  return { member: dice.between(1, size - 1), snapshotSeconds, movesAtMs };
}

function drawFault(dice: Dice, member: number, size: number): Fault {
  const others = [...Array(size).keys()].filter((other) => other !== member);
  const peers = dice.chance(70) ? others : [member === 0 ? dice.oneOf(others) : 0];
  const about = (from: number, to: number) => Math.round(dice.exponential([from, to]) / 10) * 10;
  const kind = dice.weighted({ stutter: 3, loss: 2, slow: 2, refusal: 2 });
  switch (kind) {
    case 'stutter':
      return { kind, member, stopMs: about(200, 8000), runMs: about(100, 5000) };
    case 'loss':
      return { kind, member, peers, percent: dice.between(2, 30) };
    case 'slow':
      return { kind, member, peers, kilobitsPerSecond: about(300, 4000) };
    case 'refusal':
      return { kind, member, peers };
  }
}

export function describeScene({ size, faults, lag }: Scene): string {
  const parts = faults.map((fault) => describeFault(fault, size));
  if (lag !== undefined) {
    const moves = lag.movesAtMs.map((atMs) => atMs / 1000).join(', ');
    parts.push(`${lag.member} needs a snapshot of ${lag.snapshotSeconds} s`);
    if (moves !== '') parts.push(`move-leader at ${moves} s`);
  }
  return [`${size} members`, ...parts].join('; ');
}

function describeFault(fault: Fault, size: number): string {
  if (fault.kind === 'stutter') {
    return `${fault.member} stops for ${fault.stopMs} ms and runs for ${fault.runMs}`;
  }
  const link = `${fault.member}–${fault.peers.length === size - 1 ? 'all' : fault.peers.join()}`;
  if (fault.kind === 'loss') return `${link} loses ${fault.percent} %`;
  if (fault.kind === 'slow') return `${link} has ${fault.kilobitsPerSecond} kbit/s`;
  return `${link} refuses new connections`;
}
