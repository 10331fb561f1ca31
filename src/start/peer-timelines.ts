import type { Logger } from '../base/logger.js';
import type { Scope } from '../base/scope.js';
import { labelOf, type TimelineLabel } from '../base/timeline.js';
import { formatId, type Member } from '../membership/index.js';
import type { ClusterQueries } from '../peer/index.js';
import type { NodeId } from '../raft/index.js';
import type { PeerLink } from '../server/peer-link.js';
import { appliedPosition } from '../server/raft-node.js';
import type { MemberAddress } from '../server/state/log-membership.js';
import { votersOf } from './force-new-cluster.js';
import { type Identified, identify } from './identity.js';
import type { OwnData } from './landmarks.js';
import { timelineOf } from './own-timeline.js';

/** Anybody can claim to be a member, so only so many that are not listed are remembered, and only so long. */
const MAX_PEERS = 128;
const FORGET_MS = 10_000;
/** How often peers are asked while there is no leader, or while they are in doubt. */
export const ASK_INTERVAL_MS = 1000;

/** A member of this cluster, or a stranger that has contacted this one. */
export interface KnownPeer {
  readonly id: NodeId;
  /** What it has last said in its headers. Null: it is an etcd. */
  label?: TimelineLabel | null;
  /** The process that has sent those headers, and the one that was found with our id but another log. */
  run?: string | undefined;
  divergedRun?: string | undefined;
  /** The URLs that it has named itself. They count only if it is not listed. */
  peerUrls: readonly string[];
  heardMs: number;
  /** Its last answer; undefined if it is silent. */
  answer?: Identified | undefined;
  /** It is on another timeline. Only a new answer changes that; silence does not. */
  isOther: boolean;
  /** Since its last answer, it has refused a request as that of a removed member; `by` is how it was listed then. */
  removalClaim?: { readonly by: Member | undefined } | undefined;
  asking?: Promise<void> | undefined;
}

export interface PeerTimelinesDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly queries: Pick<ClusterQueries, 'standing' | 'members'>;
  readonly peers: Pick<PeerLink, 'reconnect'>;
  /** Called after each answer. `asked` is the member as it was listed at the question. */
  readonly answered: (peer: KnownPeer, answer: Identified, asked: Member | undefined) => void;
}

/** Asks other members for their timelines, and keeps what they have said. */
export class PeerTimelines {
  readonly #data: OwnData;
  readonly #patienceMs: number;
  readonly #dependencies: PeerTimelinesDependencies;
  readonly #known = new Map<NodeId, KnownPeer>();
  /** The end of the log at the start, and the other voters there. */
  readonly #logged: { readonly index: number; readonly voters: readonly MemberAddress[] };

  constructor(data: OwnData, patienceMs: number, dependencies: PeerTimelinesDependencies) {
    this.#data = data;
    this.#patienceMs = patienceMs;
    this.#dependencies = dependencies;
    const { log, state } = data;
    const { otherVoters } = votersOf(log, appliedPosition(state.backend), state.cluster.members());
    this.#logged = { index: log.storage.lastIndex(), voters: otherVoters };
  }

  /**
   * The other members. The voters come from the log, because after a power failure the store may
   * lack the last membership changes.
   */
  get members(): Member[] {
    const { cluster, backend } = this.#data.state;
    const stored = cluster.membersExcept(this.#data.log.memberId);
    if (backend.consistentIndex >= this.#logged.index) return stored;
    const voters = this.#logged.voters.map((voter): Member => {
      const member = { clientUrls: [], ...voter, ...cluster.member(voter.id), isLearner: false };
      return { ...member, peerUrls: cluster.destination?.urlsOf(member) ?? member.peerUrls };
    });
    return [...voters, ...stored.filter(({ id }) => !voters.some((voter) => voter.id === id))];
  }

  member(id: NodeId): Member | undefined {
    return this.members.find((member) => member.id === id);
  }

