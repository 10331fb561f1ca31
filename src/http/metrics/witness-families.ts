import type { KvorumServer, WitnessStatus } from '../../server/index.js';
import { counter, type Family, gauges } from './family.js';

const STATES: readonly WitnessStatus['state'][] = [
  'unused',
  'ready',
  'alone',
  'behind',
  'unusable',
];

/** Metrics of the witness, if the member has one. */
export function witnessFamilies(server: Pick<KvorumServer, 'witness'>): Family[] {
  if (server.witness === undefined) return [];
  return [
    gauges(
      'kvorum_witness_state',
      '1 for the state that this member is in: unused, ready, alone, behind or unusable.',
      () => {
        const current = server.witness?.status.state;
        return STATES.map((state) => ({ labels: { state }, value: Number(state === current) }));
      },
    ),
    counter(
      'kvorum_witness_writes_total',
      "Number of times that this member has written the witness's record.",
      () => server.witness?.status.writes,
    ),
  ];
}
