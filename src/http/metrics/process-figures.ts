import { readdirSync, readFileSync, statSync } from 'node:fs';
import { getHeapStatistics } from 'node:v8';
import { processLimit } from '../../base/process-limits.js';

/** The operating system's data about this process; undefined where it is not available. */
export interface ProcessFigures {
  readonly openFileDescriptors: number | undefined;
  readonly maxFileDescriptors: number | undefined;
  readonly threads: number | undefined;
  readonly virtualMemoryBytes: number | undefined;
  /** Traffic of the process's network namespace, including loopback, as in Go's client library. */
  readonly networkReceivedBytes: number | undefined;
  readonly networkSentBytes: number | undefined;
  /** The limit of the address space; -1: no limit. */
  readonly maxVirtualMemoryBytes: number | undefined;
}

/** Reads the values from /proc. This takes some tenths of a millisecond, so it happens only on request. */
export function processFigures(): ProcessFigures {
  const status = read('status');
  const virtualKibibytes = numberAfter(status, /^VmSize:\s+(\d+)/m);
  const network = networkBytes(read('net/dev'));
  return {
    openFileDescriptors: countOpenFiles(),
    maxFileDescriptors: processLimit('Max open files'),
    threads: numberAfter(status, /^Threads:\s+(\d+)/m),
    virtualMemoryBytes: virtualKibibytes === undefined ? undefined : virtualKibibytes * 1024,
    networkReceivedBytes: network?.received,
    networkSentBytes: network?.sent,
    maxVirtualMemoryBytes: processLimit('Max address space'),
  };
}

/** Memory of this process in bytes. */
export interface MemoryFigures {
  readonly heapBytes: number;
  readonly usedHeapBytes: number;
  /** Buffers and other memory outside of the heap. */
  readonly externalBytes: number;
  /** All memory in use; undefined if the operating system does not report it. */
  readonly residentBytes: number | undefined;
}

export function memoryFigures(): MemoryFigures {
  const { total_heap_size, used_heap_size, external_memory } = getHeapStatistics();
  return {
    heapBytes: total_heap_size,
    usedHeapBytes: used_heap_size,
    externalBytes: external_memory,
    residentBytes: residentBytes(),
  };
}

function residentBytes(): number | undefined {
  try {
    return process.memoryUsage.rss();
  } catch {
    // There is no /proc, or the process has no file descriptor left to read it.
    return undefined;
  }
}

function read(name: string): string {
  try {
    return readFileSync(`/proc/self/${name}`, 'utf8');
  } catch {
    return '';
  }
}

function countOpenFiles(): number | undefined {
  const directory = '/proc/self/fd';
  try {
    // Since Linux 6.2, the size of this directory is the number of open files. Listing 18,000 of them has taken
    // 0.3 s on a busy machine, and itself opens one.
    return statSync(directory).size || readdirSync(directory).length - 1;
  } catch {
    return undefined;
  }
}

function numberAfter(text: string, pattern: RegExp): number | undefined {
  const found = pattern.exec(text)?.[1];
  return found === undefined ? undefined : Number(found);
}

function networkBytes(table: string): { received: number; sent: number } | undefined {
  if (table === '') return undefined;
  let received = 0;
  let sent = 0;
  for (const line of table.split('\n')) {
    const columns = /^\s*\S+:\s*(.*)$/.exec(line)?.[1]?.trim().split(/\s+/);
    received += Number(columns?.[0] ?? 0);
    sent += Number(columns?.[8] ?? 0);
  }
  return { received, sent };
}
