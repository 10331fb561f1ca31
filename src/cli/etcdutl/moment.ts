/** `--at` and the revision beside it, for `backup restore`, `undo` and `export`. */
import type { Moment } from '../../backup/index.js';
import { systemClock } from '../../base/clock.js';
import { parseAge, parseTime, wantedTime } from '../../base/parse-time.js';
import { UsageError } from '../framework/arguments.js';
import { type OptionSpec, type OptionValues, textOption } from '../framework/options.js';
import { timeText } from './backup-parts.js';

export const TIME_EXAMPLES = '2026-12-17T09:30:00Z or "10m ago"';

export const atOption = (help: string): OptionSpec => ({
  ...textOption('at', '', help),
  isWhole: (text) => text === '' || (parseAge(text) ?? parseTime(text)) !== undefined,
});

/**
 * An age is counted on this machine's clock.
 * @throws UsageError if the time is invalid
 */
export function wantedMoment(options: OptionValues, revisionFlag: string): Moment {
  const at = options.text('at');
  const ageMs = parseAge(at);
  const unixMs = ageMs === undefined ? parseTime(at) : Math.max(0, systemClock.unixMs() - ageMs);
  const revision = options.isGiven(revisionFlag) ? options.integer(revisionFlag) : undefined;
  if (at !== '' && unixMs === undefined)
    throw new UsageError(`--at takes ${wantedTime(at, TIME_EXAMPLES)}`);
  return at === '' ? { revision } : { unixMs, expectedRevision: revision };
}

/** What may be wrong with a moment that no member was asked about; empty if nothing. */
export function momentWarning(options: OptionValues, { unixMs, revision }: Moment): string {
  // A script's variable may be unset by mistake, and the newest state is the one with the damage.
  if (options.isGiven('at') && (unixMs ?? revision) === undefined)
    return 'warning: --at is empty, so the newest state is read\n';
  if (unixMs === undefined || parseAge(options.text('at')) === undefined) return '';
  return `note: by this machine's clock, --at is ${timeText(unixMs)}. The backup has the times of the members' clocks\n`;
}
