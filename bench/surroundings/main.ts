import { parseArgs } from 'node:util';
import { FLAGS, type Options, optionsOf } from '../command-line.js';
import { contendersOf } from '../contenders.js';
import { formatNumber } from '../format.js';
import { runRounds } from '../rounds.js';
import { RowBench } from '../rows/row.js';
import { main, record } from '../run.js';
import { Checker } from './checks.js';
import { SlowDisk } from './disk.js';
import { runIsolated } from './isolation.js';
import { DelayedNetwork } from './network.js';
import { FOR_ROWS } from './requirements.js';
import { type DistantRow, SURROUNDINGS } from './rows.js';
import { Site } from './site.js';

async function compare(options: Options<DistantRow>): Promise<number> {
  const network = await DelayedNetwork.start();
  const checker = new Checker(network, await SlowDisk.mount());
  const limitsMs = new Map<DistantRow, number>();
  const sites: Site[] = [];
  for (const contender of contendersOf(options)) {
    sites.push(await Site.create(new RowBench(contender, options), network));
  }
  return record(options, {
    contenders: sites,
    async prepare() {
      for (const row of options.rows) {
        limitsMs.set(row, row.load.limitMs(checker.check(row.surroundings)));
      }
      return checker.checks;
    },
    titleOf: (row) => `${row.title} (limit: ${formatNumber(limitsMs.get(row))} ms)`,
    async compare(row, plan) {
      for (const site of sites) await site.prepare(row);
      return runRounds(sites, plan, (site) => site.measure(options.settings.durationMs));
    },
  });
}

await main(
  () => optionsOf(SURROUNDINGS, parseArgs({ options: FLAGS, allowPositionals: true })),
  (options) => runIsolated(FOR_ROWS, () => compare(options)),
);
