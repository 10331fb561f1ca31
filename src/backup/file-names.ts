/**
 * The files of a backup. Their names contain all data that is needed to find them, so there is no
 * index file that could be lost:
 *
 * ```
 * <cluster>/<timeline>/<index>/log-<first index>-<last index>-r<revision>-<time>-<bytes>.gz
 * <cluster>/<timeline>/<index>/snapshot-<index>-r<revision>-<time>-<bytes>.db
 * <cluster>/<timeline>/<index>/hash-<index>.json
 * <cluster>/<timeline>/<index>/who-<time>-<rank>[-<rank>-by-<id>]
 * <cluster>/<timeline>/<zeros>/line-<time>-<kind>
 * <cluster>/<timeline>/<zeros>/by-<id>[-<kind>]
 * ```
 *
 * A segment contains entries of the Raft log. A full backup contains the whole store after one of them, in
 * the format of `etcdctl snapshot save`. A new timeline starts when a cluster is restored, because
 * the same indexes and revisions then occur again with other content. Its directories keep the lists of
 * files short; each starts with a full backup. Sorted by name, a full backup comes after the segments of its
 * directory, so a listing of all files after the last segment also contains a new full backup. Restores do
 * not need hashes (`hash-record.ts`). For `line-`, see `lineage.ts`; for `who-` and `by-`, `single-writer.ts`.
 */

/** Smaller differences between clocks are ignored. */
export const MAX_CLOCK_DIFFERENCE_MS = 1000;

/**
 * After a restore, revisions jump by a multiple of this. The cluster cannot have written half as many
 * since the last saved one.
 */
export const REVISION_STEP = 1_000_000_000;

/** A position of the store, and the time at which it was reached. */
export interface Position {
  /** The last applied entry of the Raft log. */
  readonly index: number;
  /** The newest revision at that time. */
  readonly revision: number;
  readonly unixMs: number;
}

/**
 * One file of a backup: a segment or a full backup. Its position is the one after everything it
 * contains.
 */
export interface BackupFile extends Position {
  readonly kind: 'segment' | 'full';
  readonly name: string;
  readonly cluster: string;
  readonly timeline: string;
  /** The index in the name of its directory. */
  readonly directory: number;
  /** For a segment, its first entry; for a full backup, its index. */
  readonly first: number;
  readonly sizeBytes: number;
}

const NAME =
  /^([0-9a-f]+)\/([0-9TZ.]+)\/(\d{16})\/(?:log-(\d{16})|snapshot)-(\d{16})-r(\d+)-([0-9TZ.]+)-(\d+)\.(?:gz|db)$/;
const TIME = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d\.\d{3})Z$/;

export const sortable = (index: number): string => String(index).padStart(16, '0');

export type TimelineName = Pick<BackupFile, 'cluster' | 'timeline'>;

/** Where the files are that describe a whole timeline. */
export const firstDirectoryOf = ({ cluster, timeline }: TimelineName): string =>
  `${cluster}/${timeline}/${sortable(0)}`;

const QUESTION = /^[0-9a-f]+\/([0-9TZ.]+)\/(\d{16})\/who-/;

/** The place of a question or an answer of `single-writer.ts`; undefined if it is another file. */
export function parseQuestionName(
  name: string,
): Pick<BackupFile, 'name' | 'timeline' | 'directory' | 'index'> | undefined {
  const [, timeline, directory] = QUESTION.exec(name) ?? [];
  if (timeline === undefined) return undefined;
  return { name, timeline, directory: Number(directory), index: Number(directory) };
}

/** Formats a time for use in a name: `20261217T093000.123Z`. */
export function timeName(unixMs: number): string {
  return new Date(unixMs).toISOString().replaceAll(/[-:]/g, '');
}

/** NaN if the text is not a valid time. */
export function parseTimeName(text: string): number {
  return Date.parse(text.replace(TIME, '$1-$2-$3T$4:$5:$6Z'));
}

/** Adds the name to a file. */
export function namedFile(file: Omit<BackupFile, 'name'>): BackupFile {
  const { cluster, timeline, directory, kind, first, index, revision, unixMs, sizeBytes } = file;
  const range = kind === 'segment' ? `log-${sortable(first)}` : 'snapshot';
  const end = kind === 'segment' ? 'gz' : 'db';
  const position = `${sortable(index)}-r${revision}-${timeName(unixMs)}`;
  const baseName = `${range}-${position}-${sizeBytes}.${end}`;
  return { ...file, name: `${cluster}/${timeline}/${sortable(directory)}/${baseName}` };
}

/** Parses the name of a file; undefined if it does not belong to a backup. */
export function parseFileName(name: string): BackupFile | undefined {
  const [matched, cluster = '', timeline = '', directory, first, index, revision, time = '', size] =
    NAME.exec(name) ?? [];
  const unixMs = parseTimeName(time);
  if (matched === undefined || Number.isNaN(unixMs)) return undefined;
  return {
    kind: first === undefined ? 'full' : 'segment',
    name,
    cluster,
    timeline,
    directory: Number(directory),
    first: Number(first ?? index),
    index: Number(index),
    revision: Number(revision),
    unixMs,
    sizeBytes: Number(size),
  };
}
