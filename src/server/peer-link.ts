import type { IncomingMessage, ServerResponse } from 'node:http';
import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import type { Scope } from '../base/scope.js';
import type { TimelineLabel } from '../base/timeline.js';
import type { Cluster, Member } from '../membership/index.js';
import type {
  Call,
  ListedMember,
  PeerNetwork,
  PeerStatistics,
  RaftTransport,
} from '../peer/index.js';
import { type Message, MessageType, type NodeId } from '../raft/index.js';
import type { Backend } from '../storage/backend/index.js';
import type { LeaderLoss } from './replication/leader-loss.js';
import type { RaftDriver } from './replication/raft-driver.js';
import {
  type IncomingSnapshots,
  type LogRetention,
  OutgoingSnapshots,
  type PeerFormats,
  SnapshotArrivals,
  SnapshotTraffic,
} from './snapshots/index.js';

export interface PeerLinkOptions {
  readonly memberId: NodeId;
  readonly clusterId: bigint;
  /** The URLs at which other members reach this one. */
  readonly peerUrls: readonly string[];
  readonly electionTimeoutMs: number;
  /** Idle connections are closed after this time. */
  readonly ioTimeoutMs: number;
}

export interface PeerLinkDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly network: Pick<PeerNetwork, 'createTransport'>;
  readonly cluster: Cluster;
  readonly backend: Backend;
  readonly incoming: IncomingSnapshots;
  readonly retention: LogRetention;
  readonly formats: PeerFormats;
  readonly driver: RaftDriver;
  readonly leaderLoss: Pick<LeaderLoss, 'refused'>;
  /** See {@link OutgoingSnapshots}. */
  readonly freeSpaceOf?: (id: NodeId) => number;
}

/** Decides whose messages reach Raft (`start/timeline-guard.ts`). */
export interface MessageGuard {
  /** See `PeerHandlers`. */
  readonly label: TimelineLabel;
  introduced(id: NodeId, label: TimelineLabel | undefined, peerUrls: readonly string[]): void;
  streamReopened(id: NodeId): void;
  /** Those that pass now. It may pass others to {@link PeerLink.deliver} later. */
  admit(messages: readonly Message[]): readonly Message[];
  admitSnapshot(message: Message): Promise<boolean>;
  isOther(id: NodeId): boolean;
  /** Those of another timeline that answer now. */
  readonly others: readonly NodeId[];
  /** Whether every other member has introduced itself with a timeline, which an etcd does not. */
  readonly areAllKvorum: boolean;
  /** Brings {@link isOther} up to date, as far as that member answers. */
  identify(id: NodeId): Promise<void>;
}

/** Sends and reads the reports that travel with heartbeats and their responses (`leadership/health.ts`). */
export interface PeerHealth {
  sending(message: Message): Message;
  received(message: Message): void;
  of(id: NodeId): { readonly isLinkBroken: boolean } | undefined;
}

export interface CallListener {
  /** See `PeerHandlers`. */
  calledByOther(call: Call): void;
}

export interface RemovalListener {
  /** This member reports that the local one was removed from the cluster. */
  removedBy(id: NodeId): void;
}

/**
 * Connects Raft with the other members. It passes Raft's messages to the transport, sends snapshots
 * separately, and passes received messages to Raft.
 */
export class PeerLink {
  readonly #dependencies: PeerLinkDependencies;
  readonly #transport: RaftTransport;
  readonly #localId: NodeId;
  readonly #outgoing: OutgoingSnapshots;
  readonly #arrivals: SnapshotArrivals;
  readonly sentSnapshots: SnapshotTraffic;
  readonly receivedSnapshots: SnapshotTraffic;
  #health: PeerHealth | undefined;
  #takesPart = false;
  #guard: MessageGuard | undefined;
  #calls: CallListener | undefined;
  #removals: RemovalListener | undefined;

