/** Bugs of members whose disks are full. */
import { ServiceState } from '../../../src/server/service-state.js';
import { DiskRoom } from '../../../src/server/space/disk-room.js';
import type { Bias } from '../scenario.js';
import { instead, type PlantedBug } from './plant.js';

const { takeRefusal } = DiskRoom.prototype;

const FULL_DISKS: Bias = {
  members: 3,
  steps: 3,
  stepMs: [3000, 8000],
  faultMs: [3000, 6000],
  faults: { 'its disk is short of room': 1 },
};

export const SERVICE_BUGS: Readonly<Record<string, PlantedBug>> = {
  'a member leaves service for entries that nobody has committed': {
    plant: instead(DiskRoom.prototype, 'takeRefusal', {
      value(this: DiskRoom, _: number, lastIndex: number) {
        return takeRefusal.call(this, Number.MAX_SAFE_INTEGER, lastIndex);
      },
    }),
    bias: FULL_DISKS,
  },
  'a member that has caught up stays out of service': {
    plant: instead(ServiceState.prototype, 'hasCaughtUp', { value: () => false }),
    bias: FULL_DISKS,
  },
};
