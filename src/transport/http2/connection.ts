import type { Socket } from 'node:net';
import { acceptHold, type Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { knob, relate } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import { readSocket } from '../../base/socket-input.js';
import type { TimeShare } from '../../base/time-share.js';
import type { TurnQueue } from '../../base/turn-queue.js';
import type { ClientIdentity } from '../handler.js';
import { FloodGuard } from './flood-guard.js';
import type { Flushable, FlushQueue } from './flush-queue.js';
import { FrameReader } from './frame-reader.js';
import type { Compressor } from './grpc/compressor.js';
import type { MethodTable } from './grpc/method-table.js';
import type { Http2Limits } from './limits.js';
import { type MemoryBudget, MemoryShare } from './memory-budget.js';
import { Output } from './output.js';
import { ConnectionError, ErrorCode, MAX_STREAM_ID } from './protocol.js';
import { HIGH_WATER_BYTES, Sender } from './sender.js';
import { Session } from './session.js';
import { SlowReaders } from './slow-readers.js';
import { StreamTable } from './stream-table.js';
import { Timer, type TimerWheel } from './timer-wheel.js';

export interface ConnectionOptions {
  readonly maxReceiveBytes: number;
  readonly maxConcurrentStreams: number;
  readonly keepaliveMinTimeMs: number;
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly limits: Http2Limits;
}

export interface ConnectionDependencies {
  readonly methods: MethodTable;
  readonly client: ClientIdentity | undefined;
  /** Whether the client may open a new connection for plain HTTP: see `ConnectionHandlers`. */
  readonly canReconnect: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  /** For the deadlines of calls. */
  readonly deadlines: TimerWheel;
  /** For the timeouts of connections, which need less precision. */
  readonly timers: TimerWheel;
  readonly flushQueue: FlushQueue;
  /** For the first input of connections, and their ends. */
  readonly pacer: TurnQueue;
  /** Connections that send much wait here, so that all of them together take only their share of a turn. */
  readonly largeOutput: TimeShare;
  /**
   * The same for connections that send only responses, such as lists. These may be throttled.
   * Connections with watch events are not, or watchers would fall behind. A large event that
   * arrives while its connection waits here is sent with the next part.
   */
  readonly longAnswers: TurnQueue;
  readonly compressor: Compressor;
  /** The memory limit for the data of all clients. */
  readonly memory: MemoryBudget;
  readonly onClosed: (connection: Connection) => void;
}

/** While this much is waiting for the socket, no more data is read from the client. */
const PAUSE_BYTES = knob('connection.PAUSE_BYTES', 1024 * 1024, [200, 8000]);
relate(
  'responses alone do not keep a client from being read',
  () => 2 * HIGH_WATER_BYTES.value <= PAUSE_BYTES.value,
);
/**
 * Limit of the data that a connection sends per turn of the event loop. A client that reads fast enough never
 * fills the socket, so one write would follow the other: 100 MB took 150 ms, during which no other client was
 * served.
 */
const TURN_BYTES = knob('connection.TURN_BYTES', 512 * 1024, [100, 4000]);
/** A connection whose writes are at least this large shares its turns with all others of that kind. */
const LARGE_WRITE_BYTES = knob('connection.LARGE_WRITE_BYTES', 64 * 1024, [100]);
/** For so many reads a connection counts as new: its preface, its acknowledgements and its first calls. */
const FIRST_READS = knob('connection.FIRST_READS', 8, [1]);
/** How long a client may take to close the connection after our last frame. */
const LINGER_MS = 1000;
/** How long a client may take to answer the ping after the first GOAWAY. */
const DRAIN_PING_TIMEOUT_MS = 5000;
/**
 * After this stream id, the client is asked to open a new connection, as Go's clients do by themselves. Others use up all
 * ids and then fail every call: Node's HTTP/2, for example, keeps such a connection.
 */
const DRAIN_AFTER_STREAM_ID = 0.75 * 2 ** 31;
const KEEPALIVE_PING = Buffer.from('keepaliv', 'latin1');
const DRAIN_PING = Buffer.from('draining', 'latin1');

/** One client connection: its socket, its timeouts, and its end. The session handles the frames. */
export class Connection implements Flushable {
  readonly #options: ConnectionOptions;
  readonly #dependencies: ConnectionDependencies;
  readonly #socket: Socket;
  readonly #output: Output;
  readonly #sender: Sender;
  readonly #streams: StreamTable;
  readonly #session: Session;
  readonly #reader: FrameReader;
  readonly #slowReaders: SlowReaders;
  readonly #memory: MemoryShare;
  readonly #prefaceTimer = new Timer(() => this.#onPrefaceTimeout());
  readonly #keepaliveTimer = new Timer(() => this.#onKeepalive());
  readonly #idleTimer = new Timer(() => this.#onIdle());
  readonly #endTimer = new Timer(() => this.#onEndTimeout());
  /** A flush is already scheduled: at the end of the current read, or in the queue. */
  #willFlush = false;
  #isPaused = false;
  /**
   * Whether the next write waits for a later turn, and the number of sent bytes at which this happens next.
   */
  #isYielding = false;
  #yieldAtBytes = TURN_BYTES.value;
  #firstReadsLeft = FIRST_READS.value;
  /** Input that waits for a later turn. */
  #unread: Buffer[] = [];
  #hasReadSince = false;
  #awaitsPing = false;
  #isDrainPingSent = false;
  #isEnding = false;
  #isClosed = false;

  constructor(socket: Socket, options: ConnectionOptions, dependencies: ConnectionDependencies) {
    const { clock, deadlines, methods, client } = dependencies;
    const { limits } = options;
    this.#socket = socket;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#output = new Output(socket, () => this.#onWritten());
    this.#memory = new MemoryShare(dependencies.memory);
    this.#sender = new Sender(limits, {
      output: this.#output,
      memory: this.#memory,
      compressor: dependencies.compressor,
      flushSoon: () => this.#flushSoon(),
    });
    const nowMs = (): number => clock.nowMs();
    const guard = new FloodGuard(limits, this.#sender, nowMs);
    this.#streams = new StreamTable(options, {
      guard,
      output: this.#output,
      sender: this.#sender,
      deadlines,
      memory: this.#memory,
      inLaterTurn: (action) => clock.setImmediate(() => this.#perform(action)),
      flushSoon: () => this.#flushSoon(),
    });
    this.#session = new Session(options, {
      output: this.#output,
      sender: this.#sender,
      streams: this.#streams,
      deadlines,
      methods,
      client,
      guard,
      memory: this.#memory,
      nowMs,
      onPingAck: (payload) => this.#onPingAck(payload),
      askToReconnect: dependencies.canReconnect ? () => this.#askToReconnect() : undefined,
    });
    this.#reader = new FrameReader(this.#session, { isFromClient: true });
    this.#slowReaders = new SlowReaders(limits, {
      output: this.#output,
      sender: this.#sender,
      timers: dependencies.timers,
      onStuck: () => this.destroy(),
      onSlow: () => this.#end(ErrorCode.enhanceYourCalm, 'the client does not read the responses'),
    });
  }

  /** Starts to serve the client. */
  start(): void {
    const socket = this.#socket;
    const { timers, pacer } = this.#dependencies;
    const { limits, keepaliveIntervalMs } = this.#options;
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#onClosed());
    if (socket.destroyed) {
      this.#onClosed();
      return;
    }
    timers.schedule(this.#prefaceTimer, limits.prefaceTimeoutMs);
    if (keepaliveIntervalMs > 0) timers.schedule(this.#keepaliveTimer, keepaliveIntervalMs);
    if (limits.idleTimeoutMs > 0) timers.schedule(this.#idleTimer, limits.idleTimeoutMs);
    this.#session.begin();
    this.flush();
    readSocket(socket, (bytes) => {
      const isDirect = this.#firstReadsLeft <= 0 && this.#unread.length === 0;
      if (isDirect && !acceptHold.isActive) this.#onData(bytes);
      else this.#readInTurn(bytes);
    });
    // When gRPC clients close their side, they no longer read either. Node must not close ours before its turn.
    socket.allowHalfOpen = true;
    socket.on('end', () =>
      pacer.run(() => {
        this.#readUnread();
        this.#onClosed();
      }),
    );
    socket.resume();
  }

  /**
   * Asks the client to disconnect: calls in progress are finished, and no new ones accepted (RFC 9113 §6.8).
   */
  drain(): void {
    this.#askToReconnect();
    this.flush();
  }

  /**
   * Before the connection is cut off: names the calls that were not processed, so that the client can repeat them
   * elsewhere. It would otherwise see only a reset, which grpc-js reports as an internal error.
   */
  refuseUnprocessed(): void {
    if (this.#isEnding) return;
    for (const stream of this.#streams.all()) {
      if (stream.awaitsRequest) this.#streams.reset(stream, ErrorCode.refusedStream);
    }
    this.#beginDraining();
    this.flush();
  }

  /** Whether an answer is not completely sent yet. */
  get isAnswering(): boolean {
    return this.#streams.isAnswering || this.#output.bufferedBytes > 0;
  }

  #askToReconnect(): void {
    if (this.#isEnding || this.#isDrainPingSent) return;
    this.#isDrainPingSent = true;
    // The response to the ping shows that the client has received the GOAWAY. Until then, it may still open
    // streams.
    this.#session.control.sendGoAway(MAX_STREAM_ID, ErrorCode.noError, '');
    this.#session.control.sendPing(DRAIN_PING, 0);
    this.#dependencies.timers.schedule(this.#endTimer, DRAIN_PING_TIMEOUT_MS);
  }

  /** Closes the connection and ends all its calls. */
  destroy(): void {
    this.#socket.destroy();
    this.#onClosed();
  }

  /** Passes all output that is ready to the socket. */
  flush(): void {
    this.#willFlush = false;
    if (this.#isClosed) return;
    // Output that handlers write in `drained` becomes part of this flush.
    this.#willFlush = true;
    // Frames of the client, such as window updates, do not bring the next part of a long response forward.
    if (!this.#isYielding) this.#sender.pump();
    this.#streams.resetHalfOpen();
    this.#willFlush = false;
    this.#output.flush();
    this.#slowReaders.watch();
    this.#streams.countMemory();
    if (this.#session.state.isDraining && this.#streams.size === 0) this.#endWhenFlushed();
  }

  #flushSoon(): void {
    if (this.#willFlush || this.#isClosed) return;
    this.#willFlush = true;
    this.#dependencies.flushQueue.add(this);
  }

  /**
   * Defers the processing of input. New connections take turns, so that established ones need not wait for all of them.
   * Established ones wait only while connections are being accepted. Pausing the socket limits the waiting input, but
   * the order does not depend on it, because Node may resume a socket by itself.
   */
  #readInTurn(bytes: Buffer): void {
    const isNew = this.#firstReadsLeft > 0;
    if (isNew) this.#firstReadsLeft--;
    if (this.#unread.push(bytes) > 1) this.#socket.pause();
    else if (isNew) this.#dependencies.pacer.run(() => this.#readUnread());
    else acceptHold.setImmediate(() => this.#readUnread());
  }

  #readUnread(): void {
    const unread = this.#unread;
    this.#unread = [];
    for (const bytes of unread) this.#onData(bytes);
    if (unread.length > 1 && !this.#isPaused) this.#socket.resume();
  }

  #onData(bytes: Buffer): void {
    if (!this.#session.isReading) return;
    this.#hasReadSince = true;
    this.#session.state.nowMs = Math.trunc(this.#dependencies.clock.nowMs());
    // All responses created while this input is processed are sent with one write at the end.
    const wasQueued = this.#willFlush;
    this.#willFlush = true;
    try {
      this.#reader.read(bytes);
    } catch (error) {
      this.#fail(error);
    }
    if (this.#prefaceTimer.timerSlot >= 0 && this.#session.state.hasSettings) {
      this.#dependencies.timers.cancel(this.#prefaceTimer);
    }
    if (this.#session.state.lastStreamId > DRAIN_AFTER_STREAM_ID) this.drain();
    this.flush();
    // The connection may still be in the queue; the later flush will find nothing to do.
    this.#willFlush = wasQueued;
    if (this.#output.pendingBytes > PAUSE_BYTES.value && !this.#isPaused) {
      this.#isPaused = true;
      this.#socket.pause();
    }
  }

  /** A write has finished: start the next one, and resume reading if it was paused. */
  #onWritten(): void {
    if (this.#output.sentBytes < this.#yieldAtBytes) this.#sendNext();
    else this.#yieldTurn();
  }

  /** Postpones further output to a later turn of the event loop. */
  #yieldTurn(): void {
    if (this.#isYielding) return;
    this.#isYielding = true;
    const { clock, largeOutput, longAnswers } = this.#dependencies;
    const resume = (): void => {
      this.#isYielding = false;
      this.#yieldAtBytes = this.#output.sentBytes + TURN_BYTES.value;
      this.#sendNext();
    };
    if (this.#output.lastWriteBytes < LARGE_WRITE_BYTES.value) clock.setImmediate(resume);
    else if (this.#sender.hasOnlyAnswersQueued) longAnswers.add(resume);
    else largeOutput.run(resume);
  }

  #sendNext(): void {
    if (this.#isClosed) return;
    this.flush();
    if (this.#isEnding) this.#hangUp();
    if (this.#isPaused && this.#output.pendingBytes < PAUSE_BYTES.value / 2) {
      this.#isPaused = false;
      this.#socket.resume();
    }
  }

  /** Runs a postponed action. As with received input, an exception closes the connection. */
  #perform(action: () => void): void {
    if (this.#isClosed) return;
    try {
      action();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (error instanceof ConnectionError) {
      this.#end(error.code, error.message);
      return;
    }
    const text = errorText(error);
    this.#dependencies.logger.error('HTTP/2 connection failed unexpectedly', { error: text });
    this.#end(ErrorCode.internalError, '');
  }

  /** Sends the pending output and a GOAWAY with the reason, and closes the connection. */
  #end(code: ErrorCode, text: string): void {
    if (this.#isEnding) return;
    this.#session.control.sendGoAway(this.#session.state.lastStreamId, code, text);
    this.#streams.abortAll();
    this.#endWhenFlushed();
  }

  #endWhenFlushed(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    // Nothing may be written after the last frame, so neither answer nor send pings: the socket would fail, and
    // the client lose what is still on its way.
    this.#session.isReading = false;
    this.#dependencies.timers.cancel(this.#keepaliveTimer);
    this.#output.flush();
    this.#hangUp();
  }

  /**
   * Ends our side when everything is written. Further input is read and discarded: closing a socket with
   * unread input resets the connection, and the client would not receive the last frames.
   */
  #hangUp(): void {
    if (this.#output.pendingBytes === 0 && !this.#socket.writableEnded) this.#socket.end();
    this.#dependencies.timers.schedule(this.#endTimer, LINGER_MS);
  }

  #onClosed(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#session.isReading = false;
    const { timers } = this.#dependencies;
    timers.cancel(this.#prefaceTimer);
    timers.cancel(this.#keepaliveTimer);
    timers.cancel(this.#idleTimer);
    this.#slowReaders.stop();
    timers.cancel(this.#endTimer);
    this.#streams.abortAll();
    this.#output.close();
    this.#memory.leave();
    this.#socket.destroy();
    this.#dependencies.onClosed(this);
  }

  // Time limits

  #onPrefaceTimeout(): void {
    this.#end(ErrorCode.protocolError, 'no connection preface in time');
    this.flush();
  }

  #onKeepalive(): void {
    const { timers } = this.#dependencies;
    const { keepaliveIntervalMs, keepaliveTimeoutMs } = this.#options;
    if (this.#hasReadSince) {
      this.#hasReadSince = false;
      this.#awaitsPing = false;
    } else if (this.#awaitsPing) {
      this.destroy();
      return;
    } else {
      this.#awaitsPing = true;
      this.#session.control.sendPing(KEEPALIVE_PING, 0);
      this.flush();
    }
    timers.schedule(
      this.#keepaliveTimer,
      this.#awaitsPing ? keepaliveTimeoutMs : keepaliveIntervalMs,
    );
  }

  #onIdle(): void {
    const { timers } = this.#dependencies;
    if (this.#streams.size === 0 && !this.#hasReadSince) this.drain();
    this.#hasReadSince = false;
    timers.schedule(this.#idleTimer, this.#options.limits.idleTimeoutMs);
  }

  #onPingAck(payload: Buffer): void {
    if (this.#awaitsPing && payload.equals(KEEPALIVE_PING)) {
      this.#awaitsPing = false;
      const { keepaliveIntervalMs } = this.#options;
      this.#dependencies.timers.schedule(this.#keepaliveTimer, keepaliveIntervalMs);
    }
    if (this.#isDrainPingSent && payload.equals(DRAIN_PING)) this.#beginDraining();
  }

  /** The client knows that it should disconnect. The streams that it has opened so far are finished. */
  #beginDraining(): void {
    if (this.#session.state.isDraining) return;
    this.#session.state.isDraining = true;
    this.#session.control.sendGoAway(this.#session.state.lastStreamId, ErrorCode.noError, '');
    this.flush();
  }

  /** The time limit for disconnecting has passed. */
  #onEndTimeout(): void {
    if (!this.#isEnding) {
      this.#beginDraining();
    } else if (this.#session.state.isDraining && this.#output.bufferedBytes > 0) {
      // The last answers may take as long as others; `SlowReaders` ends those that are not read.
      this.#dependencies.timers.schedule(this.#endTimer, LINGER_MS);
    } else {
      this.destroy();
    }
  }
}
