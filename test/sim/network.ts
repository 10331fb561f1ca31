import type { RequestListener } from 'node:http';
import { LINK_PATH } from '../../src/peer/index.js';
import type { Message } from '../../src/raft/index.js';
import type { Dice } from '../support/dice.js';
import { Arrivals } from './arrivals.js';
import type { HttpRequest } from './http-exchange.js';
import type { Life } from './life.js';
import {
  type ConnectionEnds,
  type LinkFault,
  latenessMs,
  passes,
  SimConnection,
  STREAM_TIMEOUT_MS,
} from './links.js';
import type { Scheduler } from './scheduler.js';
import type { SimTransport } from './transport.js';

/** Where members ask for each other's facts. A leader asks for the data format before it sends a snapshot. */
const FACTS_PATH = '/kvorum/member';
const NONE = (): boolean => false;

/** A process that listens at a URL. */
export interface Listening {
  readonly life: Life;
  transport: SimTransport | undefined;
  /** Answers questions, once the member does. */
  handler: RequestListener | undefined;
  /** Questions that have come before that. */
  readonly waiting: (() => void)[];
}

export interface Question extends HttpRequest {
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
  /** Since when each stuttering machine's process has stood still. */
  readonly #stalledSinceMs = new Map<string, number>();
  readonly arrivals: Arrivals;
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
    this.arrivals = new Arrivals(scheduler);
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

  delay(from: string, to: string, delayMs: number): void {
    this.#addFault(from, to, { delayMs });
  }

  losePackets(from: string, to: string, lostPacketsPercent: number): void {
    this.#addFault(from, to, { lostPacketsPercent });
  }

  refuseNew(from: string, to: string): void {
    this.#addFault(from, to, { refusesNew: true });
  }

  /**
   * A machine's process stands still while its kernel goes on. Unlike at a paused machine, requests wait for it, and
   * the others give its streams up.
   */
  setStalled(name: string, isStalled: boolean): void {
    if (!isStalled) this.#stalledSinceMs.delete(name);
    else this.#stalledSinceMs.getOrInsert(name, this.#scheduler.nowMs);
  }

  endStalls(): void {
    this.#stalledSinceMs.clear();
  }

  /** Undefined unless the process at this host is stalled. */
  stalledForMs(host: string): number | undefined {
    if (this.#stalledSinceMs.size === 0) return undefined;
    const sinceMs = this.#stalledSinceMs.get(machineAt(host));
    return sinceMs === undefined ? undefined : this.#scheduler.nowMs - sinceMs;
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

  /** What distance and packet loss add to {@link delayMs}. */
  latenessMs(from: string, to: string, sizeBytes: number): number {
    return latenessMs(this.faultOf(from, to), sizeBytes, this.#dice);
  }

  connect(ends: ConnectionEnds): SimConnection {
    return new SimConnection(this.#scheduler, this.#dice, ends);
  }

  /** Ends the faults between two machines, in both directions. */
  heal(one: string, other: string): void {
    for (const link of [`${one}>${other}`, `${other}>${one}`]) {
      this.#cut.delete(link);
      this.#faults.delete(link);
    }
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

export const machineAt = (host: string): string => host.split('.')[0] ?? host;
