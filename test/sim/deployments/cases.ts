/** What can happen to the machines of each deployment. */
import { Dice } from '../../support/dice.js';

/**
 * Each deployment has a letter for each machine. Machines with the same letter are alike.
 *
 * - `kubeadm init`: one control plane.
 * - `kubeadm join`: three. The first lists only itself, each other one those that were there before it.
 * - `kubeadm upgrade`: three, of which each lists only itself, with the state `new`.
 * - `unit`: three initial members under `deploy/etcd.service`.
 * - `chart`: `--cluster-size=3`. Its backup is also its `--initial-restore-url`.
 */
const MACHINES = {
  'kubeadm init': 'a',
  'kubeadm join': 'abc',
  'kubeadm upgrade': 'abb',
  'kubeadm with a witness': 'ab',
  unit: 'aaa',
  'unit with a witness': 'aa',
  'unit of one and a learner': 'ab',
  chart: 'aaa',
} as const;
export type Deployment = keyof typeof MACHINES;
const DEPLOYMENTS = Object.keys(MACHINES) as Deployment[];

export interface Fate {
  readonly disk: 'kept' | 'lost' | 'older';
  readonly machine: 'up' | 'late' | 'gone';
}

const KEPT_UP: Fate = { disk: 'kept', machine: 'up' };
const KEPT_LATE: Fate = { disk: 'kept', machine: 'late' };
const LOST_UP: Fate = { disk: 'lost', machine: 'up' };
const OLDER_UP: Fate = { disk: 'older', machine: 'up' };
const OLDER_LATE: Fate = { disk: 'older', machine: 'late' };
/** A machine that is gone never comes back, so its disk does not matter. */
const GONE: Fate = { disk: 'lost', machine: 'gone' };
const FATES: readonly Fate[] = [
  ...(['kept', 'lost', 'older'] as const).flatMap((disk) =>
    (['up', 'late'] as const).map((machine) => ({ disk, machine })),
  ),
  GONE,
];

/** Where a late machine is that has kept its disk. Those that are cut off still reach each other. */
const ABSENCES = ['off', 'paused', 'cut off'] as const;
/** Where clients write during an emergency: on timelines from before it, or on those that begin in it. */
const WRITES = ['none', 'old', 'new', 'both'] as const;

const OCCUPANTS = ['trial restore', 'foreign restore', 'clone', 'forced clone'] as const;
export type Occupant = (typeof OCCUPANTS)[number];
const ADDITIONS = ['add a voter', 'add a learner'] as const;
const REPETITIONS = ['restore the leader twice', 'restore a follower twice'] as const;

const REFUSALS = [
  'begin anew beside the backup',
  'lose all while the backup is away',
  'restore into the wrong directory',
  'leave the time of a restore in place',
  'rehearse',
  'rehearse while the cluster is down',
] as const;
export type Refusal = (typeof REFUSALS)[number];
export const isRefusal = (recipe: string): recipe is Refusal =>
  REFUSALS.some((each) => each === recipe);

export interface Disaster {
  readonly fates: readonly Fate[];
  /**
   * - `go on`: with the quorum, or else with the best survivor, or else with the backup.
   * - `begin again`: the operator has wiped the machines, and wants the empty cluster.
   * - `test restore`: the machine that loses its disk gets a restore, which is forgotten. Then the power fails.
   * - Additions and repetitions are in `mishaps.ts`, refusals in `refusals.ts`.
   */
  readonly recipe:
    | 'go on'
    | 'restore'
    | 'begin again'
    | 'test restore'
    | 'test restore of a copy'
    | (typeof ADDITIONS)[number]
    | (typeof REPETITIONS)[number]
    | Refusal;
  /** What runs on the machine that is added. */
  readonly occupant?: Occupant;
  /**
   * - `copied before it grew`: the older disk is that of a cluster of one.
   * - `copied in turn`: each older disk has more writes than the one before.
   * - `returning unseen`: the late machines return while the forced or restored one is off.
   */
  readonly twist?: 'copied before it grew' | 'copied in turn' | 'returning unseen';
  readonly absence: (typeof ABSENCES)[number];
  readonly writes: (typeof WRITES)[number];
  /** The late machines boot so long after the others, before any operator comes. */
  readonly lateMs?: number;
}

