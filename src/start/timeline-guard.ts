import type { Logger } from '../base/logger.js';
import type { Scope } from '../base/scope.js';
import { formatId, type Landmark, type Member, quorumOf } from '../membership/index.js';
import type { ClusterQueries, Standing, StandingQuestion } from '../peer/index.js';
import { type Message, MessageType, NO_NODE, type NodeId } from '../raft/index.js';
import type { ServerOptions } from '../server/options.js';
import type { MessageGuard, PeerLink } from '../server/peer-link.js';
import { appliedPosition } from '../server/raft-node.js';
import type { RaftDriver } from '../server/replication/raft-driver.js';
import type { MemberAddress } from '../server/state/log-membership.js';
import { votersOf } from './force-new-cluster.js';
import {
  hasTakenOver,
  type Identified,
  identify,
  isNear,
  lacksEntries,
  MIN_TERM_JUMP,
  type OwnData,
  readLandmark,
} from './identity.js';
import { standingWithMove } from './new-addresses.js';
import { hasHadLeader } from './raft-log.js';

/** How often the others are asked while there is no leader. */
const ASK_INTERVAL_MS = 1000;
/**
 * After this many rounds, log that this member is behind. Usually the member that is ahead has won
 * an election by then.
 */
const REPORT_BEHIND_ROUNDS = 5;
/** Limit for each sender, the same as the queue of a stream. Raft resends what is dropped. */
const MAX_HELD_MESSAGES = 4096;
const FROM_LEADERS: ReadonlySet<MessageType> = new Set([
  MessageType.heartbeat,
  MessageType.append,
  MessageType.snapshot,
]);

export interface TimelineGuardDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly queries: Pick<ClusterQueries, 'standing' | 'members'>;
  readonly driver: Pick<
    RaftDriver,
    'allowCampaigns' | 'committedIndex' | 'isAlone' | 'isLeader' | 'lastIndex' | 'leader' | 'term'
  >;
  readonly peers: Pick<PeerLink, 'deliver' | 'isConnected' | 'reconnect'>;
  /**
   * Stops the member for good: without a reason because it was removed, with one because its data
   * is outdated.
   */
  readonly exclude: (reason?: string) => void;
}

/** What is known of another member. */
interface PeerState {
  /** Its last answer; undefined if it is silent. */
  answer?: Identified | undefined;
  /** Its messages pass while their terms are near this one. */
  trustedTerm?: number | undefined;
  /** It is on another timeline. Only a new answer changes that; silence does not. */
  isOther: boolean;
  /** It has said that this member was removed, which is not confirmed yet. */
  claimsRemoval: boolean;
  wasConnected: boolean;
  asking?: Promise<void> | undefined;
  readonly held: Message[];
}

/**
 * Keeps a running member apart from members on another timeline (`identity.ts`).
 *
 * 1. Raft messages from a member are held until it is identified. It is identified again after a
 *    lost connection, because it may return with another disk, and when its term jumps. If it does
 *    not answer, it is trusted as etcd would trust it, unless its term is far from ours.
 * 2. After the start, and while there is no leader, all members are asked. The first campaign waits
 *    for their answers. If one has committed an entry that we lack, we neither campaign nor vote
 *    for a candidate that lacks it too. Otherwise two members with outdated disks could elect each
 *    other.
 * 3. The member stops for good if its cluster has continued without it.
 */
export class TimelineGuard implements MessageGuard {
  readonly #options: ServerOptions;
  readonly #data: OwnData;
  readonly #dependencies: TimelineGuardDependencies;
  readonly #known = new Map<NodeId, PeerState>();
  /** The end of the log at the start, and the other voters there. */
  readonly #logged: { readonly index: number; readonly voters: readonly MemberAddress[] };
  #isListening = false;
  #hasSeenLeader = false;
  /**
   * An entry that another member has committed and this one lacks, and for how many rounds that has
   * been so.
   */
  #lacked: Landmark | undefined;
  #behindRounds = 0;

  constructor(options: ServerOptions, data: OwnData, dependencies: TimelineGuardDependencies) {
    this.#options = options;
    this.#data = data;
    this.#dependencies = dependencies;
    const { log, state } = data;
    const { otherVoters } = votersOf(log, appliedPosition(state.backend), state.cluster.members());
    this.#logged = { index: log.storage.lastIndex(), voters: otherVoters };
  }

