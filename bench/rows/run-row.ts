import type { Options } from '../command-line.js';
import type { Contender } from '../contenders.js';
import type { Measures } from '../measures.js';
import { type Column, type RoundPlan, runRounds } from '../rounds.js';
import { type Row, RowBench } from './row.js';

type RowOptions = Pick<Options, 'settings' | 'kvorumFlags'> & RoundPlan;

/** Runs all rounds of a row, within its own limits. */
export function compareRow(
  row: Row,
  contenders: readonly Contender[],
  options: RowOptions,
): Promise<Column[]> {
  const fewest = options.settings.quick ? 1 : (row.minRounds ?? 1);
  const rounds = Math.max(fewest, Math.min(options.rounds, row.maxRounds ?? Infinity));
  const plan = { rounds, rowIndex: options.rowIndex ?? 0, atOnce: row.takesTurns === true };
  return runRounds(contenders, plan, async (contender, seat) => {
    if (row.only !== undefined && row.only !== contender.name) return {};
    return runOnce(row, contender, { ...options, settings: { ...options.settings, seat } });
  });
}

/** Runs one round of a row on one server. */
export async function runOnce(
  row: Row,
  contender: Contender,
  options: RowOptions,
): Promise<Measures> {
  const bench = new RowBench(contender, options);
  try {
    return await row.run(bench);
  } finally {
    await bench.remove();
  }
}
