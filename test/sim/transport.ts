import type { RequestListener } from 'node:http';
import { introduction } from '../../src/peer/headers.js';
import { PeerRequestError, type PeerStatistics, type RaftTransport } from '../../src/peer/index.js';
import { decodeMessage } from '../../src/peer/message-decoder.js';
import { encodeMessage } from '../../src/peer/message-encoder.js';
import {
  type OutgoingSnapshot,
  type PeerHandlers,
  type PeerTransportOptions,
  toSettings,
} from '../../src/peer/options.js';
import { type Message, MessageType, type NodeId } from '../../src/raft/index.js';
import { askHandler } from './http-exchange.js';
import type { Life } from './life.js';
import { isLate, PART_MS, RETRANSMIT_MS, type SimConnection, STREAM_TIMEOUT_MS } from './links.js';
import type { Listening, SimNetwork } from './network.js';

/** How often a member looks whom it reaches. */
const LOOK_INTERVAL_MS = 100;
/** `snapshotIdleTimeoutMs` in src/peer/options.ts. */
const SNAPSHOT_TIMEOUT_MS = 30_000;
const NO_COUNTERS = {
  sentBytes: 0,
  receivedBytes: 0,
  sentFailures: 0,
  receivedFailures: 0,
  disconnects: 0,
  roundTripMs: undefined,
};

/** Entries have a connection of their own, as in etcd's protocol: other messages may overtake them. */
type Channel = 'entries' | 'messages';

interface KnownPeer {
  readonly host: string;
  readonly isMember: boolean;
  activeSinceMs: number | undefined;
  /** The transport whose stream is open. Its headers came once, when it was opened. */
  streaming?: SimTransport | undefined;
  hasStreamed?: boolean;
  hasToldRemoval?: boolean;
  /** Those that carry this member's messages to it. */
  connections?: Record<Channel, SimConnection>;
}

/** Raft's messages in the form they have on the wire, without the wire. */
export class SimTransport implements RaftTransport {
  readonly #host: string;
  readonly #options: PeerTransportOptions;
  readonly #handlers: PeerHandlers;
  readonly #network: SimNetwork;
  readonly #life: Life;
  readonly #peers = new Map<NodeId, KnownPeer>();
  /** The hosts of members that have opened their streams here, and so are reached at any address. */
  readonly #callers = new Map<NodeId, string>();
  readonly #cancelLooks: () => void;
  #isStopped = false;

  constructor(
    host: string,
    options: PeerTransportOptions,
    handlers: PeerHandlers,
    network: SimNetwork,
    life: Life,
  ) {
    this.#host = host;
    this.#options = options;
    this.#handlers = handlers;
    this.#network = network;
    this.#life = life;
    this.#cancelLooks = life.setInterval(() => this.#look(), LOOK_INTERVAL_MS);
    life.atEnd(() => this.#closeStreams());
  }

  /** The others see the connections of a process end. */
  #closeStreams(): void {
    for (const { host } of this.#peers.values()) {
      const other = this.#network.reach(this.#host, host)?.transport;
      const isSilent = this.#network.silentForMs(this.#host, host) !== undefined;
      if (other !== undefined && !isSilent) other.#lost(this.#options.memberId);
    }
  }

  handle(): boolean {
    return false;
  }