  /** The connected members that this one ignores. */
  get others(): NodeId[] {
    const { peers } = this.#dependencies;
    return [...this.#known.keys()].filter((id) => this.isOther(id) && peers.isConnected(id));
  }

  isOther(id: NodeId): boolean {
    return this.#known.get(id)?.isOther === true;
  }

  get standing(): Standing {
    const isMoving = this.#data.state.cluster.destination !== undefined;
    return standingWithMove(this.#data, this.#options, isMoving);
  }

  /** Answers the {@link identify} of another member. */
  async answer({ asker, index }: StandingQuestion): Promise<Standing> {
    const asked = index === undefined ? [] : await readLandmark(this.#data, index);
    const { driver } = this.#dependencies;
    const { standing } = this;
    const { landmarks = [] } = standing;
    const leads = { term: driver.term, index: Math.max(driver.lastIndex, driver.committedIndex) };
    const { cluster, store, backend } = this.#data.state;
    const isAskerUnused =
      store.isReadable && cluster.member(asker?.from ?? NO_NODE)?.clientUrls.length === 0;
    const leaderBefore = this.#hasSeenLeader ? 'earlier' : 'never';
    return {
      ...standing,
      landmarks: [...asked, ...landmarks].sort((a, b) => a.index - b.index),
      history: {
        restoredRevision: this.#data.state.cluster.restoredRevision,
        peerUrls: this.#options.advertisePeerUrls,
        ...(driver.isLeader && { leads }),
        leader: driver.leader === NO_NODE ? leaderBefore : 'now',
        askerUnusedIndex: isAskerUnused ? backend.consistentIndex : 0,
        hasRemovedAsker: cluster.isRemoved(asker?.from ?? NO_NODE),
      },
    };
  }

  /** Call it before Raft starts. Resolves when the members have answered, or have had their time. */
  async start(): Promise<void> {
    const { scope } = this.#dependencies;
    scope.setInterval(() => this.#watch(), this.#options.tickMs);
    scope.every(ASK_INTERVAL_MS, () => this.#askAgain());
    if (!this.#hasData) return;
    const members = this.#members;
    // A restored single member has nobody to ask, but its old cluster may still run. Wait for that
    // cluster's requests.
    const listenMs = hasHadLeader(this.#data.log) ? 0 : (this.#options.listenForCallsMs ?? 0);
    if (members.length === 0 && listenMs === 0) return;
    this.#isListening = true;
    this.#updateBan();
    await (members.length === 0 ? scope.sleep(listenMs) : this.#askAll(members));
    this.#isListening = false;
    this.#judge();
  }

  admit(messages: readonly Message[]): readonly Message[] {
    if (this.#lacked === undefined && messages.every((message) => this.#isTrusted(message)))
      return messages;
    return messages.filter(
      (message) =>
        !this.#isHopeless(message) && (this.#isTrusted(message) || this.#screen(message)),
    );
  }

  async admitSnapshot(message: Message): Promise<boolean> {
    const member = this.#data.state.cluster.member(message.from);
    if (this.#isTrusted(message)) return true;
    if (!this.#hasData || member === undefined) return this.#screen(message);
    await this.#decide(member, message.term);
    return this.#isTrusted(message);
  }

  /**
   * Another member reports that this one was removed. A restore reuses ids that the old cluster may
   * have removed, so a restored member first checks which cluster the report comes from.
   */
  removedBy(id: NodeId): void {
    const { cluster } = this.#data.state;
    const member = cluster.member(id);
    if (cluster.restoredRevision === 0 || member === undefined) this.#dependencies.exclude();
    else {
      this.#stateOf(id).claimsRemoval = true;
      void this.#ask(member);
    }
  }

  /** A member without data has no timeline yet, so it accepts any. */
  get #hasData(): boolean {
    return hasHadLeader(this.#data.log) || this.#data.state.cluster.restoredRevision > 0;
  }

  /**
   * The other members. The voters come from the log, because after a power failure the store may
   * lack the last membership changes.
   */
  get #members(): Member[] {
    const { cluster, backend } = this.#data.state;
    const stored = cluster.membersExcept(this.#data.log.memberId);
    if (backend.consistentIndex >= this.#logged.index) return stored;
    const voters = this.#logged.voters.map((voter): Member => {
      const member = { clientUrls: [], ...voter, ...cluster.member(voter.id), isLearner: false };
      return { ...member, peerUrls: cluster.destination?.urlsOf(member) ?? member.peerUrls };
    });
    return [...voters, ...stored.filter(({ id }) => !voters.some((voter) => voter.id === id))];
  }

  get #patienceMs(): number {
    return this.#options.electionTicks * this.#options.tickMs;
  }

  #stateOf(id: NodeId): PeerState {
    const known = this.#known.get(id) ?? {
      isOther: false,
      claimsRemoval: false,
      wasConnected: false,
      held: [],
    };
    this.#known.set(id, known);
    return known;
  }

  /** Forwarded requests have no term. */
  #isTrusted({ from, term }: Message): boolean {
    const trustedTerm = this.#known.get(from)?.trustedTerm;
    return trustedTerm !== undefined && (term === 0 || isNear(term, trustedTerm));
  }

  /**
   * Whether this asks for a vote for a candidate that lacks the same committed entry as we do. That
   * candidate may not know of it.
   */
  #isHopeless({ type, logTerm, index }: Message): boolean {
    const lacked = this.#lacked;
    if (lacked === undefined || (type !== MessageType.vote && type !== MessageType.preVote))
      return false;
    return logTerm < lacked.term || (logTerm === lacked.term && index < lacked.index);
  }

  /** Whether a message of a sender that is not trusted passes now. */
  #screen(message: Message): boolean {
    const { from, term } = message;
    const { log, state } = this.#data;
    // A forwarded request may come back, and the last messages of a member arrive after its removal.
    if (from === log.memberId || state.cluster.isRemoved(from)) return true;
    const member = state.cluster.member(from);
    if (member === undefined) return this.#screenStranger(message);
    const known = this.#stateOf(from);
    if (known.isOther) return false;
    if (!this.#hasData) {
      // Without data we cannot compare, so trust the sender. That holds only near its present term,
      // in case members of two timelines reach us.
      known.trustedTerm = term || this.#dependencies.driver.term;
      return true;
    }
    if (known.held.length === 0) this.#dependencies.scope.spawn(this.#release(member, term));
    if (known.held.length < MAX_HELD_MESSAGES) known.held.push(message);
    return false;
  }

  /**
   * Decides about a sender that is not in our list of members. Usually we have not applied its
   * addition yet. But if this member is a cluster of one, its data was emptied or restored while
   * the others kept theirs.
   */
  #screenStranger({ from, term, type }: Message): boolean {
    const { driver, exclude } = this.#dependencies;
    const { log, state } = this.#data;
    if (state.cluster.memberCount > 1 || !driver.isAlone) {
      const terms = [...this.#known.values()].map(({ trustedTerm }) => trustedTerm ?? driver.term);
      return !this.#hasData || term === 0 || [driver.term, ...terms].some((t) => isNear(t, term));
    }
    // Until it leads, the entry that adds the sender may not be applied yet.
    const isSure = driver.isLeader || (this.#hasData && !hasHadLeader(log));
    // Members left over from before a restore or a forced start are harmless, as long as they have
    // no leader.
    const isLeftOver =
      driver.term >= MIN_TERM_JUMP && !isNear(term, driver.term) && !FROM_LEADERS.has(type);
    if (isSure && !isLeftOver) {
      exclude(
        `this member is the only one in its data, but member ${formatId(from)} takes it for one of its cluster: ` +
          'this data directory was emptied or restored while others had data',
      );
    }
    return false;
  }

  async #release(member: Member, term: number): Promise<void> {
    const { held } = this.#stateOf(member.id);
    await this.#decide(member, term);
    this.#dependencies.peers.deliver(held.splice(0).filter((message) => this.#isTrusted(message)));
  }

  /** Decides whether to trust a member that has sent a message of this term. */
  async #decide(member: Member, sentTerm: number): Promise<void> {
    const { driver } = this.#dependencies;
    const known = this.#stateOf(member.id);
    const term = sentTerm || driver.term;
    known.answer = undefined;
    await this.#askAll([member]);
    if (!known.isOther && (known.answer !== undefined || isNear(term, driver.term)))
      known.trustedTerm = term;
  }

  /**
   * Waits for the answers for one election timeout. Later answers are still used: over a slow
   * network, a TLS handshake alone may take seconds.
   */
  #askAll(members: readonly Member[]): Promise<void> {
    const { scope } = this.#dependencies;
    return new Promise((resolve) => {
      const end = (): void => {
        cancel();
        forget();
        resolve();
      };
      const cancel = scope.setTimeout(end, this.#patienceMs);
      const forget = scope.onClose(resolve);
      void Promise.all(members.map((member) => this.#ask(member))).then(end);
    });
  }

  #ask(member: Member): Promise<void> {
    const { queries, scope } = this.#dependencies;
    const known = this.#stateOf(member.id);
    known.asking ??= Promise.any(member.peerUrls.map((url) => identify(url, this.#data, queries)))
      .catch(() => undefined)
      .then((answer) => {
        known.asking = undefined;
        known.answer = answer;
        if (answer !== undefined && !scope.isClosed) this.#learn(member, known, answer);
      });
    return known.asking;
  }

  #learn(member: Member, known: PeerState, { relation, standing }: Identified): void {
    const { peers, logger, exclude } = this.#dependencies;
    const { history, landmarks } = standing;
    const isOther = relation === 'other-timeline';
    if (isOther && !known.isOther) {
      logger.warn('ignoring a member whose data is from another timeline', {
        'remote-peer-id': formatId(member.id),
        'remote-peer-urls': member.peerUrls,
      });
    }
    // While it was on another timeline, it may have reported our removal, which has closed the
    // streams to it.
    if (known.isOther && !isOther) peers.reconnect(member);
    known.isOther = isOther;
    if (isOther) known.trustedTerm = undefined;
    else if (relation === 'same' && history !== undefined)
      known.trustedTerm ??= Math.max(landmarks?.at(-1)?.term ?? 0, this.#dependencies.driver.term);
    const saysRemoved = history?.hasRemovedAsker ?? known.claimsRemoval;
    known.claimsRemoval = false;
    const { restoredRevision: own } = this.#data.state.cluster;
    const isOfOldCluster = isOther && own > 0 && history?.restoredRevision !== own;
    if (saysRemoved && relation !== 'other-cluster' && !isOfOldCluster && this.#isListed(member.id))
      exclude();
  }

  /**
   * Also checks the log, because a forced start has removed members there before the store shows
   * it.
   */
  #isListed(id: NodeId): boolean {
    return this.#members.some((member) => member.id === id);
  }

  #watch(): void {
    const { driver, peers } = this.#dependencies;
    for (const [id, known] of this.#known) {
      const isConnected = peers.isConnected(id);
      if (known.wasConnected && !isConnected) known.trustedTerm = undefined;
      known.wasConnected = isConnected;
      if (this.#data.state.cluster.member(id) === undefined && !this.#isListed(id))
        this.#known.delete(id);
    }
    if (driver.leader === NO_NODE) return;
    this.#hasSeenLeader = true;
    this.#lacked = undefined;
    this.#behindRounds = 0;
    this.#isListening = false;
    this.#updateBan();
  }

  async #askAgain(): Promise<void> {
    if (!this.#hasData) return;
    const hasLeader = this.#dependencies.driver.leader !== NO_NODE;
    const isInDoubt = ({ id }: Member): boolean =>
      this.isOther(id) || this.#known.get(id)?.claimsRemoval === true;
    await this.#askAll(hasLeader ? this.#members.filter(isInDoubt) : this.#members);
    if (!hasLeader) this.#judge();
  }

  /**
   * While there is no leader, decides from the last answers whether this member may campaign, and
   * whether it must stop.
   */
  #judge(): void {
    const { driver, scope, logger, exclude } = this.#dependencies;
    if (scope.isClosed) return;
    const answers = this.#members.flatMap((member) => {
      const answer = this.#known.get(member.id)?.answer;
      return answer && driver.leader === NO_NODE ? { member, ...answer } : [];
    });
    const same = answers.filter(({ relation }) => relation === 'same');
    const ahead = same.find(
      ({ standing }) => standing.history && lacksEntries(this.#data, standing),
    );
    if (ahead !== undefined && ++this.#behindRounds === REPORT_BEHIND_ROUNDS) {
      logger.warn(
        'this member does not campaign, because another has committed entries that it lacks. If no leader ' +
          'is elected, force that member (see "kvorum status --cluster"), or stop it to give those entries up',
        { 'remote-peer-id': formatId(ahead.member.id), 'remote-peer-urls': ahead.member.peerUrls },
      );
    }
    if (ahead === undefined) this.#behindRounds = 0;
    this.#lacked = ahead?.standing.landmarks?.at(-1);
    this.#updateBan();
    const { initialClusterToken: token } = this.#options;
    const successors = answers.filter(
      (answer) =>
        answer.relation !== 'same' &&
        !answer.member.isLearner &&
        hasTakenOver(answer, answer.member.peerUrls, token, this.#data),
    );
    const [successor] = successors;
    if (successor === undefined) return;
    // One member that was restored by mistake must not stop a cluster that still has a quorum
    // without it. That cluster must have had a leader since its start; an etcd does not report
    // this, so it counts as having had one.
    const hasWorked =
      this.#hasSeenLeader || same.some(({ standing }) => standing.history?.leader !== 'never');
    const voters = this.#data.state.cluster.votingMembers();
    const left = voters.filter(({ id }) => !successors.some(({ member }) => member.id === id));
    if (hasWorked && left.length >= quorumOf(voters.length)) return;
    exclude(
      `the member at ${successor.member.peerUrls.join()} serves a cluster that was restored without this one`,
    );
  }

  #updateBan(): void {
    this.#dependencies.driver.allowCampaigns(
      !this.#isListening && this.#lacked === undefined,
      'timeline',
    );
  }
}
