/** The text of the settlements: one choice for each side. */
import type { Place, Recovery, Settlement } from '../output/result.js';
import { logLines, settingLines } from './status-recovery.js';
import { SOME_NAME } from './status-settlement.js';

const ASK_THERE =
  'Before you stop any member, run `kvorum status --cluster` there. It prints the steps for that side.';

/** Sides that serve come first. Each command is alone on its line, so that it can be pasted. */
export function settlementLines(settlements: readonly Settlement[]): string[] {
  if (settlements.length === 0) return [];
  const unasked = settlements.flatMap(({ notAsked }) => notAsked);
  const keyOf = (places: readonly Place[]): string =>
    places
      .flatMap(({ peerUrls }) => peerUrls)
      .sort()
      .join();
  const choices = [
    ...settlements.toSorted((a, b) => Number(b.hasQuorum) - Number(a.hasQuorum)).map(choiceLines),
    // Only a side's own members know whom it lists, and whether it has a quorum.
    ...[...new Map(unasked.map((side) => [keyOf(side.keep), side])).values()].map(
      ({ keep, stop }) => [
        `To keep the data of ${placesText(keep)} instead:`,
        `  1. ${ASK_THERE}`,
        `  2. Stop ${placesText(stop)}, and follow those steps.`,
      ],
    ),
  ];
  // A restricted answer does not say who the others are.
  if (choices.length === 1)
    choices.push(['To keep the data of the others instead:', `  ${ASK_THERE}`]);
  return [
    'The members have split into sides, each with its own data. Keep one: what was written only to another is lost.',
    'See docs/emergencies.md, "Two timelines".',
    ...choices.flatMap((lines) => ['', ...lines]),
  ];
}

export const placesText = (places: readonly Place[]): string =>
  places
    .map(({ name, peerUrls }) =>
      peerUrls.length === 0 ? name : `${name || 'the member'} at ${peerUrls.join(' ')}`,
    )
    .join(', ');

function choiceLines(settlement: Settlement): string[] {
  const { timeline, keep, stop, hasQuorum, recovery } = settlement;
  const title = `To keep the data of ${keep.join(', ')}${timeline && ` (timeline ${timeline})`}:`;
  if (stop.length === 0)
    return [
      title,
      '  The steps need the addresses of the others, which only the role root is shown.',
    ];
  const theirs = [...new Set(stop.flatMap((other) => other.timeline ?? []))];
  return [
    title,
    `  1. Stop ${placesText(stop)}.`,
    ...theirs.map((text) =>
      text.startsWith(`${timeline} `)
        ? '     This gives up other data with the same timeline id.'
        : `     This gives up timeline ${text}.`,
    ),
    ...(hasQuorum ? joinLines(settlement) : forceLines(recovery)),
  ];
}

function joinLines({
  stop,
  endpoint = 'of a voter of this side',
  commands,
  learners,
}: Settlement): string[] {
  if (commands.length === 0)
    return [
      `  2. With the endpoint ${endpoint}, replace each stopped member that \`kvorum member list\` shows, and add the others.`,
      '     See docs/cluster.md, "Replace a machine".',
    ];
  return [
    ...learners.map(
      (name) =>
        `     Promote or remove the learner ${name}: each member that joins needs its place.`,
    ),
    `  2. Run ${commands.length > 1 ? 'these, one at a time,' : 'this'} with the endpoint ${endpoint}:`,
    ...commands,
    ...(stop.some(({ name }) => name === '')
      ? [`     Replace ${SOME_NAME} with the member's --name.`]
      : []),
    ...(commands.length > 1
      ? ['     After "unhealthy cluster", wait five seconds and repeat the command.']
      : []),
    '  3. While the command waits, give that member the printed settings, move its data aside, and start it.',
    ...(commands.some((command) => command.includes(' --learner'))
      ? ['     With --learner, the command does not wait.']
      : []),
  ];
}

function forceLines(recovery: Recovery | undefined): string[] {
  if (recovery === undefined) {
    return [
      '  2. This side has no quorum. Start its other members, and run `kvorum status --cluster` again: it says what is left to do.',
    ];
  }
  const [newest, ...logs] = logLines(recovery);
  return [
    `  2. ${newest}`,
    ...logs.map((line) => `     ${line}`),
    `     Unless other members of this side can return, force a new cluster on ${recovery.survivor}.`,
    ...settingLines(recovery),
    '  3. Add the other machines to it.',
  ];
}
