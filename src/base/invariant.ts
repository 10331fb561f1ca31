/** A rule of this program's own state does not hold: a bug, or damaged data. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

/**
 * Whether checks run that cost more than a comparison. The test runner and the simulation switch
 * them on.
 */
export const checks = { areCostlyOn: process.env.KVORUM_COSTLY_CHECKS === '1' };

let unreported: InvariantError | undefined;

/**
 * Fails at the cause, before a wrong state is stored or served. The two numbers are for the
 * message; they are arguments so that a check that holds builds no text.
 * @throws InvariantError
 */
export function invariant(
  holds: boolean,
  rule: string,
  actual?: number,
  bound?: number,
): asserts holds {
  if (holds) return;
  const numbers = actual === undefined ? '' : ` (${actual} against ${bound})`;
  const error = new InvariantError(`invariant violated: ${rule}${numbers}`);
  unreported ??= error;
  throw error;
}

/**
 * The first violation since the last call. A member survives some of them by ending one call or
 * watcher; the simulation asks here, so that it misses none.
 */
export function takeViolation(): InvariantError | undefined {
  const error = unreported;
  unreported = undefined;
  return error;
}
