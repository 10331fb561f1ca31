import { join } from 'node:path';
import { type AuthRecord, enabledRecord, isClosed, lostRootRecords } from '../../auth/index.js';
import { EMPTY_REVISION } from '../../backup/index.js';
import { errorText } from '../../base/errors.js';
import { DATABASE, RETIRED_DATABASE } from '../../base/layout.js';
import { RevisionGaps } from '../../mvcc/revision-gaps.js';
import { encodeMainRevision, mainOfRevisionKey } from '../../mvcc/revision-key.js';
import { decodeInternalRequest, RequestKind } from '../../proto/internal-request.js';
import { WireError } from '../../proto/wire.js';
import { EntryType } from '../../raft/index.js';
import { RestoreError } from '../../server/errors.js';
import { convertDatabase } from '../../server/snapshots/convert.js';
import {
  assertNoDamageNoted,
  type Backend,
  BUCKET_NAMES,
  Bucket,
  type ScanRange,
} from '../../storage/backend/index.js';
import { StoreRemains } from '../../storage/backend/store-remains.js';
import { BoltCorruptError } from '../../storage/bolt/index.js';
import { isUnreadable } from '../../storage/read-past-errors.js';
import { LogRemains } from '../../storage/wal/log-remains.js';
import { Replay, type ReplayDependencies } from '../backup/replay.js';
import { changeStore, SCHEDULED_COMPACTION_KEY } from '../directory/bootstrap-store.js';
import type { Targets } from '../directory/new-member.js';
import {
  authenticationNotes,
  doubtSettings,
  keyNotes,
  type Note,
  settingNotes,
  settingsEndAt,
  tailNotes,
} from './losses.js';
import type { SalvageSource } from './source.js';
import { findRemains } from './source.js';

export interface SalvageOptions extends Targets {
  /** Also apply entries that follow missing ones. */
  readonly skipsGaps: boolean;
  /** How the user gets `skipsGaps`; by default `add --skip-gaps`. */
  readonly skipGapsAdvice?: string;
}

/** A store that was made of a damaged member. */
export interface Salvaged {
  readonly backendPath: string;
  readonly index: number;
  readonly revision: number;
  /** The cluster has had exactly this state. */
  readonly isExact: boolean;
  /** What may be missing, one sentence each. */
  readonly notes: readonly string[];
}

/** A result to which later steps may add records and notes. */
interface Draft extends Omit<Salvaged, 'notes'> {
  readonly notes: readonly Note[];
}

/** Fills a backend. Returns false if the result is not a state that the cluster has had. */
type Filler = (path: string) => Promise<boolean>;

/**
 * Builds a new store from what is readable in a member's directory, without changing that
 * directory.
 *
 * 1. The WAL is applied to each consistent state that can be found: the store up to its first
 *    damage, the store with all its files, the database of an etcd, the empty store. The first that
 *    reaches the newest readable record is the result.
 * 2. If none does, all readable records are taken, and the best of those states fills the holes.
 * 3. The revisions can be ahead of the metadata: by seconds after a kill, by hours if the metadata has
 *    lost its log. Those keys are used only if the WAL does not reach them.
 */
export class Salvage {
  readonly #options: SalvageOptions;
  readonly #dependencies: ReplayDependencies;
  readonly #source: SalvageSource;
  readonly #log: LogRemains;

