/** Chooses the survivor of a lost quorum from which a new cluster loses the fewest writes. */
import type { FindingName } from '../../../findings/catalog.js';
import type { ListedMember, LogEnd, Position } from '../../../proto/generated/kvorumpb.js';
import type { EndpointReport, Recovery } from '../output/result.js';
import type { Answer, Side } from './status-sides.js';
import { compareTimelines, ignores, lists } from './status-timelines.js';

type Survivor = ListedMember & LogEnd & Pick<Position, 'members' | 'lacksEntriesOf'>;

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
 * Undefined unless the member of `report` has lost its quorum or lacks a learner's entries, and no
 * other answer contradicts that.
 */
export function recoveryOf(
  report: EndpointReport,
  reports: readonly EndpointReport[],
): Recovery | undefined {
  const own = report.position;
  if (own?.logEnd === undefined) return undefined;
  const hasNoQuorum = has(report, ['no_quorum']);
  if (!hasNoQuorum && own.lacksEntriesOf === '') return undefined;
  // An etcd reports no position, only whether it has a leader.
  if (reports.some((each) => !each.position && !has(each, LEADERLESS))) return undefined;
  const answers = reports.flatMap(({ position }) =>
    position && countsFor(own, position) ? position : [],
  );
  // A member may have several client URLs.
  const positions = new Map(answers.map((position) => [position.memberId, position]));
  // A leader that answers knows best whether it still leads.
  const isLeader = (id: string) => id !== '' && (positions.get(id)?.leaderId ?? id) === id;
  if (answers.some(({ leaderId }) => isLeader(leaderId))) return undefined;

  const survivors = newestFirst([...positions.values()]);
  const learner = learnerAhead(survivors);
  const newest = learner ?? survivors[0];
  if (newest === undefined) return undefined;
  const missing = newest.members.filter(({ id }) => !survivors.some((each) => each.id === id));
  const voters = (members: readonly { isLearner: boolean }[]): number =>
    members.filter(({ isLearner }) => !isLearner).length;
  // A majority with data needs a working network, not force.
  const isLost = hasNoQuorum && 2 * voters(missing) >= voters(newest.members);
  if (!isLost && learner === undefined) return undefined;
  const lacking = survivors.filter(({ lacksEntriesOf }) => lacksEntriesOf !== '');
  return {
    survivor: newest.name,
    forceNewClusterOnce: newest.occasion,
    logs: survivors.map(({ name, term, index, isLearner }) => ({ name, term, index, isLearner })),
    notAsked: missing.map(({ id, name }) => name || id).sort(),
    lacking: learner && lacking.map(({ name }) => name).sort(),
  };
}

/**
 * Like {@link recoveryOf}, but the survivor is never one of a rival side. Of those, only a leader
 * that has removed `own` matters (see {@link countsFor}).
 */
export function recoveryBeside(
  rivals: readonly Side[],
  own: Answer,
  reports: readonly EndpointReport[],
): Recovery | undefined {
  const leftOut = rivals
    .flat()
    .filter((other) => other.leaderId !== other.memberId || lists(other, own));
  return recoveryOf(
    own.report,
    reports.filter((each) => !leftOut.some(({ report }) => report === each)),
  );
}

function newestFirst(positions: readonly Position[]): Survivor[] {
  const survivors = positions.flatMap(({ memberId, members, logEnd, lacksEntriesOf }) => {
    const self = members.find(({ id }) => id === memberId);
    return self && logEnd
      ? { ...self, ...logEnd, name: self.name || self.id, members, lacksEntriesOf }
      : [];
  });
  return survivors.sort(
    (a, b) =>
      b.term - a.term ||
      b.index - a.index ||
      Number(a.isLearner) - Number(b.isLearner) ||
      (`${a.name} ${a.id}` < `${b.name} ${b.id}` ? -1 : 1),
  );
}

/** The learner with the newest log, if a learner's committed entries keep a voter from campaigning. */
function learnerAhead(survivors: readonly Survivor[]): Survivor | undefined {
  const isLacked = (id: string): boolean => survivors.some((each) => each.lacksEntriesOf === id);
  if (!survivors.some(({ id, isLearner }) => isLearner && isLacked(id))) return undefined;
  // A voter that is as far as the learner can still be elected.
  const first = survivors.find(
    ({ isLearner, lacksEntriesOf }) => isLearner || lacksEntriesOf === '',
  );
  return first?.isLearner ? first : undefined;
}

/**
 * Whether the leader and the log of `other` matter to `own`. A member that was forced has removed
 * `own` from its list. It still counts, so that the operator does not force a second one.
 */
function countsFor(own: Position, other: Position): boolean {
  if (other.clusterId !== own.clusterId) return false;
  const relation = compareTimelines(own, other);
  if (relation === 'unknown') return !(ignores(own, other) && lists(other, own));
  if (relation !== 'different') return true;
  // The forced member may have moved since.
  return ['force', 'move'].includes(other.timeline?.kind ?? '') && !lists(other, own);
}

export function recoveryLines(recovery: Recovery): string[] {
  const { survivor, lacking, notAsked } = recovery;
  const force = `force a new cluster on ${survivor}. Follow docs/emergencies.md, "The quorum is lost".`;
  return [
    ...logLines(recovery),
    ...(notAsked.length > 0
      ? [`Could not ask for the log of ${notAsked.join(', ')}: it may be newer.`]
      : []),
    lacking === undefined
      ? `Only if those members are lost for good, ${force}`
      : `To give those entries up, stop ${survivor}. To keep them, unless a voter that has them can return, ${force}`,
    ...settingLines(recovery),
  ];
}

export function logLines({ survivor, logs, lacking }: Recovery): string[] {
  return [
    lacking === undefined
      ? `There is no quorum. Of the members that answer, ${survivor} has the newest log:`
      : `No leader is elected, because committed entries are missing on ${lacking.join(', ')}. The learner ${survivor} has the newest log:`,
    ...logs.map(
      ({ name, term, index, isLearner }) =>
        `  ${name}: term ${term}, index ${index}${isLearner ? ' (learner)' : ''}`,
    ),
  ];
}

/** Each setting is alone on its line, so that it can be pasted. */
export function settingLines({ survivor, forceNewClusterOnce }: Recovery): string[] {
  return [
    `The setting for /etc/default/etcd on ${survivor}:`,
    `ETCD_FORCE_NEW_CLUSTER_ONCE=${forceNewClusterOnce}`,
    'The same as a flag, for a manifest:',
    `--force-new-cluster-once=${forceNewClusterOnce}`,
  ];
}