/** How the cluster was before its first disaster. */
export interface Past {
  readonly hasBackup: boolean;
  /** It has had many elections, and its WAL is truncated. */
  readonly isAged: boolean;
  readonly hasOwnToken: boolean;
  /** The first with new settings, or all with those that they had. */
  readonly replaced: 'none' | 'first' | 'all';
  /** The last machine is a learner. */
  readonly hasLearner: boolean;
}

export interface Case extends Past {
  readonly deployment: Deployment;
  readonly disasters: readonly Disaster[];
}

export const hasWitness = (deployment: Deployment): boolean => deployment.endsWith('witness');

/** One of each set of combinations that differ only in the order of machines that are alike. */
function combinations(letters: string, fates: readonly Fate[]): Fate[][] {
  if (letters === '') return [[]];
  const isAlike = letters.at(-1) === letters.at(-2);
  return combinations(letters.slice(0, -1), fates).flatMap((some) =>
    fates.slice(isAlike ? fates.indexOf(some.at(-1) as Fate) : 0).map((fate) => [...some, fate]),
  );
}

/** What a case fixes. Its other dimensions are drawn. */
type Outline = Pick<Case, 'deployment' | 'hasBackup'> &
  Pick<Disaster, 'fates' | 'recipe'> &
  Partial<Past & Disaster>;

function everyFate(deployment: Deployment): Outline[] {
  // docs/witness.md forbids older copies of disks.
  const fates = FATES.filter(({ disk }) => disk !== 'older' || !hasWitness(deployment));
  return combinations(MACHINES[deployment], fates).flatMap((fates): Outline[] => [
    { deployment, hasBackup: false, fates, recipe: 'go on' },
    { deployment, hasBackup: true, fates, recipe: 'go on' },
    { deployment, hasBackup: true, fates, recipe: 'restore' },
  ]);
}

/** One machine has the first fate, and the others have the second. */
const oneApart = (deployment: Deployment, one: Fate, others: Fate): Fate[][] =>
  combinations(MACHINES[deployment], [one, others]).filter(
    (fates) => fates.filter((fate) => fate === one).length === 1,
  );

const withAnyWrites = (outline: Outline): Outline[] =>
  WRITES.map((writes) => ({ ...outline, writes }));

/** The disasters in which two timelines meet that can both serve. They get all kinds of writes. */
function meetings(deployment: Deployment): Outline[] {
  const majorityReturns = oneApart(deployment, KEPT_UP, KEPT_LATE).flatMap((fates) =>
    ABSENCES.flatMap((absence): Outline[] => [
      { deployment, hasBackup: false, fates, recipe: 'go on', absence },
      { deployment, hasBackup: true, fates, recipe: 'restore', absence },
    ]),
  );
  if (hasWitness(deployment)) return majorityReturns.flatMap(withAnyWrites);
  const wipes = oneApart(deployment, KEPT_LATE, LOST_UP).flatMap((fates) =>
    [true, false].map((isAged): Outline => {
      return { deployment, hasBackup: false, fates, recipe: 'begin again', isAged };
    }),
  );
  const testRestores = oneApart(deployment, LOST_UP, KEPT_UP).flatMap((fates): Outline[] => [
    { deployment, hasBackup: true, fates, recipe: 'test restore' },
    { deployment, hasBackup: true, fates, recipe: 'test restore of a copy' },
  ]);
  return [...majorityReturns, ...wipes, ...testRestores].flatMap(withAnyWrites);
}

/** Two empty initial members are up just before the survivor: from their first question to their first leader. */
const CLOSE_STARTS = Array.from({ length: 40 }, (_, step): Outline => {
  const fates = [KEPT_LATE, LOST_UP, LOST_UP];
  const fixed = {
    absence: 'off',
    writes: 'both',
    replaced: 'none',
    lateMs: 1000 + 50 * step,
  } as const;
  return { deployment: 'unit', hasBackup: false, fates, recipe: 'go on', ...fixed };
});

