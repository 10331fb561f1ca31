import { systemClock } from '../../../src/base/clock.js';
import { Scope } from '../../../src/base/scope.js';
import type { PeerNetwork } from '../../../src/peer/index.js';
import { ClusterQueries } from '../../../src/peer/index.js';
import type { PeerHandlers } from '../../../src/peer/options.js';
import { PutRequest } from '../../../src/proto/generated/etcdserverpb.js';
import { encodeInternalRequest, RequestKind } from '../../../src/proto/internal-request.js';
import {
  createMessage,
  type Entry,
  EntryType,
  type Message,
  MessageType,
  type Snapshot,
} from '../../../src/raft/index.js';
import type { MemberData } from '../../../src/server/member-data.js';
import type { ServerOptions } from '../../../src/server/options.js';
import { Replica } from '../../../src/server/replica.js';
import { openMemberData } from '../../../src/start/open-member.js';
import type { Disk } from '../../../src/storage/disk.js';
import { until } from '../../support/wait.js';
import { closeMember, memberDependencies, memberOptions, streamOf } from '../snapshots/support.js';

/** Nobody else is there: what leaders say comes from the test. */
const MEMBERS = ['one', 'two', 'three'].map((name, position) => ({
  name,
  peerUrls: [`http://127.0.0.1:${position + 1}`],
}));
/** No time passes for Raft. */
const TICK_MS = 100_000_000;

/** A leader's word: what its log holds, and in which term it leads. */
export interface Leader {
  readonly term: number;
  /** From index 1 on. */
  readonly log: readonly Entry[];
}

export interface FollowerOptions extends Partial<ServerOptions> {
  readonly disk?: Disk;
}

/** One of three members, with all that it has on disk; the test plays its leaders. */
export class Follower {
  readonly data: MemberData;
  readonly replica: Replica;
  /** The last entry that it told a leader to have. */
  confirmed = { index: 0, term: 0 };
  /** The last entry that the leader of now was told of. */
  #answered = 0;
  readonly #scope = new Scope(systemClock);
  #failure: Error | undefined;
  /** What other members send arrives here. */
  #handlers: PeerHandlers | undefined;

  private constructor(options: ServerOptions, data: MemberData) {
    this.data = data;
    const nothing = (): void => {};
    const dependencies = memberDependencies();
    const network = this.#listenTo(dependencies.network);
    const queries = new ClusterQueries({ timeoutMs: 1000 }, dependencies);
    this.replica = new Replica(
      options,
      { ...dependencies, network, queries, scope: this.#scope },
      data,
      {
        entryApplied: nothing,
        applied: nothing,
        confChangeDecided: nothing,
        installed: nothing,
        leaderChanged: () => {},
        becameLeader: nothing,
        spaceExceeded: async () => {},
        hasWitness: () => false,
        failed: (error) => {
          this.#failure = error;
        },
      },
    );
    this.replica.peers.send = (messages) => this.#sent(messages);
    this.replica.start();
  }

  static async open(
    dataDir: string,
    { disk, ...changes }: FollowerOptions = {},
  ): Promise<Follower> {
    const options = {
      ...memberOptions(dataDir),
      initialMembers: MEMBERS,
      tickMs: TICK_MS,
      initialElectionTickAdvance: false,
      ...changes,
    };
    // A repair would wait for ever for the other members.
    const signal = AbortSignal.abort(new Error('the store is damaged'));
    const repairs = { isUnderWay: false, completed: 0, signal };
    const dependencies = { ...memberDependencies(), repairs };
    const data = await openMemberData(options, disk ? { ...dependencies, disk } : dependencies);
    return new Follower(options, data);
  }

  #listenTo(network: PeerNetwork): PeerNetwork {
    return {
      createRequests: (dependencies) => network.createRequests(dependencies),
      addressOf: (host) => network.addressOf(host),
      createTransport: (options, dependencies) => {
        this.#handlers = dependencies.handlers;
        return network.createTransport(options, dependencies);
      },
    };
  }

  /** The last entry whose effects its state has. */
  get appliedIndex(): number {
    return this.data.state.backend.consistentIndex;
  }

  /** The leader sends what follows the entry at `index`, up to `last`, and what is committed. */
  async append({ term, log }: Leader, index: number, last: number, commit: number): Promise<void> {
    const logTerm = log[index - 1]?.term ?? 0;
    const entries = log.slice(index, last);
    const fields = { type: MessageType.append, term, index, logTerm, entries, commit };
    this.#receive(this.#messageOf(fields));
    await this.#until(() => this.#answered >= last && this.appliedIndex >= commit);
  }

  /** The leader sends the state after the entry at `index`. Once it is confirmed, it may not be loaded yet. */
  async install({ term, log }: Leader, index: number, database: Buffer): Promise<void> {
    await this.receiveSnapshot(term, { index, term: log[index - 1]?.term ?? 0 }, database);
    await this.#until(() => this.#answered >= index);
  }

  /** The leader of `term` sends the state after an entry. */
  async receiveSnapshot(
    term: number,
    position: { index: number; term: number },
    database: Buffer,
  ): Promise<void> {
    const metadata = { ...position, confState: this.#confState };
    const snapshot: Snapshot = { data: Buffer.from('{}'), metadata };
    const message = this.#messageOf({ type: MessageType.snapshot, term, snapshot });
    await this.#handlers?.saveSnapshot(message, streamOf(database));
    this.#receive(message);
  }

  async stop(): Promise<void> {
    this.#scope.close();
    await this.replica.stop();
    await closeMember(this.data);
    if (this.#failure !== undefined) throw this.#failure;
  }

  get #confState(): Snapshot['metadata']['confState'] {
    const voters = this.data.state.cluster.members().map(({ id }) => id);
    return { voters, learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  }

  #messageOf(fields: Partial<Message> & Pick<Message, 'type'>): Message {
    const { memberId } = this.data.log;
    const from = this.data.state.cluster.members().find(({ id }) => id !== memberId)?.id ?? 0n;
    return createMessage({ ...fields, to: memberId, from });
  }

  #receive(message: Message): void {
    this.#answered = 0;
    this.#handlers?.receive([message]);
  }

  #sent(messages: readonly Message[]): void {
    for (const { type, reject, index } of messages) {
      if (type !== MessageType.appendResponse || reject) continue;
      this.#answered = index;
      this.confirmed = { index, term: this.data.log.storage.term(index) ?? 0 };
    }
  }

  #until(condition: () => boolean): Promise<void> {
    return until(() => {
      if (this.#failure !== undefined) throw this.#failure;
      return condition();
    });
  }
}

/** An entry that puts one of a few keys. */
export function putEntry(index: number, term: number, value = `${index}`): Entry {
  const request = PutRequest.encode({
    key: Buffer.from(`key/${index % 7}`),
    value: Buffer.from(value),
  });
  const data = encodeInternalRequest(RequestKind.put, request, 0, index);
  return { type: EntryType.normal, term, index, data };
}
