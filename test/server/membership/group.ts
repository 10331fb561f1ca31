import { EtcdError } from '../../../src/base/errors.js';
import { silentLogger } from '../../../src/base/logger.js';
import { seededRandom } from '../../../src/base/random.js';
import { type Cluster, encodeMember, type Member } from '../../../src/membership/index.js';
import {
  type AnyConfChange,
  EMPTY_CONF_STATE,
  EntryType,
  LocalMessageError,
  MemoryStorage,
  type Message,
  PeerNotFoundError,
  ProposalDroppedError,
  RawNode,
} from '../../../src/raft/index.js';
import { Lapses } from '../../../src/server/leadership/lapses.js';
import { Leadership } from '../../../src/server/leadership/leadership.js';
import { ConfChangeApplier, MembershipChanges } from '../../../src/server/membership/index.js';
import { unsavedCluster } from '../../membership/unsaved-cluster.js';
import { ManualClock } from '../../support/manual-clock.js';
import { well } from '../leadership/members.js';

const TICK_MS = 100;
const ELECTION_TICKS = 10;
const TIMEOUT_MS = 7000;

export const initialMember = (id: bigint): Member => ({
  id,
  peerUrls: [`http://127.0.0.1:${id}`],
  isLearner: false,
  name: `m${id}`,
  clientUrls: [],
});

/** One member: Raft in memory, and on top all that the membership takes. */
class GroupMember {
  readonly id: bigint;
  readonly node: RawNode;
  readonly cluster: Cluster;
  readonly changes: MembershipChanges;
  readonly leadership: Leadership;
  isStopped = false;
  readonly #storage = new MemoryStorage();
  readonly #applier: ConfChangeApplier;
  #nextId = 1n;

  constructor(id: bigint, group: Group, initialMembers: readonly Member[]) {
    this.id = id;
    this.node = new RawNode(
      { id, electionTicks: ELECTION_TICKS, heartbeatTicks: 1, preVote: true, checkQuorum: true },
      { storage: this.#storage, random: seededRandom(Number(id % 1000n)), logger: silentLogger },
    );
    if (initialMembers.length > 0) {
      this.node.bootstrap(
        initialMembers.map((each) => ({ id: each.id, context: Buffer.from(encodeMember(each)) })),
      );
    }
    this.cluster = unsavedCluster([], { maxLearners: 2 });
    const { clock } = group;
    const logger = silentLogger;
    const { cluster, node } = this;
    this.#applier = new ConfChangeApplier(
      { localId: id },
      {
        node,
        cluster,
        logger,
        connections: { addPeer() {}, updatePeer() {}, removePeer() {} },
        saveConfState() {},
      },
      EMPTY_CONF_STATE,
    );
    const peers = {
      activeSinceMs: (peer: bigint) => (group.find(peer) === undefined ? undefined : 0),
    };
    const driver = {
      get isLeader() {
        return node.isLeader;
      },
      get leader() {
        return node.leader;
      },
      get committedIndex() {
        return node.committedIndex;
      },
      proposeConfChange: (change: AnyConfChange) => node.proposeConfChange(change),
      transferLeader: (transferee: bigint) => node.transferLeader(transferee),
    };
    const members = () => {
      const running = cluster.votingMembers().flatMap(({ id }) => group.find(id)?.id ?? []);
      return running.map((each) => well(each, running, { isReported: each === id }));
    };
    this.leadership = new Leadership(
      {
        memberId: id,
        tickMs: TICK_MS,
        electionTicks: ELECTION_TICKS,
        timeoutMs: TIMEOUT_MS,
        priority: 0,
      },
      {
        scope: clock.scope,
        logger,
        cluster,
        driver,
        node,
        health: { members, lacksReports: true },
        tests: { ask() {} },
        lapses: new Lapses(ELECTION_TICKS * TICK_MS, clock),
        freeSpace: { decision: { betterOff: [] } },
        reads: { ready: async () => {} },
        queries: { testLink: () => Promise.reject(new Error('nobody has a priority')) },
      },
    );
    this.changes = new MembershipChanges(
      { localId: id, strictReconfigCheck: true, timeoutMs: TIMEOUT_MS },
      {
        scope: clock.scope,
        logger,
        cluster,
        ids: { nextFull: () => (id << 32n) | this.#nextId++ },
        driver,
        node,
        timeouts: { error: () => new EtcdError('Timeout') },
        wal: { sync: (done) => done(null) },
        peers,
        backend: {
          get consistentIndex() {
            return node.reportedIndex;
          },
        },
        leadership: this.leadership,
        forwarder: {
          promote(learner) {
            const leader = group.find(node.leader);
            if (leader === undefined) return Promise.reject(new EtcdError('NoLeader'));
            return leader.changes.promoteLocally(learner);
          },
        },
      },
    );
  }

  /** Does the outstanding work of Raft, and returns what is to be sent. */
  work(): Message[] {
    const sent: Message[] = [];
    while (!this.isStopped && this.node.hasReady()) {
      const ready = this.node.ready();
      if (ready.hardState !== undefined) this.#storage.setHardState(ready.hardState);
      this.#storage.append(ready.entries);
      sent.push(...ready.messages);
      for (const entry of ready.committedEntries) {
        if (entry.type === EntryType.normal) continue;
        const outcome = this.#applier.apply(entry);
        this.changes.applied(entry.index, outcome);
        this.isStopped ||= outcome.removedSelf;
      }
      this.node.advance();
      this.changes.advanced(this.node.reportedIndex);
    }
    return sent;
  }
}

/** A group of members with a network that loses nothing, and one clock. */
export class Group {
  readonly clock = new ManualClock();
  readonly members: GroupMember[] = [];