/** Draws each dimension that the outline leaves open, independently of the others. */
function fillIn(outline: Outline, dice: Dice): Case {
  const { deployment, hasBackup, recipe, lateMs } = outline;
  const letters = MACHINES[deployment];
  const mayGetLearner = letters.length !== 2 && deployment !== 'chart';
  const getsLearner = mayGetLearner && lateMs === undefined && dice.once(8);
  // Those that are alike take their fates in any order.
  const first = letters.indexOf(letters.at(-1) as string);
  const alike = outline.fates.slice(first);
  const turn = dice.below(alike.length);
  const fates = [...outline.fates.slice(0, first), ...alike.slice(turn), ...alike.slice(0, turn)];
  if (getsLearner) fates.push(recipe === 'begin again' ? KEPT_LATE : dice.oneOf(FATES));
  const mayReplace = letters.length === 3 || hasWitness(deployment);
  const drawn = {
    isAged: dice.once(3),
    hasOwnToken: dice.once(2),
    replaced: mayReplace ? dice.weighted({ none: 6, first: 1, all: 1 }) : 'none',
    absence: dice.oneOf(ABSENCES),
    writes: dice.oneOf(WRITES),
  } as const;
  const { isAged, hasOwnToken, replaced, absence, writes } = { ...drawn, ...outline };
  return {
    deployment,
    hasBackup,
    isAged,
    hasOwnToken,
    replaced,
    hasLearner: getsLearner || deployment.endsWith('learner'),
    disasters: [{ fates, recipe, absence, writes, ...(lateMs !== undefined && { lateMs }) }],
  };
}

const MEETING_DEPLOYMENTS = [
  'kubeadm join',
  'kubeadm upgrade',
  'kubeadm with a witness',
  'unit',
  'unit with a witness',
] as const;

/** The cases whose disasters can follow each other. */
const EMERGENCIES: readonly Case[] = [
  ...DEPLOYMENTS.flatMap(everyFate),
  ...MEETING_DEPLOYMENTS.flatMap(meetings),
  ...CLOSE_STARTS,
].map((outline, number) => fillIn(outline, new Dice(`case ${number}`)));

/** Disasters in a row, for which each machine's part is fixed. */
interface Story extends Pick<Case, 'deployment'>, Partial<Past> {
  readonly disasters: readonly (Pick<Disaster, 'fates' | 'recipe'> & Partial<Disaster>)[];
}

const allUp = (deployment: Deployment): Fate[] => [...MACHINES[deployment]].map(() => KEPT_UP);

/** The learner's machine is the one that is added. The cluster is as it began, or has been restored. */
function additions(deployment: Deployment): Story[] {
  const fates = [...allUp(deployment), KEPT_UP];
  const past = { deployment, hasLearner: true };
  // Forcing changes nothing in a cluster of one.
  const occupants = OCCUPANTS.filter((each) => each !== 'forced clone' || fates.length > 2);
  return ADDITIONS.flatMap((recipe): Story[] => [
    ...occupants.map((occupant) => ({ ...past, disasters: [{ fates, recipe, occupant }] })),
    {
      ...past,
      hasBackup: true,
      disasters: [
        { fates, recipe: 'restore' },
        { fates, recipe, occupant: 'trial restore' },
      ],
    },
  ]);
}

/** Not for pairs: docs/witness.md forbids older copies of disks. */
const repetitions = (deployment: Deployment): Story[] =>
  REPETITIONS.map((recipe) => ({ deployment, disasters: [{ fates: allUp(deployment), recipe }] }));

/** The forgotten members have a quorum or lack it, and are there at once or return. */
const REVERTS = [KEPT_UP, KEPT_LATE].flatMap((fate) =>
  [fate, GONE].flatMap((third) =>
    ABSENCES.slice(0, fate === KEPT_UP ? 1 : undefined).map(
      (absence): Story => ({
        deployment: 'kubeadm join',
        disasters: [
          {
            fates: [OLDER_UP, fate, third],
            recipe: 'go on',
            twist: 'copied before it grew',
            absence,
          },
        ],
      }),
    ),
  ),
);

