import { BusyInterval } from '../../base/busy-interval.js';
import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Cluster } from '../../membership/index.js';
import type { OwnRequests } from '../own-requests.js';
import type { PeerLink } from '../peer-link.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import { type Alarms, AlarmType } from '../state/alarms.js';
import type { Quota } from '../state/quota.js';

/** How often to check whether there is enough space again. */
const CHECK_PERIOD_MS = 2000;
/** The alarm of a member that cannot be reached is cleared after 5 minutes, if the leader has enough space. */
const LOST_AFTER_CHECKS = (5 * 60_000) / CHECK_PERIOD_MS;
/** An alarm for full disks is not about its member alone. It ends after so many checks without it. */
const ABSENT_AFTER_CHECKS = 1;
/** A request to raise the alarm may be applied this long after its timeout. */
const RAISED_WITHIN_MS = 60_000;
/**
 * The alarm ends when less than this share of the quota is used. The difference prevents it from being raised
 * and cleared again and again.
 */
const ENOUGH_SPACE_SHARE = 0.9;

export interface SpaceAlarmDependencies {
  readonly alarms: Pick<Alarms, 'isRaised' | 'has' | 'list'>;
  readonly cluster: Pick<Cluster, 'isRemoved' | 'member'>;
  readonly driver: Pick<RaftDriver, 'isLeader'>;
  /** Without the members that are out of service. */
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
  readonly service?: { readonly isOut: boolean };
  readonly quota: Quota;
  readonly disks: { readonly lacksQuorum: boolean };
  readonly requests: Pick<OwnRequests, 'raiseAlarm' | 'endAlarm'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Raises this member's NOSPACE alarm, and clears it when there is enough space again; with etcd, an
 * operator has to run `defrag` and `alarm disarm`.
 *
 * A client can raise the alarm too, for example to stop all writes. The Raft log does not record
 * who raised one, so it is left to the client unless this member has been full since its start, or
 * has found the alarm at its start.
 */
export class SpaceAlarm {
  readonly #memberId: bigint;
  readonly #dependencies: SpaceAlarmDependencies;
  readonly #checks: BusyInterval;
  #isChecking = false;
  /** Whether this member has seen that full disks left no quorum, during the present alarm. */
  #isForDisks = false;
  /** A member that is out of service never applies the end of its alarm, and asks for it only once. */
  #hasEndedWhileOut = false;
  #raising: Promise<unknown> | undefined;
  /** Whether an alarm with this member's id may be one that it has raised itself, in this run or an earlier one. */
  #mayBeOwn = true;
  /** Until this time, an alarm that this member has requested may still be applied. */
  #expectedUntilMs = 0;
  /** Other members with an alarm that cannot be reached, and how many checks have found that in a row. */
  #lostChecks: ReadonlyMap<bigint, number> = new Map();

