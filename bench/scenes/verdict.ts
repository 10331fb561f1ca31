import { formatNumber } from '../format.js';
import type { Scene } from './draw.js';

/** What became of a scene on one server. */
export interface Outcome {
  /** Those that began during the faults. */
  readonly calls: number;
  /** Failed calls, by member. */
  readonly failures: readonly number[];
  readonly lostLeases: number;
  /** Whether the lease that nobody renews was gone when the faults ended. */
  readonly hasAbandonedExpired: boolean;
  readonly newTerms: number;
  /** From the start of the faults until the lagging member has caught up; undefined if it never has, or there is none. */
  readonly snapshotMs?: number | undefined;
  /** From the end of the faults until all members have caught up; undefined if one never has. */
  readonly recoveryMs?: number | undefined;
}

/** A shorter time counts as this one: it shows only when a timer of TCP or Raft happened to fire. */
const LEAST_MS = 1000;

const failuresOf = ({ failures }: Outcome): number => failures.reduce((sum, each) => sum + each, 0);

const takesTwice = (oursMs = Infinity, theirsMs = Infinity): boolean =>
  theirsMs < Infinity && oursMs >= 2 * Math.max(theirsMs, LEAST_MS);

/** The ways in which our outcome is worse than etcd's. */
export function shortfalls(ours: Outcome, etcd: Outcome): string[] {
  const checks: [boolean, string][] = [
    [failuresOf(ours) > failuresOf(etcd), 'more failed calls'],
    [ours.lostLeases > etcd.lostLeases, 'more lost leases'],
    [takesTwice(ours.snapshotMs, etcd.snapshotMs), 'twice as long for the snapshot'],
    [takesTwice(ours.recoveryMs, etcd.recoveryMs), 'twice as long after the faults'],
  ];
  return checks.filter(([isWorse]) => isWorse).map(([, text]) => text);
}

export function describeOutcome({ lag }: Scene, outcome: Outcome): string {
  const time = (ms?: number) => (ms === undefined ? 'never' : `in ${formatNumber(ms / 1000)} s`);
  return [
    `${failuresOf(outcome)} of ${outcome.calls} calls failed (${outcome.failures.join(' ')})`,
    `${outcome.lostLeases} leases lost`,
    `abandoned lease ${outcome.hasAbandonedExpired ? 'expired' : 'STAYS'}`,
    `${outcome.newTerms} new terms`,
    ...(lag === undefined ? [] : [`snapshot ${time(outcome.snapshotMs)}`]),
    `caught up after the faults ${time(outcome.recoveryMs)}`,
  ].join(', ');
}
