import { BusyInterval } from '../../base/busy-interval.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import type { SpaceReport, SpaceState } from '../../peer/index.js';
import type { ServiceState } from '../service-state.js';
import { type FreeingDependencies, freeing } from './freeing.js';
import * as rules from './space-state.js';

/** The disks are measured this often while little is written, and free space is not short. */
const IDLE_CHECK_MS = 1000;

/** The replica: it gives the monitor the state of the cluster, raises the alarm, and admits waiting writes. */
export interface SpaceOwner {
  quorum(): Pick<rules.Measurements, 'role' | 'others' | 'quorumSize'>;
  hasAlarm(): boolean;
  spaceExceeded(): void;
  /** `FreeSpace` has a new measurement and decision. */
  spaceMeasured(): void;
}

export interface SpaceMonitorDependencies extends FreeingDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly service: ServiceState;
  readonly owner: SpaceOwner;
}

/** Measures the disks, and carries out what `space-state.ts` makes of that. */
export class SpaceMonitor {
  readonly #dependencies: SpaceMonitorDependencies;
  readonly #checks: BusyInterval;
  readonly #free: () => boolean;
  #condition: rules.SpaceCondition = rules.START;
  #check: Promise<void> | undefined;
  #busyUntilMs = 0;

  constructor(maxWals: number, dependencies: SpaceMonitorDependencies) {
    this.#dependencies = dependencies;
    this.#free = freeing(maxWals, dependencies);
    this.#checks = new BusyInterval(dependencies.scope, rules.CHECK_MS, () => {
      this.#startCheck();
      return dependencies.scope.nowMs() < this.#busyUntilMs;
    });
  }

  /** A restart does not end this member's alarm. The first check corrects that if it was raised for a quota. */
  start(hasOwnAlarm: boolean): void {
    const { scope, freeSpace } = this.#dependencies;
    if (hasOwnAlarm)
      this.#condition = {
        ...rules.START,
        state: 'full',
        takesPuts: false,
        noQuorumMs: rules.CHECK_MS,
      };
    freeSpace.onStale = () => this.#checks.wake();
    scope.setInterval(() => this.#checks.isAwake || this.#startCheck(), IDLE_CHECK_MS);
    this.#startCheck();
  }

  /** Only a member that is short of space asks. A leader asks back, and so do all at its request. */
  answer(asksBack: boolean): SpaceReport {
    const { driver, backend, freeSpace, others, service } = this.#dependencies;
    if (driver.isLeader || asksBack) others.ask();
    if (driver.isLeader) this.#checks.wake();
    return {
      state: this.spaceState,
      appliedIndex: backend.consistentIndex,
      snapshotBytes: Math.min(Number.MAX_SAFE_INTEGER, freeSpace.measuredFor('deletion')),
      isOutOfService: service.isOut,
      isSlow: service.isOut && service.cause !== 'full',
      cause: service.cause,
      refusesPuts: this.#condition.isAlarmOverdue,
      asksToWait: this.#condition.asksToWait && !service.isOut,
    };
  }

  get spaceState(): SpaceState {
    return this.#condition.state;
  }

  get isFull(): boolean {
    return !this.#condition.takesPuts;
  }

  /** Whether full disks leave no quorum for puts. */
  get lacksQuorum(): boolean {
    return this.#condition.noQuorumMs > 0;
  }

  /** Why puts are refused, which etcd's error does not say. */
  get explanation(): string | undefined {
    const { owner, others } = this.#dependencies;
    const { state, isAlarmOverdue } = this.#condition;
    const isRefused = isAlarmOverdue || others.all.some((other) => other.refusesPuts);
    if (!this.lacksQuorum || !(isRefused || owner.hasAlarm())) return undefined;
    return state === 'full' ? "this member's disk is full" : 'the disks of other members are full';
  }

  #startCheck(): void {
    const { scope, freeSpace, driver } = this.#dependencies;
    if (this.#check !== undefined) return;
    this.#check = freeSpace.measure(driver.lastIndex, driver.durable.index).then(() => {
      this.#check = undefined;
      if (!scope.isClosed) this.#act(this.#measure());
    });
    scope.spawn(this.#check);
  }

  #measure(): rules.Measurements {
    const { freeSpace, others, driver, backend, owner } = this.#dependencies;
    const othersAppliedIndex = Math.max(0, ...others.all.map((other) => other.appliedIndex ?? 0));
    return {
      freeSpaceFor: (work) => freeSpace.measuredFor(work),
      isAmple: freeSpace.isAmple,
      promisedBytes: backend.space.promisedBytes,
      wantedBytes: freeSpace.wantedBytes(driver.isLeader),
      isFreeing: this.#free(),
      hasReader: backend.openViewCount > 0,
      refusedIndex: freeSpace.takeRefusal(othersAppliedIndex, driver.lastIndex),
      lastIndex: driver.lastIndex,
      isOutpaced: driver.hasPausedAppends && freeSpace.measuredFor('put') + backend.deadBytes > 0,
      nowMs: this.#dependencies.scope.nowMs(),
      ...this.#service,
      ...owner.quorum(),
    };
  }

  get #service(): Pick<rules.Measurements, 'phase' | 'isOutOfService'> {
    const { service } = this.#dependencies;
    return { phase: service.phaseFor('full'), isOutOfService: service.isOut };
  }

  #act(now: rules.Measurements): void {
    const { scope, freeSpace, others, driver, service, owner, logger } = this.#dependencies;
    const condition = rules.nextCondition(this.#condition, now);
    service.report('full', condition.fitness);
    const decision = rules.decide(condition, { ...now, ...this.#service });
    const wasFull = this.isFull;
    this.#condition = condition;
    if (this.isFull && !wasFull) logger.warn('the disk is full: free space or enlarge the volume');
    if (wasFull && !this.isFull) logger.info('the disk has free space for puts again');
    if (driver.isLeader && decision.wantedBytes > 0 && freeSpace.decision.wantedBytes === 0)
      logger.warn('a request or the end of a lease is too large for the free disk space');
    freeSpace.follow(decision);
    const isAnyTight = [condition, ...others.all].some(({ state = 'ample' }) => state !== 'ample');
    const isAnyOut = service.isOut || others.all.some((other) => other.isOutOfService);
    if (decision.isShort || isAnyTight || isAnyOut || owner.hasAlarm()) others.ask();
    if (decision.raisesAlarm) owner.spaceExceeded();
    owner.spaceMeasured();
    if (!decision.isShort && !decision.lacksQuorum) return;
    this.#busyUntilMs = scope.nowMs() + 2 * rules.CHECK_MS;
    this.#checks.wake();
  }
}
