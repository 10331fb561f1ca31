/** The cases of the restart rule, for both its forms: `rolling-restart.ts` and the chart's `_pod.tpl`. */

export interface RestartCase {
  /** A character for each member: `+` has a leader, `?` has none, `-` is down, `L` is a learner. */
  readonly states: string;
  /** After the update; by default the same as before. */
  readonly size?: number;
  /** Undefined if the update may go on. */
  readonly problem?: string;
  /** The chart sees only which pods are ready. Without a ready majority, it takes the quorum for lost already. */
  readonly passesChart?: boolean;
}

const M0_IS_DOWN = 'm2 would restart while m0 does not answer';
const QUORUM_SURVIVES = ['+++', '++-', '++L', '-++++', '-+++-', '--+++++'];
const WAITING_CANNOT_HELP = ['+', '-', '++', '--?', '---', 'L-?'];

export const RESTART_CASES: readonly RestartCase[] = [
  { states: '-++', problem: M0_IS_DOWN },
  { states: '+L+', problem: 'm2 would restart while m1 is a learner' },
  { states: '?++', problem: 'm2 would restart while m0 has no leader' },
  // The leader has just died.
  { states: '-??', problem: M0_IS_DOWN, passesChart: true },
  // m1 runs alone, with a witness.
  { states: '-+', problem: 'm1 would restart while m0 does not answer', passesChart: true },
  { states: '-+L++', problem: 'm4 would restart while m0 does not answer and m2 is a learner' },
  ...[...QUORUM_SURVIVES, ...WAITING_CANNOT_HELP].map((states) => ({ states })),
  { states: '-++++', size: 3, problem: M0_IS_DOWN },
  { states: '+++--', size: 3 },
  { states: '-++', size: 5 },
];