  constructor(options: PeerLinkOptions, dependencies: PeerLinkDependencies) {
    const { scope, logger, network, cluster, driver, leaderLoss } = dependencies;
    this.sentSnapshots = new SnapshotTraffic(scope);
    this.receivedSnapshots = new SnapshotTraffic(scope);
    this.#dependencies = dependencies;
    this.#localId = options.memberId;
    this.#transport = network.createTransport(options, {
      clock: scope,
      logger,
      handlers: {
        receive: (messages) => this.#receive(messages),
        saveSnapshot: (message, database) => this.#save(message, database),
        label: () => this.#guard?.label,
        introduced: (id, label, peerUrls) => this.#guard?.introduced(id, label, peerUrls),
        calledByOther: (call) => this.#calls?.calledByOther(call),
        streamReopened: (id) => this.#guard?.streamReopened(id),
        isRemoved: (id) => cluster.isRemoved(id),
        reportUnreachable: (id) => {
          if (this.#takesPart) driver.reportUnreachable(id);
        },
        // Ignore this report: the code that opens and sends the snapshot reports the result to Raft, once.
        reportSnapshot() {},
        connectionRefused: (id) => leaderLoss.refused(id),
        removedFromCluster: (id) => this.#removals?.removedBy(id),
      },
    });
    this.#arrivals = new SnapshotArrivals(options, {
      scope,
      driver,
      incoming: dependencies.incoming,
      traffic: this.receivedSnapshots,
    });
    this.#outgoing = new OutgoingSnapshots(options, {
      scope,
      traffic: this.sentSnapshots,
      node: driver.node,
      transport: this.#transport,
      backend: dependencies.backend,
      retention: dependencies.retention,
      formats: dependencies.formats,
      freeSpaceOf: dependencies.freeSpaceOf,
      isLinkBroken: (id) => this.#health?.of(id)?.isLinkBroken === true,
      logger: logger.child('server/snapshots'),
      reportSnapshot: (id, succeeded) => {
        if (this.#takesPart) driver.reportSnapshot(id, succeeded);
      },
    });
  }

  /** Call it before {@link start}. */
  attach(guard: MessageGuard, removals: RemovalListener, calls?: CallListener): void {
    this.#calls = calls;
    this.#removals = removals;
    this.#guard = guard;
  }

  /** Starts sending and receiving. Messages that arrive earlier are dropped, as if they were lost. */
  start(health: PeerHealth): void {
    this.#health = health;
    this.#takesPart = true;
  }

  pauseAppends(from: NodeId, isPaused: boolean): void {
    this.#transport.pauseAppends(from, isPaused);
  }

  /** Sends Raft's messages to other members. */
  send(messages: readonly Message[]): void {
    const others: Message[] = [];
    for (const message of messages) {
      if (message.type === MessageType.snapshot) this.#outgoing.send(message);
      else others.push((isHeartbeat(message) && this.#health?.sending(message)) || message);
    }
    this.#transport.send(others);
  }

  /** Call it whenever Raft's role or leader changes, before the messages of that step are sent. */
  roleChanged(): void {
    this.#outgoing.leadershipEnded();
  }

  /** Grows while a large message or a snapshot of that member is arriving. */
  partialBytesFrom(id: NodeId): number {
    return (this.#transport.statistics(id)?.partialBytes ?? 0) + this.#arrivals.bytesFrom(id);
  }

  /** Whether this member is writing a received snapshot, as opposed to waiting for its next piece. */
  get isStoringSnapshot(): boolean {
    return this.#arrivals.isStoring;
  }

  #receive(messages: readonly Message[]): void {
    if (this.#takesPart) this.deliver(this.#guard?.admit(messages) ?? messages);
  }

  /** Passes messages of other members to Raft. */
  deliver(messages: readonly Message[]): void {
    const { driver, incoming } = this.#dependencies;
    if (!this.#takesPart || messages.length === 0) return;
    for (const message of messages) {
      if (isHeartbeat(message)) this.#health?.received(message);
      if (message.type === MessageType.heartbeatResponse) this.#outgoing.heard(message.from);
    }
    driver.receive(messages);
    for (const { type, snapshot } of messages) {
      // Up to etcd 3.5, all messages contain a snapshot, which is empty in the others.
      if (type !== MessageType.snapshot || snapshot === undefined) continue;
      void incoming.delivered(snapshot.metadata.index);
    }
  }

  async #save(message: Message, database: AsyncIterable<Buffer>): Promise<void> {
    if (this.#takesPart && (await this.#guard?.admitSnapshot(message)) === false)
      throw new Error("the sender is not known to be on this member's timeline");
    await this.#arrivals.save(message, database);
  }

  /** Handles a request of another member; returns false if its path does not belong to the Raft protocol. */
  handle(request: IncomingMessage, response: ServerResponse): boolean {
    return this.#transport.handle(request, response);
  }

  addPeer(id: NodeId, urls: readonly string[]): void {
    if (id === this.#localId) return;
    this.#ignoringErrors(id, () => this.#transport.addPeer(id, urls));
  }

  updatePeer(id: NodeId, urls: readonly string[]): void {
    this.#ignoringErrors(id, () => this.#transport.updatePeer(id, urls));
  }

  removePeer(id: NodeId): void {
    this.#transport.removePeer(id);
  }

  /** Reopens all connections to a member. */
  reconnect({ id, peerUrls }: Member): void {
    this.removePeer(id);
    this.addPeer(id, peerUrls);
  }

  /** Adds the members of a cluster that this one is about to join. */
  addRemotes(members: readonly ListedMember[]): void {
    for (const { id, peerUrls } of members) this.#transport.addRemote(id, peerUrls);
  }

  /** Connects with exactly these members. Used when the whole membership was replaced. */
  setPeers(members: readonly Member[]): void {
    const wanted = new Set(members.map((member) => member.id));
    for (const id of this.#transport.peerIds) if (!wanted.has(id)) this.removePeer(id);
    const known = new Set(this.#transport.peerIds);
    for (const { id, peerUrls } of members) {
      if (known.has(id)) this.updatePeer(id, peerUrls);
      else this.addPeer(id, peerUrls);
    }
  }

  /** Number of reachable members. */
  get activePeerCount(): number {
    return this.#transport.activePeerCount;
  }

  /** Statistics about the connections to the other members. */
  get statistics(): Map<NodeId, PeerStatistics> {
    const found = new Map<NodeId, PeerStatistics>();
    for (const id of this.#transport.peerIds) {
      const statistics = this.#transport.statistics(id);
      if (statistics !== undefined) found.set(id, statistics);
    }
    return found;
  }

  isConnected(id: NodeId): boolean {
    return this.#transport.activeSinceMs(id) !== undefined;
  }

  /** Since when a member has been reachable, on the monotonic clock; undefined if it is not, or has another timeline. */
  activeSinceMs(id: NodeId): number | undefined {
    return this.isOfOtherHistory(id) ? undefined : this.#transport.activeSinceMs(id);
  }

  isOfOtherHistory(id: NodeId): boolean {
    return this.#guard?.isOther(id) === true;
  }

  get meetsOtherTimeline(): boolean {
    return Boolean(this.#guard?.others.length);
  }

  get areAllKvorum(): boolean {
    return this.#guard?.areAllKvorum === true;
  }

  async identify(id: NodeId): Promise<void> {
    await this.#guard?.identify(id);
  }

  /** Resolves when nothing is being sent or received. Close the scope first. */
  async stop(): Promise<void> {
    this.#takesPart = false;
    await this.#transport.stop();
    await this.#outgoing.whenIdle();
    await this.#dependencies.incoming.stop();
  }

  /** Other members accept this URL, but this member cannot use it. Continue without the connection. */
  #ignoringErrors(id: NodeId, action: () => void): void {
    try {
      action();
    } catch (error) {
      const fields = { 'remote-peer-id': id.toString(16), error: errorText(error) };
      this.#dependencies.logger.error('a member cannot be reached', fields);
    }
  }
}

const isHeartbeat = ({ type }: Message): boolean =>
  type === MessageType.heartbeat || type === MessageType.heartbeatResponse;
