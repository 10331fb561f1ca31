import { CATALOG, type Findings, isNotice } from '../../findings/index.js';
import { type Family, gauges } from './family.js';

export const FINDING_METRIC = {
  name: 'kvorum_finding',
  help: '1 for each finding that holds; `kvorum status` shows what to do.',
} as const;

export function findingFamilies(
  findings: Pick<Findings, 'publicReport' | 'certificateEnds'>,
): Family[] {
  return [
    gauges(FINDING_METRIC.name, FINDING_METRIC.help, () => {
      const found = findings.publicReport().findings.map(({ name }) => name);
      const kinds = Object.entries(CATALOG).filter(([, kind]) => !isNotice(kind));
      return kinds.map(([name, { severity }]) => ({
        labels: { name, severity },
        value: Number(found.includes(name)),
      }));
    }),
    gauges(
      'kvorum_certificate_expiry_timestamp_seconds',
      'When the first certificate ends in the file that a flag names.',
      () =>
        findings
          .certificateEnds()
          .map(({ flag, unixMs }) => ({ labels: { flag }, value: unixMs / 1000 })),
    ),
  ];
}
