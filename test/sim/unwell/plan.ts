/** What a scene is made of. Members are numbered: 0 leads when the faults begin. */
import { Dice } from '../../support/dice.js';
import type { Limits } from '../../support/limits.js';
import { describeRhythm, drawRhythm, type Rhythm, STUTTER_MS } from './rhythm.js';

export type Link = readonly [from: number, to: number];

/** A cut takes both directions of its links. The other faults of links take the one that is named. */
export type LinkTrouble = { readonly links: readonly Link[] } & (
  | { readonly kind: 'cut' | 'silent cut' | 'dead' | 'wrong MTU' | 'wrong MTU with TLS' }
  | { readonly kind: 'no new connections' }
  | { readonly kind: 'slow link'; readonly bytesPerMs?: number; readonly delayMs?: number }
  | { readonly kind: 'packet loss'; readonly percent: number }
);

/** The TTL of the lease, if the plan names none. */
export const LEASE_SECONDS = 20;
/** The rate of a slow link that names none: twice the load of five members. */
export const SLOW_BYTES_PER_MS = 60;
/** The rate of the links to a member that needs a snapshot: 1 Mbit/s. */
export const SNAPSHOT_BYTES_PER_MS = 125;
/** A simulated store's files have its values in base64. */
export const SNAPSHOT_BYTES_PER_VALUE_BYTE = 4 / 3;

export type Trouble = { readonly rhythm?: Rhythm } & (
  | LinkTrouble
  /** Their processes stand still. */
  | { readonly kind: 'stutter'; readonly members: readonly number[]; readonly rhythm: Rhythm }
  | {
      readonly kind: 'disks';
      readonly members: readonly number[];
      /** With Infinity, the disks hang. */
      readonly flushMs: number;
      /** The oracle does not know it. So use it only at all members, and with a borderline `flushMs`. */
      readonly storeStallMs?: number;
    }
);

