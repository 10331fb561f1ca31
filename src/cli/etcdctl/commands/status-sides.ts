/**
 * Groups the members that have answered into sides, by who follows whom. Ids cannot do that: copies
 * of disks have the same timeline id and member id, and an etcd has no timeline id.
 */
import { type OtherMember, Position } from '../../../proto/generated/kvorumpb.js';
import type { EndpointReport } from '../output/result.js';
import { memberIdOf, type NamedMember } from './status-members.js';
import { compareTimelines, ignores, lists } from './status-timelines.js';

/** An answer, completed from the member list. `peerUrls` is empty if they are unknown. */
export type Answer = Position & { readonly report: EndpointReport };
/** The answers of members that have one log, in the order of the endpoints. */
export type Side = readonly Answer[];

export const shareUrl = (
  one: Pick<NamedMember, 'peerUrls'>,
  other: Pick<NamedMember, 'peerUrls'>,
): boolean => one.peerUrls?.some((url) => other.peerUrls?.includes(url)) === true;

/** Whether `answer` is from the member that `observer` has met as `met`. */
export function isMetAs(observer: Answer, met: OtherMember, answer: Answer): boolean {
  if (shareUrl(met, answer)) return true;
  const isCalledSo = met.name !== '' && [answer.report.name, answer.memberId].includes(met.name);
  return isCalledSo && ignores(observer, answer);
}

const hasMet = (one: Answer, other: Answer): boolean =>
  (one.clusterId === other.clusterId && ignores(one, other)) ||
  one.others.some((met) => isMetAs(one, met, other));

/** Often only one of the two can see that their logs differ. */
const haveMet = (one: Answer, other: Answer): boolean => hasMet(one, other) || hasMet(other, one);

const areClones = (one: Answer, other: Answer): boolean =>
  one.memberId === other.memberId &&
  one.peerUrls.length > 0 &&
  other.peerUrls.length > 0 &&
  !shareUrl(one, other);

const areApart = (one: Answer, other: Answer): boolean =>
  one.clusterId !== other.clusterId ||
  compareTimelines(one, other) === 'different' ||
  haveMet(one, other) ||
  areClones(one, other);

const leads = ({ leaderId, memberId }: Answer): boolean => leaderId === memberId;

const follows = (one: Answer, leader: Answer): boolean =>
  leads(leader) && one.leaderId === leader.memberId && !areApart(one, leader);

/** For members whose leader has not answered, or that have none. */
function belongTogether(one: Answer, other: Answer): boolean {
  if (lists(one, other) && lists(other, one)) return true;
  if (one.leaderId !== '' && other.leaderId !== '') return one.leaderId === other.leaderId;
  // One of them may not have applied a change of the membership yet.
  return (lists(one, other) || lists(other, one)) && compareTimelines(one, other) !== 'unknown';
}

export function sidesOf(
  reports: readonly EndpointReport[],
  members: readonly NamedMember[],
): Side[] {
  const answers = reports
    .flatMap((report) => answerOf(report, members) ?? [])
    // A member without data has nothing to keep, and may still join any side.
    .filter((answer) => answer.leaderId !== '' || answer.members.length > 0);
  const rankOf = (answer: Answer): number => Number(leads(answer)) + Number(answer.leaderId !== '');
  const sides: Answer[][] = [];
  for (const answer of answers.toSorted((a, b) => rankOf(b) - rankOf(a))) {
    const followed = sides.filter((side) => side.some((each) => follows(answer, each)));
    const related = sides.filter((side) => side.some((each) => belongTogether(answer, each)));
    const fits = (side: Side): boolean => !side.some((each) => areApart(answer, each));
    const side = followed.find(fits) ?? followed[0] ?? related.find(fits);
    if (side === undefined) sides.push([answer]);
    else side.push(answer);
  }
  return sides.map((side) => answers.filter((answer) => side.includes(answer)));
}

/** The sides that `side` has met, directly or through another. Any further side is an unrelated cluster. */
export function rivalsOf(side: Side, sides: readonly Side[]): Side[] {
  const found = new Set([side]);
  // The loop also visits what it adds.
  for (const known of found)
    for (const next of sides)
      if (known.some((one) => next.some((other) => haveMet(one, other)))) found.add(next);
  return sides.filter((each) => each !== side && found.has(each));
}

function answerOf(report: EndpointReport, members: readonly NamedMember[]): Answer | undefined {
  const byId = members.find(({ id }) => id === memberIdOf(report));
  const position = report.position ?? inferPosition(report, byId ? members : []);
  if (position === undefined) return undefined;
  const listed = byId ?? members.find(({ clientUrls }) => clientUrls.includes(report.endpoint));
  const peerUrls = position.peerUrls.length > 0 ? position.peerUrls : [...(listed?.peerUrls ?? [])];
  return { ...position, peerUrls, report };
}

/** An etcd reports only its ids and its leader. */
function inferPosition(
  { status }: EndpointReport,
  members: readonly NamedMember[],
): Position | undefined {
  if (status?.header === undefined) return undefined;
  // The codec fills in the other fields.
  return Position.decode(
    Position.encode({
      clusterId: status.header.clusterId.toString(16),
      memberId: status.header.memberId.toString(16),
      leaderId: status.leader === 0n ? '' : status.leader.toString(16),
      members: members.map(({ id, name, isLearner = false }) => ({ id, name, isLearner })),
    }),
  );
}
