import type { Logger } from '../base/logger.js';
import type { LinearizableReads } from './replication/linearizable-reads.js';

/** `leaving`: clients are sent to other members, while the calls under way are still answered. */
export type ServicePhase = 'serving' | 'leaving' | 'out';
/** Within this time clients hear that the member leaves, and their last calls end. */
export const LEAVING_MS = 1000;

export const OUT_OF_SERVICE = 'this member is out of service, because its disk is full';

/** What can be wrong with a disk. Each has one owner: `SpaceMonitor` and `Backlog`. */
const CAUSES = {
  full: { reason: OUT_OF_SERVICE, advice: 'free space or enlarge the volume' },
  slow: {
    reason: 'this member is out of service, because its disk is too slow',
    advice: 'check the disk',
  },
};
export type ServiceCause = keyof typeof CAUSES;

/** Whether a running member serves clients. One that does not counts as stopped, but goes on with Raft. */
export class ServiceState {
  readonly #logger: Logger;
  readonly #reads: Pick<LinearizableReads, 'wait'>;
  readonly #listeners: ((phase: ServicePhase) => void)[] = [];
  readonly #phases: Record<ServiceCause, ServicePhase> = { full: 'serving', slow: 'serving' };
  readonly #returns = new Map<ServiceCause, { isAnswered: boolean }>();

  constructor(dependencies: { logger: Logger; reads: Pick<LinearizableReads, 'wait'> }) {
    this.#logger = dependencies.logger;
    this.#reads = dependencies.reads;
  }

  get phase(): ServicePhase {
    const { full, slow } = this.#phases;
    return full === 'serving' || slow === 'out' ? slow : full;
  }

  get isOut(): boolean {
    return this.phase !== 'serving';
  }

  /** Undefined while the member serves. */
  get cause(): ServiceCause | undefined {
    if (this.#phases.full !== 'serving') return 'full';
    return this.isOut ? 'slow' : undefined;
  }

  /** What a member that is out of service tells clients and probes. */
  get reason(): string {
    return CAUSES[this.cause ?? 'full'].reason;
  }

  /** Calls back at each later change. */
  onChange(listener: (phase: ServicePhase) => void): void {
    this.#listeners.push(listener);
  }

  /** Ask at each check. True when a linearizable read has succeeded that began during the present return. */
  hasCaughtUp(isReturning: boolean, cause: ServiceCause): boolean {
    if (!isReturning) this.#returns.delete(cause);
    else if (!this.#returns.has(cause)) {
      const read = { isAnswered: false };
      this.#returns.set(cause, read);
      this.#reads.wait((error) => {
        if (error === null) read.isAnswered = true;
        else if (this.#returns.get(cause) === read) this.#returns.delete(cause);
      });
    }
    return this.#returns.get(cause)?.isAnswered === true;
  }

  set(phase: ServicePhase, cause: ServiceCause): void {
    if (phase === this.#phases[cause]) return;
    const { reason, advice } = CAUSES[cause];
    if (this.#phases[cause] === 'serving') this.#logger.error(`${reason}: ${advice}`);
    const before = this.phase;
    this.#phases[cause] = phase;
    if (this.phase === before) return;
    if (!this.isOut) this.#logger.info('this member is in service again');
    for (const listener of this.#listeners) listener(this.phase);
  }
}
