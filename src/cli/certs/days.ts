import { parseDurationNanoseconds } from '../../base/go/duration.js';
import { goQuote, INT64, parseGoInteger } from '../../base/go/text.js';
import { UsageError } from '../framework/arguments.js';

/** A hundred years. */
const MAX_DAYS = 36_500;
const DAY_NANOSECONDS = 86_400e9;
const UNIT_DAYS: Readonly<Record<string, number>> = { d: 1, w: 7, y: 365 };

/**
 * Reads `--days`: `365`, `365d`, `10 years`, or `8760h` as cfssl and cert-manager write it.
 * @throws UsageError
 */
export function parseDays(text: string): number {
  const days = numberOf(text.trim());
  if (Number.isInteger(days) && days >= 1 && days <= MAX_DAYS) return days;
  throw new UsageError(
    `--days must be from 1 to ${MAX_DAYS} whole days, like 365, 8760h or 10y, not ${goQuote(text)}`,
  );
}

function numberOf(text: string): number {
  // Unlike in Go, a leading zero does not make it octal.
  const [, digits, unit = 'd'] = /^\+?(\d+) *(d|days?|w|weeks?|y|years?)?$/i.exec(text) ?? [];
  if (digits !== undefined) return Number(digits) * (UNIT_DAYS[unit.charAt(0).toLowerCase()] ?? 1);
  try {
    return /[hms]$/.test(text)
      ? Number(parseDurationNanoseconds(text)) / DAY_NANOSECONDS
      : Number(parseGoInteger(text, INT64));
  } catch {
    return Number.NaN;
  }
}
