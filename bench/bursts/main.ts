import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { FLAGS, type Options, optionsOf } from '../command-line.js';
import { type Contender, contendersOf } from '../contenders.js';
import { formatNumber } from '../format.js';
import type { Measures } from '../measures.js';
import { runRounds } from '../rounds.js';
import { RowBench } from '../rows/row.js';
import { main, record } from '../run.js';
import { runIsolated } from '../surroundings/isolation.js';
import { DelayedNetwork } from '../surroundings/network.js';
import { FOR_BURSTS } from '../surroundings/requirements.js';
import { BURSTS, type BurstRow } from './rows.js';

/** The kernel drops connections beyond these queues, and its timers for their next attempt would be measured. */
const LISTEN_QUEUES = ['core/somaxconn', 'ipv4/tcp_max_syn_backlog'];
const LISTEN_QUEUE_LENGTH = 32_768;

/** The times of both sizes, the failures of both, and the first one's other measures. */
function combine(once: Measures, tenfold: Measures): Measures {
  const { workSeconds = Number.NaN, cpuSeconds = Number.NaN, failures } = tenfold;
  return {
    ...once,
    ...(failures !== undefined && { failures: failures + (once.failures ?? 0) }),
    tenfoldSeconds: workSeconds,
    tenfoldCpuSeconds: cpuSeconds,
    cpuGrowth: cpuSeconds / (once.cpuSeconds ?? Number.NaN),
  };
}

async function compare(options: Options<BurstRow>): Promise<number> {
  for (const name of LISTEN_QUEUES) {
    writeFileSync(`/proc/sys/net/${name}`, String(LISTEN_QUEUE_LENGTH));
  }
  const network = await DelayedNetwork.start();
  const runAt = async (scale: number, row: BurstRow, contender: Contender): Promise<Measures> => {
    const bench = new RowBench(contender, options);
    try {
      const measures = await row.run(bench, scale, network);
      // The table lacks these figures if the other size fails.
      const figures = Object.entries(measures).map(([name, n]) => `${name} ${formatNumber(n)}`);
      console.error(`    ${scale}×: ${figures.join(', ')}`);
      return measures;
    } finally {
      await bench.remove();
    }
  };
  const contenders = contendersOf(options);
  return record(options, {
    contenders,
    compare: (row, plan) =>
      runRounds(contenders, plan, async (contender) => {
        const once = await runAt(1, row, contender);
        return row.isScaled ? combine(once, await runAt(10, row, contender)) : once;
      }),
  });
}

await main(
  () => optionsOf(BURSTS, parseArgs({ options: FLAGS, allowPositionals: true })),
  (options) => runIsolated(FOR_BURSTS, () => compare(options)),
);
