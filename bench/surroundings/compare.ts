import { type RoundOptions, runRounds } from '../compare.js';
import type { Contender } from '../contenders.js';
import { formatNumber } from '../format.js';
import type { Measures } from '../measures.js';
import type { Row, RowBench } from '../rows/row.js';
import type { Column } from './report.js';
import type { DistantRow } from './rows.js';
import type { Site } from './site.js';

/** Prepares all sites, and then runs the rounds of a row. Failures are part of the result. */
export async function compareSites(
  row: DistantRow,
  sites: ReadonlyMap<Contender, Site>,
  options: RoundOptions,
): Promise<Column[]> {
  const step = (work: (site: Site, bench: RowBench) => Promise<Measures>): Row => ({
    ...row,
    description: row.title,
    async run(bench) {
      const site = sites.get(bench.contender);
      if (site === undefined) throw new Error(`${bench.contender.title} has no site`);
      try {
        return await work(site, bench);
      } catch (error) {
        await site.clear();
        throw error;
      }
    },
  });
  const prepare = step(async (site, bench) => {
    console.error(`${row.name}, ${bench.contender.title}: preparing`);
    await site.prepare(row, bench);
    return {};
  });
  const measure = step(async (site, { contender, settings }) => {
    const measures = await site.measure(settings.durationMs);
    const figures = Object.entries(measures).map(
      ([name, value]) => `${name} ${formatNumber(value)}`,
    );
    console.error(`${row.name}, ${contender.title}: ${figures.join(', ')}`);
    return measures;
  });

  const silent = (): void => {};
  const prepared = await runRounds(prepare, [...sites.keys()], { ...options, rounds: 1 }, silent);
  const ready = prepared
    .filter(({ failure }) => failure === undefined)
    .map(({ contender }) => contender);
  const measured = await runRounds(measure, ready, options, silent);
  return prepared.map((outcome) => {
    const { rounds, failure } =
      measured.find(({ contender }) => contender === outcome.contender) ?? outcome;
    return { rounds, failure };
  });
}
