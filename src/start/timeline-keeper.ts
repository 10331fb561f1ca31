import { EMPTY_REVISION } from '../backup/index.js';
import type { Random } from '../base/random.js';
import type { Scope } from '../base/scope.js';
import { descendsFrom, forkOf, type Timeline } from '../base/timeline.js';
import { memberId } from '../membership/index.js';
import type { Publisher } from '../server/membership/publisher.js';
import type { ServerOptions } from '../server/options.js';
import type { PeerLink } from '../server/peer-link.js';
import type { RaftDriver } from '../server/replication/raft-driver.js';
import { EMPTY_ORIGIN, plainOrigin } from './facts.js';
import { DEFAULT_TOKEN } from './identity.js';
import type { OwnData } from './landmarks.js';
import type { KnownPeer, PeerTimelines } from './peer-timelines.js';

/** Raft may drop a proposal, for example while the leadership is transferred. */
const REPEAT_MS = 5000;

/** Whether an answer gives no reason for a new record. */
const isOn = (id: string, answer: KnownPeer['answer']): boolean =>
  answer === undefined || answer.standing.timeline?.id === id;

export interface TimelineKeeperDependencies {
  readonly scope: Scope;
  readonly random: Random;
  readonly known: PeerTimelines;
  readonly peers: Pick<PeerLink, 'isConnected'>;
  readonly driver: Pick<RaftDriver, 'isLeader' | 'term'>;
  readonly publisher: Pick<Publisher, 'proposeTimeline'>;
}

/**
 * The leader's part: it commits an id for a timeline that has none.
 *
 * An etcd skips the record, and would lack it after its upgrade. So the leader
 * waits until a quorum and all connected members know timeline ids. A member that was
 * down then may still skip it; for that one, the leader commits the same record again.
 */
export class TimelineKeeper {
  readonly #options: ServerOptions;
  readonly #data: OwnData;
  readonly #dependencies: TimelineKeeperDependencies;
  #ledTerm = 0;
  #proposed: { readonly timeline: Timeline; readonly atMs: number } | undefined;
  /** The id that this leader has, and an index at which a follower should have it too. */
  #applied = { id: '', index: 0 };

  constructor(options: ServerOptions, data: OwnData, dependencies: TimelineKeeperDependencies) {
    this.#options = options;
    this.#data = data;
    this.#dependencies = dependencies;
  }

  /** This member leads, and has applied whatever record an earlier leader has left in the log. */
  tookOver(): void {
    this.#ledTerm = this.#dependencies.driver.term;
    this.#proposed = undefined;
    this.check();
  }

  check(): void {
    const { scope, driver, publisher } = this.#dependencies;
    const { cluster, backend } = this.#data.state;
    if (!driver.isLeader || driver.term !== this.#ledTerm || cluster.destination) return;
    const id = cluster.timeline?.id ?? '';
    if (id !== this.#applied.id) {
      this.#applied = { id, index: backend.consistentIndex };
      this.#proposed = undefined;
    }
    if (this.#proposed && scope.nowMs() - this.#proposed.atMs < REPEAT_MS) return;
    if (id !== '' && this.#dependencies.known.all.every(({ answer }) => isOn(id, answer))) return;
    const timeline = this.#wanted();
    if (timeline === undefined) return;
    this.#proposed = { timeline, atMs: scope.nowMs() };
    publisher.proposeTimeline(timeline);
  }

  /** The record to propose now, if any. */
  #wanted(): Timeline | undefined {
    const own = this.#data.state.cluster.timeline;
    const followers = this.#dependencies.known.all.flatMap(({ id, answer }) =>
      answer?.relation === 'same' && this.#dependencies.peers.isConnected(id)
        ? answer.standing
        : [],
    );
    // This member itself may have skipped a record or a fork, as an etcd.
    const later = followers.find(({ timeline }) =>
      own?.id
        ? descendsFrom(timeline ?? undefined, own.id)
        : timeline?.id && !descendsFrom(own, timeline.id),
    )?.timeline;
    const timeline = later ?? own;
    if (!timeline?.id) {
      if (!this.#areAllCurrent) return undefined;
      return this.#proposed?.timeline ?? this.#withId(timeline);
    }
    const hasSkipped = followers.some(
      ({ timeline: theirs, landmarks }) =>
        theirs !== undefined &&
        theirs?.id !== timeline.id &&
        (landmarks?.at(-1)?.index ?? 0) >= this.#applied.index,
    );
    return later || hasSkipped ? timeline : undefined;
  }

  get #areAllCurrent(): boolean {
    const { known, peers } = this.#dependencies;
    const members = known.members.flatMap(({ id, isLearner }) => {
      const peer = known.find(id);
      return peer === undefined || peer.isOther ? [] : { id, isLearner, label: peer.label };
    });
    if (members.some(({ id, label }) => label === null && peers.isConnected(id))) return false;
    const voters = members.filter(({ label, isLearner }) => label && !isLearner);
    return 1 + voters.length >= this.#data.state.cluster.quorumSize();
  }

  #withId(fork: Timeline | undefined): Timeline {
    const { scope, random } = this.#dependencies;
    const { log, state } = this.#data;
    const { store, backend, cluster } = state;
    const { revision } = store;
    const unixMs = Math.floor(scope.unixMs());
    // An initial member that began empty may since have got the data of a restored one.
    const isEmpty = plainOrigin(log.origin) === EMPTY_ORIGIN && cluster.restoredRevision === 0;
    const begun = fork ?? forkOf(undefined, isEmpty ? 'bootstrap' : 'upgrade', 0);
    // After the first write, the present time is no longer the time at which it began.
    const isLate =
      ['bootstrap', 'restore'].includes(begun.kind) &&
      revision > Math.max(cluster.restoredRevision, EMPTY_REVISION);
    return {
      ...begun,
      id: random.bytes(16).toString('hex'),
      kind: isLate ? 'upgrade' : begun.kind,
      token: this.#tokenOf(begun),
      forkUnixMs: begun.kind === 'restore' ? 0 : unixMs,
      unixMs,
      index: backend.consistentIndex,
      term: backend.consistentTerm,
      revision,
    };
  }

  /** The flag may differ from the token that a restore was given. The ids of the initial members prove it. */
  #tokenOf({ kind, token: inherited }: Timeline): string {
    const { initialClusterToken: given } = this.#options;
    if (kind !== 'restore' && inherited !== '') return inherited;
    const members = this.#data.state.cluster.storedMembers();
    const proven = [given, inherited, DEFAULT_TOKEN].find(
      (token) =>
        token !== '' && members.some(({ id, peerUrls }) => id === memberId(peerUrls, token)),
    );
    // A member that has joined needs no token, so the default proves nothing.
    return proven ?? (kind === 'restore' || given === DEFAULT_TOKEN ? '' : given);
  }
}
