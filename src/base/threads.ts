import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker, type WorkerOptions } from 'node:worker_threads';

/** The code of each thread, by file name. Only the bundle has this function: scripts/bundle-threads.mjs. */
declare const bundledThreads: (() => Readonly<Record<string, string>>) | undefined;

/** Whether this process has all of kvorum's own code in memory. */
export const isBundled = typeof bundledThreads === 'function';

/** Starts a thread. In the bundle it reads no file, so it also starts after an upgrade has moved or replaced them. */
export function startThread(program: URL, options: WorkerOptions): Worker {
  const code = isBundled ? bundledThreads?.()[basename(program.pathname)] : undefined;
  if (code === undefined) return new Worker(program, options);
  const directory = JSON.stringify(fileURLToPath(new URL('../../programs', import.meta.url)));
  return new Worker(`${code}(${directory})`, { ...options, eval: true });
}
