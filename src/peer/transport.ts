import type { IncomingMessage, ServerResponse } from 'node:http';
import { errorText } from '../base/errors.js';
import { LimitedLog } from '../base/limited-log.js';
import { Scope } from '../base/scope.js';
import { formatNodeId, type Message, MessageType, NO_NODE, type NodeId } from '../raft/index.js';
import { NodePeerConnector } from './connector.js';
import type { PeerContext } from './context.js';
import { PeerRequestError } from './errors.js';
import { Inbox } from './inbox.js';
import { isWireType } from './message-check.js';
import {
  type OutgoingSnapshot,
  type PeerTransportDependencies,
  type PeerTransportOptions,
  toSettings,
} from './options.js';
import { Peer, Remote } from './peer.js';
import type { PeerCounters } from './peer-status.js';
import { parsePeerUrls } from './peer-url.js';
import type { ClockOffset } from './prober.js';
import { Reports } from './reports.js';
import { RequestHandler } from './request-handler.js';

/** Limit of unknown senders that are stored, because anyone can claim to be one. */
const MAX_REMOTES = 128;

/** Statistics about one peer. */
export interface PeerStatistics extends Readonly<PeerCounters> {
  /**
   * Since when the member has been reachable, on the monotonic clock; undefined if it is not. A member that cannot be
   * dialed counts as unreachable even if Raft works over the connections that it opens, because snapshots, queries and
   * lease renewals do not reach it.
   */
  readonly activeSinceMs: number | undefined;
  /** Why the last transfer has failed. */
  readonly lastFailure?: string | undefined;
  /** Whether it has connected to this member, and reads from it. */
  readonly isAttached: boolean;
  /**
   * Bytes that have arrived from the member while a Raft message was still incomplete; snapshots do not count. The
   * count grows on a slow link that carries a large message, but not on a link that passes only heartbeats.
   */
  readonly partialBytes?: number;
  readonly roundTripMs: number | undefined;
  readonly clockOffset?: ClockOffset | undefined;
}

/**
 * Sends Raft messages between the members of a cluster, in etcd's peer protocol. Sending never blocks and
 * gives no guarantee: messages that cannot be sent are dropped and reported.
 */
export class PeerTransport {
  readonly #context: PeerContext;
  readonly #requestHandler: RequestHandler;
  readonly #peers = new Map<NodeId, Peer>();
  readonly #remotes = new Map<NodeId, Remote>();
  readonly #snapshots = new Set<Promise<void>>();
  readonly #scope: Scope;

  constructor(options: PeerTransportOptions, dependencies: PeerTransportDependencies) {
    const { handlers } = dependencies;
    const clock = new Scope(dependencies.clock);
    this.#scope = clock;
    const logger = dependencies.logger.child('peer');
    this.#context = {
      settings: toSettings(options),
      clock,
      logger,
      limitedLog: new LimitedLog({ clock, logger }),
      connector: dependencies.connector ?? new NodePeerConnector(options.tls, undefined, logger),
      handlers,
      inbox: new Inbox({ scope: clock, receive: (messages) => this.#receive(messages) }),
      reports: new Reports({ scope: clock, handlers }),
    };
    this.#requestHandler = new RequestHandler(this.#context, {
      peer: (id) => this.#peers.get(id),
      peers: () => [...this.#peers.values()],
      addRemote: (id, urls) => this.addRemote(id, urls),
    });
  }

