import {
  BackupError,
  type BackupFile,
  type BackupStorage,
  hasFile,
  haveSameWriter,
  isSameLineage,
  isUrl,
  lineageAt,
  type Moment,
  newestRevisionOf,
  openStorage,
  otherPartOf,
  plainPathOf,
  readCatalog,
  readKey,
  sourceUrl,
  type Timeline,
  timelinesOf,
} from '../../backup/index.js';
import { systemClock } from '../../base/clock.js';
import { isPipe } from '../../base/pipes.js';
import { shellLine } from '../../base/shell-line.js';
import { nodeDisk } from '../../storage/disk.js';
import { UsageError } from '../framework/arguments.js';
import type { Invocation } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { textOption, unsignedOption } from '../framework/options.js';
import { describeSnapshotDirectory, fileNamedBy } from './source.js';

export const KEY_OPTION = textOption(
  'backup-encryption-key-file',
  '',
  'the key, if the backup is encrypted',
);

export const CLUSTER_OPTION = textOption(
  'cluster',
  '',
  'which one, if several are saved there, as "backup list" shows it',
);

export const BUMP_OPTION = unsignedOption(
  'bump-revision',
  '0',
  'raise the revision by this much; by default enough that no client sees one twice; 0 keeps the history',
);

export const timeText = (unixMs: number): string => new Date(unixMs).toISOString();

export function onlyUrl({ arguments: given }: Invocation): string {
  const [url] = given;
  if (url === undefined || given.length > 1) {
    throw new UsageError(`accepts 1 arg(s), received ${given.length}`);
  }
  return url;
}

/** Ends a command with the message of a BackupError. */
export async function explained(work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (error instanceof BackupError) throw new CommandError(EXIT.error, error.message);
    throw error;
  }
}

/** The storage as the key shows it, and the other part of it. */
export async function openParts(
  location: string,
  keyPath: string,
): Promise<{ readonly storage: BackupStorage; readonly hiddenStorage: BackupStorage }> {
  const url = sourceUrl(location);
  const key = keyPath === '' ? undefined : await readKey(keyPath);
  const storage = await openStorage(url, process.env, key);
  return { storage, hiddenStorage: otherPartOf(storage) };
}

/**
 * A backup location can hold both encrypted and unencrypted files. A command reads only one of
 * these two parts.
 */
export interface OpenBackup {
  readonly storage: BackupStorage;
  /** All that can be read with the given key, or without one. */
  readonly timelines: readonly Timeline[];
  /** The other part, of which only the names can be read. */
  readonly hidden: readonly Timeline[];
  /** Why the other part is hidden, and how to read it: `is encrypted: …`. */
  readonly whyHidden: string;
}

/**
 * Opens the part of a backup that a key belongs to; without a key, the one that is not encrypted.
 * A directory of snapshot files is an error too, unless there is a `warn` to say so.
 * @throws BackupError if only the other part exists
 */
export async function openBackup(
  url: string,
  keyPath: string,
  warn?: (text: string) => void,
): Promise<OpenBackup> {
  const { storage, hiddenStorage } = await openParts(url, keyPath);
  const [timelines, hidden] = await Promise.all([
    readCatalog(storage, systemClock),
    readCatalog(hiddenStorage, systemClock),
  ]).catch(async (error: unknown) => {
    if (!/^s3:/i.test(url)) await refuseOtherSource(url);
    throw error;
  });
  if (timelines.length + hidden.length === 0) {
    await refuseOtherSource(url);
    const problem = await describeSnapshotDirectory(url, [storage, hiddenStorage]);
    if (problem !== undefined && warn === undefined) throw new BackupError(problem);
    if (problem !== undefined) warn?.(problem);
  }
  const whyHidden = keyPath
    ? `is not encrypted: omit --${KEY_OPTION.name}`
    : `is encrypted: set its key with --${KEY_OPTION.name}`;
  if (timelines.length === 0 && hidden.length > 0) {
    throw new BackupError(`the backup ${whyHidden}`);
  }
  return { storage, timelines, hidden, whyHidden };
}

