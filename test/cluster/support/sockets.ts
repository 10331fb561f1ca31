import { readdirSync, readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';

/** An accepted connection on 127.0.0.1, by its ports. */
export interface AcceptedConnection {
  readonly remotePort: number;
  readonly localPort: number;
}

/**
 * Which of some processes holds the other end of an accepted connection; none if it has closed it
 * again. Linux only (`/proc`).
 */
export async function processBehind(
  { remotePort, localPort }: AcceptedConnection,
  pids: readonly number[],
): Promise<number | undefined> {
  // The far end is a socket bound to our remote port. Behind the two addresses come six fields, then the inode.
  const ends = ` ${address(remotePort)} ${address(localPort)} `;
  const table = await readTable();
  const start = table.indexOf(ends);
  const inode = start < 0 ? undefined : table.slice(start + ends.length).split(/\s+/, 7)[6];
  return inode === undefined ? undefined : pids.find((pid) => holdsSocket(pid, inode));
}

let reading: Promise<unknown> = Promise.resolve();
let nextTable: Promise<string> | undefined;

/**
 * The machine's TCP sockets, as they are after the call. Reading them takes the kernel 15 ms, and a busy machine
 * 200: all that ask meanwhile share the next reading, and nobody's event loop waits for it.
 */
function readTable(): Promise<string> {
  nextTable ??= reading.then(() => {
    nextTable = undefined;
    const table = readFile('/proc/net/tcp', 'latin1');
    reading = table.catch(() => {});
    return table;
  });
  return nextTable;
}

function holdsSocket(pid: number, inode: string): boolean {
  const directory = `/proc/${pid}/fd`;
  try {
    return readdirSync(directory).some(
      (name) => target(`${directory}/${name}`) === `socket:[${inode}]`,
    );
  } catch {
    // The process has ended.
    return false;
  }
}

function target(path: string): string | undefined {
  try {
    return readlinkSync(path);
  } catch {
    // Closed meanwhile.
    return undefined;
  }
}

/** As the table writes a port of 127.0.0.1. */
function address(port: number): string {
  return `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`;
}
