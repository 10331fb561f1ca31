import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { ChangingFile, type ReadFile } from './files.js';

/**
 * After a change, files may be written to again without a visible change of their time. So they are loaded once more after
 * this time, measured by the monotonic clock: the files' own times may lie in its future.
 */
const SETTLING_MS = 2000;
/**
 * How often the same warning is repeated: it may be the last chance to notice before a certificate
 * expires.
 */
const COMPLAINT_INTERVAL_MS = 3_600_000;

/** How long a handshake waits for a disk that hangs, before it uses the files that it knows. */
export const PATIENCE_MS = 500;

export interface ReloadingOptions<Value> {
  /** The files from which the value is created. */
  readonly paths: readonly string[];
  /** Creates the value from the files. Throws if they are invalid. */
  readonly load: (read: ReadFile) => Value;
  /** The name of the value in the log. */
  readonly label: string;
}

export interface ReloadingDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * A value that is created from files, and created again when they change. If the new files are invalid, for
 * example because only some of them are replaced yet, the last valid value is kept and a warning logged.
 */
export class Reloading<Value> {
  readonly #options: ReloadingOptions<Value>;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #files: readonly ChangingFile[];
  #lastCheck: Promise<void> = Promise.resolve();
  /** The next check, which callers share. Set until that check begins. */
  #nextCheck: Promise<void> | undefined;
  #versions: string;
  #loadAgainAtMs: number;
  #value: Value;
  #lastComplaint = '';
  #complainAgainAtMs = 0;

  /** @throws TlsError, and the errors of `load` */
  constructor(options: ReloadingOptions<Value>, dependencies: ReloadingDependencies) {
    this.#options = options;
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.#loadAgainAtMs = this.#clock.nowMs() + SETTLING_MS;
    this.#files = options.paths.map((path) => new ChangingFile(path));
    this.#versions = this.#files.map(({ first }) => first.version).join();
    this.#value = this.#load(this.#files.map(({ first }) => first.content));
  }

  /** The last valid value that {@link refresh} has found. */
  get current(): Value {
    return this.#value;
  }

  /**
   * Loads the files if they have changed before this call. One check runs at a time, and later callers share the next
   * one. While the disk hangs, the next check never begins, so callers wait at most {@link PATIENCE_MS}.
   */
  refresh(): Promise<void> {
    this.#nextCheck ??= new Promise((resolve) => {
      const cancel = this.#clock.setTimeout(resolve, PATIENCE_MS);
      this.#lastCheck = this.#lastCheck.then(async () => {
        this.#nextCheck = undefined;
        await this.#check();
        cancel();
        resolve();
      });
    });
    return this.#nextCheck;
  }

  async #check(): Promise<void> {
    const versions = (await Promise.all(this.#files.map((file) => file.version()))).join();
    const nowMs = this.#clock.nowMs();
    const isNew = versions !== this.#versions;
    if (!isNew && nowMs < this.#loadAgainAtMs) return;
    this.#versions = versions;
    this.#loadAgainAtMs = isNew ? nowMs + SETTLING_MS : Number.POSITIVE_INFINITY;
    try {
      const contents: Buffer[] = [];
      for (const file of this.#files) contents.push(await file.read());
      this.#value = this.#load(contents);
      this.#lastComplaint = '';
      if (isNew) this.#logger.info(`reloaded changed ${this.#options.label}`, this.#fields());
    } catch (error) {
      // The cause may go away without a change of the files.
      this.#loadAgainAtMs = nowMs + SETTLING_MS;
      this.#complain(error);
    }
  }

  #load(contents: readonly Buffer[]): Value {
    const { paths, load } = this.#options;
    return load((path) => contents[paths.indexOf(path)] ?? Buffer.alloc(0));
  }

  #complain(error: unknown): void {
    const complaint = errorText(error);
    const nowMs = this.#clock.nowMs();
    if (complaint === this.#lastComplaint && nowMs < this.#complainAgainAtMs) return;
    this.#lastComplaint = complaint;
    this.#complainAgainAtMs = nowMs + COMPLAINT_INTERVAL_MS;
    const message = `cannot reload changed ${this.#options.label}; the previous version remains in use`;
    this.#logger.warn(message, { ...this.#fields(), error: complaint });
  }

  #fields(): { files: readonly string[] } {
    return { files: this.#options.paths };
  }
}