export interface Plan {
  readonly seed: number;
  /** Two have a witness. */
  readonly size: 2 | 3 | 5;
  /** A further member without a vote, whose number is `size`. It has no clients. */
  readonly hasLearner?: boolean;
  /** They all begin at once. Those without a rhythm do not change. */
  readonly troubles: readonly Trouble[];
  /** This member needs a snapshot when the faults begin, and its links are so slow that it takes this long. */
  readonly behind?: { readonly member: number; readonly snapshotMs: number };
  /** At these times an operator moves the leadership to the next voter that is not behind. */
  readonly transfersAtMs?: readonly number[];
  /** The TTL of the lease that nobody renews. */
  readonly leaseSeconds?: number;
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

/** One or two faults that hold still. Consecutive seeds take the sizes in turn. */
export function steadyPlanOf(seed: number): Plan {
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

/** Of the scenes, so many have each of the faults that {@link planOf} adds. */
const ADDED_PERCENT = 30;
/** Without them, more scenes have a quorum that is well. */
const STEADY_TROUBLES_PERCENT = 50;
const COME_AND_GO_MS = [300, 30_000] as const;

/** The steady plan of a seed with further faults, each drawn independently of the others. */
export function planOf(seed: number): Plan {
  const steady = steadyPlanOf(seed);
  const { size } = steady;
  const dice = new Dice(`${seed} restless scene`);
  const isAdded = (): boolean => dice.chance(ADDED_PERCENT);
  const hasLearner = isAdded();
  const members = membersOf(size + Number(hasLearner));
  // Most often one machine has all the trouble, so that the others are a quorum.
  const unlucky = dice.between(1, members.length - 1);
  const drawMember = (): number => (dice.chance(60) ? unlucky : dice.oneOf(members));
  const drawLinks = (): Link[] => {
    const member = drawMember();
    const rest = members.filter((other) => other !== member);
    const linksOf = dice.oneOf([from, to, between, between]);
    return linksOf(member, dice.chance(60) ? rest : [dice.oneOf(rest)]);
  };
  const lasting = dice.chance(STEADY_TROUBLES_PERCENT) ? [...steady.troubles] : [];
  if (isAdded())
    lasting.push({ kind: 'packet loss', links: drawLinks(), percent: dice.oneOf([2, 10, 20, 40]) });
  if (isAdded()) {
    const [bytesPerMs, delayMs] = [dice.oneOf([125, 1250, 12_500]), dice.oneOf([5, 50, 200])];
    lasting.push({ kind: 'slow link', links: drawLinks(), bytesPerMs, delayMs });
  }
  if (isAdded()) {
    const all = members.flatMap((member) => from(member, members.toSpliced(member, 1)));
    lasting.push({ kind: 'no new connections', links: dice.chance(40) ? all : drawLinks() });
  }
  const troubles = lasting.map((trouble) =>
    isAdded() ? { ...trouble, rhythm: drawRhythm(dice, COME_AND_GO_MS) } : trouble,
  );
  for (let count = 0; count < 2 && isAdded(); count++)
    troubles.push({
      kind: 'stutter',
      members: [drawMember()],
      rhythm: drawRhythm(dice, STUTTER_MS),
    });
  const needsSnapshot = isAdded() && members.length > 2;
  if (troubles.length === 0 && !needsSnapshot) troubles.push(...steady.troubles);
  const plan = { ...steady, hasLearner, troubles, leaseSeconds: dice.oneOf([10, 30, 60]) };
  if (!needsSnapshot) return plan;
  // Of two voters, one that is behind could take no transfer.
  const member = size === 2 ? size : dice.between(1, members.length - 1);
  const snapshotMs = dice.between(15, 50) * 1000;
  const drawTime = (): number => dice.between(1000, snapshotMs);
  const transfersAtMs = Array.from({ length: dice.below(3) }, drawTime).sort((a, b) => a - b);
  return { ...plan, behind: { member, snapshotMs }, transfersAtMs };
}

/** The plan's troubles, and the slow links to the member that is behind. */
export function troublesOf({ troubles, behind, size }: Plan): Trouble[] {
  if (behind === undefined) return [...troubles];
  const others = membersOf(size).filter((other) => other !== behind.member);
  const links = to(behind.member, others);
  return [...troubles, { kind: 'slow link', links, bytesPerMs: SNAPSHOT_BYTES_PER_MS }];
}

export function describePlan(plan: Plan): string {
  const { size, hasLearner, troubles, behind, transfersAtMs = [], preferred, loadAt } = plan;
  return [
    size === 2 ? '2 members and a witness' : `${size} members`,
    ...(hasLearner ? ['a learner'] : []),
    ...troubles.map((trouble) =>
      trouble.rhythm
        ? `${describeTrouble(trouble)} ${describeRhythm(trouble.rhythm)}`
        : describeTrouble(trouble),
    ),
    ...(behind ? [`${behind.member} needs a snapshot of ${behind.snapshotMs} ms`] : []),
    ...transfersAtMs.map((atMs) => `a transfer at ${atMs} ms`),
    ...(preferred === undefined ? [] : [`priority at ${preferred}`]),
    loadAt === 'all' ? 'load at all' : 'load at the leader',
  ].join(', ');
}

function describeTrouble(trouble: Trouble): string {
  if (trouble.kind === 'stutter') return `stutter at ${trouble.members.join(' ')}`;
  if (trouble.kind === 'disks') {
    const { members, flushMs } = trouble;
    const what = flushMs === Infinity ? 'hung disk' : `flushes of ${flushMs} ms`;
    return `${what} at ${members.join(' ')}`;
  }
  const links = trouble.links.map((link) => link.join('>')).join(' ');
  if (trouble.kind === 'packet loss') return `packet loss of ${trouble.percent} % ${links}`;
  if (trouble.kind !== 'slow link') return `${trouble.kind} ${links}`;
  const { bytesPerMs = SLOW_BYTES_PER_MS, delayMs = 0 } = trouble;
  return `slow link of ${bytesPerMs} kB/s and ${delayMs} ms ${links}`;
}
