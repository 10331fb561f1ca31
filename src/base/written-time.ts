import { formatLocalTime } from './parse-time.js';

/** A time is shown without "before" if its error is at most this. */
const EXACT_MS = 10_000;
/** The member that writes the backup may apply a write somewhat later than the one that was asked. */
const BACKUP_LAG_MS = 200;

/** A revision was written after the first time, and not after the second; 0: unknown. */
export interface Written {
  readonly writtenAfterUnixMs: number;
  readonly writtenByUnixMs: number;
}

/**
 * The time to show for a version. Given to `--at`, it chooses this version, in the history and in a backup. If `next`
 * has followed so soon that no time is known to lie between them, it is one at which `--at` asks for a revision.
 */
export function writtenText(
  version: Written,
  next: Written | undefined,
  nowUnixMs: number,
): string {
  const { writtenAfterUnixMs: after, writtenByUnixMs: by } = version;
  if (by === 0) return '-';
  const lastsUntil = next?.writtenAfterUnixMs ?? Math.max(by, nowUnixMs);
  const unixMs = lastsUntil < by ? by - 1 : Math.min(by + BACKUP_LAG_MS, lastsUntil);
  return `${by - after <= EXACT_MS ? '' : 'before '}${formatLocalTime(unixMs)}`;
}