  constructor(memberId: bigint, dependencies: SpaceAlarmDependencies) {
    this.#memberId = memberId;
    this.#dependencies = dependencies;
    this.#checks = new BusyInterval(dependencies.clock, CHECK_PERIOD_MS, () => {
      this.#noteCause();
      this.#countLost();
      void this.#check();
      return this.#hasWork || dependencies.clock.nowMs() < this.#expectedUntilMs;
    });
  }

  /**
   * Call it at the start and after every applied entry. An alarm may be applied after its member was removed,
   * and after a start with a larger quota a full store may have enough space.
   */
  update(): void {
    this.#noteCause();
    if (this.#hasWork) this.#checks.wake();
  }

  /** Call it when the entries from before the start are applied. */
  caughtUp(): void {
    const hasRequested = this.#expectedUntilMs > 0;
    this.#mayBeOwn = this.#isRaised || hasRequested;
  }

  /** The store or the disks are full. Resolves when the alarm was applied or refused. */
  async raise(): Promise<void> {
    const { alarms, requests, quota, clock, logger } = this.#dependencies;
    this.#mayBeOwn = true;
    if (alarms.isRaised(AlarmType.noSpace)) return;
    if (quota.memoryShare >= 1 && clock.nowMs() >= this.#expectedUntilMs) {
      logger.warn(
        'the key index has reached its quota of memory: delete keys and compact, or add memory',
        {
          'quota-memory-bytes': quota.memoryLimitBytes,
        },
      );
    }
    this.#expectedUntilMs = clock.nowMs() + RAISED_WITHIN_MS;
    this.#checks.wake();
    this.#raising ??= requests.raiseAlarm(this.#memberId, AlarmType.noSpace).finally(() => {
      this.#raising = undefined;
    });
    await this.#raising;
  }

  get #isRaised(): boolean {
    return this.#dependencies.alarms.has({ memberId: this.#memberId, type: AlarmType.noSpace });
  }

  /** Also while only another member has an alarm, which may be removed or lost. */
  get #hasWork(): boolean {
    return this.#dependencies.alarms.isRaised(AlarmType.noSpace);
  }

  /**
   * The members whose alarms would stay: removed ones, and those that have been down for some minutes. If one of these comes
   * back and is still full, it raises the alarm again.
   */
  #clearableAlarms(): bigint[] {
    const { alarms, cluster } = this.#dependencies;
    if (this.#mustKeepAlarms) return [];
    const ids = alarms.list(AlarmType.noSpace).map(({ memberId }) => memberId);
    return ids.filter((id) => cluster.isRemoved(id) || this.#isLost(id));
  }

  #noteCause(): void {
    this.#isForDisks = this.#hasWork && (this.#isForDisks || this.#dependencies.disks.lacksQuorum);
  }

  #isLost(id: bigint): boolean {
    const checks = this.#isForDisks ? ABSENT_AFTER_CHECKS : LOST_AFTER_CHECKS;
    const isDown = (this.#lostChecks.get(id) ?? 0) > checks;
    return isDown && this.#dependencies.driver.isLeader && !this.#isRaised && this.#hasEnoughSpace;
  }

  /** Counts checks instead of milliseconds: after a pause of this process, healthy members may not be connected yet. */
  #countLost(): void {
    const { alarms, cluster, peers } = this.#dependencies;
    const counts = new Map<bigint, number>();
    for (const { memberId: id } of alarms.list(AlarmType.noSpace)) {
      const isReachable = id === this.#memberId || peers.activeSinceMs(id) !== undefined;
      // A client can raise an alarm for an id that no member has.
      if (isReachable || cluster.member(id) === undefined) continue;
      counts.set(id, (this.#lostChecks.get(id) ?? 0) + 1);
    }
    this.#lostChecks = counts;
  }

  /** Writes stay refused because of the other alarm. Some etcds would accept them as soon as one alarm ends. */
  get #mustKeepAlarms(): boolean {
    return this.#dependencies.alarms.isRaised(AlarmType.corrupt);
  }

  get #hasEnoughSpace(): boolean {
    const { quota, disks } = this.#dependencies;
    return quota.usedShare < ENOUGH_SPACE_SHARE && !disks.lacksQuorum;
  }

  async #check(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    try {
      for (const id of this.#clearableAlarms()) {
        await this.#dependencies.requests.endAlarm(id, AlarmType.noSpace);
      }
      await this.#endOwnAlarm();
    } catch (error) {
      const { logger } = this.#dependencies;
      logger.warn('failed to end a NOSPACE alarm', { error: errorText(error) });
    } finally {
      this.#isChecking = false;
    }
  }

  async #endOwnAlarm(): Promise<void> {
    const { quota, requests, service, logger } = this.#dependencies;
    if (!this.#isRaised || !this.#hasEnoughSpace || this.#mustKeepAlarms || !this.#mayBeOwn) return;
    if (this.#hasEndedWhileOut && service?.isOut) return;
    this.#hasEndedWhileOut = service?.isOut === true;
    logger.info('there is enough space again, clearing the NOSPACE alarm', {
      'size-bytes': quota.usedBytes,
      'quota-size-bytes': quota.limitBytes,
    });
    await requests.endAlarm(this.#memberId, AlarmType.noSpace);
  }
}
