import type { RequestListener } from 'node:http';
import type { Clock } from '../../src/base/clock.js';
import { introduction } from '../../src/peer/headers.js';
import {
  type Answer,
  decodeMessage,
  encodeMessage,
  LINK_PATH,
  type OutgoingSnapshot,
  type PeerHandlers,
  type PeerNetwork,
  PeerRequestError,
  type PeerRequests,
  type PeerStatistics,
  type PeerTransportDependencies,
  type PeerTransportOptions,
  type RaftTransport,
} from '../../src/peer/index.js';
import { toSettings } from '../../src/peer/options.js';
import { type Message, MessageType, type NodeId } from '../../src/raft/index.js';
import type { Dice } from '../support/dice.js';
import { askHandler, type HttpRequest } from './http-exchange.js';
import type { Life } from './life.js';
import {
  type ConnectionEnds,
  type LinkFault,
  passes,
  RETRANSMIT_MS,
  SimConnection,
  STREAM_TIMEOUT_MS,
} from './links.js';
import type { Scheduler } from './scheduler.js';

/** How often a member looks whom it reaches. */
const LOOK_INTERVAL_MS = 100;
/** Where members ask for each other's facts. A leader asks for the data format before it sends a snapshot. */
const FACTS_PATH = '/kvorum/member';
/** `snapshotIdleTimeoutMs` in src/peer/options.ts. */
const SNAPSHOT_TIMEOUT_MS = 30_000;
const NONE = (): boolean => false;
const NO_COUNTERS = {
  sentBytes: 0,
  receivedBytes: 0,
  sentFailures: 0,
  receivedFailures: 0,
  disconnects: 0,
  roundTripMs: undefined,
};

/** A process that listens at a URL. */
interface Listening {
  readonly life: Life;
  transport: SimTransport | undefined;
  /** Answers questions, once the member does. */
  handler: RequestListener | undefined;
  /** Questions that have come before that. */
  readonly waiting: (() => void)[];
}

interface Question extends HttpRequest {
  readonly timeoutMs: number;
}

/** The links between machines, and their faults. Machines are named by the first label of their host. */
export class SimNetwork {
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #listening = new Map<string, Listening>();
  readonly #cut = new Set<string>();
  /** By `from>to`. */
  readonly #faults = new Map<string, LinkFault>();
  /** When the last message arrives that is on its way: those of one connection stay in order. */
  readonly #arrivals = new Map<string, number>();
  /** By `asker>asked`: when the last lost question for facts, or test of the link, times out. */
  readonly #awaitedUntilMs = new Map<string, number>();
  /** The longest that a message takes, in ms. */
  latencyMs = 2;
  /** Messages of Raft's that get lost, in percent. */
  lossPercent = 0;
  /** Connections that break with a piece of a snapshot, in percent. */
  breakPercent = 0;
  /** Chooses messages of Raft's that always get lost. */
  loses: (message: Message) => boolean = NONE;

  constructor(dice: Dice, scheduler: Scheduler) {
    this.#dice = dice;
    this.#scheduler = scheduler;
  }

