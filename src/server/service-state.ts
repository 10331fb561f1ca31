import type { Logger } from '../base/logger.js';
import type { LinearizableReads } from './replication/linearizable-reads.js';

/** `leaving`: clients are sent to other members, while the calls under way are still answered. */
export type ServicePhase = 'serving' | 'leaving' | 'out';

export const OUT_OF_SERVICE = 'this member is out of service, because its disk is full';

/** Whether a running member serves clients. One that does not counts as stopped, but goes on with Raft. */
export class ServiceState {
  readonly #logger: Logger;
  readonly #reads: Pick<LinearizableReads, 'wait'>;
  readonly #listeners: ((phase: ServicePhase) => void)[] = [];
  #phase: ServicePhase = 'serving';
  #read: { isAnswered: boolean } | undefined;

  constructor(dependencies: { logger: Logger; reads: Pick<LinearizableReads, 'wait'> }) {
    this.#logger = dependencies.logger;
    this.#reads = dependencies.reads;
  }

  get phase(): ServicePhase {
    return this.#phase;
  }

  get isOut(): boolean {
    return this.#phase !== 'serving';
  }

  /** Calls back at each later change. */
  onChange(listener: (phase: ServicePhase) => void): void {
    this.#listeners.push(listener);
  }

  /** Ask at each check. True when a linearizable read has succeeded that began during the present return. */
  hasCaughtUp(isReturning: boolean): boolean {
    if (!isReturning) this.#read = undefined;
    else if (this.#read === undefined) {
      const read = { isAnswered: false };
      this.#read = read;
      this.#reads.wait((error) => {
        if (error === null) read.isAnswered = true;
        else if (this.#read === read) this.#read = undefined;
      });
    }
    return this.#read?.isAnswered === true;
  }

  set(phase: ServicePhase): void {
    if (phase === this.#phase) return;
    if (!this.isOut) this.#logger.error(`${OUT_OF_SERVICE}: free space or enlarge the volume`);
    else if (phase === 'serving') this.#logger.info('this member is in service again');
    this.#phase = phase;
    for (const listener of this.#listeners) listener(phase);
  }
}
