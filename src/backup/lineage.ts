import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { listBases } from './catalog.js';
import { findKin } from './kinship.js';
import type { KnownPieces, Ownership } from './known-pieces.js';
import {
  ANY_LINE,
  EMPTY_REVISION,
  type HistoryLine,
  isUnrelated,
  readLine,
  unrelatedText,
  writeLine,
} from './line.js';
import { timeName } from './pieces.js';
import type { BackupSource, Descent } from './source.js';
import type { BackupStorage } from './storage/storage.js';

export interface LineageDependencies {
  readonly storage: BackupStorage;
  readonly source: Pick<
    BackupSource,
    'cluster' | 'position' | 'entries' | 'recallDescent' | 'rememberRoot'
  >;
  readonly known: Pick<KnownPieces, 'history' | 'last' | 'hasSeenKeys'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Knows the lineage (`lineage.ts`) of this member's data. The member stores it in its data
 * directory. Comparing logs is not enough: after a gap, or once the shared entries have expired,
 * its log has nothing in common with the backup.
 */
export class Lineage {
  readonly #dependencies: LineageDependencies;
  #descent: Descent | undefined;
  /** The last history that was found to be this member's. */
  #own: { readonly history: string; readonly line: HistoryLine } | undefined;

  constructor(dependencies: LineageDependencies) {
    this.#dependencies = dependencies;
  }

  /** Why restores skip this member's timeline; undefined if they do not. */
  get warning(): string | undefined {
    if (this.#own === undefined || !isUnrelated(this.#own.line)) return undefined;
    return unrelatedText(this.#dependencies.storage.url, this.#own.history);
  }

  /**
   * Call this before the storage is used. A new cluster must store its lineage even if the storage
   * is unavailable until the next start.
   */
  async load(): Promise<void> {
    const { source, clock } = this.#dependencies;
    this.#descent ??= await source.recallDescent();
    if (this.#descent === 'founded') await this.#remember(timeName(clock.unixMs()));
  }

  /**
   * Call this when the newest timeline is this member's. An unrelated one is read again each time,
   * because the operator may accept it.
   */
  async learn(): Promise<void> {
    const { history } = this.#dependencies.known;
    if (history === this.#own?.history && !isUnrelated(this.#own.line)) return;
    await this.#enter(history, await this.#read(history));
  }

  /** The line for a new history of this name. */
  async choose(name: string, ownership: Ownership): Promise<HistoryLine> {
    const { storage, source, known, clock } = this.#dependencies;
    const saved = new Map<string, HistoryLine>();
    let lastWithRoot = '';
    const read = async (history: string): Promise<void> => {
      const line = await readLine(storage, { cluster: source.cluster, history }, (root) => {
        if (root === this.#root) lastWithRoot = history;
      });
      saved.set(history, line);
    };
    for await (const { history } of listBases(storage, clock, source.cluster)) {
      if (!saved.has(history)) await read(history);
    }
    const hasData = saved.size > 0 && known.hasSeenKeys;
    if (known.history !== '') await read(known.history);
    const lines = [...saved.values()];
    const main = lines.findLast((line) => !isUnrelated(line)) ?? ANY_LINE;
    const continued: HistoryLine = main.kind === 'accepted' ? main : { ...main, kind: 'main' };
    if (this.#descent === 'unattended') return { ...main, kind: 'unattended' };
    if (this.#descent === 'promoted') return hasData ? continued : { ...main, kind: 'promoted' };
    const root = this.#root;
    if (this.#descent === 'restored' || root === ANY_LINE.root) return continued;
    // The stored root may be outdated, because a member learns of a new timeline only when it lists
    // the storage. So compare the later timelines with our log.
    const later = [...saved.keys()].filter((history) => history > lastWithRoot);
    const shown = saved.get((await findKin(later, this.#dependencies)) ?? lastWithRoot);
    // Another initial member may have begun the main lineage at the same moment, under its own
    // root.
    const isOvertaken = shown?.kind === 'main' && main.kind === 'main' && shown.root !== main.root;
    const guessed = this.#guess(lines, ownership);
    const own = isOvertaken && guessed === main ? main : (shown ?? guessed);
    if (own !== undefined && !isUnrelated(own)) {
      if (own.root === main.root || [own.root, main.root].includes(ANY_LINE.root)) return continued;
    }
    const begun = root !== undefined && root < name ? root : name;
    return { root: own?.root ?? begun, kind: hasData ? 'unrelated' : 'main' };
  }

  /**
   * Writes the lineage file of a new timeline. It must come before all other files of that
   * timeline.
   */
  async begin(history: string, line: HistoryLine): Promise<void> {
    const { storage, source } = this.#dependencies;
    await writeLine(storage, { cluster: source.cluster, history }, line);
    await this.#enter(history, line);
  }

  /**
   * Writes the lineage file again if it is missing; it may have been lost together with a full
   * backup.
   */
  async writeAgain(): Promise<void> {
    const { storage, source } = this.#dependencies;
    if (this.#own === undefined || this.#own.line === ANY_LINE) return;
    const { history, line } = this.#own;
    if ((await this.#read(history)) !== ANY_LINE) return;
    await writeLine(storage, { cluster: source.cluster, history }, line);
  }

  /**
   * Whether the newest timeline has displaced this member's without the operator's confirmation.
   */
  async checkStray(): Promise<boolean> {
    if (isUnrelated(this.#own?.line)) return false;
    const { kind } = await this.#read(this.#dependencies.known.history);
    return kind === 'unrelated' || kind === 'unattended';
  }

  get #root(): string | undefined {
    return typeof this.#descent === 'object' ? this.#descent.root : undefined;
  }

  /**
   * Guesses the lineage if the member has none stored, and its log shares no request with the
   * backup.
   */
  #guess(lines: readonly HistoryLine[], ownership: Ownership): HistoryLine | undefined {
    const { source, known } = this.#dependencies;
    const { index, revision } = source.position;
    const { last } = known;
    // A timeline that began before this cluster's bootstrap cannot be this member's.
    if (last === undefined || last.history < (this.#root ?? '')) return undefined;
    const isAfterGap = ownership === 'unknown' && index >= last.index && revision >= last.revision;
    if (isAfterGap) return lines.at(-1);
    // An entry creates at most one revision. With more revisions than entries, the store was
    // restored, and so continues the main lineage.
    return revision > EMPTY_REVISION + index ? ANY_LINE : undefined;
  }

  #read(history: string): Promise<HistoryLine> {
    const { storage, source } = this.#dependencies;
    return readLine(storage, { cluster: source.cluster, history });
  }

  async #enter(history: string, line: HistoryLine): Promise<void> {
    // A missing `line-` file is damage, not an operator's decision. Write it again.
    if (line === ANY_LINE && history === this.#own?.history) return this.writeAgain();
    this.#own = { history, line };
    if (line.root !== this.#root) await this.#remember(line.root);
  }

  async #remember(root: string): Promise<void> {
    const { source, logger } = this.#dependencies;
    this.#descent = { root };
    // Continue if this fails: a member whose disk is full needs its backup most.
    await source.rememberRoot(root).catch((error: unknown) => {
      logger.warn("cannot note which backup is this member's", { error: errorText(error) });
    });
  }
}
