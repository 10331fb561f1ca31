import { Cluster } from '../../../src/cli/transfer/cluster.js';
import { instead, methodOf, type PlantedBug } from './plant.js';

const call = methodOf(Cluster.prototype, 'call');

export const UNDO_BUGS: Readonly<Record<string, PlantedBug>> = {
  'undo writes without comparing': {
    plant: instead(Cluster.prototype, 'call', {
      value(this: Cluster, method: unknown, request: object) {
        return call.call(this, method, { ...request, compare: [] });
      },
    }),
    bias: { readers: ['undo'], stepMs: [2000, 4000] },
  },
};
