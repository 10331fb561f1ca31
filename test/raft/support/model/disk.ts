import { type Bounds, changeIn, type Log, type Member } from './state.js';

/** What a member has on its disk. */

export const isSynced = ({ term, log, disk }: Member): boolean =>
  disk.log === log && disk.term === term;

/** How much of its log a member has on disk. */
export function durableIndex({ log, disk }: Member): number {
  let index = 0;
  while (index < log.length && log[index] === disk.log[index]) index++;
  return index;
}

/** What `--force-new-cluster` keeps, if a crash has lost as much of the commit index as it can. */
export function keptByForcedStart({ id, disk: { log } }: Member, bounds: Bounds): Log {
  const { bug, change } = bounds;
  if (bug === 'force a start at the commit index') return '';
  if (changeIn(log) === 0 || change?.includes(id)) return log;
  return bug === 'force a start at the commit index if removed'
    ? ''
    : log.slice(0, changeIn(log) - 1);
}
