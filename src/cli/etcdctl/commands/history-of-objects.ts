/**
 * Finds the objects that a row of `history --prefix` would restore with their `deletionTimestamp`. Each gets a line
 * that names its key: for a whole prefix, the longer span would also take back the writes of others.
 */
import { shellBytes } from '../../../base/shell-bytes.js';
import { DEFAULT_REGISTRY, registriesOf } from '../../../kubernetes/index.js';
import {
  type ObjectDeletion,
  ObjectHistory,
  undoFlags,
} from '../../../kubernetes/object-history.js';
import { Inspect, type RevisionSummary } from '../../../proto/generated/kvorumpb.js';
import { type Cluster, HistoryState } from '../../transfer/cluster.js';
import { type NamespaceDeletion, skipUnreadable } from '../../transfer/namespace-deletions.js';
import { namespaceRanges } from '../../transfer/selection.js';
import { countIn, keysIn } from '../../transfer/state.js';
import { showKey } from '../output/columns.js';
import type { KeyRange } from '../ranges.js';

/** Each key costs a call. A prefix is not an API server's once so many of its keys, and no object, have been seen. */
const MAX_PLAIN_KEYS = 100;
/** For all rows of several keys together: the rows that are searched, the names listed, and the objects read. */
const SEARCH_LIMITS = { rows: 100, names: 200_000, objects: 5000 };
/** Nobody runs more lines for one row. */
const MAX_ROW_OBJECTS = 20;

const UNCHECKED = 'not all objects were checked for a deletionTimestamp';

export interface UndoLines {
  readonly notes: readonly string[];
  /** The arguments of each `undo`, in the order in which to run them. */
  readonly lines: readonly string[];
}

const NONE: UndoLines = { notes: [], lines: [] };

/** An API server's keys begin with a slash, so none looks like a flag. */
const mayNameObject = (key: Buffer): boolean =>
  registriesOf(key.toString('latin1')).length > 0 && !key.includes(0);

const lineOf = (key: Buffer, { moment, end }: ObjectDeletion, revision: number): string =>
  `${shellBytes(key)} ${undoFlags(moment, Math.max(end, revision))}`;

/** A line of its own would restore the object before its owner, and the garbage collector would mark it again. */
function ownedNote({ moment, note }: ObjectDeletion): string {
  const advice =
    typeof moment === 'number'
      ? `to keep it, give the last line --rev=${moment}, or an earlier one if its owner was gone by then. That also takes back the writes in between`
      : `to keep it, go back to ${moment.toISOString()}: ${note}`;
  return `it has an owner, and comes back with its deletionTimestamp; ${advice}`;
}

/** Must be asked about the rows from the newest to the oldest. */
export class TerminatingObjects {
  readonly #cluster: Cluster;
  readonly #serializable: boolean;
  /** By key; at most one for each row. */
  readonly #histories = new Map<string, ObjectHistory>();
  /** By the first two parts of a key: how many keys were not objects, until one is. */
  readonly #plainKeys = new Map<string, number | 'has objects'>();
  readonly #left = { ...SEARCH_LIMITS };

  constructor(cluster: Cluster, serializable: boolean) {
    this.#cluster = cluster;
    this.#serializable = serializable;
  }

  /** For a revision of one key: the line to print instead of the usual one. */
  async ofKey(one: RevisionSummary): Promise<UndoLines | undefined> {
    const { firstKey, revision } = one;
    const history = await this.#objectChangedBy(one);
    if (history === undefined) return undefined;
    // Also the row of the mark itself takes back the whole deletion. A creation is undone as usual.
    const version = await history.versionAt(revision);
    const isMarked = version?.markedUnixMs !== undefined && version.version > 1;
    const deletion = await history.deletionAt(isMarked ? revision : revision - 1);
    return deletion && { notes: [deletion.note], lines: [lineOf(firstKey, deletion, revision)] };
  }

