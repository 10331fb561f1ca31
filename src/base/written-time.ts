import { formatLocalTime } from './parse-time.js';

/** A time is shown without "before" if its error is at most this. */
const EXACT_MS = 10_000;
/** Other members, such as the one that writes the backup, may apply a write somewhat later than the one that was asked. */
const MAX_LAG_MS = 200;
/**
 * A backup records the time every 100 ms, so it cannot distinguish a version that existed for less
 * than this from the next one.
 */
const MIN_LIFETIME_MS = 250;

/** A revision was written after the first time, and not after the second; 0: unknown. */
export interface Written {
  readonly writtenAfterUnixMs: number;
  readonly writtenByUnixMs: number;
}

/**
 * The time to show for a version. Given to `--at`, it chooses this version, at any member and in a backup. If `next`
 * has followed too soon for that, the text begins with "around", and `--at` refuses it.
 */
export function writtenText(
  version: Written,
  next: Written | undefined,
  nowUnixMs: number,
): string {
  const { writtenAfterUnixMs: after, writtenByUnixMs: by } = version;
  if (by === 0) return '-';
  const lifetimeMs = next === undefined ? Number.POSITIVE_INFINITY : next.writtenAfterUnixMs - by;
  const lagMs = Math.floor(Math.min(MAX_LAG_MS, lifetimeMs / 2, Math.max(nowUnixMs - by, 0)));
  // At `by` itself, the member would choose a later version. Just before it, `--at` asks for a
  // revision instead.
  const time = formatLocalTime(by + Math.max(lagMs, -1));
  if (by - after > EXACT_MS) return `before ${time}`;
  return lifetimeMs < MIN_LIFETIME_MS ? `around ${time}` : time;
}
