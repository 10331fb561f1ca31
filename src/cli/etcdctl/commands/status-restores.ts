/** Recognizes members that were restored to different states: from each machine's own snapshot, or to different moments of a backup. */
import type { OtherMember } from '../../../proto/generated/kvorumpb.js';
import type { EndpointReport } from '../output/result.js';
import { placesText } from './status-choices.js';
import { shareUrl } from './status-sides.js';

export interface DifferentSnapshots {
  /** The restored members, the highest revision first. */
  readonly members: readonly { readonly label: string; readonly revision: number }[];
  /** No member is known to have had a leader, so there is no side to keep. */
  readonly areAllUnused: boolean;
}

const isUnusedRestore = ({ timeline }: OtherMember): boolean =>
  timeline?.kind === 'restore' && timeline.id === '';

/** Undefined unless members ignore each other whose restores began at different revisions. */
export function differentSnapshotsOf(
  reports: readonly EndpointReport[],
): DifferentSnapshots | undefined {
  const positions = reports.flatMap(({ position }) => position ?? []);
  const met = positions
    .flatMap(({ others }) => others)
    .filter(({ peerUrls }) => peerUrls.length > 0);
  const answered = reports.flatMap(({ position, name, endpoint }): OtherMember[] => {
    if (!position?.others.length) return [];
    const { peerUrls, timeline } = position;
    // A member that has never had a leader does not send its name.
    const known = name || met.find((other) => shareUrl(other, position))?.name;
    return [{ name: known || (peerUrls.length > 0 ? '' : endpoint), peerUrls, timeline }];
  });
  const all = [...answered, ...met];
  const unused = all.filter(isUnusedRestore);
  // A cluster that was restored long ago is simply the old one. It has another parent.
  const isOfThisRestore = ({ timeline }: OtherMember): boolean =>
    timeline?.kind === 'restore' &&
    (timeline.id === '' || unused.some((each) => each.timeline?.parentId === timeline.parentId));
  // A member that reports no revision is left out.
  const restored = all.filter((each) => isOfThisRestore(each) && each.timeline?.revision);
  const members = restored
    .filter((one, at) => !restored.slice(0, at).some((other) => shareUrl(one, other)))
    .map((each) => ({ label: placesText([each]), revision: each.timeline?.revision ?? 0 }))
    .sort((a, b) => b.revision - a.revision || (a.label < b.label ? -1 : 1));
  if (members[0]?.revision === members.at(-1)?.revision) return undefined;
  const hasHadLeader = positions.some(({ leaderId, logEnd }) => leaderId !== '' || logEnd);
  return { members, areAllUnused: !hasHadLeader && unused.length === all.length };
}

export function differentSnapshotsLines({ members, areAllUnused }: DifferentSnapshots): string[] {
  const cause = [
    'Members were restored from different snapshots or moments of a backup, and ignore each other:',
    ...members.map(({ label, revision }) => `  ${label}: revision ${revision}`),
  ];
  if (!areAllUnused) return cause;
  return [
    ...cause,
    `Choose the state to keep. With the same --bump-revision, that of ${members[0]?.label} is the latest, but it may include what the restore was to undo.`,
    '  1. Stop the members that have another revision.',
    '  2. Move the data aside there.',
    '  3. Repeat there the restore of a member that you keep: `backup restore` with the options that it has printed, or `snapshot restore` with its file and --bump-revision.',
    '  4. Start what you have stopped.',
  ];
}
