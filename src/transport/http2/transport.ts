// Not grpc-js: this answers many times as many calls of an echo (bench/README.md, "The transports").

import type { Socket } from 'node:net';
import { type Clock, systemClock } from '../../base/clock.js';
import type { FairShare } from '../../base/fair-share.js';
import { knob } from '../../base/knob.js';
import { type Logger, silentLogger } from '../../base/logger.js';
import { TimeShare } from '../../base/time-share.js';
import { TurnQueue } from '../../base/turn-queue.js';
import { startDrainTimer } from '../drain-timer.js';
import type { GrpcTransport, GrpcTransportOptions } from '../grpc-transport.js';
import type { ClientIdentity, RpcMethod } from '../handler.js';
import { Connection, type ConnectionOptions } from './connection.js';
import { FlushQueue } from './flush-queue.js';
import { Compressor } from './grpc/compressor.js';
import { MethodTable } from './grpc/method-table.js';
import { DEFAULT_HTTP2_LIMITS, type Http2Limits } from './limits.js';
import { MemoryBudget } from './memory-budget.js';
import { TimerWheel } from './timer-wheel.js';

/**
 * Node reports all ready sockets in one turn, so a thousand clients that begin or end together
 * would delay all others by tens of milliseconds. They get this many steps per turn, and more only
 * if the rest of the turn takes longer than those steps.
 */
const CONNECTION_STEPS_PER_TURN = knob('transport.CONNECTION_STEPS_PER_TURN', 16, [1, 2]);

export interface Http2TransportOptions extends GrpcTransportOptions {
  /** Limits that differ from {@link DEFAULT_HTTP2_LIMITS}. */
  readonly limits?: Partial<Http2Limits>;
}

export interface Http2TransportDependencies {
  readonly clock?: Clock;
  readonly logger?: Logger;
  /** The memory limit for the data of clients, which may be shared with other transports. */
  readonly memory?: MemoryBudget;
  /** Decides when long answers are sent more slowly; without it, they never are. */
  readonly fairShare?: FairShare;
}

/** Maximum delay before a deadline is noticed. */
const DEADLINE_TICK_MS = 10;
/** Maximum delay of a connection's timeouts; shorter timeouts use a shorter tick. */
const MAX_TIMER_TICK_MS = 1000;

/** Our own implementation of HTTP/2 and gRPC on sockets. */
export function createHttp2Transport(
  options: Http2TransportOptions,
  methods: readonly RpcMethod[],
  dependencies: Http2TransportDependencies = {},
): GrpcTransport {
  return new SocketTransport(options, methods, dependencies);
}

class SocketTransport implements GrpcTransport {
  readonly #options: ConnectionOptions;
  readonly #methods: MethodTable;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #deadlines: TimerWheel;
  readonly #timers: TimerWheel;
  readonly #flushQueue = new FlushQueue();
  readonly #pacer: TurnQueue;
  readonly #largeOutput: TimeShare;
  readonly #longAnswers: TurnQueue;
  readonly #compressor: Compressor;
  readonly #memory: MemoryBudget;
  readonly #connections = new Set<Connection>();
  #isClosed = false;
  #draining: Promise<void> | undefined;
  #onEmpty: (() => void) | undefined;

  constructor(
    options: Http2TransportOptions,
    methods: readonly RpcMethod[],
    dependencies: Http2TransportDependencies,
  ) {
    const limits = { ...DEFAULT_HTTP2_LIMITS, ...options.limits };
    this.#options = { ...options, limits };
    this.#memory = dependencies.memory ?? new MemoryBudget(limits.maxMemoryBytes);
    this.#methods = new MethodTable(methods);
    this.#clock = dependencies.clock ?? systemClock;
    this.#logger = dependencies.logger ?? silentLogger;
    const clock = this.#clock;
    this.#pacer = new TurnQueue({ clock }, CONNECTION_STEPS_PER_TURN.value);
    this.#compressor = new Compressor(clock);
    this.#largeOutput = new TimeShare(clock);
    this.#longAnswers = new TurnQueue({ clock, fairShare: dependencies.fairShare });
    this.#deadlines = new TimerWheel({ tickMs: DEADLINE_TICK_MS }, { clock });
    const tickMs = timerTickMs(this.#options);
    this.#timers = new TimerWheel({ tickMs, skipsPauses: true }, { clock });
  }

  accept(socket: Socket, client?: ClientIdentity, canReconnect = false): void {
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    const connection = new Connection(socket, this.#options, {
      methods: this.#methods,
      client,
      canReconnect,
      clock: this.#clock,
      logger: this.#logger,
      deadlines: this.#deadlines,
      timers: this.#timers,
      flushQueue: this.#flushQueue,
      pacer: this.#pacer,
      largeOutput: this.#largeOutput,
      longAnswers: this.#longAnswers,
      compressor: this.#compressor,
      memory: this.#memory,
      onClosed: (closed) => this.#closed(closed),
    });
    this.#connections.add(connection);
    connection.start();
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of [...this.#connections]) connection.destroy();
    this.#deadlines.close();
    this.#timers.close();
  }

  drain(timeoutMs: number, hasPendingCalls?: () => boolean): Promise<void> {
    // A stop that fails half-way closes everything once more, and must not wait again.
    this.#draining ??= this.#drain(timeoutMs, hasPendingCalls);
    return this.#draining;
  }

  async #drain(timeoutMs: number, hasPendingCalls = () => false): Promise<void> {
    this.#isClosed = true;
    for (const connection of [...this.#connections]) connection.drain();
    // The calls may also be those of other connections, such as the JSON gateway's.
    if (this.#connections.size > 0 || hasPendingCalls()) {
      const isAtWork = (): boolean =>
        hasPendingCalls() || [...this.#connections].some((connection) => connection.isAnswering);
      await new Promise<void>((resolve) => {
        const options = { timeoutMs, hasPendingCalls: isAtWork };
        const cancel = startDrainTimer(this.#clock, options, resolve);
        this.#onEmpty = () => {
          if (hasPendingCalls()) return;
          cancel();
          resolve();
        };
      });
    }
    for (const connection of [...this.#connections]) connection.refuseUnprocessed();
    this.close();
  }

  #closed(connection: Connection): void {
    this.#connections.delete(connection);
    if (this.#connections.size === 0) this.#onEmpty?.();
  }
}

/** The longest tick that is precise enough for the shortest timeout. */
function timerTickMs(options: ConnectionOptions): number {
  const { limits, keepaliveIntervalMs, keepaliveTimeoutMs } = options;
  const shortest = Math.min(
    limits.prefaceTimeoutMs,
    limits.stalledWriteTimeoutMs,
    limits.slowStreamTimeoutMs,
    ...[limits.idleTimeoutMs, keepaliveIntervalMs, keepaliveTimeoutMs].filter((ms) => ms > 0),
  );
  return Math.min(MAX_TIMER_TICK_MS, Math.max(10, Math.floor(shortest / 10)));
}
