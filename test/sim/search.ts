import { silentLogger } from '../../src/base/logger.js';
import { PLANTED_BUGS } from './planted/index.js';
import { simulate } from './run.js';

export interface SearchOptions {
  /** Only in runs in which the bug shows soon. */
  readonly isBiased: boolean;
  /** The first seed; the others follow. */
  readonly first: number;
  /** Whether to give up, after so many seeds. */
  readonly isOver: (seeds: number) => boolean;
}

export interface Search {
  readonly seeds: number;
  /** What has shown the bug; undefined if nothing has. */
  readonly error: unknown;
}

/** Puts a bug in and lets clusters live until one ends badly. */
export async function searchBug(
  name: string,
  { isBiased, first, isOver }: SearchOptions,
): Promise<Search> {
  const bug = PLANTED_BUGS[name];
  if (bug === undefined) throw new Error(`there is no bug of this name: ${name}`);
  const takeOut = bug.plant();
  try {
    for (let seeds = 1; ; seeds++) {
      const plan = { seed: first + seeds - 1, loggerOf: () => silentLogger };
      const { error } = await simulate(isBiased ? { ...plan, bias: bug.bias } : plan);
      if (error !== undefined || isOver(seeds)) return { seeds, error };
    }
  } finally {
    takeOut();
  }
}
