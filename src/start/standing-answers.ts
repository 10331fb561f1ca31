import type { Standing, StandingQuestion } from '../peer/index.js';
import { NO_NODE } from '../raft/index.js';
import type { ServerOptions } from '../server/options.js';
import type { RaftDriver } from '../server/replication/raft-driver.js';
import type { CampaignHold } from './campaign-hold.js';
import { type OwnData, readLandmark } from './landmarks.js';
import { standingWithMove } from './new-addresses.js';
import { timelineOf } from './own-timeline.js';
import { hasHadLeader } from './raft-log.js';
import type { TimelineGuard } from './timeline-guard.js';

export interface StandingAnswersDependencies {
  readonly guard: Pick<TimelineGuard, 'introduced' | 'known'>;
  readonly hold: Pick<CampaignHold, 'lacked'>;
  readonly driver: Pick<
    RaftDriver,
    'committedIndex' | 'isLeader' | 'lastIndex' | 'leader' | 'term'
  >;
}

/** What a running member answers to the `identify` of another. */
export class StandingAnswers {
  readonly #options: ServerOptions;
  readonly #data: OwnData;
  readonly #dependencies: StandingAnswersDependencies;

  constructor(options: ServerOptions, data: OwnData, dependencies: StandingAnswersDependencies) {
    this.#options = options;
    this.#data = data;
    this.#dependencies = dependencies;
  }

  /** The part that is the same for every asker. */
  get standing(): Standing {
    const isMoving = this.#data.state.cluster.destination !== undefined;
    return standingWithMove(this.#data, this.#options, isMoving);
  }

  async answer({ asker, index }: StandingQuestion): Promise<Standing> {
    if (asker !== undefined) this.#noteStranger(asker);
    const asked = index === undefined ? [] : await readLandmark(this.#data, index);
    const { driver, hold } = this.#dependencies;
    const { standing } = this;
    const { landmarks = [] } = standing;
    const leads = { term: driver.term, index: Math.max(driver.lastIndex, driver.committedIndex) };
    const { cluster, store, backend } = this.#data.state;
    const askerId = asker?.from ?? NO_NODE;
    const isAskerUnused = store.isReadable && cluster.member(askerId)?.clientUrls.length === 0;
    const hasRemovedAsker = cluster.isRemoved(askerId);
    const leaderBefore = hasHadLeader(this.#data.log) ? 'earlier' : 'never';
    return {
      ...standing,
      landmarks: [...asked, ...landmarks].sort((a, b) => a.index - b.index),
      history: {
        restoredRevision: cluster.restoredRevision,
        peerUrls: this.#options.advertisePeerUrls,
        ...(driver.isLeader && { leads }),
        leader: driver.leader === NO_NODE ? leaderBefore : 'now',
        askerUnusedIndex: isAskerUnused ? backend.consistentIndex : 0,
        hasRemovedAsker,
        isHeldBack: hold.lacked !== undefined,
        isGrown: (cluster.loggedSize?.size ?? 0) > this.#options.initialMembers.length,
      },
    };
  }

  /** A restored or forced member does not dial the members that it has left. It learns of them by their questions. */
  #noteStranger(asker: NonNullable<StandingQuestion['asker']>): void {
    const { guard } = this.#dependencies;
    const { memberId, clusterId } = this.#data.log;
    if (asker.from === memberId || guard.known.member(asker.from)) return;
    if (asker.clusterId === clusterId || timelineOf(this.#data)?.kind === 'restore')
      guard.introduced(asker.from, asker.timeline, asker.peerUrls);
  }
}
