/** A member knows the order of its writes, but not the time of each. So a time may fit several revisions. */
import type { RevisionsRequest } from '../../proto/generated/kvorumpb.js';
import { changesText, type RevisionChanges } from '../etcdctl/output/revision-text.js';
import type { Selection } from './selection.js';
import type { State } from './state.js';

/** A state may be older than the requested time by this much, as in a backup. */
export const MAX_UNTIMED_MS = 10_000;
const MAX_SHOWN_REVISIONS = 20;

export type RevisionFinder = (request: Omit<RevisionsRequest, 'serializable'>) => Promise<{
  readonly revisions: readonly RevisionChanges[];
  readonly more: boolean;
  /**
   * A backup omits this field: its span may lie entirely after the time, and then the earlier state
   * is exact.
   */
  readonly repeatsKey?: boolean;
}>;

export interface UnclearTime {
  /** The last state that is known to be from before the time. */
  readonly state: State;
  /** The last revision that may be from before the time. */
  readonly lastRevision: number;
  /** The state is older than {@link MAX_UNTIMED_MS}. */
  readonly isVague: boolean;
}

/**
 * Checks whether the revisions that fit a time differ in the selected keys. Returns an empty text if they do not.
 * Returns a warning if they do, but the earliest state will serve: see "Times" in docs/undo.md.
 * @throws Error if the user has to choose a revision
 */
export async function checkDecided(
  { state, lastRevision, isVague }: UnclearTime,
  selection: Selection,
  find: RevisionFinder,
): Promise<string> {
  const bounds = { afterRevision: state.revision, beforeRevision: lastRevision + 1 };
  const found: RevisionChanges[] = [];
  let [repeats, hasMore] = [false, false];
  for (const range of await selection.rangesIn(state)) {
    const { revisions, more, repeatsKey } = await find({
      ...range,
      ...bounds,
      limit: MAX_SHOWN_REVISIONS,
    });
    found.push(...revisions);
    repeats ||= repeatsKey === true;
    hasMore ||= more;
  }
  if (found.length === 0) return '';
  const newest = found.sort((a, b) => b.revision - a.revision).slice(0, MAX_SHOWN_REVISIONS);
  const lines = [
    ...newest.map((one) => `--rev=${one.revision}  after ${changesText(one)}`),
    ...(hasMore || found.length > newest.length ? [`…  any revision up to ${lastRevision}`] : []),
    `--rev=${state.revision}  before these`,
  ];
  const list = lines.map((line) => `  ${line}\n`).join('');
  const problem = 'the keys were changed too close to that time to know which revision is meant';
  if (isVague || selection.isOneKey)
    throw new Error(`${problem}. Give one of these in place of --at:\n${list.trimEnd()}`);
  const loss = repeats ? ', so a good write just before that time may be missing' : '';
  return `warning: ${problem}. The earliest is used${loss}; for another, give it in place of --at:\n${list}`;
}
