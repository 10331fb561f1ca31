/** The steps that keep one side and stop the others, where members ignore each other. The operator chooses the side. */
import { shellLine } from '../../../base/shell-line.js';
import { lacksQuorum } from '../../../findings/catalog.js';
import type { ListedMember, OtherMember } from '../../../proto/generated/kvorumpb.js';
import type { Place, Recovery, Settlement } from '../output/result.js';
import type { NamedMember } from './status-members.js';
import { type Answer, isMetAs, type Side, shareUrl } from './status-sides.js';
import { timelineText } from './status-timelines.js';

/** Stands in a command for a name that no answer has. */
export const SOME_NAME = 'NAME';

/** A member of another side. As in an `OtherMember`, `name` is what the kept side lists it as, or empty. */
interface Unwanted extends OtherMember {
  /** Undefined if it has not answered. */
  readonly answer: Answer | undefined;
}

/** How to keep `side`; undefined if there is no other. `recovery` is that of the side itself. */
export function settlementOf(
  side: Side,
  rivals: readonly Side[],
  members: readonly NamedMember[],
  recovery: Recovery | undefined,
): Settlement | undefined {
  const unwanted = unwantedBy(side, rivals, members);
  // A restricted answer only counts the others. That is enough if all of them have answered.
  const isRestricted =
    metBy(side, []).length === 0 && side.some(({ others }) => others.length > unwanted.length);
  if (unwanted.length === 0 && !isRestricted) return undefined;
  const serving = side.filter(({ leaderId, report }) => leaderId && !lacksQuorum(report.findings));
  const listed = listedBy([...serving, ...side], members);
  const isLearner = ({ memberId }: Answer): boolean =>
    listed.some((each) => each.id === memberId && each.isLearner);
  const hasCommands =
    serving.length > 0 && listed.length > 0 && !isRestricted && unwanted.every(isLocated);
  // A clone that advertises the URL of a kept member cannot join with it.
  const joining = unwanted.filter((other) => !side.some((own) => shareUrl(own, other)));
  return {
    timeline: (serving[0] ?? side[0])?.timeline?.id ?? '',
    keep: [...new Set(side.map(labelOf))],
    stop: (isRestricted ? [] : unwanted).map((other) => ({
      ...placeOf(other, members),
      ...(!joining.includes(other) && { name: other.answer?.report.endpoint ?? '', peerUrls: [] }),
      timeline: other.timeline && timelineText(other.timeline),
    })),
    hasQuorum: serving.length > 0,
    endpoint: serving.find((answer) => !isLearner(answer))?.report.endpoint,
    learners: listed
      .filter((each) => each.isLearner && !unwanted.some(({ name }) => name === each.name))
      .map(({ name }) => name),
    commands: hasCommands ? joinCommands(joining, listed, members) : [],
    recovery: serving.length > 0 ? undefined : recovery,
    notAsked: unaskedSides([side, ...rivals], members),
  };
}

const labelOf = ({ report }: Answer): string => report.name || report.endpoint;
const isLocated = ({ peerUrls }: Pick<Place, 'peerUrls'>): boolean => peerUrls.length > 0;
const timelineIdOf = ({ timeline }: Pick<OtherMember, 'timeline'>): string => timeline?.id ?? '';
const hasTimelineOf = (side: Side, other: OtherMember): boolean =>
  side.some((own) => timelineIdOf(own) === timelineIdOf(other));

function placeOf(other: Unwanted, members: readonly NamedMember[]): Place {
  const { answer, peerUrls } = other;
  const name =
    answer?.report.name || other.name || members.find((each) => shareUrl(each, other))?.name;
  return { name: name || (answer && !isLocated(other) ? labelOf(answer) : ''), peerUrls };
}

/** The members that the first answer lists. One without a known name has its id for a name. */
function listedBy([first]: Side, members: readonly NamedMember[]): ListedMember[] {
  return (first?.members ?? []).map((member) => {
    const seen =
      first?.report.members?.find(({ id }) => id.toString(16) === member.id) ??
      members.find(({ id }) => id === member.id);
    return { ...member, name: member.name || seen?.name || member.id };
  });
}

/** Whom the members of `side` ignore, with their own answers if those are among `answers`. A restricted answer names nobody. */
function metBy(side: Side, answers: readonly Answer[]): Unwanted[] {
  return side.flatMap((own) =>
    own.others.filter(isLocated).map((met) => ({
      ...met,
      answer:
        answers.find((answer) => shareUrl(met, answer)) ??
        answers.find((answer) => isMetAs(own, met, answer)),
    })),
  );
}

