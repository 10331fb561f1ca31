import { readFileSync } from 'node:fs';

/**
 * For how long a thread has been ready to run while others had the processors, since it began, in ms; 0 where
 * the system does not tell. What somebody waited for beyond that is not the fault of a busy machine.
 *
 * `thread`: `thread-self`, or a process, by its main thread: `<pid>/task/<pid>`.
 */
export function queuedMs(thread: string): number {
  try {
    const [, waitedNs = '0'] = readFileSync(`/proc/${thread}/schedstat`, 'utf8').split(' ');
    return Number(waitedNs) / 1e6;
  } catch {
    return 0;
  }
}
