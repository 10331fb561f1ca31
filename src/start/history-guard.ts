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
  LEAST_LEAP,
  lacksEntries,
  type OwnData,
  readLandmark,
} from './identity.js';
import { standingWithMove } from './new-addresses.js';
import { hasHadLeader } from './raft-log.js';

/** How often the others are asked while there is no leader. */
const ASK_INTERVAL_MS = 1000;
/** Usually the member that is ahead has won an election by then. */
const REPORT_BEHIND_ROUNDS = 5;
/** For each sender; as many as a stream queues. Raft sends again what is dropped. */
const MAX_HELD_MESSAGES = 4096;
const FROM_LEADERS: ReadonlySet<MessageType> = new Set([
  MessageType.heartbeat,
  MessageType.append,
  MessageType.snapshot,
]);

export interface HistoryGuardDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly queries: Pick<ClusterQueries, 'standing' | 'members'>;
  readonly driver: Pick<
    RaftDriver,
    'allowCampaigns' | 'committedIndex' | 'isAlone' | 'isLeader' | 'lastIndex' | 'leader' | 'term'
  >;
  readonly peers: Pick<PeerLink, 'deliver' | 'isConnected' | 'reconnect'>;
  /** The member must stop: it was removed, or else its data is outdated, for this reason. */
  readonly exclude: (reason?: string) => void;
}

/** What is known of another member. */
interface Acquaintance {
  /** Its last answer; undefined if it is silent. */
  answer?: Identified | undefined;
  /** Its messages pass while their terms are near this one. */
  trustedTerm?: number | undefined;
  /** It has another history. Only an answer takes that back, not silence. */
  isOther: boolean;
  /** It has said that this member was removed, which is not confirmed yet. */
  claimsRemoval: boolean;
  wasConnected: boolean;
  asking?: Promise<void> | undefined;
  readonly held: Message[];
}

/**
 * Keeps a running member apart from those of another history (`identity.ts`).
 *
 * 1. The messages of a member wait until it is identified. That is repeated after a lost connection,
 *    since it may come back with another disk, and when its term leaps. If it cannot be asked, it
 *    counts as in etcd, unless its term is a distant one.
 * 2. After the start, and while there is no leader, it asks all members, and waits for their answers
 *    before its first campaign. If one has committed an entry that it lacks, it neither campaigns nor
 *    votes for a candidate that lacks it, too. Otherwise two older copies of disks could elect each other.
 * 3. It stops for good if its cluster has gone on without it.
 */
export class HistoryGuard implements MessageGuard {
  readonly #options: ServerOptions;
  readonly #data: OwnData;
  readonly #dependencies: HistoryGuardDependencies;
  readonly #known = new Map<NodeId, Acquaintance>();
  /** The end of the log at the start, and the other voters there. */
  readonly #logged: { readonly index: number; readonly voters: readonly MemberAddress[] };
  #isListening = false;
  #hasSeenLeader = false;
  /** An entry that another member has committed and this one lacks, and how often in a row there was one. */
  #lacked: Landmark | undefined;
  #behindRounds = 0;

  constructor(options: ServerOptions, data: OwnData, dependencies: HistoryGuardDependencies) {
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

  /** For the {@link identify} of another member. */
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
    // A restored member of one knows nobody to ask, but the cluster that it has left may still run.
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

  /** A restore brings back the ids of founders that the old cluster has removed, so it asks who says that. */
  removedBy(id: NodeId): void {
    const { cluster } = this.#data.state;
    const member = cluster.member(id);
    if (cluster.restoredRevision === 0 || member === undefined) this.#dependencies.exclude();
    else {
      this.#acquaintance(id).claimsRemoval = true;
      void this.#ask(member);
    }
  }

  /** Without data, a member contradicts nobody. */
  get #hasData(): boolean {
    return hasHadLeader(this.#data.log) || this.#data.state.cluster.restoredRevision > 0;
  }

  /** After a power failure, the store may lack the last changes of the membership. */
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

  #acquaintance(id: NodeId): Acquaintance {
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

  /** A candidate that lacks the same entry may not have heard of it. */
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
    const known = this.#acquaintance(from);
    if (known.isOther) return false;
    if (!this.#hasData) {
      // It may be the first of two histories to reach this member, so the trust ends with its terms.
      known.trustedTerm = term || this.#dependencies.driver.term;
      return true;
    }
    if (known.held.length === 0) this.#dependencies.scope.spawn(this.#release(member, term));
    if (known.held.length < MAX_HELD_MESSAGES) known.held.push(message);
    return false;
  }

  /** A member that lags behind may not know the sender yet. A cluster of one knows that there is none. */
  #screenStranger({ from, term, type }: Message): boolean {
    const { driver, exclude } = this.#dependencies;
    const { log, state } = this.#data;
    if (state.cluster.memberCount > 1 || !driver.isAlone) {
      const terms = [...this.#known.values()].map(({ trustedTerm }) => trustedTerm ?? driver.term);
      return !this.#hasData || term === 0 || [driver.term, ...terms].some((t) => isNear(t, term));
    }
    // Until it leads, the entry that adds the sender may not be applied yet.
    const isSure = driver.isLeader || (this.#hasData && !hasHadLeader(log));
    // The rest of the cluster that a restore or a forced start has replaced, as long as it serves nothing.
    const isLeftOver =
      driver.term >= LEAST_LEAP && !isNear(term, driver.term) && !FROM_LEADERS.has(type);
    if (isSure && !isLeftOver) {
      exclude(
        `this member is the only one in its data, but member ${formatId(from)} takes it for one of its cluster: ` +
          'this data directory was emptied or restored while others had data',
      );
    }
    return false;
  }

  async #release(member: Member, term: number): Promise<void> {
    const { held } = this.#acquaintance(member.id);
    await this.#decide(member, term);
    this.#dependencies.peers.deliver(held.splice(0).filter((message) => this.#isTrusted(message)));
  }

  /** Sets the trust for a member that has sent a message of this term. */
  async #decide(member: Member, sentTerm: number): Promise<void> {
    const { driver } = this.#dependencies;
    const known = this.#acquaintance(member.id);
    const term = sentTerm || driver.term;
    known.answer = undefined;
    await this.#askAll([member]);
    if (!known.isOther && (known.answer !== undefined || isNear(term, driver.term)))
      known.trustedTerm = term;
  }

  /** A later answer counts, too: over a slow network, a TLS connection alone may take seconds. */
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
    const known = this.#acquaintance(member.id);
    known.asking ??= Promise.any(member.peerUrls.map((url) => identify(url, this.#data, queries)))
      .catch(() => undefined)
      .then((answer) => {
        known.asking = undefined;
        known.answer = answer;
        if (answer !== undefined && !scope.isClosed) this.#learn(member, known, answer);
      });
    return known.asking;
  }

  #learn(member: Member, known: Acquaintance, { relation, standing }: Identified): void {
    const { peers, logger, exclude } = this.#dependencies;
    const { history, landmarks } = standing;
    const isOther = relation === 'other-history';
    if (isOther && !known.isOther) {
      logger.warn('ignoring a member whose data is of another history', {
        'remote-peer-id': formatId(member.id),
        'remote-peer-urls': member.peerUrls,
      });
    }
    // If it has claimed a removal, the streams to it have ended.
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

  /** A forced start removes members in its first moments. */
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

  /** Draws the conclusions from the last answers, if there is still no leader. */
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
    // One member that was restored by mistake must not end a cluster that has worked beside it, or
    // may have: an etcd does not say.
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
      'history',
    );
  }
}
