/** Finds out whether the endpoints are one cluster, which no member can see by itself. */
import { anyOf, listOf } from '../../../findings/catalog.js';
import type { EndpointReport } from '../output/result.js';
import { compareTimelines } from './status-timelines.js';

/** The ids of an endpoint's members; undefined unless a quorum confirms them. */
type ConfirmedMembers = (endpoint: string) => Promise<readonly bigint[] | undefined>;

const clusterOf = ({ status, position }: EndpointReport): string | undefined =>
  status?.header?.clusterId.toString(16) ?? position?.clusterId;

const leaderOf = ({ status }: EndpointReport): bigint => status?.leader ?? 0n;

/** The reports, with the finding `different_clusters` if it holds. */
export async function compareClusters(
  reports: readonly EndpointReport[],
  confirmedMembers: ConfirmedMembers,
): Promise<readonly EndpointReport[]> {
  const known = reports.filter((report) => clusterOf(report) !== undefined);
  const voters = known.filter((report) => leaderOf(report) !== 0n && !report.status?.isLearner);
  const splits = await Promise.all(
    voters.flatMap((one) => voters.map((other) => isOutside(one, other, confirmedMembers))),
  );
  const hasTwoTimelines = known.some((one) =>
    known.some((other) => areTimelinesOfOneCluster(one, other)),
  );
  const isSplit = hasTwoTimelines || splits.includes(true);
  const places = new Map<string, string[]>();
  for (const report of known) {
    const leader = leaderOf(report);
    const side = leader === 0n ? ' without a leader' : ` under leader ${leader.toString(16)}`;
    const id = hasTwoTimelines && report.position?.timeline?.id;
    const name = `cluster ${clusterOf(report)}${id ? ` on timeline ${id}` : ''}${isSplit ? side : ''}`;
    places.set(name, [...(places.get(name) ?? []), report.endpoint]);
  }
  if (places.size < 2) return reports;
  const texts = [...places].map(([name, endpoints]) => `${name} at ${endpoints.join(', ')}`);
  const found = listOf({ different_clusters: anyOf(texts) });
  return reports.map((report) =>
    known.includes(report) ? { ...report, findings: [...found, ...report.findings] } : report,
  );
}

const areTimelinesOfOneCluster = (one: EndpointReport, other: EndpointReport): boolean =>
  clusterOf(one) === clusterOf(other) &&
  compareTimelines(one.position, other.position) === 'different';

/**
 * For members whose timeline ids prove nothing.
 *
 * Whether `one` has a quorum although the quorum of `other` does not list it. An election or a
 * membership change cannot cause that. `one` answered before the list was confirmed, so it had
 * already been added, and the list lacks it only if it was removed. A removed member gets no
 * confirmation from its old cluster.
 */
async function isOutside(
  one: EndpointReport,
  other: EndpointReport,
  confirmedMembers: ConfirmedMembers,
): Promise<boolean> {
  if (clusterOf(one) !== clusterOf(other) || leaderOf(one) === leaderOf(other)) return false;
  if (['same', 'different'].includes(compareTimelines(one.position, other.position))) return false;
  const id = one.status?.header?.memberId ?? 0n;
  if ((await confirmedMembers(other.endpoint))?.includes(id) !== false) return false;
  return (await confirmedMembers(one.endpoint))?.includes(id) === true;
}
