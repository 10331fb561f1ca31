import type { Logger } from '../base/logger.js';
import type { LinearizableReads } from './replication/linearizable-reads.js';

/** `leaving`: clients are sent to other members, while the calls under way are still answered. */
export type ServicePhase = 'serving' | 'leaving' | 'out';
/** Within this time clients hear that the member leaves, and their last calls end. */
export const LEAVING_MS = 1000;

export const OUT_OF_SERVICE = 'this member is out of service, because its disk is full';

/**
 * Why a member cannot follow. If several causes hold, the first is shown: a full disk, for example, also keeps a
 * snapshot from arriving.
 */
const CAUSES = {
  full: { reason: OUT_OF_SERVICE, advice: 'free space or enlarge the volume' },
  slow: {
    reason: 'this member is out of service, because its disk is too slow',
    advice: 'check the disk',
  },
  link: {
    reason: 'this member is out of service, because its link to the leader does not work',
    advice: 'check the firewall and the MTU between them',
  },
};
export type ServiceCause = keyof typeof CAUSES;
const IN_ORDER = Object.keys(CAUSES) as ServiceCause[];

/** The cause that another member reports. The default is `slow`, because a later version may name an unknown one. */
export const causeNamed = (name: string | undefined): ServiceCause =>
  IN_ORDER.find((cause) => cause === name) ?? 'slow';

/** An `unwell` member stays as it is: it neither goes out of service nor returns. */
export type Fitness = 'cannot follow' | 'unwell' | 'follows';

/**
 * Whether a running member serves clients. One that does not counts as stopped, but goes on with Raft. It leaves when it knows
 * that a quorum serves and it cannot follow. It returns when it has caught up, when it leads, or when it has known of no such
 * quorum for the time limit of a request: its clients then have nowhere better to go. If only its link was bad, it returns as soon
 * as it follows, like a member that has never left.
 */
export class ServiceState {
  readonly #logger: Logger;
  readonly #reads: Pick<LinearizableReads, 'wait'>;
  readonly #listeners: ((phase: ServicePhase) => void)[] = [];
  readonly #fitness = new Map<ServiceCause, Fitness>();
  /** The causes for which the member has gone out of service. */
  readonly #causes = new Set<ServiceCause>();
  #phase: ServicePhase = 'serving';
  #leavingMs = 0;
  #noQuorumMs = Infinity;
  /** Identifies the pending linearizable read that will show that the member has caught up. */
  #read: object | undefined;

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

  /** Undefined while the member serves. */
  get cause(): ServiceCause | undefined {
    const causes = IN_ORDER.filter((cause) => this.#causes.has(cause));
    return causes.find((cause) => this.#fitness.get(cause) !== 'follows') ?? causes[0];
  }

  /** What a member that is out of service tells clients and probes. */
  get reason(): string {
    return CAUSES[this.cause ?? 'full'].reason;
  }

  phaseFor(cause: ServiceCause): ServicePhase {
    return this.#causes.has(cause) ? this.#phase : 'serving';
  }

  /** Calls back at each later change. */
  onChange(listener: (phase: ServicePhase) => void): void {
    this.#listeners.push(listener);
  }

  /** For how long the member has known of no quorum that serves without it; infinite while it leads. */
  get noQuorumMs(): number {
    return this.#noQuorumMs;
  }

  /** Each cause has one owner, who reports at each check: `SpaceMonitor` or `Backlog`. */
  report(cause: ServiceCause, fitness: Fitness): void {
    this.#fitness.set(cause, fitness);
    if (fitness === 'cannot follow' && this.#noQuorumMs === 0)
      this.set(this.isOut ? this.#phase : 'leaving', cause);
    const isOnlyCause = this.#causes.size === 1 && this.#causes.has(cause);
    if (cause === 'link' && fitness === 'follows' && isOnlyCause) this.set('serving');
  }

  /** `timeoutMs` is the time limit of a request. */
  tick(
    { tickMs, timeoutMs }: { readonly tickMs: number; readonly timeoutMs: number },
    role: 'leader' | 'with a quorum' | 'without a quorum',
  ): void {
    if (role === 'leader') this.#noQuorumMs = Infinity;
    else this.#noQuorumMs = role === 'with a quorum' ? 0 : this.#noQuorumMs + tickMs;
    this.#leavingMs = this.#phase === 'leaving' ? this.#leavingMs + tickMs : 0;
    if (this.#noQuorumMs >= timeoutMs) this.set('serving');
    else if (this.#leavingMs >= LEAVING_MS) this.set('out');
    const follows = [...this.#causes].every((cause) => this.#fitness.get(cause) === 'follows');
    if (this.#phase !== 'out' || !follows) this.#read = undefined;
    else if (this.#read === undefined) this.#returnWhenCaughtUp();
  }

  #returnWhenCaughtUp(): void {
    const read = {};
    this.#read = read;
    this.#reads.wait((error) => {
      if (this.#read !== read) return;
      this.#read = undefined;
      if (error === null) this.set('serving');
    });
  }

  set(phase: ServicePhase, cause?: ServiceCause): void {
    if (phase === 'serving') this.#causes.clear();
    else if (cause !== undefined && !this.#causes.has(cause)) {
      this.#causes.add(cause);
      if (cause === this.cause)
        this.#logger.error(`${CAUSES[cause].reason}: ${CAUSES[cause].advice}`);
    }
    if (phase === this.#phase) return;
    this.#phase = phase;
    if (!this.isOut) this.#logger.info('this member is in service again');
    for (const listener of this.#listeners) listener(phase);
  }
}
