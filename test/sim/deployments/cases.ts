/** What can happen to three machines, in each deployment. */
import type { Dice } from '../../support/dice.js';

/**
 * - `kubeadm init`: one control plane.
 * - `kubeadm join`: three. The first lists only itself, each other one those that were there before it.
 * - `kubeadm upgrade`: three, of which each lists only itself, with the state `new`.
 * - `unit`: three initial members under `deploy/etcd.service`.
 * - `chart`: `--cluster-size=3`. Its backup is also its `--initial-restore-url`.
 */
export const DEPLOYMENTS = [
  'kubeadm init',
  'kubeadm join',
  'kubeadm upgrade',
  'unit',
  'chart',
] as const;
export type Deployment = (typeof DEPLOYMENTS)[number];

/** A machine that is gone never comes back, so its disk does not matter. */
const FATES = [
  ...(['kept', 'lost', 'older'] as const).flatMap((disk) =>
    (['up', 'late'] as const).map((machine) => ({ disk, machine })),
  ),
  { disk: 'lost', machine: 'gone' },
] as const;
export type Fate = (typeof FATES)[number];

export interface Disaster {
  readonly fates: readonly Fate[];
  /** `go on`: with the quorum, or else with the best survivor, or else with the backup. */
  readonly recipe: 'go on' | 'restore';
}

export interface Case {
  readonly deployment: Deployment;
  readonly hasBackup: boolean;
  readonly disasters: readonly Disaster[];
}

export const sizeOf = (deployment: Deployment): number => (deployment === 'kubeadm init' ? 1 : 3);

const combinations = (length: number): Fate[][] =>
  length === 0
    ? [[]]
    : combinations(length - 1).flatMap((some) => FATES.map((fate) => [...some, fate]));

/** Every case with one disaster. */
export const ALL_CASES: readonly Case[] = DEPLOYMENTS.flatMap((deployment) =>
  combinations(sizeOf(deployment)).flatMap((fates): Case[] => [
    { deployment, hasBackup: false, disasters: [{ fates, recipe: 'go on' }] },
    { deployment, hasBackup: true, disasters: [{ fates, recipe: 'go on' }] },
    { deployment, hasBackup: true, disasters: [{ fates, recipe: 'restore' }] },
  ]),
);

/** Several disasters, each of which meets the flags and files that the one before has left. */
export function drawCase(dice: Dice): Case {
  const first = dice.pick(ALL_CASES) as Case;
  const { deployment, hasBackup } = first;
  const alike = ALL_CASES.filter(
    (each) => each.deployment === deployment && each.hasBackup === hasBackup,
  );
  const later = Array.from(
    { length: dice.between(1, 2) },
    () => (dice.pick(alike) as Case).disasters,
  );
  return { deployment, hasBackup, disasters: [...first.disasters, ...later.flat()] };
}

export function describeCase({ deployment, hasBackup, disasters }: Case): string {
  const fateText = ({ disk, machine }: Fate): string =>
    machine === 'gone' ? machine : `${disk} ${machine}`;
  const texts = disasters.map(
    ({ fates, recipe }) => `${fates.map(fateText).join(', ')}: ${recipe}`,
  );
  return `${deployment}${hasBackup ? ' with a backup' : ''}; ${texts.join('; ')}`;
}
