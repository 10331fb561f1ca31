import { EMPTY_REVISION } from '../backup/index.js';
import { continues, descendsFrom, labelOf, type TimelineLabel } from '../base/timeline.js';
import { formatId } from '../membership/index.js';
import type { Call, ClusterQueries, Standing, StandingQuestion } from '../peer/index.js';
import { type Message, MessageType, NO_NODE, type NodeId } from '../raft/index.js';
import type { ServerOptions } from '../server/options.js';
import type { MessageGuard, PeerLink } from '../server/peer-link.js';
import type { RaftDriver } from '../server/replication/raft-driver.js';
import { isBefore, lastTermOf, type OwnData, readLandmark } from './landmarks.js';
import { meet } from './meeting.js';
import { standingWithMove } from './new-addresses.js';
import { timelineOf } from './own-timeline.js';
import { type Answer, type KnownPeer, PeerTimelines } from './peer-timelines.js';
import { hasHadLeader } from './raft-log.js';
import { ownSideOf, TimelineJudge, type TimelineJudgeDependencies } from './timeline-judge.js';

/** How often the others are asked while there is no leader, or while one of them is in doubt. */
const ASK_INTERVAL_MS = 1000;
/** Limit for each sender, the same as the queue of a stream. Raft resends what is dropped. */
const MAX_HELD_MESSAGES = 4096;
const FROM_LEADERS: ReadonlySet<MessageType> = new Set([
  MessageType.heartbeat,
  MessageType.append,
  MessageType.snapshot,
]);

const asksForVote = ({ type }: Message): boolean =>
  type === MessageType.vote || type === MessageType.preVote;

export interface TimelineGuardDependencies extends Omit<TimelineJudgeDependencies, 'known'> {
  readonly queries: Pick<ClusterQueries, 'standing' | 'members'>;
  readonly driver: TimelineJudgeDependencies['driver'] &
    Pick<
      RaftDriver,
      'allowCampaigns' | 'committedIndex' | 'isAlone' | 'isLeader' | 'lastIndex' | 'term'
    >;
  readonly peers: Pick<PeerLink, 'deliver' | 'isConnected' | 'reconnect'>;
}

/** Which messages of a member pass, until its connection is lost or its headers change. */
interface Trust {
  /**
   * - `full`: all of them.
   * - `follower`: those that do not make it this member's leader.
   */
  level: 'full' | 'follower' | 'none';
  /** A follower may lead in this term, as long as this member's own state is the same. */
  leads?: { readonly term: number; readonly ownState: string } | undefined;
  wasConnected: boolean;
  /** It has said that this member was removed, which is not confirmed yet. */
  claimsRemoval: boolean;
  readonly held: Message[];
}

/**
 * Keeps a running member apart from members on another timeline (`identity.ts`).
 *
 * 1. Raft messages from a member are held until it is identified. It is identified again after a
 *    lost connection, because it may return with another disk. If it does not answer, the id in its
 *    headers decides, and without one it is trusted as etcd would trust it.
 * 2. A member without an id may get any id, so it is identified again in each term in which it
 *    wants to lead.
 * 3. After the start, while there is no leader, and while another timeline answers, all members are
 *    asked. The first campaign waits for their answers, which `timeline-judge.ts` evaluates.
 */
export class TimelineGuard implements MessageGuard {
  readonly known: PeerTimelines;
  readonly #options: ServerOptions;
  readonly #data: OwnData;
  readonly #dependencies: TimelineGuardDependencies;
  readonly #judge: TimelineJudge;
  readonly #trust = new WeakMap<KnownPeer, Trust>();
  #isListening = false;
  /** The term and the timeline at the last write of the timeline file. */
  #savedAt: { readonly term: number; readonly id: string | undefined } | undefined;

  constructor(options: ServerOptions, data: OwnData, dependencies: TimelineGuardDependencies) {
    this.#options = options;
    this.#data = data;
    this.#dependencies = dependencies;
    this.known = new PeerTimelines(data, options.electionTicks * options.tickMs, {
      ...dependencies,
      answered: (peer, answer, wasOther) => this.#learn(peer, answer, wasOther),
    });
    this.#judge = new TimelineJudge(options, data, { ...dependencies, known: this.known });
  }

  /** The members and strangers that answer, and that this one ignores. */
  get others(): NodeId[] {
    return this.known.all.flatMap(({ id, isOther, answer }) => (isOther && answer ? id : []));
  }

  isOther(id: NodeId): boolean {
    return this.known.find(id)?.isOther === true;
  }

