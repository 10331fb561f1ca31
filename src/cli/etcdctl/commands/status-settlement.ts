/** The steps that leave one timeline where members have met another. The operator chooses which. */
import { shellLine } from '../../../base/shell-line.js';
import { lacksQuorum } from '../../../findings/catalog.js';
import type { OtherMember, Position } from '../../../proto/generated/kvorumpb.js';
import type { EndpointReport, Recovery, Settlement } from '../output/result.js';
import type { NamedMember } from './status-members.js';
import { logLines, settingLines } from './status-recovery.js';
import { compareTimelines, ignores, lists, timelineText } from './status-timelines.js';

/** Stands in a command for a name that no answer has. */
const SOME_NAME = 'NAME';

/**
 * How to keep the timeline of `report`; undefined unless its member ignores others. All members of
 * a timeline get the same steps, since each may have met only some of the others.
 */
export function settlementOf(
  report: EndpointReport,
  reports: readonly EndpointReport[],
  members: readonly NamedMember[],
): Settlement | undefined {
  const own = report.position;
  if (own === undefined || own.others.length === 0) return undefined;
  const side = reports.filter(({ position }) => position && isOnSameSide(own, position));
  const serving = side.find(
    ({ position, findings }) => position?.leaderId && !lacksQuorum(findings),
  );
  // A restricted answer has no URLs.
  const met = side.flatMap(({ position }) => position?.others ?? []);
  const located = met.filter(({ peerUrls }) => peerUrls.length > 0);
  const others = [...new Map(located.map((other) => [other.peerUrls.join(), other])).values()];
  const nameOf = ({ name, peerUrls }: OtherMember): string =>
    name ||
    members.find((each) => each.peerUrls?.some((url) => peerUrls.includes(url)))?.name ||
    '';
  return {
    timeline: (serving ?? side[0])?.position?.timeline?.id ?? '',
    keep: side.map(({ name, endpoint }) => name || endpoint),
    stop: others.map((other) => ({
      name: nameOf(other),
      peerUrls: other.peerUrls,
      timeline: other.timeline && timelineText(other.timeline),
    })),
    endpoint: serving?.endpoint,
    commands: serving ? others.map((other) => joinCommand(other, nameOf(other))) : [],
    recovery: serving ? undefined : side.find(({ recovery }) => recovery)?.recovery,
  };
}

function isOnSameSide(one: Position, other: Position): boolean {
  if (one.clusterId !== other.clusterId) return false;
  const relation = compareTimelines(one, other);
  if (relation !== 'unknown') return relation !== 'different';
  return (
    one === other ||
    (lists(one, other) && lists(other, one) && !ignores(one, other) && !ignores(other, one))
  );
}

function joinCommand(other: OtherMember, name: string): string {
  const isListed = other.name !== '';
  const flags = [`--peer-urls=${other.peerUrls.join()}`, ...(isListed ? [] : ['--auto-promote'])];
  const words = name.startsWith('-') ? [...flags, '--', name] : [name || SOME_NAME, ...flags];
  return shellLine('kvorum', 'member', isListed ? 'replace' : 'add', ...words);
}

/** One choice for each timeline. Each command is alone on its line, so that it can be pasted. */
export function settlementLines(settlements: readonly Settlement[]): string[] {
  const [first, ...rest] = settlements;
  if (first === undefined) return [];
  return [
    'Members are on different timelines, each with its own data. Keep one: what was written only to another is lost.',
    'See docs/emergencies.md, "Two timelines".',
    ...settlements.flatMap((settlement) => ['', ...choiceLines(settlement)]),
    // Only a timeline's own members know whom it lists, and whether it has a quorum.
    ...(rest.length > 0
      ? []
      : [
          '',
          `To keep the data of ${placesOf(first) || 'the others'} instead:`,
          '  Before you stop any member, run `kvorum status --cluster` there. It prints the steps for that side.',
        ]),
  ];
}

const placesOf = ({ stop }: Settlement): string =>
  stop.map(({ name, peerUrls }) => `${name || 'the member'} at ${peerUrls.join(' ')}`).join(', ');

function choiceLines(settlement: Settlement): string[] {
  const { timeline, keep, stop, endpoint, commands, recovery } = settlement;
  const title = `To keep the data of ${keep.join(', ')}${timeline && ` (timeline ${timeline})`}:`;
  if (stop.length === 0)
    return [
      title,
      '  The steps need the addresses of the others, which only the role root is shown.',
    ];
  const theirs = [...new Set(stop.flatMap((other) => other.timeline ?? []))];
  return [
    title,
    `  1. Stop ${placesOf(settlement)}.`,
    ...theirs.map((text) => `     This gives up timeline ${text}.`),
    ...(endpoint === undefined
      ? forceLines(recovery)
      : [
          `  2. Run ${commands.length > 1 ? 'these, one at a time,' : 'this'} with the endpoint ${endpoint}:`,
          ...commands,
          ...(stop.some(({ name }) => name === '')
            ? [`     Put the member's --name in the place of ${SOME_NAME}.`]
            : []),
          ...(commands.length > 1
            ? ['     After "unhealthy cluster", wait five seconds and repeat the command.']
            : []),
          '  3. While the command waits, give that member the printed settings, move its data aside, and start it.',
        ]),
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
