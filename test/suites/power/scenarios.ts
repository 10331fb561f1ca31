import type { FileSystem } from '../../support/loop-disk.js';
import { SLOW_ELECTION_TIMEOUT_MS } from './clients.js';
import type { PhaseName } from './phases.js';
import type { Conditions, Trial } from './trial.js';

export interface Scenario {
  readonly name: string;
  /** The sizes of the clusters that go through it. */
  readonly sizes: readonly number[];
  /** A scenario with conditions has a tally of its own, so it must prove itself alone. */
  readonly conditions?: Conditions;
  /** What happens to the empty disks first. */
  begin?(trial: Trial): void | Promise<void>;
  /** One power failure is aimed at each of these. A failure in a start hits the recovery from the one before it. */
  readonly phases: readonly PhaseName[];
}

const OLD_DATA: readonly PhaseName[] = [
  'migration of the format',
  'migration of the format',
  'defragmentation',
];

/** With these flags, only a lack of space truncates the WAL and deletes its segments. The tally demands both. */
const TIGHT_DISKS: Conditions = {
  freeBytes: 40 << 20,
  flags: ['--snapshot-count=1000000', '--max-wals=1000'],
};

function slowDiskAt(role: 'leader' | 'follower'): Scenario {
  return {
    name: `slow-${role}`,
    sizes: [3],
    conditions: { slowDiskAt: role, flags: [`--election-timeout=${SLOW_ELECTION_TIMEOUT_MS}`] },
    begin: (trial) => trial.failDuring('answers ahead of the disk', true),
    phases: [
      'answers ahead of the disk',
      'restart',
      'defragmentation',
      'answers ahead of the disk',
    ],
  };
}

/** Only single members are recorded in all earlier formats. */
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
  {
    name: 'tight',
    sizes: [1, 3],
    conditions: TIGHT_DISKS,
    phases: [
      'new WAL segment',
      'defragmentation',
      'new WAL segment',
      'restart',
      'full disk',
      'restart',
      'writes',
    ],
  },
  slowDiskAt('follower'),
  slowDiskAt('leader'),
];

/** The WAL must reach back to the first start. */
const WHOLE_WAL = '--snapshot-count=1000000';

/**
 * The members must lose nothing in it, but they must lose writes under each of the {@link FAULTS}. Its disks lose their
 * whole cache: a part of it would, without barriers, damage the file system before a client could miss anything.
 */
export const CONTROL: Scenario = {
  name: 'control',
  sizes: [1, 3],
  conditions: { flags: [WHOLE_WAL], losesWholeCache: true },
  begin: (trial) => trial.failWithOnlyTheWal(),
  phases: [],
};

/** XFS cannot be mounted without barriers. */
export const FAULTS: readonly {
  name: string;
  fileSystems: FileSystem[];
  conditions: Conditions;
}[] = [
  {
    name: '--unsafe-no-fsync',
    fileSystems: ['ext4', 'xfs'],
    conditions: { flags: [WHOLE_WAL, '--unsafe-no-fsync'] },
  },
  { name: 'nobarrier', fileSystems: ['ext4'], conditions: { mountOptions: ['nobarrier'] } },
];
