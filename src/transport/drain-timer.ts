import type { Clock } from '../base/clock.js';

/**
 * While calls are in progress, the waiting time is extended up to this factor, because the disk may be slow. With the
 * usual 300 ms this is as long as a request may take.
 */
const MAX_WAITS = 24;

/**
 * Calls back when clients that were asked to disconnect have had enough time: after `timeoutMs`, or later
 * while unary calls are in progress. Returns a function that cancels this.
 */
export function startDrainTimer(
  clock: Pick<Clock, 'setTimeout' | 'setImmediate'>,
  {
    timeoutMs,
    hasPendingCalls,
  }: { readonly timeoutMs: number; readonly hasPendingCalls: () => boolean },
  callback: () => void,
): () => void {
  let times = 0;
  let isCancelled = false;
  const check = (): void => {
    if (isCancelled) return;
    if (++times < MAX_WAITS && hasPendingCalls()) cancel = wait();
    else callback();
  };
  // After a pause of the process, timers run before sockets are read. Requests that arrived meanwhile must count too.
  const wait = (): (() => void) => clock.setTimeout(() => clock.setImmediate(check), timeoutMs);
  let cancel = wait();
  return () => {
    isCancelled = true;
    cancel();
  };
}
