/** Chooses the survivor of a lost quorum from which a new cluster loses the fewest writes. */
import type { FindingName } from '../../../findings/catalog.js';
import type { Position } from '../../../proto/generated/kvorumpb.js';
import type { EndpointReport, Recovery } from '../output/result.js';

const LEADERLESS: FindingName[] = [
  'no_quorum',
  'waiting_for_members',
  'no_leader',
  'starting',
  'store_damaged',
  'no_answer',
];

const has = ({ findings }: EndpointReport, names: readonly string[]): boolean =>
  findings.some(({ name }) => names.includes(name));

/**
 * Undefined unless the member of `report` has lost its quorum, and no other answer contradicts
 * that.
 */
export function recoveryOf(
  report: EndpointReport,
  reports: readonly EndpointReport[],
): Recovery | undefined {
  const own = report.position;
  if (own?.logEnd === undefined || !has(report, ['no_quorum'])) return undefined;
  // An etcd or an earlier kvorum reports no position, only whether it has a leader.
  if (reports.some((each) => !each.position && !has(each, LEADERLESS))) return undefined;
  const answers = reports.flatMap(({ position }) =>
    position && isOnSameTimeline(own, position) ? position : [],
  );
  // A member may have several client URLs.
  const positions = new Map(answers.map((position) => [position.memberId, position]));
  // A leader that answers knows best whether it still leads.
  const isLeader = (id: string) => id !== '' && (positions.get(id)?.leaderId ?? id) === id;
  if (answers.some(({ leaderId }) => isLeader(leaderId))) return undefined;

  const survivors = [...positions.values()].flatMap(({ memberId, members, logEnd }) => {
    const self = members.find(({ id }) => id === memberId);
    return self && logEnd ? { ...self, ...logEnd, name: self.name || self.id, members } : [];
  });
  const [newest] = survivors.sort(
    (a, b) =>
      b.term - a.term ||
      b.index - a.index ||
      Number(a.isLearner) - Number(b.isLearner) ||
      (`${a.name} ${a.id}` < `${b.name} ${b.id}` ? -1 : 1),
  );
  if (newest === undefined) return undefined;
  const missing = newest.members.filter(({ id }) => !survivors.some((each) => each.id === id));
  const voters = (members: readonly { isLearner: boolean }[]): number =>
    members.filter(({ isLearner }) => !isLearner).length;
  // A majority with data needs a working network, not force.
  if (2 * voters(missing) < voters(newest.members)) return undefined;
  return {
    survivor: newest.name,
    forceNewClusterOnce: newest.occasion,
    logs: survivors.map(({ name, term, index, isLearner }) => ({ name, term, index, isLearner })),
    notAsked: missing.map(({ id, name }) => name || id).sort(),
  };
}

/**
 * A member that was forced has removed `own` from its list. It still counts, so that the operator
 * does not force a second one.
 */
function isOnSameTimeline(own: Position, other: Position): boolean {
  const isIgnored = own.members.some((each) => each.id === other.memberId && each.hasOtherHistory);
  const listsOwn = other.members.some(({ id }) => id === own.memberId);
  return other.clusterId === own.clusterId && !(isIgnored && listsOwn);
}

/** Each setting is alone on its line, so that it can be pasted. */
export function recoveryLines({
  survivor,
  forceNewClusterOnce,
  logs,
  notAsked,
}: Recovery): string[] {
  return [
    '',
    `There is no quorum. Of the members that answer, ${survivor} has the newest log:`,
    ...logs.map(
      ({ name, term, index, isLearner }) =>
        `  ${name}: term ${term}, index ${index}${isLearner ? ' (learner)' : ''}`,
    ),
    `Could not ask for the log of ${notAsked.join(', ')}: it may be newer.`,
    `Only if those members are lost for good, force a new cluster on ${survivor}. Follow docs/emergencies.md, "The quorum is lost".`,
    `The setting for /etc/default/etcd on ${survivor}:`,
    `ETCD_FORCE_NEW_CLUSTER_ONCE=${forceNewClusterOnce}`,
    'The same as a flag, for a manifest:',
    `--force-new-cluster-once=${forceNewClusterOnce}`,
  ];
}
