/**
 * Runs rows of `pods` on both servers so that their p99 can be compared to a few percent. Long runs that follow each
 * other cannot: a shared machine has slow spells, and a p99 is made of them. Here all servers exist at once and take
 * turns of some seconds, in which the others are stopped, until each has had `--seconds` of load.
 *
 *   npm run build && node dist/bench/pods-in-turns.js --seconds 600 pods pods-backup pods-audit pods-lists
 *
 * Each p99 is also given as a multiple of the same server's in the first row.
 */
import { watchChildren } from './children.js';
import { type BenchOptions, readCommandLine } from './command-line.js';
import { runOnce } from './compare.js';
import { type Contender, etcdContender, kvorumContender } from './contenders.js';
import { formatFineRatio, formatNumber } from './format.js';
import { shareOfTime, timeForAllMs } from './load/rota.js';
import type { Measures } from './measures.js';
import { PODS_ROWS } from './rows/pods.js';
import type { Row } from './rows/row.js';

interface Party {
  readonly row: Row;
  readonly contender: Contender;
}

type Outcome = Party & { readonly measures: Measures };

function partiesOf(rows: readonly Row[]): Party[] {
  const etcd = etcdContender();
  const contenders = etcd === undefined ? [kvorumContender()] : [kvorumContender(), etcd];
  return contenders.flatMap((contender) =>
    rows
      .filter(({ only }) => only === undefined || only === contender.name)
      .map((row) => ({ row, contender })),
  );
}

function runInTurns(parties: readonly Party[], options: BenchOptions): Promise<Outcome[]> {
  const warmupMs = timeForAllMs(options.settings.warmupMs, parties.length);
  const durationMs = timeForAllMs(options.settings.durationMs, parties.length);
  console.error(`This takes ${Math.ceil((warmupMs + durationMs) / 60_000)} minutes.`);
  return Promise.all(
    parties.map(async (party, own) => {
      const rota = { parties: parties.length, own };
      const settings = { ...options.settings, warmupMs, durationMs, rota };
      const measures = await runOnce(party.row, party.contender, { ...options, settings });
      return { ...party, measures };
    }),
  );
}

function printTable(outcomes: readonly Outcome[]): void {
  const inMs = (microseconds = Number.NaN): string => (microseconds / 1000).toFixed(2);
  console.log(
    '| server | row | puts/s | p50, ms | p99, ms | against the first | longest, ms | greedy served |',
  );
  console.log('|---|---|---:|---:|---:|---:|---:|---:|');
  for (const { row, contender, measures } of outcomes) {
    const first = outcomes.find((other) => other.contender === contender)?.measures;
    const cells = [
      contender.title,
      row.name,
      (Number(measures.requestsPerSecond) / shareOfTime(outcomes.length)).toFixed(0),
      inMs(measures.p50Us),
      inMs(measures.p99Us),
      formatFineRatio(Number(measures.p99Us) / Number(first?.p99Us)),
      inMs(measures.maxUs),
      formatNumber(measures.greedyServed),
    ];
    console.log(`| ${cells.join(' | ')} |`);
  }
}

watchChildren();
const options = readCommandLine(process.argv.slice(2));
if (!options.rows.every((row) => PODS_ROWS.includes(row))) {
  throw new Error(`name some of the rows ${PODS_ROWS.map(({ name }) => name).join(', ')}`);
}
printTable(await runInTurns(partiesOf(options.rows), options));
