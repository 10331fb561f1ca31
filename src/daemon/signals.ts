import { isatty } from 'node:tty';

/**
 * Go's programs ignore these. Node.js would end, or at SIGUSR1 open its debugger, in which every user
 * of this machine could run code. SIGPROF is missing because V8's profiler needs it.
 */
const IGNORED = ['SIGUSR1', 'SIGUSR2', 'SIGALRM', 'SIGVTALRM', 'SIGXCPU', 'SIGIO', 'SIGPWR'];

/** Go's programs go on ignoring these if their caller did. The numbers are Linux's. */
const INHERITED = { SIGHUP: 1, SIGINT: 2, SIGTSTP: 20 };

/** `sigignore` is field 33 in proc_pid_stat(5), and field 3 is the first after the name. */
const IGNORED_FIELD = 33 - 3;

/** Whether a service outlives this signal. */
export const isHarmless = (signal: string): boolean => ['SIGHUP', ...IGNORED].includes(signal);

/**
 * What `nohup`, `trap ''` or a script's `&` has ignored. Node.js resets all signals at its start, so the shell
 * lines in bin/etcdctl pass on their /proc/self/stat. Undefined without them, and on other systems than Linux.
 */
export function ignoredByCaller(): string[] | undefined {
  const mask = process.env.KVORUM_CALLER_STAT?.replace(/^.*\) /s, '').split(' ')[IGNORED_FIELD];
  if (mask === undefined) return undefined;
  return Object.entries(INHERITED)
    .filter(([, number]) => (Number(mask) >> (number - 1)) & 1)
    .map(([signal]) => signal);
}

/** nohup takes the standard streams off the terminal; on other systems than Linux, only the outputs. */
function hangUpWithoutTerminal(): string[] {
  const streams = process.platform === 'linux' ? [0, 1, 2] : [1, 2];
  return streams.some(isatty) ? [] : ['SIGHUP'];
}

/** Returns a function that ends it. */
export function ignore(signals: readonly string[]): () => void {
  const nothing = (): void => {};
  for (const signal of signals) process.on(signal, nothing);
  return () => {
    for (const signal of signals) process.off(signal, nothing);
  };
}

/** Makes this process outlive the signals that etcdctl outlives. */
export function ignoreSignalsAsClient(): void {
  ignore([...IGNORED, ...(ignoredByCaller() ?? hangUpWithoutTerminal())]);
}

/** The same for a service. Without a terminal, a hang-up asks for a reload, which must not end it. */
export function ignoreSignals(): void {
  ignore([...IGNORED, ...hangUpWithoutTerminal()]);
}
