import { readFileSync } from 'node:fs';

/** Throws if the file is missing. */
export type ReadText = (path: string) => string;

const readText: ReadText = (path) => readFileSync(path, 'utf8');

/** What Linux's control groups say of this process's memory. Infinity: no limit. */
export interface GroupMemory {
  /** Beyond this, the kernel ends the process or stalls it. */
  readonly limitBytes: number;
  readonly swapLimitBytes: number;
  /** The soft limits of version 1, such as Docker's `--memory-reservation`. A process may exceed them. */
  readonly reservationsBytes: readonly number[];
}

/** Reads the process's own group and all above it. In a container, often only the topmost exists. */
export function readGroupMemory(read = readText): GroupMemory {
  const find = (path: string, pattern: RegExp): string | undefined => {
    try {
      return pattern.exec(read(path))?.[1];
    } catch {
      return undefined;
    }
  };
  const ofVersion1 = find('/proc/self/cgroup', /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m);
  const group = ofVersion1 ?? find('/proc/self/cgroup', /^0::(.*)$/m);
  const root = ofVersion1 === undefined ? '/sys/fs/cgroup' : '/sys/fs/cgroup/memory';
  const names = group?.replace(/\/$/, '').split('/') ?? [];
  const directories = names.map((_, depth) => root + names.slice(0, depth + 1).join('/'));
  const values = (file: string, pattern = /^(\d+)$/m): number[] =>
    directories
      .flatMap((directory) => find(`${directory}/memory.${file}`, pattern) ?? [])
      .map(Number);
  if (ofVersion1 === undefined) {
    return {
      limitBytes: Math.min(...values('max'), ...values('high')),
      swapLimitBytes: Math.min(...values('swap.max')),
      reservationsBytes: [],
    };
  }
  // This includes the groups that a container does not see.
  const inherited = values('stat', /^hierarchical_memory_limit (\d+)$/m);
  return {
    limitBytes: Math.min(...values('limit_in_bytes'), ...inherited),
    swapLimitBytes: Number.POSITIVE_INFINITY,
    reservationsBytes: values('soft_limit_in_bytes'),
  };
}
