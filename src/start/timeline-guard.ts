import { invariant } from '../base/invariant.js';
import type { Random } from '../base/random.js';
import type { Scope } from '../base/scope.js';
import { continues, descendsFrom, labelOf, type TimelineLabel } from '../base/timeline.js';
import { type Message, MessageType, type NodeId } from '../raft/index.js';
import type { MessageGuard, PeerLink } from '../server/peer-link.js';
import type { RaftDriver } from '../server/replication/raft-driver.js';
import type { CampaignHold } from './campaign-hold.js';
import type { Identified } from './identity.js';
import { isBefore, lastTermOf, type OwnData } from './landmarks.js';
import { hasData, timelineOf } from './own-timeline.js';
import type { KnownPeer, PeerTimelines } from './peer-timelines.js';
import { hasHadLeader } from './raft-log.js';
import type { StopReasons } from './stop-reasons.js';

/** Limit for each sender, the same as the queue of a stream. Raft resends what is dropped. */
const MAX_HELD_MESSAGES = 4096;
const FROM_LEADERS: ReadonlySet<MessageType> = new Set([
  MessageType.heartbeat,
  MessageType.append,
  MessageType.snapshot,
]);

const asksForVote = ({ type }: Message): boolean =>
  type === MessageType.vote || type === MessageType.preVote;

const logEndOf = ({ index, logTerm }: Message) => ({ index, term: logTerm });

export interface TimelineGuardDependencies {
  readonly scope: Scope;
  readonly random: Random;
  readonly known: PeerTimelines;
  readonly hold: Pick<CampaignHold, 'lacked'>;
  readonly stops: Pick<StopReasons, 'checkCall'>;
  readonly driver: Pick<RaftDriver, 'node' | 'leader' | 'term'>;
  readonly peers: Pick<PeerLink, 'deliver' | 'isConnected'>;
}

/** Which messages of a member pass. */
interface Trust {
  /**
   * - `full`: all of them.
   * - `follower`: those that do not make it this member's leader.
   * - `none`: it is not identified yet, or is on another timeline.
   */
  level: 'full' | 'follower' | 'none';
  /** A follower may lead in this term: while it does so already, or this member's own state is the same. */
  leads?: { readonly term: number; readonly ownState?: string } | undefined;
  wasConnected?: boolean;
  /** Its connection was lost, and it has sent nothing since. */
  isAway?: boolean;
  readonly held: Message[];
}

/**
 * The filter that keeps the messages of other timelines (`identity.ts`) from Raft.
 *
 * 1. A member's messages are held until it is identified. If it does not answer, the id in its
 *    headers decides, and without one it is trusted as etcd would trust it.
 * 2. After a lost connection it goes on in its role, and is asked again meanwhile. Only to become
 *    the leader must it wait for that, since it may have returned with an old copy of its disk.
 * 3. A member without an id may get any id, so it is identified in each term in which it wants to lead.
 */
export class TimelineGuard implements MessageGuard {
  readonly known: PeerTimelines;
  readonly #data: OwnData;
  readonly #dependencies: TimelineGuardDependencies;
  readonly #trust = new WeakMap<KnownPeer, Trust>();
  readonly #run: string;

  constructor(data: OwnData, dependencies: TimelineGuardDependencies) {
    this.known = dependencies.known;
    this.#data = data;
    this.#dependencies = dependencies;
    this.#run = dependencies.random.bytes(8).toString('hex');
  }