  /**
   * Handles a request of another member if its path belongs to this protocol; otherwise does nothing and
   * returns false.
   */
  handle(request: IncomingMessage, response: ServerResponse): boolean {
    if (this.#scope.isClosed) return false;
    return this.#requestHandler.handle(request, response);
  }

  /**
   * Sends each message to its `to`. Skips messages without a receiver and local ones. Snapshots need {@link
   * sendSnapshot}.
   */
  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.to === NO_NODE || this.#scope.isClosed) continue;
      if (!isWireType(message.type) || message.type === MessageType.snapshot) {
        this.#refuse(message);
        continue;
      }
      const target = this.#peers.get(message.to) ?? this.#remotes.get(message.to);
      if (target !== undefined) target.send(message);
      else {
        this.#context.logger.debug('ignored message send request; unknown remote peer target', {
          type: message.type,
          'unknown-target-peer-id': formatNodeId(message.to),
        });
      }
    }
    for (const peer of this.#peers.values()) peer.flush();
  }

  /** Sends a snapshot to a peer, and calls a handler with the result. */
  sendSnapshot(snapshot: OutgoingSnapshot): void {
    const peer = this.#peers.get(snapshot.message.to);
    if (peer === undefined) {
      snapshot.closed(new PeerRequestError('member not found'));
      return;
    }
    const sending = peer.sendSnapshot(snapshot);
    this.#snapshots.add(sending);
    void sending.then(() => this.#snapshots.delete(sending));
  }

  /**
   * Connects to a member of the configuration. Does nothing if it is already known.
   * @throws PeerUrlError
   */
  addPeer(id: NodeId, urls: readonly string[]): void {
    const { logger, settings } = this.#context;
    if (this.#scope.isClosed || this.#peers.has(id) || id === settings.memberId) return;
    const peer = new Peer(id, parsePeerUrls(urls), this.#context);
    this.#peers.set(id, peer);
    peer.start();
    logger.info('added remote peer', this.#fields(id, urls));
  }

  /**
   * Changes the URLs of a member of the configuration. It is unknown if its earlier URLs could not be used.
   * @throws PeerUrlError
   */
  updatePeer(id: NodeId, urls: readonly string[]): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) {
      this.addPeer(id, urls);
      return;
    }
    peer.update(parsePeerUrls(urls));
    this.#context.logger.info('updated remote peer', {
      ...this.#fields(id, urls),
      'updated-remote-peer-id': formatNodeId(id),
      'updated-remote-peer-urls': urls,
    });
  }

  /** Leaves a member's appends in the socket for a few seconds at most, or reads on. Its other messages still arrive. */
  pauseAppends(from: NodeId, isPaused: boolean): void {
    this.#peers.get(from)?.pauseAppends(isPaused);
  }

  /** Closes all connections with a member and aborts its snapshots. */
  removePeer(id: NodeId): void {
    this.#remotes.get(id)?.stop();
    this.#remotes.delete(id);
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    peer.stop();
    this.#peers.delete(id);
    this.#context.logger.info('removed remote peer', {
      ...this.#fields(id),
      'removed-remote-peer-id': formatNodeId(id),
    });
  }

  /**
   * Makes a member reachable that is not in the configuration. A joining member needs this for all members,
   * and a lagging one for members that it has not heard of. Invalid URLs are logged and ignored.
   */
  addRemote(id: NodeId, urls: readonly string[]): void {
    const { logger, handlers, settings, limitedLog } = this.#context;
    if (this.#scope.isClosed || id === settings.memberId || id === NO_NODE) return;
    if (this.#peers.has(id) || this.#remotes.has(id) || handlers.isRemoved(id)) return;
    if (this.#remotes.size >= MAX_REMOTES) {
      limitedLog.warnAbout('', 'ignored a remote peer: too many are stored', this.#fields(id));
      return;
    }
    try {
      this.#remotes.set(id, new Remote(id, parsePeerUrls(urls), this.#context));
      logger.info('added new remote peer', this.#fields(id, urls));
    } catch (error) {
      limitedLog.warnAbout(formatNodeId(id), 'ignored a remote peer', {
        ...this.#fields(id, urls),
        error: errorText(error),
      });
    }
  }

  /** The members to which this one is connected or tries to connect. */
  get peerIds(): NodeId[] {
    return [...this.#peers.keys()];
  }

  /** Since when a peer has been reachable, on the monotonic clock; undefined if it is not, or is unknown. */
  activeSinceMs(id: NodeId): number | undefined {
    return this.#peers.get(id)?.activeSinceMs;
  }

  /** Number of reachable peers. */
  get activePeerCount(): number {
    let count = 0;
    for (const peer of this.#peers.values()) if (peer.activeSinceMs !== undefined) count++;
    return count;
  }

  /** Statistics for metrics; undefined if the member is not a peer. */
  statistics(id: NodeId): PeerStatistics | undefined {
    const peer = this.#peers.get(id);
    if (peer === undefined) return undefined;
    const { activeSinceMs, lastFailure, isAttached, partialBytes, roundTripMs, clockOffset } = peer;
    return {
      ...peer.counters,
      activeSinceMs,
      lastFailure,
      isAttached,
      partialBytes,
      roundTripMs,
      clockOffset,
    };
  }

  /**
   * Closes all connections; resolves when no snapshot is being sent or saved. No handler is called after
   * that.
   */
  async stop(): Promise<void> {
    this.#scope.close();
    for (const peer of this.#peers.values()) peer.stop();
    this.#peers.clear();
    this.#remotes.clear();
    await Promise.all([this.#requestHandler.stop(), ...this.#snapshots]);
    this.#context.connector.close();
  }

  #receive(messages: readonly Message[]): void {
    for (const { type, from } of messages) {
      if (type === MessageType.appendResponse) this.#peers.get(from)?.appendAnswered();
      else if (type === MessageType.heartbeatResponse) this.#peers.get(from)?.heartbeatAnswered();
    }
    this.#context.handlers.receive(messages);
  }

  #refuse(message: Message): void {
    this.#context.logger.error('refused to send a Raft message', {
      type: message.type,
      to: formatNodeId(message.to),
    });
    if (message.type === MessageType.snapshot) this.#context.reports.snapshot(message.to, false);
  }

  #fields(id: NodeId, urls?: readonly string[]): Record<string, unknown> {
    return {
      'local-member-id': formatNodeId(this.#context.settings.memberId),
      'remote-peer-id': formatNodeId(id),
      ...(urls === undefined ? {} : { 'remote-peer-urls': urls }),
    };
  }
}
