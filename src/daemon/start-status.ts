import type { Clock } from '../base/clock.js';
import { eventOf } from '../base/log-events.js';
import type { LogFields, Logger } from '../base/logger.js';

/** Each message costs a process, which may take this long. A quick start sends none. */
const INTERVAL_MS = 5000;
/** systemd drops a message of more than 4096 bytes. */
const MAX_LENGTH = 1000;

/** Shows in `systemctl status` what a start is doing. It follows the log, at any log level. */
export class StartStatus {
  readonly #send: (status: string) => Promise<void>;
  readonly #clock: Pick<Clock, 'setTimeout'>;
  #status = '';
  #isWaiting = false;
  #isOver = false;
  #sent: Promise<void> = Promise.resolve();
  #cancelTimer: (() => void) | undefined;

  constructor(send: (status: string) => Promise<void>, clock: Pick<Clock, 'setTimeout'>) {
    this.#send = send;
    this.#clock = clock;
  }

  /** A logger that writes to `logger`, and whose lines set the status. */
  watch(logger: Logger): Logger {
    const noting = (level: 'info' | 'warn') => (message: string, fields?: LogFields) => {
      if (!this.#isOver) this.#note(message, fields);
      logger[level](message, fields);
    };
    return {
      debug: (message, fields) => logger.debug(message, fields),
      info: noting('info'),
      warn: noting('warn'),
      error: (message, fields) => logger.error(message, fields),
      child: (caller) => this.watch(logger.child(caller)),
    };
  }

  /** No status is sent after this has resolved. */
  end(): Promise<void> {
    this.#isOver = true;
    this.#cancelTimer?.();
    return this.#sent;
  }

  #note(message: string, fields: LogFields = {}): void {
    const event = eventOf(fields);
    if (event === 'start-plan') {
      this.#isWaiting = fields.plan === 'wait';
      this.#show(String(fields.reason));
    } else if (event === 'waiting-for-quorum') {
      this.#isWaiting = true;
      this.#show('waiting for a quorum, or catching up with it; see docs/emergencies.md');
    } else if (event === 'waiting-for-members') {
      this.#isWaiting = true;
      this.#show(message);
    } else if (!this.#isWaiting) this.#show(`starting: ${message}`);
  }

  #show(status: string): void {
    if (status === this.#status) return;
    this.#status = status;
    this.#cancelTimer ??= this.#clock.setTimeout(() => {
      this.#cancelTimer = undefined;
      // A second line would be another command to systemd.
      const line = this.#status.replace(/\s+/g, ' ').slice(0, MAX_LENGTH);
      this.#sent = this.#sent.then(() => this.#send(line));
    }, INTERVAL_MS);
  }
}
