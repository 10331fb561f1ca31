/** KVORUM_TEST_LONG=1: hours of rounds, with new seeds. */
export const isLong = process.env.KVORUM_TEST_LONG === '1';

/** KVORUM_TEST_FULL=1: the sizes of `.ci/run --all`. A long run has them too. */
export const isFull = isLong || process.env.KVORUM_TEST_FULL === '1';

/** Chooses how much a test does: `quick` for each commit, `full` at night and before a release. */
export function sized<T>({ quick, full, long = full }: { quick: T; full: T; long?: T }): T {
  if (isLong) return long;
  return isFull ? full : quick;
}

/** Variants of one test: all of them at full size, otherwise the first and then every `stride`th. */
export function sampled<T>(variants: readonly T[], stride: number): T[] {
  return variants.filter((_, index) => isFull || index % stride === 0);
}

/** A writer that never pauses takes a whole processor. At quick size, it waits here between two writes. */
export async function breathe(): Promise<void> {
  if (!isFull) await new Promise((resolve) => setTimeout(resolve, 100));
}

/** For `skip`, in a costly test that has no smaller size. */
export const UNLESS_FULL = !isFull && 'runs at full size';
