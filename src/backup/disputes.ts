/** Timelines of two clusters that have run at the same time. Only the operator can choose between them. */

import { farthest, filesOf, type Timeline } from './catalog.js';
import { acceptLine, hasMark, writersOf } from './writer-marks.js';

export const haveSameWriter = (a: Timeline, b: Timeline): boolean =>
  a === b || writersOf(a.marks).some((id) => writersOf(b.marks).includes(id));

/**
 * Whether another cluster went on at the same time as this timeline's, and the operator has not
 * chosen this one. The other one is a rival's predecessor, or has saved before and after it.
 */
export function isDisputed(timeline: Timeline, all: readonly Timeline[]): boolean {
  if (hasMark(timeline.marks, 'chosen')) return false;
  const others = all.filter((other) => !haveSameWriter(other, timeline));
  const earlier = others.filter(({ name }) => name < timeline.name);
  return (
    hasMark(timeline.marks, 'rival') ||
    others.some(
      (later) => later.name > timeline.name && earlier.some((each) => haveSameWriter(each, later)),
    )
  );
}

/** Names the sides of a dispute about `timeline`, and the ways to choose one. */
export function disputeText(url: string, timeline: Timeline, all: readonly Timeline[]): string {
  const newest = all.at(-1) ?? timeline;
  const before = all.filter((each) => each !== newest);
  const other = before.findLast((each) => !haveSameWriter(each, newest)) ?? before.at(-1);
  const sides = all
    .filter((each) => [timeline, other, newest].includes(each))
    .map((each) => {
      const { revision = 0, unixMs = 0 } = farthest(filesOf(each)) ?? {};
      return `--history=${each.name} (up to revision ${revision} at ${new Date(unixMs).toISOString()})`;
    });
  const choice =
    'two clusters have gone on from the same data, such as an original and its restored copy, and both have saved ' +
    `here. Choose one for "etcdutl backup restore": ${sides.join(' or ')}`;
  return timeline === newest
    ? `${choice}. To choose the last one for all commands and members, run: ${acceptLine(url, newest.name)}`
    : choice;
}
