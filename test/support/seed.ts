const isCi = !['', 'false', '0'].includes(process.env.CI ?? '');
const isFixed = isCi && process.env.KVORUM_TEST_LONG !== '1';

/**
 * KVORUM_TEST_SEED repeats the random choices (not the timing) of a run. CI has a fixed seed, so
 * that a commit does not fail for an older fault; long runs and all others look for new ones.
 */
export const seed = Number(process.env.KVORUM_TEST_SEED ?? (isFixed ? 1 : Date.now() % 1_000_000));
