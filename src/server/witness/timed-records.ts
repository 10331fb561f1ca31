import type { ConditionalRecords, Replacement, VersionedRecord } from '../../backup/index.js';
import type { Clock } from '../../base/clock.js';

/** A call that takes longer is given up, so that a lost answer does not hold up a failover for long. */
const CALL_TIMEOUT_MS = 3000;

/** Records with a time limit for each call. One call runs at a time. */
export class TimedRecords implements ConditionalRecords {
  readonly #records: ConditionalRecords;
  readonly #clock: Clock;
  #running: AbortController | undefined;
  #isClosed = false;

  constructor(records: ConditionalRecords, clock: Clock) {
    this.#records = records;
    this.#clock = clock;
  }

  read(name: string): Promise<VersionedRecord | undefined> {
    return this.#call((signal) => this.#records.read(name, signal));
  }

  replace(name: string, bytes: Buffer, version: string | undefined): Promise<Replacement> {
    return this.#call((signal) => this.#records.replace(name, bytes, version, signal));
  }

  /** Ends the running call, and refuses all later ones. */
  close(): void {
    this.#isClosed = true;
    this.#running?.abort(new Error('the member stops'));
  }

  async #call<Result>(call: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    if (this.#isClosed) throw new Error('the member stops');
    const running = new AbortController();
    this.#running = running;
    const giveUp = (): void => running.abort(new Error(`no answer within ${CALL_TIMEOUT_MS} ms`));
    const cancel = this.#clock.setTimeout(giveUp, CALL_TIMEOUT_MS);
    try {
      return await call(running.signal);
    } finally {
      cancel();
    }
  }
}