  /** Nothing gets from one machine to another any more. All connections between them break at once, with an error. */
  cut(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`);
  }

  /** As {@link cut}, but neither machine notices before its streams time out. */
  cutSilently(one: string, other: string): void {
    this.silence(one, other);
    this.silence(other, one);
    const sinceMs = this.faultOf(one, other)?.deadSinceMs;
    this.after(STREAM_TIMEOUT_MS, () => {
      if (this.faultOf(one, other)?.deadSinceMs !== sinceMs) return;
      this.cut(one, other);
      this.#faults.delete(`${one}>${other}`);
      this.#faults.delete(`${other}>${one}`);
    });
  }

  /** Raft's messages get lost in this direction without an error, and pass in the other. No request passes. */
  silence(from: string, to: string): void {
    const deadSinceMs = this.faultOf(from, to)?.deadSinceMs ?? this.#scheduler.nowMs;
    this.#addFault(from, to, { deadSinceMs });
  }

  /** A wrong MTU: large messages, requests and answers get lost in this direction without an error. */
  loseLarge(from: string, to: string, { hasTls = false } = {}): void {
    this.#addFault(from, to, { losesLarge: true, ...(hasTls && { losesHandshakes: true }) });
  }

  throttle(from: string, to: string, bytesPerMs: number): void {
    this.#addFault(from, to, { bytesPerMs });
  }

  #addFault(from: string, to: string, fault: LinkFault): void {
    this.#faults.set(`${from}>${to}`, { ...this.faultOf(from, to), ...fault });
  }

  faultOf(from: string, to: string): LinkFault | undefined {
    if (this.#faults.size === 0) return undefined;
    return this.#faults.get(`${machineAt(from)}>${machineAt(to)}`);
  }

  /** For how long this direction has been dead; undefined if it is not. */
  silentForMs(from: string, to: string): number | undefined {
    const sinceMs = this.faultOf(from, to)?.deadSinceMs;
    return sinceMs === undefined ? undefined : this.#scheduler.nowMs - sinceMs;
  }

  /** Whether a request or an answer of this size gets past the silent faults. It needs both directions. */
  carries(from: string, to: string, sizeBytes: number): boolean {
    const [forth, back] = [this.faultOf(from, to), this.faultOf(to, from)];
    if (forth?.losesHandshakes || back?.losesHandshakes) return false;
    return passes(forth, sizeBytes) && passes(back, 0);
  }

  /** What a slow link adds to {@link delayMs}. */
  transferMs(from: string, to: string, sizeBytes: number): number {
    return sizeBytes / (this.faultOf(from, to)?.bytesPerMs ?? Infinity);
  }

  connect(ends: ConnectionEnds): SimConnection {
    return new SimConnection(this.#scheduler, ends);
  }

  healAll(): void {
    this.#cut.clear();
    this.#faults.clear();
    this.lossPercent = 0;
    this.breakPercent = 0;
    this.loses = NONE;
    this.latencyMs = 2;
  }

  /** Whether everything arrives. */
  get isWhole(): boolean {
    const isQuick = this.latencyMs <= 2;
    const faults = this.#cut.size + this.#faults.size + this.lossPercent + this.breakPercent;
    return isQuick && faults === 0 && this.loses === NONE;
  }

  /** TCP would send it again. Here the asker waits for its whole timeout, even if the network heals meanwhile. */
  noteLost(from: string, to: string, { path, timeoutMs }: Question): void {
    if (path === FACTS_PATH || path === LINK_PATH)
      this.#awaitedUntilMs.set(
        `${machineAt(from)}>${machineAt(to)}`,
        this.#scheduler.nowMs + timeoutMs,
      );
  }

  awaitsLostFacts(from: string, to: string): boolean {
    return this.#scheduler.nowMs < (this.#awaitedUntilMs.get(`${from}>${to}`) ?? 0);
  }

  isCut(from: string, to: string): boolean {
    return this.#cut.size > 0 && this.#cut.has(`${machineAt(from)}>${machineAt(to)}`);
  }

  listen(host: string, life: Life): Listening {
    const listening: Listening = { life, transport: undefined, handler: undefined, waiting: [] };
    this.#listening.set(host, listening);
    return listening;
  }

  /** The process at a host, unless the link is cut. Silent faults do not show here. */
  reach(from: string, to: string): Listening | undefined {
    const found = this.#listening.get(to);
    if (found === undefined || !found.life.isAlive) return undefined;
    return this.isCut(from, to) || this.isCut(to, from) ? undefined : found;
  }

  /** Whether the machine is there, and says that no process listens. */
  refuses(from: string, to: string): boolean {
    const found = this.#listening.get(to);
    if (found === undefined || found.life.isAlive) return false;
    const isAnswered = passes(this.faultOf(from, to), 0) && passes(this.faultOf(to, from), 0);
    return isAnswered && !this.isCut(from, to) && !this.isCut(to, from);
  }

  /** How long something takes from here to there; on one connection nothing overtakes. */
  delayMs(connection: string): number {
    const { nowMs } = this.#scheduler;
    const usualMs = nowMs + this.#dice.below(1000 * this.latencyMs) / 1000;
    const atMs = Math.max(usualMs, this.#arrivals.get(connection) ?? 0);
    this.#arrivals.set(connection, atMs);
    return atMs - nowMs;
  }

  isLost(message: Message): boolean {
    return this.#dice.chance(this.lossPercent) || this.loses(message);
  }

  breaks(): boolean {
    return this.#dice.chance(this.breakPercent);
  }

  /** See Scheduler. */
  awaitStreams(): void {
    this.#scheduler.awaitStreams();
  }

  /** Later, whatever becomes of the process that sent it. */
  after(delayMs: number, run: () => void): void {
    this.#scheduler.after(delayMs, run);
  }
}

/** One process's end of the network. */
export class ProcessNetwork implements PeerNetwork {
  readonly #host: string;
  readonly #network: SimNetwork;
  readonly #life: Life;
  readonly #listening: Listening;

  constructor(host: string, network: SimNetwork, life: Life) {
    this.#host = host;
    this.#network = network;
    this.#life = life;
    this.#listening = network.listen(host, life);
  }

  /** From now on questions are answered. */
  serve(handler: RequestListener): void {
    this.#listening.handler = handler;
    for (const ask of this.#listening.waiting.splice(0)) ask();
  }

  createTransport(
    options: PeerTransportOptions,
    { handlers }: Omit<PeerTransportDependencies, 'connector'>,
  ): RaftTransport {
    const transport = new SimTransport(this.#host, options, handlers, this.#network, this.#life);
    this.#listening.transport = transport;
    return transport;
  }

  async addressOf(host: string): Promise<string> {
    return host;
  }

  createRequests({ clock }: { readonly clock: Clock }): PeerRequests {
    let isClosed = false;
    /** Each fails one request. */
    const open = new Set<() => void>();
    return {
      exchange: ({ url, method, path, headers }, { idleMs, totalMs = idleMs }, body) =>
        new Promise<Answer>((resolve, reject) => {
          const end = (answer?: Answer, code?: string): void => {
            open.delete(end);
            cancel();
            if (answer === undefined)
              reject(Object.assign(new PeerRequestError('no answer'), { code }));
            else resolve(answer);
          };
          const cancel = clock.setTimeout(end, totalMs);
          if (isClosed) return end();
          open.add(end);
          const request = {
            method,
            path,
            headers: { Host: `${url.host}:${url.port}`, ...headers },
            body,
            timeoutMs: totalMs,
          };
          const delayMs =
            this.#network.delayMs(`${this.#host}>${url.host}?`) +
            this.#network.transferMs(this.#host, url.host, sizeOf(request));
          this.#life.later(delayMs, () => this.#deliver(url.host, request, end));
        }),
      close() {
        isClosed = true;
        for (const end of open) end();
      },
    };
  }

  #deliver(host: string, request: Question, end: (answer?: Answer, code?: string) => void): void {
    const network = this.#network;
    const asked = network.reach(this.#host, host);
    const isLost = !network.carries(this.#host, host, sizeOf(request));
    if (asked === undefined || asked.life.isHeld || isLost) {
      if (network.refuses(this.#host, host)) end(undefined, 'ECONNREFUSED');
      else network.noteLost(this.#host, host, request);
    } else if (asked.handler === undefined) {
      asked.waiting.push(() => this.#life.later(0, () => this.#deliver(host, request, end)));
    } else {
      network.awaitStreams();
      void askHandler(asked.handler, request).then((answer) => {
        const sizeBytes = sizeOf(answer);
        const isReached = network.reach(this.#host, host) === asked;
        if (isReached && network.carries(host, this.#host, sizeBytes)) {
          const transferMs = network.transferMs(host, this.#host, sizeBytes);
          const delayMs = network.delayMs(`${host}>${this.#host}!`) + transferMs;
          this.#life.later(delayMs, () => end(answer));
        } else network.noteLost(this.#host, host, request);
      });
    }
  }
}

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

  async #sendSnapshot({ message, database }: OutgoingSnapshot): Promise<void> {
    const pieces: Buffer[] = [];
    for await (const piece of database) pieces.push(Buffer.from(piece));
    const peer = this.#peers.get(message.to);
    if (peer === undefined) throw new PeerRequestError('member not found');
    const bytes = encodeMessage(message);
    await this.#pass(peer, bytes.length);
    const target = this.#reached(peer);
    const { transport } = target;
    if (transport === undefined || transport.#isStopped) throw new PeerRequestError('stopped');
    transport.#hearHeaders(this);
    const taken = transport.#take(decodeMessage(bytes), pieces, (sizeBytes) =>
      this.#pass(peer, sizeBytes, target),
    );
    await Promise.race([taken, endOf(target.life)]);
  }

  /** One piece gets through, or the connection breaks. */
  async #pass(peer: KnownPeer, sizeBytes: number, sameAs?: Listening): Promise<void> {
    const network = this.#network;
    const delayMs =
      network.delayMs(`${this.#host}>${peer.host} snapshot`) +
      network.transferMs(this.#host, peer.host, sizeBytes);
    await new Promise<void>((resolve) => network.after(delayMs, resolve));
    // Pieces follow each other without a pause, so small ones fill large packets too.
    for (let ms = 0; !network.carries(this.#host, peer.host, Infinity); ms += RETRANSMIT_MS) {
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
    async function* database(): AsyncGenerator<Buffer> {
      for (const piece of pieces) {
        await pass(piece.length);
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
      const silentMs = this.#network.silentForMs(peer.host, this.#host);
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

/** About what a request or an answer takes on the wire. */
function sizeOf({ headers, body }: HttpRequest | Answer): number {
  return JSON.stringify(headers).length + (body?.length ?? 0);
}

function endOf(life: Life): Promise<never> {
  return new Promise((_, reject) => {
    life.atEnd(() => reject(new PeerRequestError('connection closed')));
  });
}

function hostOf([url = '']: readonly string[]): string {
  return new URL(url).hostname;
}

export const machineAt = (host: string): string => host.split('.')[0] ?? host;