  /** Like posted messages, these have no stream to wait in, so a full member has to drop them. */
  pauseAppends(): void {}

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      const peer = this.#peers.get(message.to);
      if (peer !== undefined && !this.#isStopped) this.#sendOne(message, peer);
    }
  }

  #sendOne(message: Message, peer: KnownPeer): void {
    const channel = message.type === MessageType.append ? 'entries' : 'messages';
    peer.connections ??= {
      entries: this.#connect(message.to, peer),
      messages: this.#connect(message.to, peer),
    };
    const connection = peer.connections[channel];
    const hasEntries = message.type === MessageType.append && message.entries.length > 0;
    const label = hasEntries ? `${message.term} ${message.index}` : undefined;
    // As `StreamWriter` does: a leader that probes repeats its append faster than a slow link carries it.
    const isRepeated = label !== undefined && connection.carries(label);
    const bytes = encodeMessage(isRepeated ? { ...message, entries: [] } : message);
    const arrive = (): void => this.#transmit(message, bytes, peer, channel);
    connection.send(bytes.length, arrive, isRepeated ? undefined : label);
  }

  #connect(id: NodeId, { host }: KnownPeer): SimConnection {
    return this.#network.connect({
      fault: () => this.#network.faultOf(this.#host, host),
      isSenderAlive: () => this.#life.isAlive,
      reopened: () => {
        this.#lost(id);
        const reader = this.#network.reach(this.#host, host)?.transport;
        if (reader === undefined) return;
        const sender = reader.#peers.get(this.#options.memberId);
        if (sender !== undefined) sender.streaming = undefined;
      },
    });
  }

  #transmit(message: Message, bytes: Buffer, peer: KnownPeer, channel: Channel): void {
    const delayMs = this.#network.delayMs(`${this.#host}>${peer.host} ${channel}`);
    const isLost = this.#network.isLost(message);
    this.#network.after(delayMs, () => {
      const caller = this.#network.reach(this.#host, this.#callers.get(message.to) ?? peer.host);
      const target = caller ?? this.#network.reach(this.#host, peer.host);
      if (target === undefined || isLost) this.#lost(message.to);
      else if (target.transport !== undefined) {
        const { transport } = target;
        this.#network.arrivals.noteMessage(this.#options.memberId, message.to);
        target.life.meet(() => transport.receive(bytes, this));
      }
    });
  }

  #lost(id: NodeId): void {
    this.#life.later(0, () => {
      if (!this.#isStopped) this.#handlers.reportUnreachable(id);
    });
  }

  receive(bytes: Buffer, sender: SimTransport): void {
    if (this.#isStopped || sender.#options.clusterId !== this.#options.clusterId) return;
    // A forwarded request names the member that it began at, not the one whose connection this is.
    const { memberId, peerUrls } = sender.#options;
    const message = decodeMessage(bytes);
    if (this.#handlers.isRemoved(memberId)) {
      const label = this.#handlers.label?.();
      sender.#life.later(0, () => {
        sender.#handlers.introduced?.(message.to, label, []);
        sender.#handlers.removedFromCluster(message.to);
      });
      return;
    }
    if (message.to !== this.#options.memberId) return;
    if (sender.#peers.get(message.to)?.isMember) this.#callers.set(memberId, sender.#host);
    if (!this.#peers.has(memberId)) this.addRemote(memberId, peerUrls);
    this.#hearHeaders(sender);
    this.#handlers.receive([message]);
  }

  /** Without a stream, each message is posted with headers of its own. */
  #hearHeaders(sender: SimTransport): void {
    const { memberId, peerUrls } = sender.#options;
    const peer = this.#peers.get(memberId);
    if (peer?.streaming === sender) return;
    if (peer?.isMember) this.#openStream(memberId, peer, sender);
    this.#handlers.introduced?.(memberId, sender.#handlers.label?.(), peerUrls);
  }

  sendSnapshot(snapshot: OutgoingSnapshot): void {
    void this.#sendSnapshot(snapshot).then(
      () => snapshot.closed(undefined),
      (error: unknown) =>
        snapshot.closed(error instanceof Error ? error : new Error(String(error))),
    );
  }

  async #sendSnapshot({ message, database, signal }: OutgoingSnapshot): Promise<void> {
    const pieces: Buffer[] = [];
    for await (const piece of database) pieces.push(Buffer.from(piece));
    const peer = this.#peers.get(message.to);
    if (peer === undefined) throw new PeerRequestError('member not found');
    const bytes = encodeMessage(message);
    if (this.#network.faultOf(this.#host, peer.host)?.refusesNew)
      throw new PeerRequestError('connection refused');
    await this.#pass(peer, bytes.length);
    const target = this.#reached(peer);
    const { transport } = target;
    if (transport === undefined || transport.#isStopped) throw new PeerRequestError('stopped');
    transport.#hearHeaders(this);
    const taken = transport.#take(decodeMessage(bytes), pieces, async (sizeBytes) => {
      await this.#pass(peer, sizeBytes, target);
      signal?.throwIfAborted();
    });
    await Promise.race([taken, endOf(target.life)]);
  }

  /** One piece gets through, or the connection breaks. */
  async #pass(peer: KnownPeer, sizeBytes: number, sameAs?: Listening): Promise<void> {
    const network = this.#network;
    const delayMs =
      network.delayMs(`${this.#host}>${peer.host} snapshot`) +
      network.transferMs(this.#host, peer.host, sizeBytes);
    await new Promise<void>((resolve) => network.after(delayMs, resolve));
    // Pieces follow each other closely, so only the first waits for a link's delay.
    const sharedMs = sameAs ? (network.faultOf(this.#host, peer.host)?.delayMs ?? 0) : 0;
    const lateMs = network.latenessMs(this.#host, peer.host, sizeBytes) - sharedMs;
    const isStalled = (ms: number): boolean =>
      (ms < lateMs && isLate(network.faultOf(this.#host, peer.host))) ||
      network.stalledForMs(this.#host) !== undefined ||
      network.stalledForMs(peer.host) !== undefined;
    // TCP joins a snapshot's pieces into full packets, so a link that loses large packets stops small pieces too.
    for (
      let ms = 0;
      isStalled(ms) || !network.carries(this.#host, peer.host, Infinity);
      ms += RETRANSMIT_MS
    ) {
      if (ms >= SNAPSHOT_TIMEOUT_MS || !this.#life.isAlive)
        throw new PeerRequestError('i/o timeout');
      await new Promise<void>((resolve) => network.after(RETRANSMIT_MS, resolve));
    }
    const target = this.#reached(peer);
    const isOther = sameAs !== undefined && target !== sameAs;
    if (!this.#life.isAlive || isOther || this.#network.breaks()) {
      throw new PeerRequestError('connection closed');
    }
  }

  #reached(peer: KnownPeer): Listening {
    const target = this.#network.reach(this.#host, peer.host);
    if (target === undefined) throw new PeerRequestError('connection closed');
    return target;
  }

  async #take(
    message: Message,
    pieces: readonly Buffer[],
    pass: (sizeBytes: number) => Promise<void>,
  ): Promise<void> {
    const { arrivals } = this.#network;
    const sender = this.#peers.get(message.from)?.host ?? '';
    const { bytesPerMs = Infinity } = this.#network.faultOf(sender, this.#host) ?? {};
    const parts = pieces.flatMap((piece) => split(piece, Math.ceil(PART_MS * bytesPerMs)));
    async function* database(): AsyncGenerator<Buffer> {
      for (const piece of parts) {
        await pass(piece.length);
        arrivals.noteSnapshotPiece(message.to);
        yield piece;
      }
    }
    await this.#handlers.saveSnapshot(message, database());
    this.#handlers.receive([message]);
  }

  addPeer(id: NodeId, urls: readonly string[]): void {
    if (id === this.#options.memberId) return;
    this.#peers.set(id, { host: hostOf(urls), isMember: true, activeSinceMs: undefined });
  }

  updatePeer(id: NodeId, urls: readonly string[]): void {
    this.addPeer(id, urls);
  }

  removePeer(id: NodeId): void {
    this.#peers.delete(id);
  }

  addRemote(id: NodeId, urls: readonly string[]): void {
    if (this.#peers.has(id) || this.#handlers.isRemoved(id)) return;
    this.#peers.set(id, { host: hostOf(urls), isMember: false, activeSinceMs: undefined });
  }

  get peerIds(): NodeId[] {
    return [...this.#peers].filter(([, { isMember }]) => isMember).map(([id]) => id);
  }

  get activePeerCount(): number {
    return this.peerIds.filter((id) => this.activeSinceMs(id) !== undefined).length;
  }

  activeSinceMs(id: NodeId): number | undefined {
    return this.#peers.get(id)?.activeSinceMs;
  }

  statistics(id: NodeId): PeerStatistics | undefined {
    const peer = this.#peers.get(id);
    if (peer === undefined) return undefined;
    const { activeSinceMs, streaming } = peer;
    const partialBytes = streaming ? streaming.#partialBytesAt(this.#options.memberId) : 0;
    const statistics = { ...NO_COUNTERS, activeSinceMs, isAttached: true, partialBytes };
    return statistics;
  }

  /** How much of this member's incomplete messages has arrived at another. */
  #partialBytesAt(id: NodeId): number {
    const connections = this.#peers.get(id)?.connections;
    return connections ? connections.entries.partialBytes + connections.messages.partialBytes : 0;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelLooks();
  }

  #look(): void {
    for (const [id, peer] of this.#peers) {
      const silentMs =
        this.#network.silentForMs(peer.host, this.#host) ?? this.#network.stalledForMs(peer.host);
      if (silentMs !== undefined && silentMs < STREAM_TIMEOUT_MS) continue;
      const target =
        silentMs === undefined ? this.#network.reach(this.#host, peer.host) : undefined;
      const isReached = target?.transport !== undefined;
      if (!isReached && peer.isMember && target?.handler && !target.life.isHeld)
        this.#call(id, peer, target.handler);
      this.#dial(id, peer, target?.life.isHeld ? peer.streaming : target?.transport);
      if (isReached && !target.life.isHeld) this.#hearRemoval(id, peer, target.transport);
      if (!isReached) peer.activeSinceMs = undefined;
      else peer.activeSinceMs ??= this.#life.nowMs();
      if (this.#network.refuses(this.#host, peer.host)) this.#handlers.connectionRefused?.(id);
    }
  }

  /** A member of another cluster, or one that does not list this one, refuses each attempt with its headers. */
  #dial(id: NodeId, peer: KnownPeer, target: SimTransport | undefined): void {
    if (!peer.isMember || target === peer.streaming) return;
    peer.streaming = undefined;
    if (target === undefined || target.#isStopped) return;
    const { clusterId, memberId } = this.#options;
    const isListed = target.#peers.get(memberId)?.isMember === true;
    if (isListed && target.#options.clusterId === clusterId) this.#openStream(id, peer, target);
    this.#handlers.introduced?.(id, target.#handlers.label?.(), []);
    if (target.#options.clusterId === clusterId) return;
    const { peerUrls } = this.#options;
    const call = { clusterId, from: memberId, peerUrls, to: id, host: `${peer.host}:2380` };
    target.#handlers.calledByOther?.({ ...call, timeline: this.#handlers.label?.() });
  }

  /** A member that has removed this one closes its stream, and answers the next attempt with 410. That is the last. */
  #hearRemoval(id: NodeId, peer: KnownPeer, target: SimTransport | undefined): void {
    if (!peer.isMember || peer.hasToldRemoval || target === undefined || target.#isStopped) return;
    const { clusterId, memberId } = this.#options;
    if (target.#options.clusterId !== clusterId || !target.#handlers.isRemoved(memberId)) return;
    peer.hasToldRemoval = true;
    this.#handlers.introduced?.(id, target.#handlers.label?.(), []);
    this.#handlers.removedFromCluster(id);
  }

  #openStream(id: NodeId, peer: KnownPeer, target: SimTransport): void {
    if (peer.hasStreamed) this.#handlers.streamReopened?.(id);
    peer.streaming = target;
    peer.hasStreamed = true;
  }

  /** Asks a member that has no transport yet for a stream, which it refuses. */
  #call(id: NodeId, { host }: KnownPeer, handler: RequestListener): void {
    if (!this.#network.carries(this.#host, host, 0)) return;
    const headers = {
      ...introduction(toSettings(this.#options), this.#handlers.label?.()),
      'X-Raft-To': id.toString(16),
      Host: `${host}:2380`,
    };
    const path = `/raft/stream/message/${this.#options.memberId.toString(16)}`;
    void askHandler(handler, { method: 'GET', path, headers, body: undefined });
  }
}

/** On a slow link, a receiver gets a large piece in parts. */
function split(piece: Buffer, partBytes: number): Buffer[] {
  if (piece.length <= partBytes) return [piece];
  return Array.from({ length: Math.ceil(piece.length / partBytes) }, (_, part) =>
    piece.subarray(part * partBytes, (part + 1) * partBytes),
  );
}

function endOf(life: Life): Promise<never> {
  return new Promise((_, reject) => {
    life.atEnd(() => reject(new PeerRequestError('connection closed')));
  });
}

function hostOf([url = '']: readonly string[]): string {
  return new URL(url).hostname;
}
