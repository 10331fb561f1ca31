import type { Cluster } from '../../membership/index.js';
import { supports } from '../state/releases.js';

/** How many learners all members of the cluster allow, so that they decide alike: older etcds know no other limit than 1. */
export function learnerLimit({
  version,
  maxLearners,
}: Pick<Cluster, 'version' | 'maxLearners'>): number {
  const isOld = supports(version, 'maxLearners') === false;
  return isOld ? Math.min(1, maxLearners) : maxLearners;
}
