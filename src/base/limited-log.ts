import type { Clock } from './clock.js';
import type { LogFields, Logger } from './logger.js';

/** Lines written per interval; further ones are only counted. */
const LINES_PER_INTERVAL = 10;
const INTERVAL_MS = 1000;
const MAX_SUBJECTS = 1000;

class Interval {
  beganAtMs = Number.NEGATIVE_INFINITY;
  lines = 0;
  omitted = 0;
}

/** Limits log lines that anyone on the network can cause. */
export class LimitedLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #general = new Interval();
  readonly #bySubject = new Map<string, Interval>();

  constructor(dependencies: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
  }

  debug(message: string, fields: LogFields): void {
    this.#logger.debug(message, fields);
  }

  /** Logs a warning with the number of lines omitted before it, or omits this one too. */
  warn(message: string, fields: LogFields): void {
    this.#write(this.#general, LINES_PER_INTERVAL, message, fields);
  }

  /** Like {@link warn}, with one line per interval for each message and subject, such as a member. */
  warnAbout(subject: string, message: string, fields: LogFields = {}): void {
    const key = `${message} ${subject}`;
    const interval = this.#bySubject.get(key) ?? new Interval();
    if (this.#bySubject.size >= MAX_SUBJECTS) this.#bySubject.clear();
    this.#bySubject.set(key, interval);
    this.#write(interval, 1, message, fields);
  }

  #write(interval: Interval, maxLines: number, message: string, fields: LogFields): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - interval.beganAtMs >= INTERVAL_MS) {
      interval.beganAtMs = nowMs;
      interval.lines = 0;
    }
    if (interval.lines >= maxLines) {
      interval.omitted++;
      return;
    }
    interval.lines++;
    this.#logger.warn(
      message,
      interval.omitted > 0 ? { ...fields, omitted: interval.omitted } : fields,
    );
    interval.omitted = 0;
  }
}
