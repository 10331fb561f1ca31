import { setTimeout } from 'node:timers/promises';
import { type Measures, medians } from './measures.js';
import type { BenchServer } from './server.js';

const SAMPLE_INTERVAL_MS = 500;

/** What the mean member holds in the next `durationMs`: the median, since a heap swings between its collections. */
export async function memoryHeld(
  members: readonly BenchServer[],
  durationMs: number,
): Promise<Measures> {
  const samples: Measures[] = [];
  while (samples.length * SAMPLE_INTERVAL_MS < durationMs) {
    await setTimeout(SAMPLE_INTERVAL_MS);
    const mean = { residentMegabytes: 0, anonymousMegabytes: 0 };
    for (const { memory } of members) {
      mean.residentMegabytes += memory.residentMegabytes / members.length;
      mean.anonymousMegabytes += memory.anonymousMegabytes / members.length;
    }
    samples.push(mean);
  }
  return medians(samples);
}
