/** Finds the state that `--rev`, `--at` and `--from` name. */
import { rmSync } from 'node:fs';
import { mkdtemp, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Moment, planRestore } from '../../backup/index.js';
import { systemClock } from '../../base/clock.js';
import { asError } from '../../base/errors.js';
import { silentLogger } from '../../base/logger.js';
import { KeyValue } from '../../proto/generated/mvccpb.js';
import { Replay, replayTo } from '../../server/backup/index.js';
import { SnapshotFile, salvageCommand } from '../../server/restore/snapshot-file.js';
import { convertDatabase } from '../../server/snapshots/convert.js';
import { BoltCorruptError } from '../../storage/bolt/index.js';
import { nodeDisk } from '../../storage/disk.js';
import { openErrorText } from '../etcdctl/file-errors.js';
import { isUnknownMethod, REVISION_AT } from '../etcdctl/inspect-methods.js';
import type { KeyRange } from '../etcdctl/ranges.js';
import { lateNote, wantedMoment } from '../etcdutl/backup.js';
import {
  CLUSTER_OPTION,
  chooseCluster,
  KEY_OPTION,
  openBackup,
  timeText,
} from '../etcdutl/backup-parts.js';
import { UsageError } from '../framework/arguments.js';
import { EXIT } from '../framework/exit.js';
import { integerOption, type OptionValues, textOption } from '../framework/options.js';
import type { Terminal } from '../framework/terminal.js';
import { type Cluster, HistoryState, isRefusal } from './cluster.js';
import type { State } from './state.js';

export const TEMP_OPTION = textOption(
  'temp-dir',
  '',
  "for temporary files; by default the system's folder",
);
export const tempFolderOf = (options: OptionValues): string => options.text('temp-dir') || tmpdir();

export const SOURCE_OPTIONS = [
  integerOption('rev', 'the keys as they were at this revision'),
  textOption('at', '', 'the keys as they were at a time like 2026-12-17T09:30:00Z'),
  textOption('from', '', 'read the backup at this URL, or this snapshot file, not the history'),
  KEY_OPTION,
  CLUSTER_OPTION,
  TEMP_OPTION,
];

const USE_FROM = 'Name the backup or a snapshot file with --from';
/** A state may be older than the requested time by this much, as in a backup. */
const MAX_UNTIMED_MS = 10_000;
const PART_BYTES = 1024 * 1024;
const TOOLS = { disk: nodeDisk, clock: systemClock, logger: silentLogger };

export class Source {
  readonly #options: OptionValues;
  readonly #terminal: Terminal;
  readonly #from: string;
  readonly #moment: Moment;

