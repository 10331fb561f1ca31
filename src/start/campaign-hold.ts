import type { Logger } from '../base/logger.js';
import type { Scope } from '../base/scope.js';
import { formatId, type Landmark } from '../membership/index.js';
import { NO_NODE, type NodeId } from '../raft/index.js';
import type { ServerOptions } from '../server/options.js';
import type { RaftDriver } from '../server/replication/raft-driver.js';
import { lacksEntry, type OwnData } from './landmarks.js';
import { hasData } from './own-timeline.js';
import { ASK_INTERVAL_MS, type PeerTimelines } from './peer-timelines.js';
import { hasHadLeader } from './raft-log.js';

/** After this time, log that this member is behind. Usually the member that is ahead has won an election by then. */
const REPORT_BEHIND_MS = 4000;
/** The member that is ahead may be restarting, to be forced. It counts this long after its last answer. */
const AHEAD_COUNTS_MS = 15_000;

export interface CampaignHoldDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly known: PeerTimelines;
  readonly driver: Pick<RaftDriver, 'allowCampaigns' | 'leader'>;
}

/** An entry that another member has committed, and this one lacks. */
interface Lacked extends Landmark {
  readonly memberId: NodeId;
  readonly sinceMs: number;
  readonly answeredMs: number;
  readonly isReported: boolean;
}

/**
 * Asks all members while there is no leader, and keeps this one from campaigning:
 *
 * 1. At the start, until they have answered. So a removed member stops before it serves.
 * 2. While another has committed an entry that this one lacks. Otherwise two members with old
 *    copies of their disks could elect each other, and lose acknowledged writes.
 */
export class CampaignHold {
  readonly #data: OwnData;
  readonly #dependencies: CampaignHoldDependencies;
  #isStarting = false;
  #lacked: Lacked | undefined;

  constructor(data: OwnData, dependencies: CampaignHoldDependencies) {
    this.#data = data;
    this.#dependencies = dependencies;
  }

  get lacked(): (Landmark & { readonly memberId: NodeId }) | undefined {
    return this.#lacked;
  }

  /** Call it before Raft starts. Resolves when the members have answered, or have had their time. */
  async start({ listenForCallsMs = 0 }: ServerOptions): Promise<void> {
    const { scope, known } = this.#dependencies;
    scope.every(ASK_INTERVAL_MS, () => this.#askMembers());
    const isAlone = known.members.length === 0;
    // A restored cluster of one has nobody to ask, but the leader of its old cluster may call it.
    const listenMs = hasHadLeader(this.#data.log) ? 0 : listenForCallsMs;
    if (!hasData(this.#data) || (isAlone && listenMs === 0)) return;
    this.#isStarting = true;
    this.check();
    await (isAlone ? scope.sleep(listenMs) : this.#askMembers());
    this.#isStarting = false;
    this.check();
  }

  check(): void {
    const { driver } = this.#dependencies;
    if (driver.leader !== NO_NODE) {
      this.#isStarting = false;
      this.#lacked = undefined;
    }
    driver.allowCampaigns(!this.#isStarting && this.#lacked === undefined, 'timeline');
  }

  async #askMembers(): Promise<void> {
    const { known, driver, scope } = this.#dependencies;
    if (driver.leader !== NO_NODE || !hasData(this.#data)) return;
    await known.askAll(known.members.map(({ id }) => known.of(id)));
    if (scope.isClosed) return;
    this.#findLacked();
    this.check();
  }

  #findLacked(): void {
    const { scope, logger, known } = this.#dependencies;
    const nowMs = scope.nowMs();
    const endOf = (id: NodeId): Landmark | undefined => {
      const { relation, standing } = known.find(id)?.answer ?? {};
      return relation === 'same' ? standing?.history && standing.landmarks?.at(-1) : undefined;
    };
    const ahead = known.members.find(({ id }) => lacksEntry(this.#data, endOf(id)));
    const entry = ahead && endOf(ahead.id);
    const before = this.#lacked;
    if (ahead === undefined || entry === undefined) {
      const isOver = before && nowMs - before.answeredMs > AHEAD_COUNTS_MS;
      if (isOver || !lacksEntry(this.#data, before)) this.#lacked = undefined;
      return;
    }
    const sinceMs = before?.sinceMs ?? nowMs;
    const isReported = nowMs - sinceMs >= REPORT_BEHIND_MS;
    this.#lacked = { ...entry, memberId: ahead.id, sinceMs, answeredMs: nowMs, isReported };
    if (!isReported || before?.isReported) return;
    logger.warn(
      'this member does not campaign, because another has committed entries that it lacks. If no leader ' +
        'is elected, force that member (see "kvorum status --cluster"), or stop it to give those entries up',
      { 'remote-peer-id': formatId(ahead.id), 'remote-peer-urls': ahead.peerUrls },
    );
  }
}
