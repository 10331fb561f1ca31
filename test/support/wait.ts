import { setTimeout as delay } from 'node:timers/promises';

/** Only what never comes is late: the machine may be busy with other things. */
export const PATIENCE_MS = 60_000;
/** The pause between two questions: many things take milliseconds, elections take seconds. */
const POLL_MS = { first: 10, longest: 200 };

/** Lets everything run that was planned for the next turns. */
export async function turns(count = 1): Promise<void> {
  for (let turn = 0; turn < count; turn++) await new Promise((resolve) => setImmediate(resolve));
}

/** Waits for a condition within this process, and sees it in the turn in which it comes to hold. */
export async function until(condition: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + PATIENCE_MS;
  for (let turn = 0; !condition(); turn++) {
    if (performance.now() > deadlineMs) throw new Error('what the test waits for does not happen');
    // What takes more than a few turns waits for the disk, and that needs the processor more.
    if (turn < 1000) await turns();
    else await new Promise((resolve) => setTimeout(resolve, 1));
  }
}

/** Asks another process, ever less often, until the answer is neither false nor undefined. */
export async function waitUntil<Answer>(
  what: string | (() => string),
  ask: () => Promise<Answer | false | undefined> | Answer | false | undefined,
  timeoutMs = PATIENCE_MS,
): Promise<Answer> {
  const startMs = performance.now();
  for (;;) {
    const answer = await ask();
    if (answer !== false && answer !== undefined) return answer;
    const waitedMs = performance.now() - startMs;
    if (waitedMs > timeoutMs) {
      throw new Error(`waited ${timeoutMs} ms for ${typeof what === 'string' ? what : what()}`);
    }
    await delay(Math.min(POLL_MS.first + waitedMs / 10, POLL_MS.longest));
  }
}