  /** @throws UsageError */
  constructor(options: OptionValues, terminal: Terminal) {
    this.#options = options;
    this.#terminal = terminal;
    this.#from = options.text('from');
    this.#moment = wantedMoment(options, 'rev');
    if (options.isGiven('rev') && options.integer('rev') < 1) {
      throw new UsageError('--rev must be 1 or more');
    }
    if ((this.#moment.unixMs ?? 0) > systemClock.unixMs() + MAX_UNTIMED_MS) {
      throw new Error(`${timeText(this.#moment.unixMs ?? 0)} is in the future`);
    }
  }

  get isHistory(): boolean {
    return this.#from === '';
  }

  get hasMoment(): boolean {
    return (this.#moment.revision ?? this.#moment.unixMs) !== undefined;
  }

  async isSnapshot(): Promise<boolean> {
    return !this.isHistory && (await this.#backupUrl()) === undefined;
  }

  async withHistory(
    cluster: Cluster,
    newest: number,
    work: (state: State) => Promise<void>,
  ): Promise<void> {
    const { unixMs, revision: given = newest, expectedRevision } = this.#moment;
    if (expectedRevision !== undefined) throw new UsageError('give either --rev or --at');
    const revision = unixMs === undefined ? given : await this.#revisionAt(cluster, unixMs);
    if (given > newest) throw new Error(`the cluster is only at revision ${newest}`);
    this.#say(`Reading revision ${revision} from the history`);
    await work(new HistoryState(cluster, revision)).catch((error: unknown) => {
      if (!isRefusal(error, 'Compacted')) throw error;
      throw new Error(`revision ${revision} has been compacted. ${USE_FROM}`);
    });
  }

  /** Unpacks `--from` into a temporary store. `clusterId` chooses among the clusters of a backup. */
  async withSaved(clusterId: string, work: (state: State) => Promise<void>): Promise<void> {
    const url = await this.#backupUrl();
    const folder = await mkdtemp(join(tempFolderOf(this.#options), 'kvorum-source-')).catch(
      (error: unknown) => {
        throw new Error(`${asError(error).message}. Choose a folder with --temp-dir`);
      },
    );
    const remove = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
    // The folder has the whole store, without encryption.
    process.once('exit', remove);
    const exit = (): never => process.exit(EXIT.interrupted);
    process.once('SIGHUP', exit);
    const stopListening = this.#terminal.onInterrupt(exit);
    try {
      const path = join(folder, 'backend');
      this.#say(`Unpacking into ${folder}`);
      const origin = await (url === undefined
        ? this.#unpackSnapshot(path)
        : this.#unpackBackup(url, clusterId, path));
      const replay = await Replay.open(path, TOOLS);
      try {
        const state = savedState(replay, this.#moment.revision ?? replay.revision);
        this.#say(`Reading revision ${state.revision} from ${origin}`);
        await work(state);
      } finally {
        await replay.close();
      }
    } finally {
      stopListening();
      process.off('exit', remove).off('SIGHUP', exit);
      remove();
    }
  }

  /** Undefined for a snapshot file. */
  async #backupUrl(): Promise<string | undefined> {
    if (/^[a-z\d]+:\/\//i.test(this.#from)) return this.#from;
    const found = await stat(this.#from).catch((error: unknown) => {
      throw new Error(openErrorText(this.#from, error));
    });
    if (!found.isDirectory()) return undefined;
    if (await nodeDisk.exists(join(this.#from, 'member'))) {
      throw new Error(
        `${this.#from} is a data directory. For a snapshot of it, run: ${salvageCommand(this.#from)}`,
      );
    }
    return pathToFileURL(resolve(this.#from)).href;
  }

  async #unpackSnapshot(path: string): Promise<string> {
    if (this.#moment.unixMs !== undefined) {
      throw new Error('a snapshot file knows no times: leave --at out, or use --rev');
    }
    const file = await SnapshotFile.open(this.#from, nodeDisk).catch((error: unknown) => {
      if (!(error instanceof BoltCorruptError)) throw error;
      throw new Error(
        `${this.#from} is no whole snapshot (${error.message}). A file of JSON is for "kvorum import"`,
      );
    });
    try {
      if (file.hasDigest) await file.checkDigest();
      else this.#say('note: the file has no checksum, so damage in it may go unnoticed');
    } finally {
      await file.close();
    }
    await convertDatabase(this.#from, path, {}, TOOLS);
    return 'the snapshot';
  }

  async #unpackBackup(url: string, clusterId: string, path: string): Promise<string> {
    const moment = this.#moment;
    const opened = await openBackup(url, this.#options.text(KEY_OPTION.name));
    const { storage } = opened;
    const hasOwn = [...opened.histories, ...opened.hidden].some(
      ({ cluster }) => cluster === clusterId,
    );
    const named = this.#options.text('cluster');
    const { histories } = chooseCluster(opened, named || (hasOwn ? clusterId : ''), moment);
    const plan = await planRestore(storage, histories, moment);
    if (named === '' && clusterId !== '' && !hasOwn) {
      const other = histories[0]?.cluster;
      throw new Error(
        `the backup is of cluster ${other}, but this is ${clusterId}. To use it all the same, add --cluster=${other}`,
      );
    }
    const { unixMs } = await replayTo({ moment, histories }, path, plan, { ...TOOLS, storage });
    if (plan.isLate) this.#say(`note: ${lateNote({ ...plan, unixMs })}`);
    return `the backup, of ${timeText(unixMs)}`;
  }

  async #revisionAt(cluster: Cluster, unixMs: number): Promise<number> {
    const found = await cluster.call(REVISION_AT, { unixMs }).catch((error: unknown) => {
      if (!isUnknownMethod(error)) throw error;
      throw new Error('this server does not tell when it has written a revision: use --rev');
    });
    if (found.revision === 0) {
      throw new Error(
        `the member does not know its revision at ${timeText(unixMs)}: it has started later, or its clock was set back. ` +
          'Use --rev, or name the backup with --from',
      );
    }
    if (found.nextRevision === found.revision) return found.revision;
    const unsure =
      `the cluster went from revision ${found.revision} to ${found.nextRevision} ` +
      `between ${timeText(found.unixMs)} and ${timeText(found.nextUnixMs)}`;
    if (unixMs - found.unixMs > MAX_UNTIMED_MS) {
      throw new Error(`${unsure}. Choose one with --rev, or name the backup with --from`);
    }
    this.#say(`note: ${unsure}; the earlier one counts`);
    return found.revision;
  }

  #say(line: string): void {
    this.#terminal.writeError(`${line}\n`);
  }
}

/** @throws Error if the store lacks the revision */
function savedState(replay: Replay, revision: number): State {
  const oldest = Math.max(replay.compactedRevision, 1);
  if (revision < oldest || revision > replay.revision) {
    throw new Error(`the snapshot has only the revisions ${oldest} to ${replay.revision}`);
  }
  const optionsOf = ({ key, rangeEnd }: KeyRange) => ({
    ...{ start: key.toString('latin1'), end: rangeEnd.toString('latin1'), revision },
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
