/**
 * A timeline is one unbroken Raft log. Member and cluster ids are hashes of URLs and token, so a
 * restore, a forced start, a copy and a second bootstrap all have the ids of the original. This
 * record tells them apart. docs/internals-start.md explains how it is used.
 */
import { createHash } from 'node:crypto';

/** `upgrade`: it was begun without an id, as under an etcd, and got one later. */
const KINDS = ['bootstrap', 'restore', 'force', 'move', 'upgrade'] as const;
/** A member that has slept through more forks than this is taken for one of another timeline. */
const MAX_ANCESTORS = 16;
const ID = /^[0-9a-f]{32}$/;
const LABEL = /^id=([0-9a-f]{32}|); token=([0-9a-f]{16}|)(?:; run=([0-9a-f]{16}))?(?:;|$)/;

export interface Timeline {
  /** Random. Empty from the fork until a leader has committed one. */
  readonly id: string;
  readonly kind: (typeof KINDS)[number];
  /** The ids of the timelines that its data comes from, the parent first. */
  readonly ancestors: readonly string[];
  /** How many of the first ancestors have the same log up to their forks. A restore begins a new log. */
  readonly continued: number;
  /** The last entry that it shares with its parent; 0 if it has a log of its own. */
  readonly forkIndex: number;
  /** Nothing depends on its value, but other members refuse a record without it. 0 for a restore, and otherwise `unixMs`. */
  readonly forkUnixMs: number;
  /** The `--initial-cluster-token` of its cluster; empty if that is not known. */
  readonly token: string;
  /** When the id was chosen, by the leader's clock, and the leader's last applied entry and revision then. */
  readonly unixMs: number;
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** Tells apart restores of different data with one revision. */
  readonly restoredHash?: number;
}

/** The timeline that begins at a fork. `parent` is undefined if the cluster has no record. */
export function forkOf(
  parent: Timeline | undefined,
  kind: Timeline['kind'],
  forkIndex: number,
): Timeline {
  const { id = '', ancestors = [], continued = 0, token = '' } = parent ?? {};
  const parents = id === '' ? [] : [id];
  return {
    id: '',
    kind,
    forkIndex,
    forkUnixMs: 0,
    token,
    unixMs: 0,
    index: 0,
    term: 0,
    revision: 0,
    ancestors: [...parents, ...ancestors].slice(0, MAX_ANCESTORS),
    continued: kind === 'restore' ? 0 : Math.min(continued + parents.length, MAX_ANCESTORS),
    ...(parent?.restoredHash !== undefined && { restoredHash: parent.restoredHash }),
  };
}

/** Whether `timeline` goes on with the log of the timeline `id`. */
export const continues = (timeline: Timeline | undefined, id: string): boolean =>
  timeline?.ancestors.slice(0, timeline.continued).includes(id) === true;

/** Whether the data of `timeline` comes from the timeline `id`, in whatever way. */
export const descendsFrom = (timeline: Timeline | undefined, id: string): boolean =>
  timeline?.ancestors.includes(id) === true;

/** Undefined unless the value is a whole record. A kind of a later version counts as `upgrade`. */
export function parseTimeline(json: unknown): Timeline | undefined {
  const { id, kind, ancestors, token, ...rest } = Object(json) as Record<string, unknown>;
  const { continued, forkIndex, forkUnixMs, unixMs, index, term, revision } = rest;
  const counts = { continued, forkIndex, forkUnixMs, unixMs, index, term, revision };
  const isId = (value: unknown): value is string => typeof value === 'string' && ID.test(value);
  if (!(id === '' || isId(id)) || typeof token !== 'string') return undefined;
  if (!Array.isArray(ancestors) || !ancestors.every(isId)) return undefined;
  if (!Object.values(counts).every(Number.isSafeInteger)) return undefined;
  return {
    id,
    kind: KINDS.find((known) => known === kind) ?? 'upgrade',
    ancestors: ancestors.slice(0, MAX_ANCESTORS),
    token,
    ...(counts as Record<keyof typeof counts, number>),
    ...(typeof rest.restoredHash === 'number' && { restoredHash: rest.restoredHash }),
  };
}

/** What a member says about its timeline in each request and response. */
export interface TimelineLabel {
  /** Empty if it has none yet. */
  readonly id: string;
  /** See {@link tokenDigest}; empty if the token is not known. */
  readonly token: string;
  /** Random, and new at each start of the member. Only Raft's requests have it. */
  readonly run?: string;
}

/** A token may be any text, so headers carry its hash. */
export const tokenDigest = (token: string): string =>
  token === '' ? '' : createHash('sha256').update(token).digest('hex').slice(0, 16);

export const labelOf = (timeline: Timeline | undefined): TimelineLabel => ({
  id: timeline?.id ?? '',
  token: tokenDigest(timeline?.token ?? ''),
});

export const formatLabel = ({ id, token, run }: TimelineLabel): string =>
  `id=${id}; token=${token}${run ? `; run=${run}` : ''}`;

/** Undefined for any other text, such as the missing header of an etcd. */
export function parseLabel(text: string): TimelineLabel | undefined {
  const [, id, token = '', run] = LABEL.exec(text) ?? [];
  return id === undefined ? undefined : { id, token, ...(run && { run }) };
}
