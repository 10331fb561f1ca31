import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { median } from './measures.js';

/** Kernel ticks per second of /proc/pid/stat; 100 on every Linux that Node runs on. */
const TICKS_PER_SECOND = 100;

/** User and system time a process (all its threads) has used so far, in seconds. */
export function cpuSecondsOf(pid: number): number {
  return statCpuSeconds(readFileSync(`/proc/${pid}/stat`, 'utf8'));
}

function statCpuSeconds(stat: string): number {
  // The name in parentheses may hold spaces; utime and stime are the 12th and 13th field behind it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

/** CPU time so far without the rounding to ticks, which an idle process needs. Threads that ended are missing. */
export function exactCpuMsOf(pid: number): number {
  let nanoseconds = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    try {
      nanoseconds += Number.parseInt(
        readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'),
        10,
      );
    } catch {
      // The thread ended meanwhile.
    }
  }
  return nanoseconds / 1e6;
}

/** CPU time of all these processes in the median second, since a rare job may fall into so short a time. */
export async function idleCpuMs(pids: readonly number[], seconds: number): Promise<number> {
  const usedMs = (): number => pids.reduce((sum, pid) => sum + exactCpuMsOf(pid), 0);
  const samples: number[] = [];
  while (samples.length < seconds) {
    const beforeMs = usedMs();
    await setTimeout(1000);
    samples.push(usedMs() - beforeMs);
  }
  return median(samples);
}

/** CPU seconds all processes of the machine have used so far. */
export function machineCpuSeconds(): number {
  const stat = readFileSync('/proc/stat', 'utf8');
  const [, user, nice, system, , , irq, softIrq, steal] = stat
    .slice(0, stat.indexOf('\n'))
    .split(/\s+/)
    .map(Number);
  const ticks = [user, nice, system, irq, softIrq, steal];
  return ticks.reduce<number>((sum, value) => sum + (value ?? 0), 0) / TICKS_PER_SECOND;
}

/** @throws unless a child of this process was started with that argument. */
export function findChildPid(argument: string): number {
  const children = readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').match(/\d+/g);
  const pid = children?.find((child) =>
    readFileSync(`/proc/${child}/cmdline`, 'utf8').split('\0').includes(argument),
  );
  if (pid === undefined) throw new Error(`no child process has the argument ${argument}`);
  return Number(pid);
}

/** Makes the peak of a process start again from what it holds now. */
export function resetPeakMemory(pid: number): void {
  writeFileSync(`/proc/${pid}/clear_refs`, '5');
}

/** CPU seconds so far by thread, as `name#tid`. Threads that ended are missing. */
export function threadCpuSecondsOf(pid: number): Map<string, number> {
  const seconds = new Map<string, number>();
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    try {
      const stat = readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8');
      const name = stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')'));
      seconds.set(`${name}#${thread}`, statCpuSeconds(stat));
    } catch {
      // The thread ended meanwhile.
    }
  }
  return seconds;
}

/** How often the threads of a process have gone to sleep so far. Threads that ended are missing. */
export function wakeUpsOf(pid: number): number {
  let count = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const status = readFileSync(`/proc/${pid}/task/${thread}/status`, 'utf8');
    count += Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(status)?.[1]);
  }
  return count;
}

/** Memory of a process in megabytes (10^6 bytes). */
export interface ProcessMemory {
  residentMegabytes: number;
  /** The most it ever held, or since {@link resetPeakMemory}. */
  peakMegabytes: number;
  /** What is not mapped from files. */
  anonymousMegabytes: number;
}

export function memoryOf(pid: number): ProcessMemory {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  const megabytes = (field: string): number => {
    const kibibytes = new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(status)?.[1];
    return (Number(kibibytes) * 1024) / 1e6;
  };
  return {
    residentMegabytes: megabytes('VmRSS'),
    peakMegabytes: megabytes('VmHWM'),
    anonymousMegabytes: megabytes('RssAnon'),
  };
}
