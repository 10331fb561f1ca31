import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { type GroupMemory, readGroupMemory } from './cgroups.js';

/**
 * A resource limit of this process, by its name in /proc/self/limits. -1 means no limit; undefined if the
 * system does not provide the value.
 */
export function processLimit(name: string): number | undefined {
  let limits: string;
  try {
    limits = readFileSync('/proc/self/limits', 'utf8');
  } catch {
    return undefined;
  }
  const soft = new RegExp(`^${name}\\s+(\\S+)`, 'm').exec(limits)?.[1];
  if (soft === undefined) return undefined;
  return soft === 'unlimited' ? -1 : Number(soft);
}

/** The number of files, including sockets, that this process may have open; infinity if unknown. */
export function maxOpenFiles(): number {
  const limit = processLimit('Max open files');
  return limit === undefined || limit < 0 ? Number.POSITIVE_INFINITY : limit;
}

/** How many connections a follower may open to the leader for requests about single leases. Each takes up to 64 KiB. */
export function forwardingConnections(openFiles: number): number {
  const fitting = memoryLimitBytes(256 << 20, 1 / 8) / (64 << 10);
  return Math.max(16, Math.floor(Math.min(fitting, openFiles / 16)));
}

let ownGroup: GroupMemory | undefined;

/** The memory that this process may use: the limit of its container, or what the machine has. */
export function availableMemoryBytes(): number {
  ownGroup ??= readGroupMemory();
  return Math.min(hardLimitBytes(ownGroup, process.constrainedMemory?.()), totalmem());
}

/**
 * Node.js also knows limits that belong to no group, but it misses those of parent groups, and mistakes
 * a reservation for a limit. Without any, it reports 0, nothing, or more than the machine has.
 */
export function hardLimitBytes(group: GroupMemory, reportedBytes = 0): number {
  const isLimit = reportedBytes > 0 && !group.reservationsBytes.includes(reportedBytes);
  return isLimit ? Math.min(reportedBytes, group.limitBytes) : group.limitBytes;
}

/** The size at which V8 ends the process. */
export function heapLimitBytes(): number {
  return getHeapStatistics().heap_size_limit;
}

/** A member does not fit into less. */
const LEAST_MEMORY_BYTES = 128 << 20;

/**
 * A limit for something kept in memory: `usualBytes`, or less in a small container, where it may take this share of the
 * available memory. All such limits together must leave enough for the program itself, which needs 80 MB.
 */
export function memoryLimitBytes(usualBytes: number, share: number): number {
  const memoryBytes = Math.max(availableMemoryBytes(), LEAST_MEMORY_BYTES);
  return Math.min(usualBytes, Math.floor(memoryBytes * share));
}

/** The number of threads in which Node does the work on files. */
export function threadPoolSize(): number {
  const chosen = process.env.UV_THREADPOOL_SIZE;
  return chosen === undefined ? 4 : Number.parseInt(chosen, 10) || 1;
}
