/**
 * Kubernetes deletes an object with finalizers or a grace period in steps: it marks it with `deletionTimestamp`, and
 * removes it later. A marked version that is restored is removed again, so an undo must go back before the mark.
 * The web UI imports this file too, so it uses nothing of Node.js.
 */
import { inflatedSizeOf } from './compression.js';
import { type Lifecycle, lifecycleOf } from './lifecycle.js';
import { readStoredValue } from './stored-value.js';
import { isFields } from './yaml.js';

/** Most deletions have no more versions. Later pages are twice as large. */
const FIRST_PAGE_VERSIONS = 4;
const MAX_PAGE_VERSIONS = 1000;
/** The search for a mark ends after so many versions, or bytes of them: each is downloaded and decoded. */
const MAX_MARKED_VERSIONS = 10_000;
const MAX_MARKED_BYTES = 64 * 1024 * 1024;

export interface StoredVersion {
  readonly revision: number;
  readonly deleted: boolean;
  readonly version: number;
  readonly value: Uint8Array;
}

/** Reads the versions of one key that precede a revision, newest first. */
export type VersionReader = (
  beforeRevision: number,
  limit: number,
) => Promise<{ readonly versions: readonly StoredVersion[]; readonly more: boolean }>;

export interface Version extends Omit<StoredVersion, 'value'> {
  readonly sizeBytes: number;
  /** As in {@link lifecycleOf}, but only what is needed here. */
  readonly object:
    | (Pick<Lifecycle, 'id' | 'kind' | 'hasController'> & { readonly hasOwner: boolean })
    | 'opaque'
    | undefined;
  /** When its deletion was requested; undefined if it has no mark that can be read. */
  readonly markedUnixMs: number | undefined;
}

/** Where `undo KEY` goes back to, and why. */
export interface UndoTarget {
  /** A revision, or a time if that is unknown. */
  readonly moment: number | Date;
  readonly note: string;
}

export interface ObjectDeletion extends UndoTarget {
  /** The revision of the removal, or else of the last marked version. */
  readonly end: number;
}

/** The flags of an `undo KEY` that leaves the key alone if it has changed after `end`. */
export const undoFlags = (moment: UndoTarget['moment'], end: number): string =>
  typeof moment === 'number'
    ? `--rev=${moment} --until=${end}`
    : `--at=${moment.toISOString()} --unchanged-since=${end}`;

const CLAIM_FIRST =
  '; if its claim is deleted too, undo that first, or Kubernetes may delete the storage';
const OPAQUE =
  "the object is encrypted or of an unknown kind, so a deletionTimestamp cannot be seen: if it had a finalizer or a grace period, take an earlier --rev from the key's history";

/** The versions of one key up to a revision. They are read once, and only as far back as they are needed. */
export class ObjectHistory {
  readonly #read: VersionReader;
  readonly #newest: number;
  /** Newest first. */
  readonly #versions: Version[] = [];
  readonly #deletions = new Map<Version, ObjectDeletion>();
  #hasMore = true;

  constructor(read: VersionReader, newest: number) {
    this.#read = read;
    this.#newest = newest;
  }

  /** The version that was current at a revision. */
  async versionAt(revision: number): Promise<Version | undefined> {
    return this.#versions[await this.#indexAt(revision)];
  }

  /** The deletion that was under way at a revision, or may have been if the object cannot be read. */
  async deletionAt(revision: number): Promise<ObjectDeletion | undefined> {
    const index = await this.#indexAt(revision);
    const [version, next] = [this.#versions[index], this.#versions[index - 1]];
    if (version === undefined) return undefined;
    const end = next?.deleted === true ? next.revision : version.revision;
    if (version.object === 'opaque' && version.version > 1 && end === revision + 1)
      return { moment: revision, note: OPAQUE, end };
    if (version.markedUnixMs === undefined) return undefined;
    if (!this.#deletions.has(version)) {
      const marked: Version[] = [];
      const deletion = { ...(await this.#findMark(version, marked)), end };
      for (const one of marked) this.#deletions.set(one, deletion);
    }
    return this.#deletions.get(version);
  }

  /** Goes back from `last`, and adds each marked version to `marked`. */
  async #findMark(last: Version, marked: Version[]): Promise<UndoTarget> {
    let [first, sizeBytes] = [last, 0];
    // The mark has whole seconds.
    const byTime = (note: string) => ({ moment: new Date((first.markedUnixMs ?? 0) - 1000), note });
    while (marked.length < MAX_MARKED_VERSIONS && sizeBytes < MAX_MARKED_BYTES) {
      marked.push(first);
      sizeBytes += first.sizeBytes;
      let moment = first.revision - 1;
      let previous = await this.versionAt(moment);
      // An earlier undo may have restored the object with its mark.
      if (previous?.deleted === true) {
        moment = previous.revision - 1;
        previous = await this.versionAt(moment);
      }
      if (previous === undefined && first.version > 1)
        return byTime(
          'the version before its deletionTimestamp is compacted, so add --from with the backup; the time is an estimate',
        );
      if (previous?.object === 'opaque') return { moment, note: OPAQUE };
      if (previous === undefined || idOf(previous) !== idOf(last))
        return byTime(
          'it was written with its deletionTimestamp, so add --from with a backup that has an earlier version',
        );
      const advice = previous.object?.kind === 'PersistentVolume' ? CLAIM_FIRST : '';
      if (previous.markedUnixMs === undefined)
        return {
          moment,
          note: `last good revision ${moment}, before its deletionTimestamp${advice}`,
        };
      first = previous;
    }
    return byTime('too many versions have its deletionTimestamp, so the time is an estimate');
  }

  async #indexAt(revision: number): Promise<number> {
    const all = this.#versions;
    const oldest = (): number => all.at(-1)?.revision ?? this.#newest + 1;
    while (this.#hasMore && oldest() > revision) {
      const limit = Math.min(all.length + FIRST_PAGE_VERSIONS, MAX_PAGE_VERSIONS);
      const { versions, more } = await this.#read(oldest(), limit);
      all.push(...versions.map(summarize));
      this.#hasMore = more && versions.length > 0;
    }
    let [low, high] = [0, all.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((all[middle] as Version).revision > revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Undefined unless the version is an object that can be read. */
export const idOf = ({ object }: Version): string | undefined =>
  object === 'opaque' ? undefined : object?.id;

function summarize({ revision, deleted, version, value }: StoredVersion): Version {
  const object = lifecycleOf(value);
  const common = { revision, deleted, version, sizeBytes: inflatedSizeOf(value) };
  if (typeof object !== 'object') return { ...common, object, markedUnixMs: undefined };
  const { id, kind, hasController, owners, deletionTimestamp } = object;
  // The timestamp is the end of the grace period.
  const markedUnixMs =
    deletionTimestamp === undefined
      ? undefined
      : Math.max(Date.parse(deletionTimestamp) - gracePeriodMs(value) || 0, 0);
  const hasOwner = owners.length > 0;
  return { ...common, object: { id, kind, hasController, hasOwner }, markedUnixMs };
}

function gracePeriodMs(value: Uint8Array): number {
  const stored = readStoredValue(value);
  const metadata = (stored.is === 'object' && stored.object.metadata) || null;
  const seconds = isFields(metadata) ? metadata.deletionGracePeriodSeconds : 0;
  return typeof seconds === 'number' && seconds > 0 ? 1000 * seconds : 0;
}
