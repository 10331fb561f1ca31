import type { ConditionalRecords, Replacement, VersionedRecord } from '../../../backup/index.js';
import type { Scope } from '../../../base/scope.js';

/** A call that takes longer is given up, so that a lost answer does not hold up a failover for long. */
const CALL_TIMEOUT_MS = 3000;

/** Records with a time limit for each call. The close of the scope ends them. */
export class TimedRecords implements ConditionalRecords {
  readonly respelled: TimedRecords | undefined;
  readonly #records: ConditionalRecords;
  readonly #scope: Scope;

  constructor(records: ConditionalRecords, scope: Scope) {
    this.respelled = records.respelled && new TimedRecords(records.respelled, scope);
    this.#records = records;
    this.#scope = scope;
  }

  read(name: string): Promise<VersionedRecord | undefined> {
    return this.#call((signal) => this.#records.read(name, signal));
  }

  replace(name: string, bytes: Buffer, version: string | undefined): Promise<Replacement> {
    return this.#call((signal) => this.#records.replace(name, bytes, version, signal));
  }

  async #call<Result>(call: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    this.#scope.signal.throwIfAborted();
    const running = new AbortController();
    const forget = this.#scope.onClose(() => running.abort(this.#scope.signal.reason));
    const giveUp = (): void => running.abort(new Error(`no answer within ${CALL_TIMEOUT_MS} ms`));
    const cancel = this.#scope.setTimeout(giveUp, CALL_TIMEOUT_MS);
    try {
      return await call(running.signal);
    } finally {
      cancel();
      forget();
    }
  }
}
