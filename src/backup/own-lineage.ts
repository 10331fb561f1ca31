import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { listBackupFiles, listFullBackups } from './catalog.js';
import { DamageError, WrongKeyError } from './errors.js';
import { timeName } from './file-names.js';
import {
  COMPARED_SEGMENTS,
  identifiesTimeline,
  type KnownFiles,
  type Ownership,
} from './known-files.js';
import {
  ANY_LINEAGE,
  EMPTY_REVISION,
  isUnrelated,
  type Lineage,
  readLineage,
  unrelatedText,
  writeLineage,
} from './lineage.js';
import { readSegment } from './segment.js';
import { type BackupSource, entryAt, type Provenance } from './source.js';
import type { BackupStorage } from './storage/storage.js';

export interface OwnLineageDependencies {
  readonly storage: BackupStorage;
  readonly source: Pick<
    BackupSource,
    'cluster' | 'position' | 'entries' | 'readProvenance' | 'rememberRoot'
  >;
  readonly known: Pick<KnownFiles, 'timeline' | 'last' | 'hasSeenKeys'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Knows the lineage (`lineage.ts`) of this member's data. The member stores it in its data
 * directory. Comparing logs is not enough: after a gap, or once the shared entries have expired,
 * its log has nothing in common with the backup.
 */
export class OwnLineage {
  readonly #dependencies: OwnLineageDependencies;
  #provenance: Provenance | undefined;
  /** The last timeline that was found to be this member's. */
  #own: { readonly timeline: string; readonly lineage: Lineage } | undefined;

  constructor(dependencies: OwnLineageDependencies) {
    this.#dependencies = dependencies;
  }

