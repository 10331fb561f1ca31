import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { fileVersions } from './files.js';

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

export interface ReloadingOptions<Value> {
  /** The files from which the value is created. */
  readonly paths: readonly string[];
  /** Creates the value from the files. Throws if they are invalid. */
  readonly load: () => Value;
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
  #versions: string;
  #loadAgainAtMs: number;
  #value: Value;
  #lastComplaint = '';
  #complainAgainAtMs = 0;

  /** @throws the errors of `load` */
  constructor(options: ReloadingOptions<Value>, dependencies: ReloadingDependencies) {
    this.#options = options;
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.#loadAgainAtMs = this.#clock.nowMs() + SETTLING_MS;
    this.#versions = fileVersions(options.paths);
    this.#value = options.load();
  }

  /** The value for the current files, or the last valid one. */
  get current(): Value {
    let versions: string;
    try {
      versions = fileVersions(this.#options.paths);
    } catch (error) {
      this.#complain(error);
      return this.#value;
    }
    const nowMs = this.#clock.nowMs();
    const isNew = versions !== this.#versions;
    if (!isNew && nowMs < this.#loadAgainAtMs) return this.#value;
    this.#versions = versions;
    this.#loadAgainAtMs = isNew ? nowMs + SETTLING_MS : Number.POSITIVE_INFINITY;
    try {
      this.#value = this.#options.load();
      this.#lastComplaint = '';
      if (isNew) this.#logger.info(`reloaded changed ${this.#options.label}`, this.#fields());
    } catch (error) {
      // The cause may go away without a change of the files.
      this.#loadAgainAtMs = nowMs + SETTLING_MS;
      this.#complain(error);
    }
    return this.#value;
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
