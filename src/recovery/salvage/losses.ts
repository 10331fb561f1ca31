/** What a salvage says about a result that may be wrong. */
import type { StoreRemains } from '../../storage/backend/store-remains.js';

const MAY_BE_OPEN = 'authentication may be off';
const KEYS = 'keys may be missing, outdated, or back after their deletion';
const SETTINGS = 'leases, users, roles, alarms, members and the compaction revision';

/** A moment in the history of a store. */
export interface Moment {
  readonly index: number;
  readonly revision: number;
}

/** A sentence for the operator, and what it puts in doubt besides keys. */
export interface Note {
  readonly text: string;
  readonly doubtsSettings?: boolean;
  readonly doubtsAuthentication?: boolean;
}

/** Warns that the result may lack later changes of everything but keys. */
export const settingsEndAt = ({ index, revision }: Moment): Note => ({
  text: `${SETTINGS} may be as old as entry ${index} (revision ${revision})`,
  doubtsSettings: true,
});

/** Whether notes say that something besides keys may be lost. */
export const doubtSettings = (notes: readonly Note[]): boolean =>
  notes.some((note) => note.doubtsSettings);

/** Warns that authentication may have been lost with other settings, unless a note says so already. */
export function authenticationNotes(notes: readonly Note[]): Note[] {
  if (!doubtSettings(notes) || notes.some((note) => note.doubtsAuthentication)) return [];
  return [{ text: `${MAY_BE_OPEN}: a lost write may have enabled it`, doubtsAuthentication: true }];
}

/** Warns of keys that were taken from the revisions alone. */
export function tailNotes(committed: Moment, mayBePurged: boolean): Note[] {
  const text =
    `the keys after revision ${committed.revision} were saved without their metadata, which may have lost hours: ` +
    'the last transaction may be incomplete, and keys whose lease is lost never expire';
  const purged = `a later compaction or damage has removed records: ${KEYS}, however old they are`;
  return [{ text }, settingsEndAt(committed), ...(mayBePurged ? [{ text: purged }] : [])];
}

/** Warns of records that do not add up to the totals of the metadata. `filled` of them were found elsewhere. */
export function keyNotes(remains: StoreRemains, filled: number): Note[] {
  if (remains.isOfTwoStores) {
    return [
      {
        text: `the revisions and the metadata are of different stores: ${KEYS}, or another cluster's`,
      },
    ];
  }
  const isCounted = (remains.index > 0 && !remains.isAheadOfIndex) || remains.hasUncommitted;
  const missing = remains.missingRecords - filled;
  if (isCounted && missing === 0 && remains.hasRightSize && !remains.hasWrongRecords) return [];
  const loss =
    isCounted && missing > 0 && !remains.hasWrongRecords
      ? `up to ${missing} version(s) of keys are lost`
      : 'an unknown number of version(s) of keys are lost or have returned';
  return [{ text: `${loss}: ${KEYS}, however old they are` }];
}

export function settingNotes(remains: StoreRemains): Note[] {
  if (remains.areSmallBucketsWhole && !remains.isOfTwoStores) return [];
  const text = `${SETTINGS} may be missing or outdated, however old they are, and ${MAY_BE_OPEN}`;
  return [{ text, doubtsSettings: true, doubtsAuthentication: true }];
}
