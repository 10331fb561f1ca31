/** What a client has experienced. */
export interface Call {
  readonly startMs: number;
  readonly endMs: number;
  readonly error: string | undefined;
}

export const hasFailed = ({ error }: Call): boolean => error !== undefined;

/** The time within which this share of the calls has ended, also by failing. NaN of none. */
export function quantileMs(calls: readonly Call[], share: number): number {
  const timesMs = calls.map(({ startMs, endMs }) => endMs - startMs).sort((a, b) => a - b);
  return timesMs[Math.ceil(timesMs.length * share) - 1] ?? Number.NaN;
}

/** Also says why they have failed, on standard error. */
export function countFailures(title: string, calls: readonly Call[]): number {
  const errors = calls.flatMap(
    ({ error }) => error?.replace(/ after [\d.]+s.*| \(\d{4}-.*/, '') ?? [],
  );
  for (const error of new Set(errors))
    console.error(`    ${title}: ${errors.filter((each) => each === error).length} × ${error}`);
  return errors.length;
}