  get label(): TimelineLabel {
    return { ...labelOf(timelineOf(this.#data)), run: this.#run };
  }

  /** The members and strangers that answer, and that this one ignores. */
  get others(): NodeId[] {
    return this.known.all.flatMap(({ id, isOther, answer }) => (isOther && answer ? id : []));
  }

  get areAllKvorum(): boolean {
    const { state, log } = this.#data;
    return state.cluster.membersExcept(log.memberId).every(({ id }) => this.known.find(id)?.label);
  }

  isOther(id: NodeId): boolean {
    return this.known.find(id)?.isOther === true;
  }

  async identify(id: NodeId): Promise<void> {
    const peer = this.known.of(id);
    const isSettled =
      this.#trustOf(peer).level === 'full' && this.#dependencies.peers.isConnected(id);
    if (hasData(this.#data) && !isSettled) await this.known.askAll([peer]);
  }

  admit(messages: readonly Message[]): readonly Message[] {
    const { lacked } = this.#dependencies.hold;
    const isPlain = lacked === undefined && this.#data.state.cluster.memberCount > 1;
    if (isPlain && messages.every(({ from }) => this.#find(from)?.level === 'full'))
      return messages;
    // The candidate may not know that it lacks a committed entry.
    const isHopeless = (message: Message): boolean =>
      lacked !== undefined && asksForVote(message) && isBefore(logEndOf(message), lacked);
    return messages.filter((message) => {
      const verdict = isHopeless(message) ? 'drop' : this.#screen(message);
      if (verdict === 'ask') this.#hold(message);
      return verdict === 'pass';
    });
  }

  async admitSnapshot(message: Message): Promise<boolean> {
    const verdict = this.#screen(message);
    if (verdict !== 'ask') return verdict === 'pass';
    await this.#decide(this.known.of(message.from), message.term);
    return this.#isTrusted(message);
  }

  introduced(id: NodeId, label: TimelineLabel | undefined, peerUrls: readonly string[]): void {
    const peer = this.known.of(id);
    if (peer.label !== undefined && peer.label?.id !== label?.id) this.#distrust(peer);
    if (peer.run !== undefined && peer.run !== label?.run) {
      this.#doubt(peer);
      // On an old copy of its disk, a new process can be elected in the same term again.
      this.#trustOf(peer).leads = undefined;
    }
    peer.run = label?.run;
    peer.label = label ?? null;
    peer.heardMs = this.#dependencies.scope.nowMs();
    if (peerUrls.length > 0) peer.peerUrls = peerUrls;
  }

  streamReopened(id: NodeId): void {
    this.#doubt(this.known.of(id));
  }

  /** Notices a lost connection. Posted messages may arrive before a stream is reopened. */
  checkConnection(peer: KnownPeer): void {
    const trust = this.#trustOf(peer);
    const isConnected = this.#dependencies.peers.isConnected(peer.id);
    if (trust.wasConnected && !isConnected) this.#doubt(peer);
    trust.wasConnected = isConnected;
  }

  answered(peer: KnownPeer, { relation, lacksId, standing }: Identified): void {
    const trust = this.#trustOf(peer);
    trust.isAway = false;
    if (peer.isOther) this.#distrust(peer);
    if (relation !== 'same') return;
    const { id } = this.label;
    // An etcd never gets an id, and its data cannot change without a new connection.
    const isSettled =
      standing.timeline === undefined
        ? standing.stage === 'running' && hasHadLeader(this.#data.log)
        : id !== '' && standing.timeline?.id === id;
    if (isSettled) trust.level = 'full';
    else if (lacksId) Object.assign(trust, { level: 'follower', leads: undefined });
    else this.#allow(peer);
  }

  /** Asks the peers whose next answer may change something. */
  async askAgain(): Promise<void> {
    const { known } = this;
    known.forgetStrangers();
    if (!hasData(this.#data)) return;
    const id = timelineOf(this.#data)?.id;
    const isInDoubt = (peer: KnownPeer): boolean => {
      if (peer.isOther || peer.removalClaim) return true;
      const isPresent = known.wasHeardLately(peer) || this.#dependencies.peers.isConnected(peer.id);
      return Boolean(id || peer.label?.id) && isPresent && this.#trustOf(peer).level !== 'full';
    };
    await known.askAll(known.all.filter(isInDoubt));
  }

  get #ownState(): string {
    return `${hasHadLeader(this.#data.log)} ${this.#data.state.cluster.timeline?.id}`;
  }

  #find(id: NodeId): Trust | undefined {
    const peer = this.known.find(id);
    const trust = peer && this.#trust.get(peer);
    invariant(!peer?.isOther || trust?.level === 'none', 'another timeline is never trusted');
    return trust;
  }

  #trustOf(peer: KnownPeer): Trust {
    return this.#trust.getOrInsertComputed(peer, () => ({ level: 'none', held: [] }));
  }

  #allow(peer: KnownPeer, leadingTerm?: number): void {
    const trust = this.#trustOf(peer);
    if (trust.level === 'none') trust.level = 'follower';
    if (leadingTerm) trust.leads = { term: leadingTerm, ownState: this.#ownState };
  }

  #doubt(peer: KnownPeer): void {
    const trust = this.#trustOf(peer);
    if (trust.level === 'none') return;
    const term = trust.level === 'full' ? this.#dependencies.driver.term : trust.leads?.term;
    trust.level = 'follower';
    trust.leads = term === undefined ? undefined : { term };
    trust.isAway = true;
  }

  #distrust(peer: KnownPeer): void {
    Object.assign(this.#trustOf(peer), { level: 'none', leads: undefined });
  }

  #isTrusted(message: Message): boolean {
    const trust = this.#find(message.from);
    if (trust?.level !== 'follower') return trust?.level === 'full';
    const isVote = asksForVote(message);
    if (!isVote && !FROM_LEADERS.has(message.type)) return true;
    const { storage } = this.#data.log;
    // Raft refuses this vote, but must learn of the candidate's term.
    const ownEnd = { index: storage.lastIndex(), term: lastTermOf(storage) };
    if (isVote && isBefore(logEndOf(message), ownEnd)) return true;
    if (trust.leads?.term !== message.term) return false;
    // Whatever has changed here since has come from the leader itself.
    return (
      message.from === this.#dependencies.driver.leader || trust.leads.ownState === this.#ownState
    );
  }

  #screen(message: Message): 'pass' | 'drop' | 'ask' {
    const { scope, driver, stops } = this.#dependencies;
    const { from, term, type } = message;
    const { log, state } = this.#data;
    // A forwarded request may come back, and the last messages of a member arrive after its removal.
    if (from === log.memberId || state.cluster.isRemoved(from)) return 'pass';
    const peer = this.known.of(from);
    peer.heardMs = scope.nowMs();
    if (state.cluster.memberCount <= 1 && driver.node.isAlone) {
      stops.checkCall(peer, FROM_LEADERS.has(type));
      return 'drop';
    }
    if (peer.isOther || peer !== this.known.find(from)) return 'drop';
    if (!hasData(this.#data)) {
      this.#allow(peer, term);
      return 'pass';
    }
    if (!this.#isTrusted(message)) return 'ask';
    if (this.#trustOf(peer).isAway) scope.spawn(this.#decide(peer));
    return 'pass';
  }

  #hold(message: Message): void {
    const { scope, peers } = this.#dependencies;
    const peer = this.known.of(message.from);
    const { held } = this.#trustOf(peer);
    const release = (): void =>
      peers.deliver(held.splice(0).filter((each) => this.#screen(each) === 'pass'));
    if (held.length === 0) scope.spawn(this.#decide(peer, message.term).then(release));
    if (held.length < MAX_HELD_MESSAGES) held.push(message);
  }

  /** Decides whether to trust a member that has sent a message, and whether it may lead in `term`. */
  async #decide(peer: KnownPeer, term?: number): Promise<void> {
    const ownState = this.#ownState;
    const trust = this.#trustOf(peer);
    trust.isAway = false;
    const answer = await this.known.askAgain(peer);
    if (peer.isOther) return;
    if (answer !== undefined) {
      const mayLead = answer.relation === 'same' && !answer.lacksId && ownState === this.#ownState;
      if (answer.relation !== 'other-cluster') this.#allow(peer, mayLead ? term : undefined);
      return;
    }
    // It is silent, so its headers decide.
    const own = timelineOf(this.#data);
    const { id = '' } = peer.label ?? {};
    if (peer.label === null || (id !== '' && id === own?.id)) trust.level = 'full';
    else if (!own?.id && (continues(own, id) || !descendsFrom(own, id))) this.#allow(peer, term);
    else if (id === '' || continues(own, id)) this.#allow(peer);
  }
}
