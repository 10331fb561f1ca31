// Counts the members that a test file runs at once, however it starts them: each holds a WAL open.
import { readdirSync, readlinkSync } from 'node:fs';
import { dirname } from 'node:path';

/** A scan costs some milliseconds, and a cluster needs a second to elect its leader. */
const INTERVAL_MS = 1000;

const orNothing = (read) => {
  try {
    return read();
  } catch {
    // The process has ended, has closed the file, or belongs to another user.
    return [];
  }
};

const listProcesses = () => readdirSync('/proc').filter((name) => /^\d+$/.test(name));

function countWals(directory, pids) {
  const paths = pids
    .flatMap((pid) =>
      orNothing(() => readdirSync(`/proc/${pid}/fd`).map((fd) => `${pid}/fd/${fd}`)),
    )
    .flatMap((link) => orNothing(() => readlinkSync(`/proc/${link}`)));
  const segments = paths.filter(
    (path) => path.startsWith(`${directory}/`) && path.endsWith('.wal'),
  );
  return new Set(segments.map(dirname)).size;
}

/** Watches the processes that start from now on, for data in `directory`. The returned function stops, and gives their peak. */
export function watchMembers(directory) {
  const older = new Set(listProcesses());
  let most = 0;
  const timer = setInterval(() => {
    const pids = listProcesses().filter((pid) => !older.has(pid));
    most = Math.max(most, countWals(directory, pids));
  }, INTERVAL_MS);
  return () => {
    clearInterval(timer);
    return most;
  };
}
