import { isatty } from 'node:tty';

/**
 * Go's programs ignore these. Node.js would end, or at SIGUSR1 open its debugger, in which every user
 * of this machine could run code. SIGPROF is missing because V8's profiler needs it.
 */
const IGNORED = ['SIGUSR1', 'SIGUSR2', 'SIGALRM', 'SIGVTALRM', 'SIGXCPU', 'SIGIO', 'SIGPWR'];

/** Whether a service outlives this signal. */
export const isHarmless = (signal: string): boolean => ['SIGHUP', ...IGNORED].includes(signal);

/** Makes this process outlive the signals that etcd outlives. */
export function ignoreSignals(): void {
  for (const signal of IGNORED) process.on(signal, () => {});
  // Node.js forgets at its start that nohup has blocked the hang-up. What still shows is that nohup
  // has taken the standard streams off the terminal; on other systems than Linux, only the outputs.
  const streams = process.platform === 'linux' ? [0, 1, 2] : [1, 2];
  if (!streams.some(isatty)) process.on('SIGHUP', () => {});
}
