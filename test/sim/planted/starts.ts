/** What has gone wrong where two ways to start meet. */

import { OwnLineage } from '../../../src/backup/own-lineage.js';
import { InitialRestore } from '../../../src/start/initial-restore.js';
import { InitialSnapshot } from '../../../src/start/initial-snapshot.js';
import { OwnBackupSearch } from '../../../src/start/own-backup.js';
import { Restarts } from '../../../src/start/restarts.js';
import { TimelineFile } from '../../../src/start/timeline-file.js';
import { all, instead, type PlantedBug } from './plant.js';

const { run } = Restarts.prototype;

export const START_BUGS: Readonly<Record<string, PlantedBug>> = {
  'a repair forces a new cluster again': {
    plant: all(
      instead(Restarts.prototype, 'run', {
        value(this: Restarts, startOnce: Parameters<typeof run>[0]) {
          return run.call(this, () => {
            this.hasOpened = false;
            return startOnce();
          });
        },
      }),
      // Without this file, nothing else shows that the flag is left over.
      instead(TimelineFile.prototype, 'save', { value: async () => {} }),
    ),
    bias: {
      hasDisasters: true,
      members: 3,
      features: [],
      steps: 3,
      leaderPercent: 100,
      faults: { 'most disks are lost': 1, 'its store is damaged, and the others are silent': 1 },
      server: { snapshotCount: 1000, scrubIntervalMs: 1000, strictReconfigCheck: false },
    },
  },
  'an initial member restores the backup beside the cluster that has grown from it': {
    plant: instead(InitialRestore.prototype, 'savedCluster', {
      value: async () => ({ members: [], newestFile: '' }),
    }),
    bias: {
      hasDisasters: true,
      members: 3,
      features: ['grown', 'initial restore'],
      steps: 2,
      faults: { 'its disk is lost, and the others are silent': 1 },
    },
  },
  'the snapshot file of the first start wins over the backup': {
    plant: instead(InitialSnapshot.prototype, 'covers', { value: async () => true }),
    bias: {
      hasDisasters: true,
      members: 1,
      features: ['backup', 'snapshot file'],
      steps: 2,
      faults: { 'all disks are lost': 1 },
    },
  },
  'a standby follows a cluster that has come back empty': {
    plant: all(
      instead(OwnBackupSearch.prototype, 'readData', { value: async () => undefined }),
      instead(OwnLineage.prototype, 'choose', {
        value: async () => ({ root: '0', kind: 'accepted' }),
      }),
    ),
    bias: {
      hasDisasters: true,
      members: 1,
      features: ['standby'],
      steps: 2,
      faults: { 'all disks are lost': 1 },
    },
  },
};
