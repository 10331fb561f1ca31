/** What a scene is made of. Members are numbered: 0 leads when the faults begin. */
import { Dice } from '../../support/dice.js';
import type { Limits } from '../../support/limits.js';

export type Link = readonly [from: number, to: number];

/** A cut takes both directions of its links. The other faults of links take the one that is named. */
export type LinkTrouble =
  'cut' | 'silent cut' | 'dead' | 'wrong MTU' | 'wrong MTU with TLS' | 'slow link';

export type Trouble =
  | { readonly kind: LinkTrouble; readonly links: readonly Link[] }
  | {
      readonly kind: 'disks';
      readonly members: readonly number[];
      /** With Infinity, the disks hang. */
      readonly flushMs: number;
      /** The oracle does not know it. So use it only at all members, and with a borderline `flushMs`. */
      readonly storeStallMs?: number;
    };

export interface Plan {
  readonly seed: number;
  /** Two have a witness. */
  readonly size: 2 | 3 | 5;
  /** They all begin at once, and do not change. */
  readonly troubles: readonly Trouble[];
  /** The member with `--leader-priority`. If it is not 0, an operator has just moved the leadership away from it. */
  readonly preferred?: number | undefined;
  /** `leader`: at member 0, and at whoever leads. */
  readonly loadAt: 'all' | 'leader';
  readonly durationMs: number;
  /** No call may fail at these members, not even when the faults begin. */
  readonly spared?: readonly number[];
  readonly limits?: Limits;
}

export const membersOf = (size: number): number[] => Array.from({ length: size }, (_, at) => at);

export const from = (member: number, others: readonly number[]): Link[] =>
  others.map((other) => [member, other]);
export const to = (member: number, others: readonly number[]): Link[] =>
  others.map((other) => [other, member]);
export const between = (member: number, others: readonly number[]): Link[] => [
  ...from(member, others),
  ...to(member, others),
];

const SIZES = [3, 5, 2] as const;
const WEIGHTS = {
  'wrong MTU': 4,
  'wrong MTU with TLS': 2,
  dead: 4,
  cut: 2,
  'silent cut': 2,
  'slow link': 2,
  'slow disks': 4,
  'hung disk': 2,
};
const FLUSHES_MS = [100, 400, 800, 1500, 2000];

/** Consecutive seeds take the sizes in turn. */
export function planOf(seed: number): Plan {
  const dice = new Dice(`${seed} unwell scene`);
  const size = SIZES[seed % SIZES.length] ?? 3;
  return {
    seed,
    size,
    troubles: Array.from({ length: dice.between(1, 2) }, () => drawTrouble(dice, size)),
    preferred: dice.chance(50) ? dice.below(size) : undefined,
    loadAt: dice.chance(60) ? 'all' : 'leader',
    durationMs: dice.between(120, 180) * 1000,
  };
}

function drawTrouble(dice: Dice, size: number): Trouble {
  const kind = dice.weighted(WEIGHTS);
  const member = dice.chance(50) ? 0 : dice.between(1, size - 1);
  if (kind === 'hung disk') return { kind: 'disks', members: [member], flushMs: Infinity };
  if (kind === 'slow disks') {
    const members = dice.distinct(dice.oneOf([2, 3, size]), size).sort();
    return { kind: 'disks', members, flushMs: dice.oneOf(FLUSHES_MS) };
  }
  const rest = membersOf(size).filter((other) => other !== member);
  const others = dice.chance(50) ? rest : [dice.oneOf(rest)];
  if (kind === 'cut' || kind === 'silent cut') return { kind, links: from(member, others) };
  const linksOf = dice.oneOf(kind === 'dead' ? [from, to] : [from, to, between, between]);
  return { kind, links: linksOf(member, others) };
}

export function describePlan({ size, troubles, preferred, loadAt }: Plan): string {
  const texts = troubles.map((trouble) => {
    if (trouble.kind !== 'disks')
      return `${trouble.kind} ${trouble.links.map((link) => link.join('>')).join(' ')}`;
    const { members, flushMs } = trouble;
    const what = flushMs === Infinity ? 'hung disk' : `flushes of ${flushMs} ms`;
    return `${what} at ${members.join(' ')}`;
  });
  return [
    size === 2 ? '2 members and a witness' : `${size} members`,
    ...texts,
    ...(preferred === undefined ? [] : [`priority at ${preferred}`]),
    loadAt === 'all' ? 'load at all' : 'load at the leader',
  ].join(', ');
}
