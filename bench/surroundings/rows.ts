import type { Benchmark } from '../command-line.js';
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
const ROWS: readonly DistantRow[] = [
  ...rowsOf(CONTROL_PLANE, EVERYWHERE),
  ...rowsOf(READS, [...EVERYWHERE, withSlowDiskAt('follower'), withSlowDiskAt('leader')]),
  ...rowsOf(PUT_AT_FOLLOWER, EVERYWHERE),
  ...rowsOf(PUT_AT_LEADER, EVERYWHERE),
  ...rowsOf(FIXED_RATE, [REGIONS]),
  ...rowsOf(BUSY_LEADER, EVERYWHERE),
  ...rowsOf(CATCH_UP, [REGIONS]),
  ...rowsOf(FAILOVER, [REGIONS]),
];

export const SURROUNDINGS: Benchmark<DistantRow> = {
  name: 'surroundings',
  command: 'npm run bench:surroundings --',
  help: `Compares three members of kvorum and of etcd on imitated networks and disks. Rows are chosen by a part of their
names, such as plane or 30ms; without any, all are run. Needs root.
`,
  takes: 'rows',
  rows: ROWS,
  defaults: { rounds: 5, seconds: 2.5, warmupMs: 2000 },
};
