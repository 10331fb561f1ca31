/** Finds members that disagree about the time. */
import type { ClockOffset } from '../peer/index.js';
import type { KvorumServer } from '../server/index.js';
import { anyOf, type Found } from './catalog.js';
import { nameOf } from './quorum.js';

/** etcd logs a warning above this, too. */
const MAX_DIFFERENCE_MS = 1000;
/** The largest unit that a difference has twice is used. */
const UNITS = [
  ['days', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

export interface MemberClock extends ClockOffset {
  readonly name: string;
}

export function ofClocks({ cluster, memberId, peerStatistics }: KvorumServer): Found {
  const clocks = cluster.members().flatMap((member) => {
    const offset =
      member.id === memberId ? { minMs: 0, maxMs: 0 } : peerStatistics.get(member.id)?.clockOffset;
    return offset ? { name: nameOf(member), ...offset } : [];
  });
  return { clocks_differ: clockDifferences(clocks) };
}

/**
 * Compares each clock with the middle one, so that all members report the same. Only the difference
 * that is certain counts: a slow answer widens an offset's bounds, and proves nothing.
 */
export function clockDifferences(clocks: readonly MemberClock[]): string | false {
  const sorted = clocks.toSorted((a, b) => a.minMs + a.maxMs - (b.minMs + b.maxMs));
  const middle = sorted[Math.floor((sorted.length - 1) / 2)];
  if (middle === undefined) return false;
  const gapOf = ({ minMs, maxMs }: MemberClock): number =>
    Math.max(minMs - middle.maxMs, middle.minMs - maxMs);
  const isOff = (clock: MemberClock): boolean => gapOf(clock) > MAX_DIFFERENCE_MS;
  const others = clocks.flatMap((clock) => (isOff(clock) ? [] : clock.name)).sort();
  const texts = clocks.filter(isOff).map((clock) => {
    const side = clock.minMs > middle.maxMs ? 'ahead of' : 'behind';
    return `${clock.name} is about ${spanText(gapOf(clock))} ${side} ${others.join(', ')}`;
  });
  return anyOf(texts.sort());
}

function spanText(spanMs: number): string {
  const [unit, unitMs] = UNITS.find(([, sizeMs]) => spanMs >= 2 * sizeMs) ?? ['s', 1000];
  return `${Math.round(spanMs / unitMs)} ${unit}`;
}