  get all(): KnownPeer[] {
    return [...this.#known.values()];
  }

  find(id: NodeId): KnownPeer | undefined {
    return this.#known.get(id);
  }

  /** Like {@link find}, but adds it if necessary. Beyond the limit, a stranger is not remembered. */
  of(id: NodeId): KnownPeer {
    const heardMs = this.#dependencies.scope.nowMs();
    const peer = this.#known.get(id) ?? { id, peerUrls: [], heardMs, isOther: false };
    if (this.#known.size < MAX_PEERS || this.member(id)) this.#known.set(id, peer);
    return peer;
  }

  /** A member that has just joined knows the others only from the list that it has joined with. */
  urlsOf({ id, peerUrls }: KnownPeer): readonly string[] {
    const listed = this.member(id) ?? this.#data.log.remotes.find((remote) => remote.id === id);
    return listed?.peerUrls ?? peerUrls;
  }

  wasHeardLately({ heardMs }: KnownPeer): boolean {
    return this.#dependencies.scope.nowMs() - heardMs < FORGET_MS;
  }

  forgetStrangers(): void {
    for (const peer of this.#known.values()) {
      if (!this.wasHeardLately(peer) && !this.member(peer.id)) this.#known.delete(peer.id);
    }
  }

  /**
   * Waits for the answers for one election timeout. Later answers are still used: over a slow
   * network, a TLS handshake alone may take seconds.
   */
  askAll(peers: readonly KnownPeer[]): Promise<void> {
    const { scope } = this.#dependencies;
    if (peers.length === 0) return Promise.resolve();
    for (const peer of peers) peer.asking ??= this.#ask(peer);
    return new Promise((resolve) => {
      const end = (): void => {
        cancel();
        forget();
        resolve();
      };
      const cancel = scope.setTimeout(end, this.#patienceMs);
      const forget = scope.onClose(resolve);
      void Promise.all(peers.map(({ asking }) => asking)).then(end);
    });
  }

  /** Does not wait for an earlier question, which may hang on a lost connection. Undefined if the peer is silent. */
  async askAgain(peer: KnownPeer): Promise<Identified | undefined> {
    peer.asking = this.#ask(peer);
    const before = peer.answer;
    await this.askAll([peer]);
    return peer.answer === before ? undefined : peer.answer;
  }

  #ask(peer: KnownPeer): Promise<void> {
    const asked = this.member(peer.id);
    const asking: Promise<void> = Promise.any(
      this.urlsOf(peer).map((url) => this.#identify(peer, url)),
    )
      .catch(() => undefined)
      .then((identified) => {
        if (peer.asking === asking) peer.asking = undefined;
        // The answer to an earlier question counts only until the last one has ended.
        else if (identified === undefined || peer.asking === undefined) return;
        peer.answer = identified;
        if (identified && !this.#dependencies.scope.isClosed) this.#learn(peer, identified, asked);
      });
    return asking;
  }

  /** Two logs with one id still differ when the entries that have shown it are truncated. */
  async #identify(peer: KnownPeer, url: string): Promise<Identified> {
    const { run } = peer;
    const id = timelineOf(this.#data)?.id;
    const answer = await identify(url, this.#data, this.#dependencies.queries, peer.id);
    if (!run || !id || answer.standing.timeline?.id !== id) return answer;
    if (answer.relation === 'other-timeline') peer.divergedRun = run;
    else if (answer.isProven) peer.divergedRun = undefined;
    return peer.divergedRun === run ? { ...answer, relation: 'other-timeline' } : answer;
  }

  #learn(peer: KnownPeer, answer: Identified, asked: Member | undefined): void {
    const { logger, peers, answered } = this.#dependencies;
    const wasOther = peer.isOther;
    const { relation, standing } = answer;
    // The headers of a stream are as old as the stream.
    if (standing.timeline !== undefined) peer.label = labelOf(standing.timeline ?? undefined);
    // Data that is restored alone at a member's address has another cluster id.
    const isRestoredThere =
      relation === 'other-cluster' &&
      isAt(answer, this.urlsOf(peer)) &&
      (standing.timeline?.kind === 'restore' || this.member(peer.id) === undefined);
    peer.isOther = relation === 'other-timeline' || isRestoredThere;
    if (peer.isOther && !wasOther) {
      logger.warn('ignoring a member whose data is from another timeline', {
        'remote-peer-id': formatId(peer.id),
        'remote-peer-urls': this.urlsOf(peer),
        'remote-timeline': standing.timeline?.id,
      });
    }
    // A claim of our removal has closed the streams to it.
    const member = (wasOther || peer.removalClaim) && !peer.isOther && this.member(peer.id);
    if (member) peers.reconnect(member);
    answered(peer, answer, asked);
    peer.removalClaim = undefined;
  }
}

/** Whether the answer is from the member at these URLs. A cached DNS answer may lead to any other. */
export const isAt = ({ standing }: Identified, peerUrls: readonly string[]): boolean =>
  standing.history?.peerUrls.some((url) => peerUrls.includes(url)) === true;