  private constructor(
    options: SalvageOptions,
    dependencies: ReplayDependencies,
    source: SalvageSource,
    log: LogRemains,
  ) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#source = source;
    this.#log = log;
  }

  /** @throws RestoreError if the directory is not a member's */
  static async open(options: SalvageOptions, dependencies: ReplayDependencies): Promise<Salvage> {
    const source = await findRemains(options, dependencies);
    return new Salvage(
      options,
      dependencies,
      source,
      await LogRemains.read(dependencies.disk, source.walDirectory),
    );
  }

  /** The result lies in `workDirectory`, which the caller removes. @throws RestoreError if nothing is readable */
  async run(workDirectory: string): Promise<Salvaged> {
    const { disk } = this.#dependencies;
    const survey = this.#remains(false);
    await survey.read();
    let best: Draft | undefined;
    for (const [number, fill] of this.#fillers().entries()) {
      const path = join(workDirectory, String(number));
      const made = (await fill(path)) ? await this.#applyLog(path, 'up to a gap') : undefined;
      if (made === undefined || made.index <= (best?.index ?? 0)) {
        await disk.removeTree(path);
        continue;
      }
      if (best !== undefined) await disk.removeTree(best.backendPath);
      best = made;
      if (made.index >= survey.index && made.revision >= survey.revision)
        return this.#finish(made, survey);
    }
    const path = join(workDirectory, 'patched');
    if (best !== undefined && best.index >= survey.index && best.revision < survey.revision)
      return this.#finish(await this.#extend(best, path), survey);
    const patched = await this.#patch(path, best);
    if (patched.revision >= survey.revision) return this.#finish(patched, survey);
    return this.#finish(await this.#patchAhead(patched, best), survey);
  }

  #remains(isStrict: boolean): StoreRemains {
    return new StoreRemains(this.#source.backendPath, isStrict, this.#dependencies);
  }

  #fillers(): Filler[] {
    const dependencies = this.#dependencies;
    const ofStore =
      (isStrict: boolean): Filler =>
      async (path) => {
        const remains = this.#remains(isStrict);
        await changeStore(path, dependencies, (backend) => remains.read(backend));
        return remains.isWhole;
      };
    const ofEtcd =
      (name: string): Filler =>
      (path) =>
        convertDatabase(join(this.#source.snapDirectory, name), path, {}, dependencies).then(
          () => true,
          (error: unknown) => {
            if (error instanceof BoltCorruptError || isUnreadable(error)) return false;
            throw error;
          },
        );
    const ofNothing = async () => !this.#log.isRestored;
    return [ofStore(true), ofStore(false), ofEtcd(DATABASE), ofEtcd(RETIRED_DATABASE), ofNothing];
  }

  async #applyLog(backendPath: string, extent: 'not' | 'up to a gap' | 'all'): Promise<Draft> {
    const log = this.#log;
    await using replay = await Replay.open(backendPath, this.#dependencies);
    const { index: start, term } = replay;
    // With another term there, the entries after it were never committed, or are of another cluster.
    const fits = term === 0 || term === (log.termOf(start) ?? term);
    const applies = extent === 'all' || (extent === 'up to a gap' && fits);
    for await (const entry of applies ? log.entriesAfter(start) : []) {
      if (extent !== 'all' && entry.index > replay.index + 1) break;
      await replay.apply(entry);
    }
    await replay.sync();
    return {
      backendPath,
      index: replay.index,
      revision: replay.revision,
      isExact: true,
      notes: [],
    };
  }

  /** Adds the later revisions to a consistent state that is as new as the metadata, or newer. */
  async #extend(state: Draft, scratchPath: string): Promise<Draft> {
    const remains = this.#remains(false);
    const later = { gte: encodeMainRevision(state.revision + 1) };
    const hasHoles = await changeStore(scratchPath, this.#dependencies, async (from) => {
      await remains.read(from, true);
      await changeStore(state.backendPath, this.#dependencies, (to) => fillHoles(to, from, later));
      return await hasGapAfter(from, state.revision);
    });
    await this.#dependencies.disk.removeTree(scratchPath);
    const notes = [
      ...(remains.isOfTwoStores ? keyNotes(remains, 0) : []),
      ...tailNotes(state, hasHoles || remains.isBehindPurge),
    ];
    return { ...(await this.#applyLog(state.backendPath, 'not')), isExact: false, notes };
  }

  /** Takes all committed records, and applies the WAL to them. */
  async #patch(path: string, earlier: Draft | undefined): Promise<Draft> {
    const remains = this.#remains(false);
    const filled = await changeStore(path, this.#dependencies, async (target) => {
      await remains.read(target);
      return await this.#fillFrom(earlier, target, remains);
    });
    const isPlaced = remains.index > 0 && !remains.isAheadOfIndex;
    const notes = [...keyNotes(remains, filled), ...settingNotes(remains)];
    const made = await this.#applyLog(path, isPlaced ? 'up to a gap' : 'not');
    if (notes.length > 0 && made.index > remains.index) {
      notes.push({
        text: `the WAL was applied to this incomplete state: writes after entry ${remains.index} may have had other results`,
      });
    }
    return { ...made, isExact: notes.length === 0, notes };
  }

  /** Takes all records of keys. Everything else is that of `patched`, which has what the WAL could add. */
  async #patchAhead(patched: Draft, earlier: Draft | undefined): Promise<Draft> {
    const dependencies = this.#dependencies;
    const path = `${patched.backendPath}-ahead`;
    const settingsPath = `${patched.backendPath}-settings`;
    await changeStore(settingsPath, dependencies, (to) =>
      changeStore(patched.backendPath, dependencies, (from) => copySettings(to, from)),
    );
    await dependencies.disk.removeTree(patched.backendPath);
    const remains = this.#remains(false);
    const notes = await changeStore(path, dependencies, async (target) => {
      await remains.read(target, true);
      const filled = await this.#fillFrom(earlier, target, remains);
      await changeStore(settingsPath, dependencies, (from) => copySettings(target, from));
      const lost = keyNotes(remains, filled);
      const hasHoles = await hasGapAfter(target, remains.committedRevision);
      const mayBePurged = lost.length === 0 && (hasHoles || remains.isBehindPurge);
      return [...lost, ...settingNotes(remains), ...tailNotes(patched, mayBePurged)];
    });
    return { ...(await this.#applyLog(path, 'not')), isExact: false, notes };
  }

  /** Fills the holes in the copy of `remains`. Returns how many of the counted records it has added. */
  async #fillFrom(
    earlier: Draft | undefined,
    target: Backend,
    remains: StoreRemains,
  ): Promise<number> {
    if (earlier === undefined) return 0;
    return await changeStore(earlier.backendPath, this.#dependencies, async (from) => {
      const mark = target.getSync(Bucket.meta, SCHEDULED_COMPACTION_KEY);
      const compacted = mark === undefined ? 0 : mainOfRevisionKey(mark);
      const border = encodeMainRevision(compacted + 1);
      const added = await fillHoles(target, from, { gte: border });
      // Records from before the compaction may be garbage, so they are not counted. They are
      // taken only from a state after the compaction; an earlier one would bring deleted keys
      // back.
      if (added !== remains.missingRecords && earlier.revision >= compacted)
        await fillHoles(target, from, { lt: border });
      return added;
    });
  }

  async #finish(made: Draft, survey: StoreRemains): Promise<Salvaged> {
    const { lastIndex } = this.#log;
    const { memberDirectory } = this.#source;
    const notes = [...made.notes];
    let result = made;
    if (made.index < lastIndex && this.#options.skipsGaps) {
      result = { ...(await this.#applyLog(made.backendPath, 'all')), isExact: false };
      notes.push({
        text: `writes after revision ${made.revision} are lost, and later transactions may have had other results`,
      });
    } else if (made.index < lastIndex) {
      notes.push({
        text: `the WAL goes on to entry ${lastIndex}, but does not continue this state at entry ${made.index}: to apply what it has anyway, ${this.#options.skipGapsAdvice ?? 'add --skip-gaps'}`,
      });
    }
    if (result.revision <= EMPTY_REVISION && !(result.isExact && result.index >= lastIndex)) {
      const advice =
        result.index < lastIndex
          ? ': to apply what the WAL has after its gap, add --skip-gaps'
          : '';
      throw new RestoreError(`no key can be read in ${memberDirectory}${advice}`);
    }
    if (this.#mayLackEntries(made) && !doubtSettings(notes)) notes.push(settingsEndAt(made));
    if (!(await changeStore(result.backendPath, this.#dependencies, isClosed))) {
      const isFlagInDoubt = notes.some((note) => note.doubtsAuthentication);
      if (doubtSettings(notes) && (await this.#endsWithUsers(isFlagInDoubt ? 0 : made.index))) {
        await changeStore(result.backendPath, this.#dependencies, (backend) =>
          putAll(backend, [enabledRecord(true)]),
        );
        result = { ...result, isExact: false };
        notes.push({ text: 'authentication is switched on, because the WAL has writes of users' });
      } else notes.push(...authenticationNotes(notes));
    }
    if (!result.isExact) {
      await changeStore(result.backendPath, this.#dependencies, (backend) => {
        const records = lostRootRecords(backend);
        if (records.length === 0) return;
        putAll(backend, records);
        notes.push({
          text: 'the user root was lost, and is back without a password: after the start, run "etcdutl reset-root-password"',
        });
      });
    }
    const texts = notes.map(({ text }) => text);
    return { ...result, notes: [...(await this.#sourceNotes(result, survey)), ...texts] };
  }

  /** Whether the entries after `index` show that authentication was on in the end. */
  async #endsWithUsers(index: number): Promise<boolean> {
    let isOn = false;
    for await (const { type, data } of this.#log.entriesAfter(index)) {
      if (type !== EntryType.normal) continue;
      try {
        const { kind, requester } = decodeInternalRequest(data);
        // etcd names a certificate's owner also without authentication. A store without users has the revision 1.
        isOn = kind !== RequestKind.authDisable && (isOn || requester.authRevision > 1);
      } catch (error) {
        // A leader's first entry is empty, and etcd has written entries of its v2 API.
        if (!(error instanceof WireError)) throw error;
      }
    }
    return isOn;
  }

  /** Only a whole WAL shows that nothing came after a state: the metadata can lose its log without a trace. */
  #mayLackEntries({ index }: Draft): boolean {
    const { lastIndex, commit, isCutShort, isEndInDoubt } = this.#log;
    return isCutShort || isEndInDoubt || index !== Math.max(lastIndex, commit);
  }

  async #sourceNotes({ index }: Draft, survey: StoreRemains): Promise<string[]> {
    const { lastIndex, commit, isCutShort, isEndInDoubt, damagedFiles } = this.#log;
    const { backendPath, walDirectory, others } = this.#source;
    const notes = [...survey.damagedFiles, ...damagedFiles].map(
      (path) => `${path} is damaged or incomplete`,
    );
    await assertNoDamageNoted(this.#dependencies.disk, backendPath).catch((error: unknown) => {
      notes.push(`the member had found damage: ${errorText(error)}`);
    });
    if (lastIndex === 0)
      notes.push(`there is no WAL in ${walDirectory}: the last writes may be missing`);
    else if (isCutShort || lastIndex < Math.max(index, commit)) {
      notes.push('the end of the WAL is lost: the last writes may be missing');
    } else {
      if (isEndInDoubt)
        notes.push('the end of the WAL cannot be verified: the last writes may be missing');
      if (index > Math.max(commit, survey.index)) {
        notes.push(
          'the last entries of the WAL are included, although they may not have been acknowledged',
        );
      }
    }
    return [
      ...notes,
      ...others.map((directory) => `to read ${directory} instead, name it in --data-dir`),
    ];
  }
}

function putAll(backend: Backend, records: readonly AuthRecord[]): void {
  for (const { bucket, key, value } of records) if (value) backend.put(bucket, key, value);
  backend.closeGroup();
}

/** Whether a revision after this one lacks records, which only a compaction or damage can cause. */
async function hasGapAfter(store: Backend, revision: number): Promise<boolean> {
  const gaps = new RevisionGaps(revision + 1);
  for await (const batch of store.scan(Bucket.key, { gte: encodeMainRevision(revision + 1) })) {
    if (gaps.isIn(batch, revision)) return true;
  }
  return false;
}

/** Gives `target` the leases, users and other buckets of `from`, and its applied index. The keys of `target` stay. */
async function copySettings(target: Backend, from: Backend): Promise<void> {
  for (const bucket of BUCKET_NAMES.filter((name) => name !== Bucket.key)) {
    await target.deleteRange(bucket);
    for await (const batch of from.scan(bucket)) {
      for (const [key, value] of batch) target.put(bucket, key, value);
      target.closeGroup();
      await target.whenNotFull();
    }
  }
  target.closeEntry(from.consistentIndex, from.consistentTerm);
}

/** Returns how many records it has added. */
async function fillHoles(target: Backend, from: Backend, range: ScanRange): Promise<number> {
  let added = 0;
  for await (const batch of from.scan(Bucket.key, range)) {
    for (const [key, value] of batch) {
      if (target.getSync(Bucket.key, key) !== undefined) continue;
      target.put(Bucket.key, key, value);
      added++;
    }
    target.closeGroup();
    await target.whenNotFull();
  }
  return added;
}
