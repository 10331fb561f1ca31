import {
  BUSY_LEADER,
  CATCH_UP,
  CONTROL_PLANE,
  FAILOVER,
  FIXED_RATE,
  type Load,
  PUT_AT_FOLLOWER,
  PUT_AT_LEADER,
  READS,
} from './loads.js';
import { REGIONS, SLOW_SYNC, type Surroundings, withSlowDiskAt, ZONES } from './surroundings.js';

export interface DistantRow {
  readonly name: string;
  readonly title: string;
  readonly load: Load;
  readonly surroundings: Surroundings;
}

const EVERYWHERE = [ZONES, REGIONS, SLOW_SYNC];

function rowsOf(load: Load, places: readonly Surroundings[]): DistantRow[] {
  return places.map((surroundings) => ({
    name: `${load.name}-${surroundings.name}`,
    title: `${surroundings.title}: ${load.title}`,
    load,
    surroundings,
  }));
}

/** Light loads come first: the rows share a cluster, whose store has work left after a heavy one. */
export const DISTANT_ROWS: readonly DistantRow[] = [
  ...rowsOf(CONTROL_PLANE, EVERYWHERE),
  ...rowsOf(READS, [...EVERYWHERE, withSlowDiskAt('follower'), withSlowDiskAt('leader')]),
  ...rowsOf(PUT_AT_FOLLOWER, EVERYWHERE),
  ...rowsOf(PUT_AT_LEADER, EVERYWHERE),
  ...rowsOf(FIXED_RATE, [REGIONS]),
  ...rowsOf(BUSY_LEADER, EVERYWHERE),
  ...rowsOf(CATCH_UP, [REGIONS]),
  ...rowsOf(FAILOVER, [REGIONS]),
];
