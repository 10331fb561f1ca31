import type { PhaseName } from './phases.js';
import type { Trial } from './trial.js';

export interface Scenario {
  readonly name: string;
  /** The sizes of the clusters that go through it. */
  readonly sizes: readonly number[];
  /** What happens to the empty disks first. */
  begin?(trial: Trial): void | Promise<void>;
  /** One power failure is aimed at each of these. A failure in a start hits the recovery from the one before it. */
  readonly phases: readonly PhaseName[];
}

const OLD_DATA: readonly PhaseName[] = [
  'migration of the format',
  'migration of the format',
  // It completes the migration, as src/storage/backend/old-metadata.ts describes.
  'defragmentation',
];

/** Twenty power failures for each size. Only single members are recorded in all earlier formats. */
export const SCENARIOS: readonly Scenario[] = [
  {
    name: 'new',
    sizes: [1, 3],
    phases: [
      'creation of the store',
      'first start',
      'new WAL segment',
      'restart',
      'defragmentation',
      'restart',
      'writes',
      'defragmentation',
      'restart',
      'writes',
    ],
  },
  {
    name: 'etcd',
    sizes: [1, 3],
    begin: (trial) => trial.beginWithEtcd(),
    phases: ['migration from etcd', 'migration from etcd', 'writes', 'defragmentation'],
  },
  { name: 'new', sizes: [3], phases: ['first start', 'writes', 'restart'] },
  {
    name: 'etcd',
    sizes: [3],
    begin: (trial) => trial.beginWithEtcd(),
    phases: ['migration from etcd', 'migration from etcd', 'writes'],
  },
  {
    name: 'format-0-or-1',
    sizes: [1],
    begin: (trial) => trial.beginWithOldData(['dd3c1a7', '143cb38']),
    phases: OLD_DATA,
  },
  {
    name: 'format-2',
    sizes: [1],
    begin: (trial) => trial.beginWithOldData(['ede32c5', '85cb015']),
    phases: OLD_DATA,
  },
];

/** Members with `--unsafe-no-fsync` must lose writes in it. */
export const CONTROL: Scenario = {
  name: 'control',
  sizes: [1, 3],
  begin: (trial) => trial.failWithOnlyTheWal(),
  phases: [],
};
