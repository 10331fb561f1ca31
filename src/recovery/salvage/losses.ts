/** What a salvage says about a result that may be wrong. docs/damage.md explains these phrases. */
import type { StoreRemains } from '../../storage/backend/store-remains.js';

const MAY_BE_OPEN = 'authentication may be off';
const KEYS = 'keys may be missing, outdated, or back after their deletion';
const SETTINGS = 'leases, users, roles, alarms, members and the compaction revision';

/** A moment in the history of a store. */
export interface Moment {
  readonly index: number;
  readonly revision: number;
}

/** For everything but keys, if changes after an entry are not in the result. */
export const settingsEndAt = ({ index, revision }: Moment): string =>
  `${SETTINGS} may be as old as entry ${index} (revision ${revision})`;

/** Whether notes say that something besides keys may be lost. */
export const doubtSettings = (notes: readonly string[]): boolean =>
  notes.some((note) => note.startsWith(SETTINGS));

/** For a result without authentication, given its other notes. */
export function openNotes(notes: readonly string[]): string[] {
  if (!doubtSettings(notes) || notes.some((note) => note.includes(MAY_BE_OPEN))) return [];
  return [`${MAY_BE_OPEN}: a lost write may have enabled it`];
}

/** For keys that were taken from the revisions alone. */
export function tailNotes(committed: Moment, mayBePurged: boolean): string[] {
  return [
    `the keys after revision ${committed.revision} were saved without their metadata, which may have lost hours: ` +
      'the last transaction may be incomplete, and keys whose lease is lost never expire',
    settingsEndAt(committed),
    ...(mayBePurged
      ? [`a later compaction or damage has removed records: ${KEYS}, however old they are`]
      : []),
  ];
}

/** For records that do not add up to the totals of the metadata. `filled` of them were found elsewhere. */
export function keyNotes(remains: StoreRemains, filled: number): string[] {
  if (remains.isOfTwoStores) {
    return [
      `the revisions and the metadata are of different stores: ${KEYS}, or another cluster's`,
    ];
  }
  const isCounted = (remains.index > 0 && !remains.isAheadOfIndex) || remains.hasUncommitted;
  const missing = remains.missingRecords - filled;
  if (isCounted && missing === 0 && remains.hasRightSize && !remains.hasWrongRecords) return [];
  const loss =
    isCounted && missing > 0 && !remains.hasWrongRecords
      ? `up to ${missing} version(s) of keys are lost`
      : 'an unknown number of version(s) of keys are lost or have returned';
  return [`${loss}: ${KEYS}, however old they are`];
}

export function settingNotes(remains: StoreRemains): string[] {
  if (remains.areSmallBucketsWhole && !remains.isOfTwoStores) return [];
  return [`${SETTINGS} may be missing or outdated, however old they are, and ${MAY_BE_OPEN}`];
}
