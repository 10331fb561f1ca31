import type { Measures } from './measures.js';
import { type Seat, TurnOrder } from './turn-order.js';

/** The rounds of one contender, up to its first failure. */
export interface Column {
  readonly rounds: Measures[];
  failure?: string;
}

export interface RoundPlan {
  readonly rounds: number;
  /** The row's place in its run. Every other row begins with the last contender, since an odd number of rounds favours one. */
  readonly rowIndex?: number;
  /** The contenders of a round run at the same time. Their seats can still give the machine to one at a time. */
  readonly atOnce?: boolean;
}

/**
 * Measures the contenders in turns: A B, B A, A B … The second of a round has a disk that still works for the first, so
 * each is the second half of the time. Resolves to a column for each contender, and never rejects.
 */
export async function runRounds<C extends { readonly title: string }>(
  contenders: readonly C[],
  { rounds, rowIndex = 0, atOnce = false }: RoundPlan,
  measure: (contender: C, seat: Seat | undefined) => Promise<Measures>,
): Promise<Column[]> {
  const entries = contenders.map((contender): [C, Column] => [contender, { rounds: [] }]);
  for (let round = 1; round <= rounds; round++) {
    const run = async ([contender, column]: [C, Column], seat?: Seat): Promise<void> => {
      console.error(`  round ${round} of ${rounds}: ${contender.title}`);
      try {
        column.rounds.push(await measure(contender, seat));
      } catch (error) {
        column.failure = error instanceof Error ? error.message : String(error);
      }
      seat?.leave();
    };
    const due = entries.filter(([, { failure }]) => failure === undefined);
    if ((round + rowIndex) % 2 === 0) due.reverse();
    if (atOnce) {
      const order = new TurnOrder();
      const seats = due.map(() => order.join());
      await Promise.all(due.map((entry, index) => run(entry, seats[index])));
    } else {
      for (const entry of due) await run(entry);
    }
  }
  return entries.map(([, column]) => column);
}
