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
  #read: 'waiting' | 'answered' | undefined;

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

  /** Ask until it is true. Then a linearizable read that began at an earlier call has succeeded. */
  hasCaughtUp(): boolean {
    const read = this.#read;
    this.#read = read === 'answered' ? undefined : 'waiting';
    if (read === undefined) {
      this.#reads.wait((error) => {
        this.#read = error === null ? 'answered' : undefined;
      });
    }
    return read === 'answered';
  }

  set(phase: ServicePhase): void {
    if (phase === this.#phase) return;
    if (!this.isOut) this.#logger.error(`${OUT_OF_SERVICE}: free space or enlarge the volume`);
    else if (phase === 'serving') this.#logger.info('this member is in service again');
    this.#phase = phase;
    for (const listener of this.#listeners) listener(phase);
  }
}