/** At least two are up. */
const staggeredCopies = (deployment: Deployment): Story[] =>
  combinations('abc', [OLDER_UP, OLDER_LATE])
    .filter((fates) => fates.indexOf(OLDER_LATE) === fates.lastIndexOf(OLDER_LATE))
    .map((fates) => ({
      deployment,
      disasters: [{ fates, recipe: 'go on', twist: 'copied in turn' }],
    }));

const unseenReturns = (deployment: Deployment): Story[] =>
  oneApart(deployment, KEPT_UP, KEPT_LATE).flatMap((fates) =>
    (['go on', 'restore'] as const).map((recipe) => ({
      deployment,
      hasBackup: recipe === 'restore',
      disasters: [{ fates, recipe, twist: 'returning unseen' }],
    })),
  );

/** The chart restores by itself, so it has other refusals than the rest. */
function refusals(deployment: Deployment): Story[] {
  const skipped = deployment === 'chart' ? /^(begin anew|restore into)/ : /^leave the time/;
  return REFUSALS.filter((recipe) => !skipped.test(recipe)).map((recipe) => ({
    deployment,
    hasBackup: true,
    hasLearner: deployment.endsWith('learner'),
    disasters: [{ fates: allUp(deployment), recipe }],
  }));
}

const STORIES: readonly Story[] = [
  ...(['kubeadm init', 'kubeadm join', 'unit'] as const).flatMap(additions),
  ...(['kubeadm join', 'unit', 'chart'] as const).flatMap(repetitions),
  ...REVERTS,
  ...(['kubeadm upgrade', 'unit', 'chart'] as const).flatMap(staggeredCopies),
  ...(['kubeadm join', 'unit'] as const).flatMap(unseenReturns),
  ...DEPLOYMENTS.flatMap(refusals),
];

function casesOf(story: Story, number: number): Case[] {
  const dice = new Dice(`story ${number}`);
  return WRITES.map((writes) => ({
    hasBackup: false,
    hasLearner: false,
    isAged: dice.once(3),
    hasOwnToken: dice.once(2),
    replaced: 'none',
    ...story,
    disasters: story.disasters.map((each) => ({ absence: 'off', writes, ...each })),
  }));
}

/** Append new cases: the number of a case is its seed. */
export const ALL_CASES: readonly Case[] = [...EMERGENCIES, ...STORIES.flatMap(casesOf)];

/** Several disasters, each of which meets the flags and files that the one before has left. */
export function drawCase(dice: Dice): Case {
  const first = dice.oneOf(EMERGENCIES);
  const alike = EMERGENCIES.filter(
    ({ deployment, hasBackup, hasLearner }) =>
      deployment === first.deployment &&
      hasBackup === first.hasBackup &&
      hasLearner === first.hasLearner,
  );
  const later = Array.from({ length: dice.between(1, 2) }, () => dice.oneOf(alike).disasters);
  return { ...first, disasters: [...first.disasters, ...later.flat()] };
}

function describeDisaster(disaster: Disaster): string {
  const { fates, recipe, occupant, twist, absence, writes, lateMs } = disaster;
  const late = lateMs === undefined ? absence : `${lateMs} ms late`;
  const fateText = ({ disk, machine }: Fate): string => {
    if (machine === 'gone') return machine;
    return `${disk} ${disk === 'kept' && machine === 'late' ? late : machine}`;
  };
  const steps = [recipe, occupant && `over a ${occupant}`, twist].filter(Boolean).join(', ');
  return `${fates.map(fateText).join(', ')}: ${steps}, writes: ${writes}`;
}

export function describeCase(played: Case): string {
  const traits = [
    played.deployment,
    played.hasBackup && 'backup',
    played.isAged && 'aged',
    played.hasOwnToken && 'own token',
    played.replaced !== 'none' && `${played.replaced} replaced`,
    played.hasLearner && 'learner',
  ];
  return [traits.filter(Boolean).join(', '), ...played.disasters.map(describeDisaster)].join('; ');
}
