/** Finds the state that `--rev`, `--at` and `--from` name. */

import { access, constants, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  BackupError,
  MARK_INTERVAL_MS,
  type Moment,
  planRestore,
  type SourceFile,
} from '../../backup/index.js';
import { systemClock } from '../../base/clock.js';
import { silentLogger } from '../../base/logger.js';
import { parseAge } from '../../base/parse-time.js';
import { Inspect } from '../../proto/generated/kvorumpb.js';
import { KeyValue } from '../../proto/generated/mvccpb.js';
import { Replay, replayTo } from '../../recovery/backup/index.js';
import { SnapshotFile } from '../../recovery/restore/snapshot-file.js';
import { convertDatabase } from '../../server/snapshots/convert.js';
import { BoltCorruptError } from '../../storage/bolt/index.js';
import { nodeDisk } from '../../storage/disk.js';
import { openErrorText } from '../etcdctl/file-errors.js';
import type { KeyRange } from '../etcdctl/ranges.js';
import { lateNote } from '../etcdutl/backup.js';
import {
  CLUSTER_OPTION,
  chooseCluster,
  KEY_OPTION,
  openBackup,
  timeText,
} from '../etcdutl/backup-parts.js';
import { atOption, momentWarning, TIME_EXAMPLES, wantedMoment } from '../etcdutl/moment.js';
import { fileNamedBy, withPlainFile, withTemporaryDirectory } from '../etcdutl/source.js';
import { UsageError } from '../framework/arguments.js';
import type { Invocation } from '../framework/command.js';
import { integerOption, type OptionValues, textOption } from '../framework/options.js';
import type { Terminal } from '../framework/terminal.js';
import { type Cluster, HistoryState, isRefusal } from './cluster.js';
import { revisionsAround, skewOf } from './member-time.js';
import { Selection } from './selection.js';
import type { State } from './state.js';
import { checkDecided, MAX_UNTIMED_MS, type RevisionFinder } from './unclear-time.js';

export const TEMP_OPTION = textOption(
  'temp-dir',
  '',
  "for temporary files; by default the system's directory",
);
export const tempDirectoryOf = (options: OptionValues): string =>
  options.text('temp-dir') || tmpdir();

export const SOURCE_OPTIONS = [
  integerOption('rev', 'the keys as they were at this revision'),
  atOption(`the keys as they were at a time like ${TIME_EXAMPLES}`),
  textOption('from', '', 'read the backup or snapshot at this path or URL, not the history'),
  KEY_OPTION,
  CLUSTER_OPTION,
  TEMP_OPTION,
];

const USE_FROM = 'Name the backup or a snapshot file with --from';
const TOOLS = { disk: nodeDisk, clock: systemClock, logger: silentLogger };

/** A store that was made of `--from`. */
interface Unpacked {
  readonly origin: string;
  /** Set if the store goes on after the wanted revision, with writes that may have been made before `--at`. */
  readonly revision?: number | undefined;
}

/** Gets the wanted state, and with `--until` the state at that revision. */
type Work = (state: State, end: State | undefined) => Promise<void>;

interface SourceOptions {
  readonly until?: number | undefined;
  /** The line is an earlier one, with the flags that its run has printed. */
  readonly isRepeated?: boolean;
  /** Where it says what it reads. */
  readonly progress?: Terminal;
}

export class Source {
  readonly selection: Selection;
  readonly #options: OptionValues;
  readonly #terminal: Terminal;
  readonly #progress: Terminal;
  readonly #from: string;
  readonly #until: number | undefined;
  #moment: Moment;
  #isOnMemberClock = false;
  #sameMomentFlag = '';
  #file: Promise<SourceFile | undefined> | undefined;