  constructor(initialIds: readonly bigint[]) {
    const initialMembers = initialIds.map(initialMember);
    for (const id of initialIds) this.members.push(new GroupMember(id, this, initialMembers));
  }

  /** Starts a member that was added before. */
  join(id: bigint): void {
    this.members.push(new GroupMember(id, this, []));
  }

  /** A member that runs. */
  find(id: bigint): GroupMember | undefined {
    return this.members.find((member) => member.id === id && !member.isStopped);
  }

  get running(): GroupMember[] {
    return this.members.filter((member) => !member.isStopped);
  }

  get leader(): GroupMember | undefined {
    return this.running.find((member) => member.node.isLeader);
  }

  /** Lets time pass, tick by tick; `isDone` ends it. */
  async run(ticks: number, isDone: () => boolean = () => false): Promise<void> {
    for (let tick = 0; tick < ticks && !isDone(); tick++) {
      for (const member of this.running) member.node.tick();
      this.#exchange();
      this.clock.advance(TICK_MS);
      await new Promise<void>((resolve) => setImmediate(resolve));
      this.#exchange();
    }
  }

  #exchange(): void {
    for (;;) {
      const messages = this.running.flatMap((member) => member.work());
      if (messages.length === 0) return;
      for (const message of messages) this.#deliver(message);
    }
  }

  #deliver(message: Message): void {
    try {
      this.find(message.to)?.node.step(message);
    } catch (error) {
      const isExpected =
        error instanceof ProposalDroppedError ||
        error instanceof PeerNotFoundError ||
        error instanceof LocalMessageError;
      if (!isExpected) throw error;
    }
  }

  /** Runs until the promise has an end, and returns it. */
  async result<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.run(200, () => isSettled);
    return await promise;
  }

  /** Runs until there is a leader that all know. */
  async elect(): Promise<GroupMember> {
    const isElected = (): boolean => {
      const [first, ...others] = this.running.map((member) => member.node.leader);
      return first !== undefined && first !== 0n && others.every((leader) => leader === first);
    };
    await this.run(200, isElected);
    if (this.leader === undefined) throw new Error('no leader');
    return this.leader;
  }
}
