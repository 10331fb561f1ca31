import type { BenchOptions } from './command-line.js';
import type { Contender, ContenderName } from './contenders.js';
import { type MeasureName, type Measures, medians } from './measures.js';
import { type Row, RowBench, type RowSettings } from './rows/row.js';
import { TurnOrder } from './turn-order.js';

export type RoundOptions = Pick<BenchOptions, 'rounds' | 'settings' | 'kvorumFlags'>;

/** What came of a row: every round of both servers, or why it failed. */
export interface RowResult {
  name: string;
  title: string;
  summary?: readonly MeasureName[];
  rounds: Record<ContenderName, Measures[]>;
  medians: Record<ContenderName, Measures>;
  /** The first failure of each server, after which it was not tried again. */
  failures: Partial<Record<ContenderName, string>>;
}

/** The rounds of one server, up to its first failure. */
export interface Outcome {
  readonly contender: Contender;
  readonly rounds: Measures[];
  failure?: string;
}

/** Runs all rounds of a row, the servers taking turns. Never rejects: failures are part of the outcomes. */
export async function runRounds(
  row: Row,
  contenders: readonly Contender[],
  options: RoundOptions,
  progress: (text: string) => void,
): Promise<Outcome[]> {
  const outcomes = contenders.map((contender): Outcome => ({ contender, rounds: [] }));
  const fewest = options.settings.quick ? 1 : (row.minRounds ?? 1);
  const count = Math.max(fewest, Math.min(options.rounds, row.maxRounds ?? options.rounds));
  for (let round = 1; round <= count; round++) {
    const run = async (outcome: Outcome, settings: RowSettings): Promise<void> => {
      const { contender } = outcome;
      progress(`${row.name}: round ${round} of ${count}, ${contender.title}`);
      try {
        outcome.rounds.push(await runOnce(row, contender, { ...options, settings }));
      } catch (error) {
        outcome.failure = error instanceof Error ? error.message : String(error);
      }
      settings.seat?.leave();
    };
    // The second one of a round has a disk that still works for the first: each is the second half of the time.
    const due = (round % 2 === 1 ? outcomes : outcomes.toReversed()).filter(
      ({ contender, failure }) =>
        failure === undefined && (row.only === undefined || row.only === contender.name),
    );
    if (row.takesTurns === true) {
      const order = new TurnOrder();
      const seated = due.map((outcome) => ({ outcome, seat: order.join() }));
      await Promise.all(
        seated.map(({ outcome, seat }) => run(outcome, { ...options.settings, seat })),
      );
    } else {
      for (const outcome of due) await run(outcome, options.settings);
    }
  }
  return outcomes;
}

/** Runs one row on etcd and kvorum. Never rejects: failures are part of the result. */
export async function compareRow(
  row: Row,
  contenders: readonly Contender[],
  options: RoundOptions,
  progress: (text: string) => void,
): Promise<RowResult> {
  const rounds: RowResult['rounds'] = { etcd: [], kvorum: [] };
  const failures: RowResult['failures'] = {};
  for (const outcome of await runRounds(row, contenders, options, progress)) {
    const { name } = outcome.contender;
    rounds[name] = outcome.rounds;
    if (outcome.failure !== undefined) failures[name] = outcome.failure;
  }
  return {
    name: row.name,
    title: row.title,
    ...(row.summary === undefined ? {} : { summary: row.summary }),
    rounds,
    medians: { etcd: medians(rounds.etcd), kvorum: medians(rounds.kvorum) },
    failures,
  };
}

/** Runs one round of a row on one server. */
export async function runOnce(
  row: Row,
  contender: Contender,
  options: RoundOptions,
): Promise<Measures> {
  const flags = contender.name === 'kvorum' ? options.kvorumFlags : [];
  const bench = new RowBench(contender, options.settings, { flags }, false);
  try {
    return await row.run(bench);
  } finally {
    await bench.remove();
  }
}
