/**
 * Kubernetes deletes a namespace in many revisions: it marks the namespace, deletes each object, and then the
 * namespace's own key. Only the state before the mark is worth going back to.
 */
import { lifecycleOf, namespaceOf, registriesOf } from '../../kubernetes/index.js';
import { Inspect, type KeyVersion, type RevisionSummary } from '../../proto/generated/kvorumpb.js';
import { isUnknownMethod } from '../etcdctl/inspect-queries.js';
import { type Cluster, HistoryState, isRefusal } from './cluster.js';
import { namespaceRanges } from './selection.js';
import { keysIn, rangeOfPrefix } from './state.js';

/** Each costs a call. Data that is not of Kubernetes may have any number of prefixes. */
const MAX_REGISTRIES = 100;
/** Of a namespace's key, which changes a few times in its life. */
const MAX_VERSIONS = 1000;
/** Each costs a pass over the keys of the namespace. */
const MAX_GUESSES = 20;
/** The five conditions that the controller adds to a namespace's status take more than this. */
const REPORT_BYTES = 500;

export interface NamespaceDeletion {
  readonly registry: string;
  readonly namespace: string;
  /** The revision before the mark; undefined if that is compacted. */
  readonly lastGood: number | undefined;
  /** When the API server set the mark; undefined if the namespace is encrypted, and `lastGood` a guess. */
  readonly markedAt: string | undefined;
  /** Its last revision; infinite while it goes on. */
  readonly end: number;
  /** The namespace's key was deleted. Otherwise it is terminating, or an undo has stopped that. */
  readonly isComplete: boolean;
}

export class NamespaceDeletions {
  readonly #cluster: Cluster;
  readonly #serializable: boolean;
  /** The prefixes in whose history a namespace has changed, and those in which none has. */
  readonly #isRegistry = new Map<string, boolean>();
  /** By the key of the namespace; at most one for each revision of the list. */
  readonly #found = new Map<string, NamespaceDeletion[]>();

  constructor(cluster: Cluster, serializable: boolean) {
    this.#cluster = cluster;
    this.#serializable = serializable;
  }

  /** The deletion of which a revision is a part. The API server changes one key in each. */
  async around(one: RevisionSummary): Promise<NamespaceDeletion | undefined> {
    if (one.puts + one.deletions > 1) return undefined;
    const key = one.firstKey.toString('latin1');
    for (const registry of registriesOf(key)) {
      const namespace = namespaceOf(key.slice(registry.length));
      if (namespace === undefined || !(await this.#hasNamespaces(registry))) continue;
      const found = await this.at(registry, namespace, one.revision);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** The deletion of a namespace that had begun at a revision, and not ended before it. */
  async at(
    registry: string,
    namespace: string,
    revision: number,
  ): Promise<NamespaceDeletion | undefined> {
    const name = `${registry}namespaces/${namespace}`;
    const all =
      this.#found.get(name) ?? (await this.#read(registry, namespace).catch(skipUnreadable)) ?? [];
    this.#found.set(name, all);
    return all.find(({ lastGood = 0, end }) => lastGood < revision && revision <= end);
  }

  async #hasNamespaces(registry: string): Promise<boolean> {
    if (!this.#isRegistry.has(registry) && this.#isRegistry.size < MAX_REGISTRIES) {
      const range = rangeOfPrefix(Buffer.from(`${registry}namespaces/`, 'latin1'));
      const request = { ...range, limit: 1, serializable: this.#serializable };
      const answer = await this.#cluster
        .call(Inspect.methods.revisions, request)
        .catch(skipUnreadable);
      this.#isRegistry.set(registry, (answer?.revisions.length ?? 0) > 0);
    }
    return this.#isRegistry.get(registry) === true;
  }

  async #read(registry: string, namespace: string): Promise<NamespaceDeletion[]> {
    const { versions, compactRevision } = await this.#cluster.call(Inspect.methods.history, {
      key: Buffer.from(`${registry}namespaces/${namespace}`, 'latin1'),
      limit: MAX_VERSIONS,
      serializable: this.#serializable,
    });
    const objects = versions.map(({ value }) => lifecycleOf(value));
    const markOf = (at: number): string | undefined => {
      const object = objects[at];
      return object === 'opaque' ? undefined : object?.deletionTimestamp;
    };
    const deletions: NamespaceDeletion[] = [];
    for (let at = 0; at < versions.length; at++) {
      const next = versions[at - 1];
      const isComplete = next?.deleted === true;
      const end =
        next === undefined ? Number.POSITIVE_INFINITY : next.revision - (isComplete ? 0 : 1);
      const common = { registry, namespace, end, isComplete, markedAt: markOf(at) };
      if (common.markedAt !== undefined) {
        while (markOf(at + 1) !== undefined) at++;
        const { revision, version } = versions[at] as KeyVersion;
        const isKnown = revision > compactRevision && at + 1 < versions.length;
        // A namespace that was written with its mark has had no good state.
        if (version > 1)
          deletions.push({ ...common, lastGood: isKnown ? revision - 1 : undefined });
      } else if (isComplete && objects[at] === 'opaque') {
        const lastGood = await this.#guess(common, versions.slice(at), compactRevision);
        if (lastGood !== undefined) deletions.push({ ...common, lastGood });
      }
    }
    return deletions;
  }

  /**
   * Nothing is created in a marked namespace, so the mark is among its changes after the last creation. It is the
   * one before the controller's first report, or else the earliest.
   */
  async #guess(
    { registry, namespace }: Pick<NamespaceDeletion, 'registry' | 'namespace'>,
    versions: readonly KeyVersion[],
    compactRevision: number,
  ): Promise<number | undefined> {
    let lastGood: number | undefined;
    let beforeReport: number | undefined;
    for (const [at, { revision, version, valueBytes }] of versions
      .slice(0, MAX_GUESSES)
      .entries()) {
      if (version < 2 || revision <= compactRevision) break;
      if (lastGood !== undefined) {
        const state = new HistoryState(this.#cluster, lastGood, this.#serializable);
        const ranges = await namespaceRanges(state, Buffer.from(registry, 'latin1'), namespace);
        for await (const { createRevision } of keysIn(state, ranges, true))
          if (createRevision > revision) return beforeReport ?? lastGood;
      }
      lastGood = revision - 1;
      if ((versions[at - 1]?.valueBytes ?? 0) - valueBytes >= REPORT_BYTES) beforeReport = lastGood;
    }
    return beforeReport ?? lastGood;
  }
}

/** Without the right to read a key, after a compaction, and on etcd, no deletion is known. */
export function skipUnreadable(error: unknown): undefined {
  const isExpected = isRefusal(error, 'PermissionDenied') || isRefusal(error, 'Compacted');
  if (!isExpected && !isUnknownMethod(error)) throw error;
}