  /** For a revision of several keys: the lines to run before the usual one, which then leaves their keys alone. */
  async ofRevision(
    one: RevisionSummary,
    { rangeEnd }: Pick<KeyRange, 'rangeEnd'>,
  ): Promise<UndoLines> {
    const { firstKey: key, revision } = one;
    const isInRegistry = key.toString('latin1').startsWith(DEFAULT_REGISTRY);
    if (!isInRegistry && (await this.#objectChangedBy(one)) === undefined) return NONE;
    return this.#search(revision - 1, revision, async () => [{ key, rangeEnd }]);
  }

  /** The same for the objects that were marked before their namespace, as by `kubectl delete -f`. */
  async ofNamespace(deletion: NamespaceDeletion, revision: number): Promise<UndoLines> {
    const { registry, namespace, lastGood, end } = deletion;
    if (lastGood === undefined) return NONE;
    return this.#search(lastGood, Number.isFinite(end) ? end : revision, (state) =>
      namespaceRanges(state, Buffer.from(registry, 'latin1'), namespace),
    );
  }

  /** The lines for the objects that were marked at `start`, and had changed by `end`. */
  async #search(
    start: number,
    end: number,
    rangesIn: (state: HistoryState) => Promise<KeyRange[]>,
  ): Promise<UndoLines> {
    const [notes, lines]: [string[], string[]] = [[], []];
    const past = new HistoryState(this.#cluster, start, this.#serializable);
    const later = new HistoryState(this.#cluster, end, this.#serializable);
    const checkAll = async (): Promise<boolean> => {
      if (this.#left.rows-- <= 0) return false;
      const ranges = await rangesIn(past);
      this.#left.names -= await countIn(past, ranges);
      if (this.#left.names < 0) return false;
      const unchanged = new Set<string>();
      for await (const { key, modRevision } of keysIn(later, ranges, true))
        if (modRevision <= start) unchanged.add(key.toString('latin1'));
      for await (const { key } of keysIn(past, ranges, true)) {
        if (unchanged.has(key.toString('latin1')) || !mayNameObject(key)) continue;
        if (this.#left.objects-- <= 0) return false;
        const deletion = await this.#deletionInGroup(key, start);
        if (deletion === undefined) continue;
        if (notes.length === MAX_ROW_OBJECTS) return false;
        const { hasOwner, note } = deletion;
        notes.push(`${showKey(key)}: ${hasOwner ? ownedNote(deletion) : note}`);
        if (!hasOwner) lines.push(lineOf(key, deletion, end));
      }
      return true;
    };
    if (!(await checkAll().catch(skipUnreadable))) notes.push(UNCHECKED);
    if (lines.length > 0) notes.push('run the lines in order');
    return { notes, lines };
  }

  async #deletionInGroup(
    key: Buffer,
    revision: number,
  ): Promise<(ObjectDeletion & { readonly hasOwner: boolean }) | undefined> {
    const history = this.#open(key, revision);
    const object = (await history.versionAt(revision))?.object;
    // A controller has replaced its terminating Pod already.
    if (typeof object !== 'object' || (object.kind === 'Pod' && object.hasController))
      return undefined;
    const deletion = await history.deletionAt(revision);
    return deletion && { ...deletion, hasOwner: object.hasOwner };
  }

  /** The history of a revision's first key, if that is an object. */
  async #objectChangedBy({
    firstKey,
    revision,
  }: RevisionSummary): Promise<ObjectHistory | undefined> {
    const name = firstKey.toString('latin1');
    const prefix = name.split('/').slice(0, -1).slice(0, 3).join('/');
    const plainKeys = this.#plainKeys.get(prefix) ?? 0;
    if (!mayNameObject(firstKey) || plainKeys === MAX_PLAIN_KEYS) return undefined;
    const history = this.#histories.get(name) ?? this.#open(firstKey, revision);
    const version = await history.versionAt(revision);
    const written = version?.deleted === true ? await history.versionAt(revision - 1) : version;
    // A very long first key is truncated, and then names another key.
    if (version?.revision !== revision || written?.object === undefined) {
      if (plainKeys !== 'has objects') this.#plainKeys.set(prefix, plainKeys + 1);
      return undefined;
    }
    this.#plainKeys.set(prefix, 'has objects');
    this.#histories.set(name, history);
    return history;
  }

  #open(key: Buffer, newest: number): ObjectHistory {
    return new ObjectHistory(async (beforeRevision, limit) => {
      const request = { key, beforeRevision, limit, serializable: this.#serializable };
      const page = await this.#cluster.call(Inspect.methods.history, request).catch(skipUnreadable);
      return page ?? { versions: [], more: false };
    }, newest);
  }
}
