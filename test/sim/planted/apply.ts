/** Bugs of the loop that applies entries. They show only with small limits. */
import { ApplyQueue } from '../../../src/server/replication/apply-queue.js';
import { BACKLOGS } from '../themes.js';
import { getterOf, instead, type PlantedBug } from './plant.js';

const state = getterOf(ApplyQueue.prototype, 'state');

export const APPLY_BUGS: Readonly<Record<string, PlantedBug>> = {
  'the apply loop enters itself': {
    plant: instead(ApplyQueue.prototype, 'state', {
      get(this: ApplyQueue) {
        return state.call(this) === 'between entries' ? 'idle' : state.call(this);
      },
    }),
    bias: BACKLOGS,
  },
};
