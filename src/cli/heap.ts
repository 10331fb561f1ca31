import { getHeapStatistics, setFlagsFromString } from 'node:v8';

const FLAG = '--heap-growing-percent';

/**
 * How much a large heap may grow between two full garbage collections, in percent. By default, V8 lets it grow up
 * to four times the live size. A server keeps most of its data outside the heap; what it holds for a few
 * tenths of a second (the newest log entries, records to be written to disk) becomes garbage soon. Measured
 * with 1,000,000 puts: 86 MB less memory for 3 % more CPU time. With 60 %, another 30 MB less for another 10
 * %.
 */
const LEAST_PERCENT = 100;
/**
 * A small heap may grow by this much, up to {@link MOST_PERCENT}. At 100 % it was collected four times a second under
 * a load of puts, which took an eighth of the CPU time and saved few megabytes.
 */
const SMALL_GROWTH_BYTES = 56 * 2 ** 20;
const MOST_PERCENT = 200;

/** How much a heap of this size may grow until the next full collection, in percent. */
export function growthPercent(heapBytes: number): number {
  const percent = Math.round((100 * SMALL_GROWTH_BYTES) / heapBytes);
  return Math.min(Math.max(percent, LEAST_PERCENT), MOST_PERCENT);
}

/** V8 reports an unreachable object after a full collection, so an idle process is not woken. */
const fullCollections = new FinalizationRegistry<undefined>(adaptGrowth);

function adaptGrowth(): void {
  setFlagsFromString(`${FLAG}=${growthPercent(getHeapStatistics().used_heap_size)}`);
  fullCollections.register({}, undefined);
}

/** Keeps the heap close to its live size, unless the command line sets V8's options. */
export function limitHeapGrowth(): void {
  const isChosen = process.execArgv.some((argument) => argument.startsWith(FLAG));
  if (!isChosen) adaptGrowth();
}