/** @throws BackupError if a location without a backup is a file, an archive, a pipe, or a path that does not exist */
async function refuseOtherSource(location: string): Promise<void> {
  const file = await fileNamedBy(location).catch((error: unknown) => {
    // The URL of a backup that is not written yet is not a mistake.
    if (!isUrl(location)) throw error;
  });
  if (file === undefined) return;
  if (typeof file === 'string' && isPipe(file))
    throw new BackupError(
      `${location} is a pipe, but a backup is a directory or a prefix in a bucket`,
    );
  await plainPathOf(file, nodeDisk).catch((error: unknown) => {
    if (error instanceof BackupError) throw error;
  });
  const status = shellLine('etcdutl', 'snapshot', 'status', location);
  throw new BackupError(
    `${location} is a file, not a backup. For a snapshot, begin with: ${status}`,
  );
}

/** Whether the newest state of a cluster is in the hidden part. */
export function isNewestHidden({ timelines, hidden }: OpenBackup): boolean {
  return hidden.some(({ cluster, name }) => {
    const newest = timelines.findLast((timeline) => timeline.cluster === cluster);
    return newest !== undefined && newest.name < name;
  });
}

/**
 * Chooses a cluster, by default the only one. Returns what can be read of it, and the newest
 * revision of both parts. `last` names a timeline: then only its lineage counts, up to it, and its
 * writer counts as chosen.
 * @throws BackupError if there are several to choose from, or if the moment is in the hidden part
 */
export function chooseCluster(
  { storage, timelines, hidden, whyHidden }: OpenBackup,
  cluster: string,
  moment: Moment,
  last = '',
): { readonly timelines: readonly Timeline[]; readonly newestRevision: number } {
  const all = [...timelines, ...hidden].sort((a, b) => (a.name < b.name ? -1 : 1));
  const named = last === '' ? undefined : namedTimeline(all, cluster, last, storage.url);
  const ofCluster = timelinesOf(all, named?.cluster ?? cluster);
  const chosen = ofCluster.filter(
    ({ name, lineage }) =>
      named === undefined || (name <= last && isSameLineage(lineage, named.lineage)),
  );
  const wanted = timelineWith(lineageAt(chosen, moment), moment);
  if (wanted !== undefined && hidden.includes(wanted)) {
    throw new BackupError(`the requested state ${whyHidden}`);
  }
  const newestRevision = newestRevisionOf(ofCluster);
  const readable = chosen.filter((timeline) => timelines.includes(timeline));
  const withChoice = (timeline: Timeline): Timeline =>
    named && haveSameWriter(timeline, named)
      ? { ...timeline, marks: [...(timeline.marks ?? []), { id: '', kind: 'chosen' }] }
      : timeline;
  return { timelines: readable.map(withChoice), newestRevision };
}

/** @throws BackupError if there is none of this name, or several clusters have one */
export function namedTimeline(
  all: readonly Timeline[],
  cluster: string,
  name: string,
  url: string,
): Timeline {
  const [named] = timelinesOf(
    all.filter((timeline) => timeline.name === name),
    cluster,
  );
  if (named !== undefined) return named;
  const list = shellLine('etcdutl', 'backup', 'list', url, '--write-out=json');
  throw new BackupError(`there is no timeline ${JSON.stringify(name)}. To see them, run: ${list}`);
}

/** The newest timeline that has a moment; if none has it, the newest one that had begun. */
function timelineWith(
  timelines: readonly Timeline[],
  { unixMs = Number.POSITIVE_INFINITY, revision }: Moment,
): Timeline | undefined {
  const distance = (file: BackupFile): number =>
    revision === undefined ? file.unixMs - unixMs : file.revision - revision;
  const isBefore = (file: BackupFile): boolean => distance(file) <= 0;
  const isAfter = (file: BackupFile): boolean => distance(file) >= 0;
  return (
    timelines.findLast(
      (timeline) => timeline.fullBackups.some(isBefore) && hasFile(timeline, isAfter),
    ) ?? timelines.findLast((timeline) => hasFile(timeline, isBefore))
  );
}