/** Several members may have met the same one, and one member may answer at several endpoints. */
function distinct(all: readonly Unwanted[]): Unwanted[] {
  const areOne = (one: Unwanted, other: Unwanted): boolean =>
    shareUrl(one, other) || (one.answer !== undefined && one.answer === other.answer);
  return all.filter((one, at) => !all.slice(0, at).some((other) => areOne(one, other)));
}

/** All members that are known to be on other sides. */
function unwantedBy(
  side: Side,
  rivals: readonly Side[],
  members: readonly NamedMember[],
): Unwanted[] {
  const answers = [...rivals.flat(), ...side];
  const met = metBy(side, answers).filter(({ answer }) => !answer || !side.includes(answer));
  const absent = listedBy(side, members).filter(
    ({ id }) => !side.some(({ memberId }) => memberId === id),
  );
  const answered = rivals.flat().flatMap((answer): Unwanted[] => {
    const { peerUrls, timeline, memberId } = answer;
    // Without its URLs, it cannot be told from those that are known only by theirs.
    if (!isLocated(answer) && met.some((other) => !other.answer && hasTimelineOf([answer], other)))
      return [];
    const idAtUrl = members.find((each) => shareUrl(each, answer))?.id;
    const name = absent.find(({ id }) => id === memberId || id === idAtUrl)?.name ?? '';
    return [{ name, peerUrls, timeline, answer }];
  });
  // A member that only a rival has met may be one of this side that has not answered.
  const isComplete = absent.every(({ hasOtherHistory }) => hasOtherHistory);
  const distant = (isComplete ? metBy(rivals.flat(), answers) : [])
    .filter((other) => !other.answer && !hasTimelineOf(side, other))
    .map((other) => ({ ...other, name: '' }));
  return distinct([...met, ...answered, ...distant]);
}

/** The sides that are known only because others ignore them. Nothing but their timeline ids tells them apart. */
function unaskedSides(
  sides: readonly Side[],
  members: readonly NamedMember[],
): Settlement['notAsked'] {
  const answers = sides.flat();
  const mayBeOn = (side: Side, other: Unwanted): boolean =>
    hasTimelineOf(side, other) && !metBy(side, []).some((met) => shareUrl(met, other));
  const unasked = distinct(metBy(answers, answers)).filter(
    (other) => !other.answer && !sides.some((side) => mayBeOn(side, other)),
  );
  const placesOf = (all: readonly Unwanted[]): Place[] =>
    distinct(all).map((other) => placeOf(other, members));
  return [...new Set(unasked.map(timelineIdOf))].map((id) => {
    const kept = unasked.filter((other) => timelineIdOf(other) === id);
    const opposed = sides.filter((side) =>
      metBy(side, []).some((met) => kept.some((other) => shareUrl(met, other))),
    );
    const stop = opposed.flat().map((answer) => ({ ...answer, name: '', answer }));
    return { keep: placesOf(kept), stop: placesOf(stop) };
  });
}

/** Each voter joins as the only learner, so a former learner leaves first and returns last. */
function joinCommands(
  unwanted: readonly Unwanted[],
  listed: readonly ListedMember[],
  members: readonly NamedMember[],
): string[] {
  const learnerOf = ({ name }: Unwanted) =>
    listed.find((each) => each.isLearner && each.name === name);
  const add = (other: Unwanted, flag: string): string =>
    memberCommand('add', placeOf(other, members), flag);
  return [
    ...unwanted
      .flatMap((other) => learnerOf(other) ?? [])
      .map(({ id }) => shellLine('kvorum', 'member', 'remove', id)),
    ...unwanted
      .filter((other) => !learnerOf(other))
      .map((other) =>
        other.name === '' ? add(other, '--auto-promote') : memberCommand('replace', other),
      ),
    ...unwanted.filter(learnerOf).map((other) => add(other, '--learner')),
  ];
}

function memberCommand(verb: string, { name, peerUrls }: Place, ...more: string[]): string {
  const flags = [`--peer-urls=${peerUrls.join()}`, ...more];
  const words = name.startsWith('-') ? [...flags, '--', name] : [name || SOME_NAME, ...flags];
  return shellLine('kvorum', 'member', verb, ...words);
}