  /** @throws UsageError */
  constructor(
    invocation: Invocation,
    terminal: Terminal,
    { until, isRepeated, progress = terminal }: SourceOptions = {},
  ) {
    const { options } = invocation;
    this.#options = options;
    this.#terminal = terminal;
    this.#progress = progress;
    this.#from = options.text('from');
    this.#until = until;
    // First, because the rest of a mistyped time looks like keys.
    this.#moment = wantedMoment(options, 'rev');
    this.selection = new Selection(invocation);
    if (isRepeated && this.#isRelative) {
      if (!options.isGiven('rev')) {
        throw new UsageError(
          'a time with "ago" has moved on since the first run: add the --rev or --at that it has printed',
        );
      }
      this.#moment = { revision: options.integer('rev') };
    }
    if (options.isGiven('from') && this.isHistory)
      this.#warn('warning: --from is empty, so the running cluster is read');
    if (options.isGiven('rev') && options.integer('rev') < 1) {
      throw new UsageError('--rev must be 1 or more');
    }
    if (until !== undefined && until <= (this.#moment.revision ?? until))
      throw new UsageError('--until needs --rev with an earlier revision, and no --at');
  }

  /** The flag that a second run needs to read the same state, with a space after it; empty if it needs none. */
  get sameMomentFlag(): string {
    return this.#sameMomentFlag;
  }

  get #isRelative(): boolean {
    return parseAge(this.#options.text('at')) !== undefined && this.#moment.unixMs !== undefined;
  }

  /** Counts an age on the member's clock, where the times of the history and the backup were taken. */
  async useClockOf(cluster: Cluster): Promise<void> {
    const { unixMs } = this.#moment;
    // Another cluster has other clocks.
    if (unixMs === undefined || (!this.isHistory && this.#options.text('cluster') !== '')) return;
    const skew = await skewOf(cluster);
    if (skew === undefined) return;
    this.#isOnMemberClock = true;
    this.#terminal.writeError(skew.warning);
    if (!this.#isRelative) refuseFuture(unixMs - Math.max(skew.aheadMs, 0), unixMs);
    else this.#moment = { ...this.#moment, unixMs: Math.max(unixMs + skew.aheadMs, 0) };
  }

  #checkMoment(): void {
    if (this.#isOnMemberClock) return;
    const { unixMs = 0 } = this.#moment;
    refuseFuture(unixMs, unixMs);
    // Without the member's clock, the history has no times.
    if (!this.isHistory || unixMs === 0)
      this.#terminal.writeError(momentWarning(this.#options, this.#moment));
  }

  get isHistory(): boolean {
    return this.#from === '';
  }

  get hasMoment(): boolean {
    return (this.#moment.revision ?? this.#moment.unixMs) !== undefined;
  }

  /** Undefined for the history and a backup. */
  async snapshot(): Promise<SourceFile | undefined> {
    if (!this.isHistory) this.#file ??= fileNamedBy(this.#from);
    return this.#file;
  }

  async withHistory(cluster: Cluster, newest: number, work: Work): Promise<void> {
    this.#checkMoment();
    const until = this.#until;
    const { unixMs, revision: given = newest, expectedRevision } = this.#moment;
    if (expectedRevision !== undefined) throw new UsageError('give either --rev or --at');
    if ((until ?? given) > newest) throw new Error(`the cluster is only at revision ${newest}`);
    const around = unixMs === undefined ? undefined : await revisionsAround(cluster, unixMs);
    const state = new HistoryState(cluster, around?.revision ?? given);
    // Unlike a time, a revision means the same at every member.
    if (this.#isRelative) this.#sameMomentFlag = `--rev=${state.revision} `;
    try {
      if (around?.isOpen) {
        const unclear = { state, lastRevision: around.nextRevision, isVague: around.isVague };
        const note = await checkDecided(unclear, this.selection, (request) =>
          cluster.call(Inspect.methods.revisions, request),
        );
        this.#terminal.writeError(note);
      }
      this.#say(`Reading revision ${state.revision} from the history`);
      await work(state, until === undefined ? undefined : new HistoryState(cluster, until));
    } catch (error) {
      if (!isRefusal(error, 'Compacted')) throw error;
      throw new Error(`revision ${state.revision} has been compacted. ${USE_FROM}`);
    }
  }

  /** Unpacks `--from` into a temporary store. `clusterId` chooses among the clusters of a backup. */
  async withSaved(clusterId: string, work: Work): Promise<void> {
    this.#checkMoment();
    if (this.#isRelative) this.#sameMomentFlag = `--at=${timeText(this.#moment.unixMs ?? 0)} `;
    const until = this.#until;
    const snapshot = await this.snapshot();
    const parent = tempDirectoryOf(this.#options);
    await access(`${parent}/`, constants.W_OK).catch((error: unknown) => {
      throw new Error(`${openErrorText(parent, error)}. Choose a directory with --temp-dir`);
    });
    await withTemporaryDirectory(parent, this.#terminal, async (directory) => {
      const path = join(directory, 'backend');
      this.#say(`Unpacking into ${directory}`);
      const { origin, revision = this.#moment.revision } = await (snapshot === undefined
        ? this.#unpackBackup(clusterId, path)
        : this.#unpackSnapshot(snapshot, directory, path));
      await using replay = await Replay.open(path, TOOLS);
      const state = savedState(replay, revision ?? replay.revision);
      if (this.#moment.unixMs !== undefined && state.revision < replay.revision) {
        const unclear = { state, lastRevision: replay.revision, isVague: false };
        this.#terminal.writeError(
          await checkDecided(unclear, this.selection, savedRevisions(replay)),
        );
      }
      this.#say(`Reading revision ${state.revision} from ${origin}`);
      await work(state, until === undefined ? undefined : savedState(replay, until));
    });
  }

  #unpackSnapshot(source: SourceFile, directory: string, path: string): Promise<Unpacked> {
    if (this.#moment.unixMs !== undefined) {
      throw new Error('a snapshot file knows no times: leave --at out, or use --rev');
    }
    return withPlainFile(source, directory, this.#terminal, async (plain) => {
      {
        await using file = await SnapshotFile.open(plain, nodeDisk).catch((error: unknown) => {
          if (!(error instanceof BoltCorruptError)) throw error;
          throw new Error(
            `${this.#from} is not a whole snapshot, plain or gzip (${error.message}). A file of JSON is for "kvorum import"`,
          );
        });
        if (file.hasDigest) await file.checkDigest();
        else this.#warn('note: the file has no checksum, so damage in it may go unnoticed');
      }
      await convertDatabase(plain, path, {}, TOOLS);
      return { origin: 'the snapshot' };
    });
  }

  async #unpackBackup(clusterId: string, path: string): Promise<Unpacked> {
    const moment = this.#until === undefined ? this.#moment : { revision: this.#until };
    const opened = await openBackup(this.#from, this.#options.text(KEY_OPTION.name));
    const { storage } = opened;
    const hasOwn = [...opened.timelines, ...opened.hidden].some(
      ({ cluster }) => cluster === clusterId,
    );
    const named = this.#options.text('cluster');
    const { timelines } = chooseCluster(opened, named || (hasOwn ? clusterId : ''), moment);
    const plan = await planRestore(storage, timelines, moment);
    if (named === '' && clusterId !== '' && !hasOwn) {
      const other = timelines[0]?.cluster;
      throw new Error(
        `the backup is of cluster ${other}, but this is ${clusterId}. To use it all the same, add --cluster=${other}`,
      );
    }
    if (plan.isLate && plan.last) this.#warn(`note: ${lateNote({ ...plan, ...plan.last })}`);
    const tools = { ...TOOLS, storage };
    const originAt = (unixMs: number): string => `the backup, of ${timeText(unixMs)}`;
    // The next mark of the backup also has writes from shortly before the time.
    const { last } = plan;
    if (
      last !== undefined &&
      moment.unixMs !== undefined &&
      moment.unixMs > last.unixMs &&
      moment.expectedRevision === undefined
    ) {
      const later = await planRestore(storage, timelines, {
        unixMs: moment.unixMs + MARK_INTERVAL_MS,
      }).catch(skipRefusal);
      if (later?.full.name === plan.full.name && (later.last?.index ?? 0) > last.index) {
        let [revision, compacted] = [0, 0];
        const observer = {
          reached(replay: Replay): undefined {
            if (replay.index <= last.index) revision = replay.revision;
            compacted = replay.compactedRevision;
          },
          ended: async () => {},
        };
        await replayTo({ moment: {}, timelines, observer }, path, later, tools);
        if (compacted <= revision) return { origin: originAt(last.unixMs), revision };
        await rm(path, { recursive: true });
      }
    }
    return { origin: originAt((await replayTo({ moment, timelines }, path, plan, tools)).unixMs) };
  }

  #say(line: string): void {
    this.#progress.writeError(`${line}\n`);
  }

  #warn(line: string): void {
    this.#terminal.writeError(`${line}\n`);
  }
}

/** `localMs` is the time on this machine's clock. */
function refuseFuture(localMs: number, typedMs: number): void {
  if (localMs > systemClock.unixMs() + MAX_UNTIMED_MS)
    throw new Error(`${timeText(typedMs)} is in the future`);
}

function skipRefusal(error: unknown): undefined {
  if (!(error instanceof BackupError)) throw error;
}

// The rest reads the temporary store that was made from a backup or a snapshot.

const PART_BYTES = 1024 * 1024;

/** @throws Error if the store lacks the revision */
function savedState(replay: Replay, revision: number): State {
  const oldest = Math.max(replay.compactedRevision, 1);
  if (revision < oldest || revision > replay.revision) {
    throw new Error(`the snapshot has only the revisions ${oldest} to ${replay.revision}`);
  }
  const optionsOf = ({ key, rangeEnd }: KeyRange) => ({
    start: key.toString('latin1'),
    end: rangeEnd.toString('latin1'),
    revision,
  });
  // Records are views of the store's memory.
  const decode = (record: Buffer): KeyValue => KeyValue.decode(Buffer.copyBytesFrom(record));
  return {
    revision,
    async probe(range) {
      const { records, count } = replay.keys.range({
        ...optionsOf(range),
        limit: 1,
        keysOnly: true,
      });
      return { first: records.map(decode)[0]?.key, count };
    },
    async *read(range, keysOnly) {
      const reader = replay.keys.openRangeReader({ ...optionsOf(range), keysOnly });
      for (;;) {
        const { records, end } = await reader.next(PART_BYTES);
        yield Array.from(records, decode);
        if (end !== undefined) return;
      }
    },
  };
}

const savedRevisions =
  (replay: Replay): RevisionFinder =>
  async ({ key, rangeEnd, limit, afterRevision: after, beforeRevision: before }) => {
    const range = { start: key.toString('latin1'), end: rangeEnd.toString('latin1') };
    const options = { ...range, limit, after, before };
    const found = await replay.keys.inspector.revisions(options, { isGone: false });
    const revisions = found.revisions.map((one) => ({
      ...one,
      firstKey: Buffer.from(one.firstKey, 'latin1'),
    }));
    return { revisions, more: found.more };
  };
