import type { Benchmark } from '../command-line.js';
import type { Measures } from '../measures.js';
import type { RowBench } from '../rows/row.js';
import type { DelayedNetwork } from '../surroundings/network.js';
import { measureCatchUp } from './catch-up.js';
import { measureComparisons } from './comparisons.js';
import { measureDeletion } from './deletion.js';
import { measureRenewals, measureSurvival } from './leases.js';
import { measureNewClients, measureReconnection } from './new-clients.js';

export interface BurstRow {
  readonly name: string;
  readonly title: string;
  /** A round runs it a second time, with ten times the work. */
  readonly isScaled: boolean;
  /** Starts fresh servers. `scale` is 1 or 10. */
  run(bench: RowBench, scale: number, network: DelayedNetwork): Promise<Measures>;
}

const ROWS: readonly BurstRow[] = [
  {
    name: 'deletion',
    title: 'a deletion of 8,000 keys beside writers, listers and a watcher',
    isScaled: true,
    run: measureDeletion,
  },
  {
    name: 'catch-up',
    title: 'watchers catch up on 3,000 puts of 100 KB',
    isScaled: true,
    run: (bench, scale) => measureCatchUp(bench, bench.size(3000, 10) * scale),
  },
  {
    name: 'comparisons',
    title: 'lists beside transactions that compare 50,000 keys',
    isScaled: true,
    run: measureComparisons,
  },
  {
    name: 'distant-leases',
    title: '800 leases are renewed 100 ms from the leader',
    isScaled: true,
    run: measureRenewals,
  },
  {
    name: 'new-clients',
    title: '2,000 clients connect to a busy member',
    isScaled: true,
    run: measureNewClients,
  },
  {
    name: 'leases-new-leader',
    title: '20,000 leases 100 ms from the leader, through a change of leader',
    isScaled: false,
    run: (bench, _, network) => measureSurvival(bench, network),
  },
  {
    name: 'reconnect-tls',
    title: '2,000 clients with mutual TLS reconnect to a busy leader',
    isScaled: false,
    run: measureReconnection,
  },
];

export const BURSTS: Benchmark<BurstRow> = {
  name: 'bursts',
  command: 'node dist/bench/bursts/main.js',
  help: `Times fixed amounts of work that arrive at once, and then ten times as much. Rows are chosen by their names;
without any, all are run. --seconds has no effect. Needs root.
`,
  takes: 'rows',
  rows: ROWS,
  defaults: { rounds: 3, seconds: 1 },
};
