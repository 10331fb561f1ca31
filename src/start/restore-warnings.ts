import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import { formatId } from '../membership/index.js';
import type { NodeId } from '../raft/index.js';
import type { ServerOptions } from '../server/options.js';
import { clusterIdOf } from '../server/state/initial-cluster.js';
import { oneStateAdvice } from './advice.js';
import type { Identified } from './identity.js';
import type { OwnData } from './landmarks.js';
import { isJustRestored } from './own-timeline.js';
import type { KnownPeer } from './peer-timelines.js';

export interface RestoreWarningsDependencies {
  readonly scope: Clock;
  readonly logger: Logger;
}

/** Logs why a restore does not have the effect that the operator expects. It decides nothing. */
export class RestoreWarnings {
  readonly #options: ServerOptions;
  readonly #data: OwnData;
  readonly #dependencies: RestoreWarningsDependencies;
  /** A snapshot of the leader replaces the one in the store. */
  readonly #revision: number;
  /** The revision of the other snapshot that was last reported for a peer. */
  readonly #reported = new WeakMap<KnownPeer, number>();
  /** The members whose last answer had a log in which this one served before its restore. */
  readonly #earlierPeers = new Set<NodeId>();

  constructor(options: ServerOptions, data: OwnData, dependencies: RestoreWarningsDependencies) {
    this.#options = options;
    this.#data = data;
    this.#dependencies = dependencies;
    this.#revision = data.state.cluster.restoredRevision;
  }

  answered(peer: KnownPeer, answer: Identified): void {
    if (!isJustRestored(this.#data)) return;
    if (answer.hasServedThere) this.#earlierPeers.add(peer.id);
    else this.#earlierPeers.delete(peer.id);
    this.#checkSnapshot(peer, answer);
  }

  /** Call it when the member has caught up. One that only starts late has never served, and loses nothing. */
  caughtUp(): void {
    const { revision } = this.#data.state.store;
    if (this.#earlierPeers.size === 0 || revision === this.#revision) return;
    this.#dependencies.logger.warn(
      'the restore is undone: this member has caught up with members that have kept their later writes',
      {
        'restored-revision': this.#revision,
        'current-revision': revision,
        advice:
          'to go back to the restored data, stop all members, and restore each before you start any',
      },
    );
  }

  #checkSnapshot(peer: KnownPeer, { relation, standing }: Identified): void {
    const { scope, logger } = this.#dependencies;
    const { log, state } = this.#data;
    const theirs = standing.history?.restoredRevision ?? 0;
    if (relation !== 'other-timeline' || [0, this.#revision].includes(theirs)) return;
    const hasServed = standing.stage === 'running';
    // A cluster that was restored long ago is simply the old one. It has another parent than this data.
    if (hasServed && standing.timeline?.ancestors[0] !== state.cluster.timeline?.ancestors[0])
      return;
    if (this.#reported.get(peer) === theirs) return;
    this.#reported.set(peer, theirs);
    // Other flags than those of the restore would give a command that makes another cluster.
    const toRestore =
      clusterIdOf(this.#options) === log.clusterId
        ? oneStateAdvice(this.#options, scope.unixMs())
        : 'restore all members from one snapshot or one moment of the backup, with the same options';
    const toReplace =
      'the others have served since their restore, and another one would lose their writes: "kvorum status --cluster" prints the steps';
    const advice = hasServed ? toReplace : toRestore;
    logger.warn(
      'this member and another were restored from different snapshots or moments of a backup',
      {
        'restored-revision': this.#revision,
        'remote-peer-id': formatId(peer.id),
        'remote-restored-revision': theirs,
        advice,
      },
    );
  }
}