  /** Why restores skip this member's timeline; undefined if they do not. */
  get warning(): string | undefined {
    if (this.#own === undefined || !isUnrelated(this.#own.lineage)) return undefined;
    return unrelatedText(this.#dependencies.storage.url, this.#own.timeline);
  }

  /**
   * Call this before the storage is used. A new cluster must store its lineage even if the storage
   * is unavailable until the next start.
   */
  async load(): Promise<void> {
    const { source, clock } = this.#dependencies;
    this.#provenance ??= await source.readProvenance();
    if (this.#provenance === 'bootstrapped') await this.#remember(timeName(clock.unixMs()));
  }

  /**
   * Call this when the newest timeline is this member's. An unrelated one is read again each time,
   * because the operator may accept it.
   */
  async learn(): Promise<void> {
    const { timeline } = this.#dependencies.known;
    if (timeline === this.#own?.timeline && !isUnrelated(this.#own.lineage)) return;
    await this.#enter(timeline, await this.#read(timeline));
  }

  /** Chooses the lineage for a new timeline of this name. */
  async choose(name: string, ownership: Ownership): Promise<Lineage> {
    const { storage, source, known, clock } = this.#dependencies;
    const saved = new Map<string, Lineage>();
    let lastWithRoot = '';
    const read = async (timeline: string): Promise<void> => {
      const lineage = await readLineage(storage, { cluster: source.cluster, timeline }, (root) => {
        if (root === this.#root) lastWithRoot = timeline;
      });
      saved.set(timeline, lineage);
    };
    for await (const { timeline } of listFullBackups(storage, clock, source.cluster)) {
      if (!saved.has(timeline)) await read(timeline);
    }
    const hasData = saved.size > 0 && known.hasSeenKeys;
    if (known.timeline !== '') await read(known.timeline);
    const lineages = [...saved.values()];
    const main = lineages.findLast((lineage) => !isUnrelated(lineage)) ?? ANY_LINEAGE;
    const continued: Lineage = main.kind === 'accepted' ? main : { ...main, kind: 'main' };
    if (this.#provenance === 'unattended') return { ...main, kind: 'unattended' };
    if (this.#provenance === 'promoted') return hasData ? continued : { ...main, kind: 'promoted' };
    const root = this.#root;
    if (this.#provenance === 'restored' || root === ANY_LINEAGE.root) return continued;
    // The stored root may be outdated, because a member learns of a new timeline only when it lists
    // the storage. So compare the later timelines with our log.
    const later = [...saved.keys()].filter((timeline) => timeline > lastWithRoot);
    const shown = saved.get((await findSharedTimeline(later, this.#dependencies)) ?? lastWithRoot);
    // Another initial member may have begun the main lineage at the same moment, under its own
    // root.
    const isOvertaken = shown?.kind === 'main' && main.kind === 'main' && shown.root !== main.root;
    const guessed = this.#guess(lineages, ownership);
    const own = isOvertaken && guessed === main ? main : (shown ?? guessed);
    if (own !== undefined && !isUnrelated(own)) {
      if (own.root === main.root || [own.root, main.root].includes(ANY_LINEAGE.root))
        return continued;
    }
    const begun = root !== undefined && root < name ? root : name;
    return { root: own?.root ?? begun, kind: hasData ? 'unrelated' : 'main' };
  }

  /**
   * Writes the lineage file of a new timeline. It must come before all other files of that
   * timeline.
   */
  async begin(timeline: string, lineage: Lineage): Promise<void> {
    const { storage, source } = this.#dependencies;
    await writeLineage(storage, { cluster: source.cluster, timeline }, lineage);
    await this.#enter(timeline, lineage);
  }

  /**
   * Writes the lineage file again if it is missing; it may have been lost together with a full
   * backup.
   */
  async writeAgain(): Promise<void> {
    const { storage, source } = this.#dependencies;
    if (this.#own === undefined || this.#own.lineage === ANY_LINEAGE) return;
    const { timeline, lineage } = this.#own;
    if ((await this.#read(timeline)) !== ANY_LINEAGE) return;
    await writeLineage(storage, { cluster: source.cluster, timeline }, lineage);
  }

  get #root(): string | undefined {
    return typeof this.#provenance === 'object' ? this.#provenance.root : undefined;
  }

  /**
   * Guesses the lineage if the member has none stored, and its log shares no request with the
   * backup.
   */
  #guess(lineages: readonly Lineage[], ownership: Ownership): Lineage | undefined {
    const { source, known } = this.#dependencies;
    const { index, revision } = source.position;
    const { last } = known;
    // A timeline that began before this cluster's bootstrap cannot be this member's.
    if (last === undefined || last.timeline < (this.#root ?? '')) return undefined;
    const isAfterGap = ownership === 'unknown' && index >= last.index && revision >= last.revision;
    if (isAfterGap) return lineages.at(-1);
    // An entry creates at most one revision. With more revisions than entries, the store was
    // restored, and so continues the main lineage.
    return revision > EMPTY_REVISION + index ? ANY_LINEAGE : undefined;
  }

  #read(timeline: string): Promise<Lineage> {
    const { storage, source } = this.#dependencies;
    return readLineage(storage, { cluster: source.cluster, timeline });
  }

  async #enter(timeline: string, lineage: Lineage): Promise<void> {
    // A missing `line-` file is damage, not an operator's decision. Write it again.
    if (lineage === ANY_LINEAGE && timeline === this.#own?.timeline) return this.writeAgain();
    this.#own = { timeline, lineage };
    if (lineage.root !== this.#root) await this.#remember(lineage.root);
  }

  async #remember(root: string): Promise<void> {
    const { source, logger } = this.#dependencies;
    this.#provenance = { root };
    // Continue if this fails: a member whose disk is full needs its backup most.
    await source.rememberRoot(root).catch((error: unknown) => {
      logger.warn("cannot note which backup is this member's", { error: errorText(error) });
    });
  }
}

interface SharedTimelineDependencies {
  readonly storage: BackupStorage;
  readonly source: Pick<BackupSource, 'cluster' | 'position' | 'entries'>;
  readonly clock: Pick<Clock, 'setImmediate'>;
}

/**
 * The last of these timelines that shares a request with the member's log, even if they diverge
 * later.
 * @throws the storage's error: a timeline that cannot be read now may still be the member's
 */
async function findSharedTimeline(
  timelines: readonly string[],
  dependencies: SharedTimelineDependencies,
): Promise<string | undefined> {
  if (timelines.length === 0) return undefined;
  const firstIndex = await findFirstIndex(dependencies.source);
  for (const timeline of timelines.toReversed()) {
    if (await sharesRequest(timeline, firstIndex, dependencies)) return timeline;
  }
  return undefined;
}

/** Where the member's log begins, including the part that is only on its disk. */
async function findFirstIndex(source: SharedTimelineDependencies['source']): Promise<number> {
  let [low, high] = [1, source.position.index + 1];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if ((await entryAt(source, middle)) === undefined) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Two logs that have the same request also have the same entries before it. So it is enough to
 * compare the first request that both have.
 */
async function sharesRequest(
  timeline: string,
  firstIndex: number,
  { storage, source, clock }: SharedTimelineDependencies,
): Promise<boolean> {
  let compared = 0;
  for await (const file of listBackupFiles(storage, clock, `${source.cluster}/${timeline}`)) {
    if (file.kind === 'full' || file.index < firstIndex) continue;
    if (file.first > source.position.index || ++compared > COMPARED_SEGMENTS) break;
    const segment = await readSegment(storage, file).catch((error: unknown) => {
      if (!(error instanceof DamageError || error instanceof WrongKeyError)) throw error;
    });
    const saved = segment?.entries.find(
      (entry) => entry.index >= firstIndex && identifiesTimeline(entry),
    );
    const own = saved && (await entryAt(source, saved.index));
    if (saved !== undefined && own !== undefined) {
      return own.term === saved.term && Buffer.compare(own.data, saved.data) === 0;
    }
  }
  return false;
}
