import { gunzipSync } from 'node:zlib';
import type { BackupOptions } from '../../../src/backup/backup.js';
import { MissingFileError } from '../../../src/backup/errors.js';
import { parseFileName } from '../../../src/backup/file-names.js';
import type { BackupFile, BackupStorage } from '../../../src/backup/index.js';
import type { Dice } from '../../support/dice.js';
import type { Life } from '../life.js';
import type { Scheduler } from '../scheduler.js';
import { LEDGER_KEYS } from './ledger.js';
import { compressInThisThread } from './zlib.js';

export const BUCKET_URL = 's3://bucket/backup';
export const OUTAGE_TEXT = '503 Service Unavailable';
const CALL_MS = 5;
const DAY_MS = 86_400_000;

/** The same place as seen with a key: nothing is encrypted here. */
export const HIDDEN_STORAGE: BackupStorage = {
  url: BUCKET_URL,
  async *list() {},
  read(name) {
    throw new MissingFileError(`${name} is missing`);
  },
  write: () => Promise.reject(new Error('only for names')),
  remove: () => Promise.reject(new Error('only for names')),
};

/** Where the continuous backup is. */
export class SimBucket {
  readonly options: BackupOptions;
  isAway = false;
  /** A call takes up to so long to get there, and its answer again. */
  callMs = CALL_MS;
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #files = new Map<string, Buffer>();
  /** Also those that were deleted since, each with the keys of the ledger in it. */
  readonly #written: (BackupFile & { readonly keys: readonly string[] })[] = [];

  constructor(dice: Dice, scheduler: Scheduler, options: Partial<BackupOptions> = {}) {
    this.#dice = dice;
    this.#scheduler = scheduler;
    this.options = {
      baseIntervalMs: dice.pick([5000, DAY_MS]) ?? DAY_MS,
      retentionMs: dice.pick([0, 5000, 7 * DAY_MS]) ?? 0,
      ...options,
    };
    compressInThisThread(scheduler);
  }

  get names(): string[] {
    return [...this.#files.keys()].sort();
  }

  get hasFullBackup(): boolean {
    return this.#written.some(({ kind }) => kind === 'full');
  }

  /** Whether there is a full backup, and nothing up to this entry was ever saved in a segment. */
  beginsAfter(index: number): boolean {
    return this.hasFullBackup && this.#written.every(({ first }) => first > index);
  }

  /** The keys of the ledger that were ever in a full backup, or in segments that follow one without a gap. */
  savedKeys(): Set<string> {
    const saved = new Set<string>();
    const ends = new Map<string, number>();
    // A segment can begin before the full backup that it continues, but it ends after it.
    for (const file of this.#written.toSorted((a, b) => a.index - b.index)) {
      const timeline = `${file.cluster}/${file.timeline}`;
      if (file.kind === 'segment' && file.first > (ends.get(timeline) ?? -1) + 1) continue;
      ends.set(timeline, file.index);
      for (const key of file.keys) saved.add(key);
    }
    return saved;
  }

  /** Zeroes the newest full backup or segment. */
  damageNewest(kind: BackupFile['kind']): void {
    const newest = this.#written.findLast((file) => file.kind === kind);
    if (newest !== undefined) this.#files.set(newest.name, Buffer.alloc(newest.sizeBytes));
  }

  heal(): void {
    this.isAway = false;
    this.callMs = CALL_MS;
  }

  /** Stands for a new URL. */
  empty(): void {
    this.#files.clear();
    this.#written.length = 0;
  }

  /** What a process calls. A call that is under way arrives even if the process has ended. */
  storageFor(life: Life, isSpared = (): boolean => false): BackupStorage {
    const call = <Result>(serve: () => Result): Promise<Result> =>
      new Promise((resolve, reject) => {
        if (!life.isAlive) return;
        this.#scheduler.after(this.#dice.between(1, this.callMs), () => {
          const answerMs = this.#dice.between(1, this.callMs);
          if (this.isAway && !isSpared()) {
            life.later(answerMs, () => reject(new Error(OUTAGE_TEXT)));
            return;
          }
          const result = serve();
          life.later(answerMs, () => resolve(result));
        });
      });
    const files = this.#files;
    const list = (): Promise<string[]> => call(() => this.names);
    return {
      url: BUCKET_URL,
      async *list(directory, after = '') {
        const prefix = directory === '' ? '' : `${directory}/`;
        yield* (await list()).filter((name) => name.startsWith(prefix) && name > after);
      },
      async *read(name) {
        const bytes = await call(() => files.get(name));
        if (bytes === undefined) throw new MissingFileError(`${name} is missing`);
        yield bytes;
      },
      write: async (name, content) => {
        const blocks: Buffer[] = [];
        for await (const block of content) blocks.push(Buffer.from(block));
        await call(() => this.#store(name, Buffer.concat(blocks)));
      },
      remove: (names) =>
        call(() => {
          for (const name of names) files.delete(name);
        }),
    };
  }

  #store(name: string, bytes: Buffer): void {
    this.#files.set(name, bytes);
    const file = parseFileName(name);
    if (file === undefined) return;
    const text = (file.kind === 'full' ? bytes : gunzipSync(bytes)).toString('latin1');
    // Members can begin timelines at the same moment. Only the last one counts, and all go on there.
    const isAbandoned = this.#written.some(({ timeline }) => timeline > file.timeline);
    this.#written.push({ ...file, keys: isAbandoned ? [] : (text.match(LEDGER_KEYS) ?? []) });
  }
}