  async identify(id: NodeId): Promise<void> {
    const peer = this.known.of(id);
    const isSettled =
      this.#trustOf(peer).level === 'full' && this.#dependencies.peers.isConnected(id);
    if (this.#hasData && !isSettled) await this.known.askAll([peer]);
  }

  /** The member whose committed entries keep this one from campaigning. */
  get heldBackBy(): NodeId | undefined {
    return this.#judge.lacked?.memberId;
  }

  get label(): TimelineLabel {
    return labelOf(timelineOf(this.#data));
  }

  get standing(): Standing {
    const isMoving = this.#data.state.cluster.destination !== undefined;
    return standingWithMove(this.#data, this.#options, isMoving);
  }

  /** Answers the `identify` of another member. */
  async answer({ asker, index }: StandingQuestion): Promise<Standing> {
    if (asker !== undefined) this.#askedBy(asker);
    const asked = index === undefined ? [] : await readLandmark(this.#data, index);
    const { driver, scope } = this.#dependencies;
    const { standing } = this;
    const { landmarks = [] } = standing;
    const leads = { term: driver.term, index: Math.max(driver.lastIndex, driver.committedIndex) };
    const { cluster, store, backend } = this.#data.state;
    const isAskerUnused =
      store.isReadable && cluster.member(asker?.from ?? NO_NODE)?.clientUrls.length === 0;
    const leaderBefore = this.#judge.hasSeenLeader ? 'earlier' : 'never';
    return {
      ...standing,
      landmarks: [...asked, ...landmarks].sort((a, b) => a.index - b.index),
      history: {
        restoredRevision: cluster.restoredRevision,
        peerUrls: this.#options.advertisePeerUrls,
        ...(driver.isLeader && { leads }),
        leader: driver.leader === NO_NODE ? leaderBefore : 'now',
        askerUnusedIndex: isAskerUnused ? backend.consistentIndex : 0,
        hasRemovedAsker: cluster.isRemoved(asker?.from ?? NO_NODE),
        unixMs: Math.floor(scope.unixMs()),
        lastWriteUnixMs: Math.floor(this.#judge.lastWriteUnixMs),
        outlasted: this.#dependencies.file.outlasted,
        isHeldBack: this.#judge.lacked !== undefined,
      },
    };
  }

  /** A restored or forced member does not dial the members that it has left. It learns of them by their questions. */
  #askedBy({
    clusterId,
    from,
    peerUrls,
    timeline: label,
  }: NonNullable<StandingQuestion['asker']>): void {
    if (from === this.#data.log.memberId || this.known.member(from)) return;
    const own = timelineOf(this.#data);
    const isOld =
      own?.kind === 'restore' && (own.ancestors.length === 0 || descendsFrom(own, label?.id ?? ''));
    if (clusterId === this.#data.log.clusterId || isOld) this.introduced(from, label, peerUrls);
  }

  /** Call it before Raft starts. Resolves when the members have answered, or have had their time. */
  async start(): Promise<void> {
    const { scope } = this.#dependencies;
    scope.setInterval(() => this.#watch(), this.#options.tickMs);
    scope.every(ASK_INTERVAL_MS, () => this.#askAgain());
    if (!this.#hasData) return;
    const { members } = this.known;
    // A restored single member has nobody to ask, but its old cluster may still run. Wait for that
    // cluster's requests.
    const listenMs = hasHadLeader(this.#data.log) ? 0 : (this.#options.listenForCallsMs ?? 0);
    if (members.length === 0 && listenMs === 0) return;
    this.#isListening = true;
    this.#updateBan();
    await (members.length === 0 ? scope.sleep(listenMs) : this.#askMembers());
    this.#isListening = false;
    this.#updateBan();
  }

  introduced(id: NodeId, label: TimelineLabel | undefined, peerUrls: Call['peerUrls']): void {
    const peer = this.known.of(id);
    const isNew = peer.label !== undefined && peer.label?.id !== label?.id;
    peer.label = label ?? null;
    peer.heardMs = this.#dependencies.scope.nowMs();
    if (peerUrls.length > 0) peer.peerUrls = peerUrls;
    if (!isNew) return;
    this.#distrust(peer);
    // After a pause, this member has a leader and may take writes, so do not wait for the next round.
    if (this.#hasData && label?.id && label.id !== this.label.id) void this.#askMembers();
  }

  streamReopened(id: NodeId): void {
    this.#distrust(this.known.of(id));
  }

  admit(messages: readonly Message[]): readonly Message[] {
    const { lacked } = this.#judge;
    if (lacked === undefined && messages.every((message) => this.#isTrusted(message)))
      return messages;
    // The candidate may not know that it lacks a committed entry.
    const isHopeless = (message: Message): boolean =>
      lacked !== undefined && asksForVote(message) && isBefore(logEndOf(message), lacked);
    return messages.filter(
      (message) => !isHopeless(message) && (this.#isTrusted(message) || this.#screen(message)),
    );
  }

  async admitSnapshot(message: Message): Promise<boolean> {
    if (this.#isTrusted(message)) return true;
    const passes = this.#screenAtOnce(message);
    if (passes !== undefined) return passes;
    await this.#decide(this.known.of(message.from), message.term);
    return this.#isTrusted(message);
  }

  /** Another member reports that this one was removed. If it has another id, that may concern only its own timeline. */
  removedBy(id: NodeId): void {
    const peer = this.known.of(id);
    const isOwn = peer.label?.id ? peer.label.id === this.label.id : false;
    if (isOwn || !this.#hasData || !this.known.member(id)) this.#dependencies.exclude();
    else {
      this.#trustOf(peer).claimsRemoval = true;
      if (!peer.isOther) void this.#askMembers();
    }
  }

  /** A member without data has no timeline yet, so it accepts any. */
  get #hasData(): boolean {
    const { cluster } = this.#data.state;
    return hasHadLeader(this.#data.log) || cluster.restoredRevision > 0;
  }

  get #ownState(): string {
    return `${hasHadLeader(this.#data.log)} ${this.#data.state.cluster.timeline?.id}`;
  }

  #trustOf(peer: KnownPeer): Trust {
    const trust = this.#trust.get(peer) ?? {
      level: 'none',
      wasConnected: false,
      claimsRemoval: false,
      held: [],
    };
    this.#trust.set(peer, trust);
    return trust;
  }

  #distrust(peer: KnownPeer): void {
    Object.assign(this.#trustOf(peer), { level: 'none', leads: undefined });
  }

  #isTrusted(message: Message): boolean {
    const peer = this.known.find(message.from);
    const trust = peer && this.#trust.get(peer);
    if (trust === undefined || trust.level !== 'follower') return trust?.level === 'full';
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

  /** Whether a message of a sender that is not trusted passes now. */
  #screen(message: Message): boolean {
    const passes = this.#screenAtOnce(message);
    if (passes !== undefined) return passes;
    const peer = this.known.of(message.from);
    const { held } = this.#trustOf(peer);
    if (held.length === 0) this.#dependencies.scope.spawn(this.#release(peer, message.term));
    if (held.length < MAX_HELD_MESSAGES) held.push(message);
    return false;
  }

  /** Undefined if the sender has to be asked first. */
  #screenAtOnce(message: Message): boolean | undefined {
    const { from, term } = message;
    const { log, state } = this.#data;
    // A forwarded request may come back, and the last messages of a member arrive after its removal.
    if (from === log.memberId || state.cluster.isRemoved(from)) return true;
    const peer = this.known.of(from);
    peer.heardMs = this.#dependencies.scope.nowMs();
    const isAlone = state.cluster.memberCount <= 1 && this.#dependencies.driver.isAlone;
    if (isAlone) this.#meetAlone(peer, message);
    if (isAlone || peer.isOther || peer !== this.known.find(from)) return false;
    if (this.#hasData) return undefined;
    this.#allow(peer, term);
    return true;
  }

  /** This member is a cluster of one, but a stranger takes it for one of its own. */
  #meetAlone({ id, label }: KnownPeer, { type }: Message): void {
    const { driver, scope, exclude } = this.#dependencies;
    const { log, state } = this.#data;
    const isJustRestored = this.#hasData && !hasHadLeader(log);
    // Until it leads, the entry that adds the sender may not be applied yet.
    if (!driver.isLeader && !isJustRestored) return;
    const own = ownSideOf(this.#data, this.#options, this.#judge.lastWriteUnixMs);
    const hasOwnUsers = state.auth.isEnabled && !this.#options.initialRootPasswordFile;
    const isEmpty = state.store.revision === EMPTY_REVISION && !hasOwnUsers;
    const unused = isJustRestored ? 'restored' : isEmpty ? 'empty' : undefined;
    const other = {
      timeline: undefined,
      restoredRevision: 0,
      beganUnixMs: 0,
      servesSinceUnixMs: 0,
      hasWrites: false,
    };
    const hasLeader = FROM_LEADERS.has(type);
    // On our own timeline, this is a copy of the disk from before the others were added.
    const isOlderCopy = Boolean(label?.id) && label?.id === own.timeline?.id;
    const verdict = meet(
      { ...own, unused },
      { ...other, hasLeader, contact: 'lists-us' },
      scope.unixMs(),
    );
    if (!isOlderCopy && verdict !== 'yield') return;
    exclude(
      `this member is the only one in its data, but member ${formatId(id)} takes it for one of its cluster: ` +
        'this data directory was emptied or restored while others had data',
    );
  }

  #allow(peer: KnownPeer, leadingTerm?: number): void {
    const trust = this.#trustOf(peer);
    if (trust.level === 'none') trust.level = 'follower';
    if (leadingTerm) trust.leads = { term: leadingTerm, ownState: this.#ownState };
  }

  async #release(peer: KnownPeer, term: number): Promise<void> {
    const { held } = this.#trustOf(peer);
    await this.#decide(peer, term);
    this.#dependencies.peers.deliver(held.splice(0).filter((message) => this.#isTrusted(message)));
  }

  /** Decides whether to trust a member that has sent a message of this term. */
  async #decide(peer: KnownPeer, term: number): Promise<void> {
    const ownState = this.#ownState;
    // An answer that is under way may be from before that term.
    const earlier = peer.asking && this.known.askAll([peer]);
    await earlier;
    const before = peer.answer;
    if (!peer.asking) await this.known.askAll([peer]);
    if (peer.isOther) return;
    const answer = peer.answer === before ? undefined : peer.answer;
    if (answer !== undefined) {
      const mayLead = answer.relation === 'same' && !answer.lacksId && ownState === this.#ownState;
      if (answer.relation !== 'other-cluster') this.#allow(peer, mayLead ? term : undefined);
      return;
    }
    // It is silent, so its headers decide.
    const own = timelineOf(this.#data);
    const { id = '' } = peer.label ?? {};
    if (peer.label === null || (id !== '' && id === own?.id)) this.#trustOf(peer).level = 'full';
    else if (!own?.id && (continues(own, id) || !descendsFrom(own, id))) this.#allow(peer, term);
    else if (id === '' || continues(own, id)) this.#allow(peer);
  }

  #learn(peer: KnownPeer, { relation, lacksId, standing }: Answer, wasOther: boolean): void {
    const { peers, exclude } = this.#dependencies;
    const trust = this.#trustOf(peer);
    const member = this.known.member(peer.id);
    const saysRemoved = standing.history?.hasRemovedAsker ?? trust.claimsRemoval;
    trust.claimsRemoval = false;
    // While it was on another timeline, it may have reported our removal, which has closed the
    // streams to it.
    if (wasOther && !peer.isOther && member) peers.reconnect(member);
    if (peer.isOther) this.#distrust(peer);
    if (relation !== 'same') return;
    if (saysRemoved && member) exclude();
    const { id } = this.label;
    // An earlier version never gets an id, and its data cannot change without a new connection.
    const isSettled =
      standing.timeline === undefined
        ? standing.stage === 'running' && hasHadLeader(this.#data.log)
        : id !== '' && standing.timeline?.id === id;
    if (isSettled) trust.level = 'full';
    else if (lacksId) Object.assign(trust, { level: 'follower', leads: undefined });
    else this.#allow(peer);
  }

  #watch(): void {
    const { driver, peers, file } = this.#dependencies;
    for (const peer of this.known.all) {
      const trust = this.#trustOf(peer);
      const isConnected = peers.isConnected(peer.id);
      if (trust.wasConnected && !isConnected) this.#distrust(peer);
      trust.wasConnected = isConnected;
    }
    this.#judge.tick();
    if (driver.leader !== NO_NODE) this.#isListening = false;
    this.#updateBan();
    // An election writes to the WAL, whose time then no longer shows the last write of a client.
    const term = lastTermOf(this.#data.log.storage);
    const id = this.#data.state.cluster.timeline?.id;
    if ((this.#savedAt?.term === term && this.#savedAt.id === id) || !this.#hasData) return;
    this.#savedAt = { term, id };
    void file.save(this.#judge.lastWriteUnixMs);
  }

  async #askAgain(): Promise<void> {
    const { known } = this;
    known.forgetStrangers();
    if (!this.#hasData) return;
    const id = timelineOf(this.#data)?.id;
    const isInDoubt = (peer: KnownPeer): boolean => {
      const { level, claimsRemoval } = this.#trustOf(peer);
      const hasId = Boolean(id || peer.label?.id);
      const isPresent = known.wasHeardLately(peer) || this.#dependencies.peers.isConnected(peer.id);
      return peer.isOther || claimsRemoval || (hasId && isPresent && level !== 'full');
    };
    const doubtful = known.all.filter(isInDoubt);
    const hasLeader = this.#dependencies.driver.leader !== NO_NODE;
    const asksAll = !hasLeader || this.others.some((other) => known.member(other));
    await Promise.all([known.askAll(doubtful), asksAll && this.#askMembers()]);
  }

  async #askMembers(): Promise<void> {
    const { known } = this;
    await known.askAll(known.members.map(({ id }) => known.of(id)));
    if (this.#dependencies.scope.isClosed) return;
    this.#judge.judge();
    this.#updateBan();
  }

  #updateBan(): void {
    const isAllowed = !this.#isListening && this.#judge.lacked === undefined;
    this.#dependencies.driver.allowCampaigns(isAllowed, 'timeline');
  }
}

const logEndOf = ({ index, logTerm }: Message) => ({ index, term: logTerm });
