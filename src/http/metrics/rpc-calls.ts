import type { Clock } from '../../base/clock.js';
import { CoarseTime } from '../../base/coarse-time.js';
import { GrpcCode, type RpcError } from '../../base/errors.js';
import { formatDuration } from '../../base/go/duration.js';
import { LimitedLog } from '../../base/limited-log.js';
import type { Logger } from '../../base/logger.js';
import { Histogram } from '../../base/metrics.js';
import type {
  CallContext,
  ClientIdentity,
  Message,
  Responder,
  RpcMethod,
  StreamCall,
  StreamMethod,
  StreamReceiver,
  UnaryMethod,
} from '../../transport/index.js';

/** The names of the call types in Go's gRPC library. */
const TYPES = { unary: 'unary', server: 'server_stream', bidi: 'bidi_stream' } as const;
/** The default bucket bounds of latencies in Go's library, in seconds. */
const HANDLING_BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
const CODE_COUNT = Math.max(...Object.values(GrpcCode)) + 1;
const VERSION_HEADER = 'client-api-version';
/** Precision of the clock used to find slow calls, unless exact times are needed. */
const PRECISION_MS = 25;
/** For a warning threshold above this, exact times are not needed. */
const EXACT_BELOW_MS = 200;
/**
 * Limit of different client versions that are counted separately. Clients can send any text as their version.
 */
const MAX_VERSIONS = 64;
/** What versions look like. Any other text would need escaping or make the metrics large, so it is not shown. */
const VERSION_FORMAT = /^[\w.+-]{1,32}$/;
/** The frequent methods that propose an entry for the log. */
const PROPOSING = new Set(['Put', 'DeleteRange', 'Txn', 'Compact', 'LeaseGrant', 'LeaseRevoke']);

/** Counters for the calls of one method. */
export interface MethodCalls {
  readonly service: string;
  readonly method: string;
  readonly type: (typeof TYPES)[keyof typeof TYPES];
  started: number;
  messagesReceived: number;
  messagesSent: number;
  /** The number of finished calls by status code. */
  readonly handled: number[];
  /** Latencies in seconds; undefined unless they are measured. */
  readonly handling: Histogram | undefined;
}

export interface RpcCallOptions {
  /** Record a histogram of each method's latencies (`--metrics=extensive`). */
  readonly measuresLatency: boolean;
  /** Slower unary calls are logged. */
  readonly warningDurationMs: number;
  /** A slower Range is logged as a slow entry is, as in etcd. */
  readonly slowRangeMs?: number | undefined;
}

export interface RpcCallDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Counts the calls of clients by method. This costs only a few additions per call. */
export class RpcCalls {
  readonly methods: MethodCalls[] = [];
  receivedBytes = 0;
  sentBytes = 0;
  /**
   * Writes that succeeded only after their clients had given up. Includes transactions that only read, because their
   * requests are not decoded here.
   */
  lateWrites = 0;
  /** Calls by the client's API version; the key starts with the type of the call. */
  readonly byClientVersion = new Map<string, { count: number }>();
  /** Excludes methods that may wait without a limit, such as `Lock`. */
  readonly #unaryCalls: MethodCalls[] = [];
  readonly #options: RpcCallOptions;
  readonly #dependencies: RpcCallDependencies;
  /** Limits the warnings: on an overloaded member every request is slow. */
  readonly #slowLog: LimitedLog;
  readonly #slowRangeLog: LimitedLog;
  /** Reading the clock twice costs more than all other counting, so a coarse time is used where possible. */
  readonly #isExact: boolean;
  readonly #coarseTime: CoarseTime;

  constructor(options: RpcCallOptions, dependencies: RpcCallDependencies) {
    const { clock } = dependencies;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#slowLog = new LimitedLog(dependencies);
    this.#slowRangeLog = new LimitedLog(dependencies);
    this.#isExact = options.measuresLatency || options.warningDurationMs < EXACT_BELOW_MS;
    this.#coarseTime = new CoarseTime(clock, PRECISION_MS);
  }

  /** Whether some unary calls are not answered yet. */
  get hasPendingCalls(): boolean {
    let [started, handled] = [0, 0];
    for (const calls of this.#unaryCalls) {
      started += calls.started;
      for (const count of calls.handled) handled += count;
    }
    return started > handled;
  }

  #nowMs(): number {
    return this.#isExact ? this.#dependencies.clock.nowMs() : this.#coarseTime.nowMs();
  }

  /** The same methods with counting added. */
  count(methods: readonly RpcMethod[]): RpcMethod[] {
    return methods.map((method) => {
      const calls = this.#register(method);
      if (method.kind === 'unary') this.#unaryCalls.push(calls);
      return method.kind === 'unary' ? this.#unary(method, calls) : this.#stream(method, calls);
    });
  }

  #register(called: RpcMethod): MethodCalls {
    const [, service = '', method = ''] = called.path.split('/');
    const kind =
      called.kind !== 'unary' && called.isUnaryForClients === true ? 'unary' : called.kind;
    const handling = this.#options.measuresLatency ? new Histogram(HANDLING_BOUNDS) : undefined;
    const calls = {
      service,
      method,
      type: TYPES[kind],
      handling,
      started: 0,
      messagesReceived: 0,
      messagesSent: 0,
      handled: new Array<number>(CODE_COUNT).fill(0),
    };
    this.methods.push(calls);
    return calls;
  }

  #unary(method: UnaryMethod, calls: MethodCalls): UnaryMethod {
    const countVersion = this.#versionCounter('unary');
    return {
      ...method,
      handle: (request, context, responder) => {
        calls.started++;
        calls.messagesReceived++;
        this.receivedBytes += request.length;
        countVersion(context);
        const startMs = this.#nowMs();
        const counted = new CountedUnary(this, calls, responder, context, startMs, request.length);
        method.handle(request, context, counted);
      },
      refused: (error) => this.#refused(calls, error),
    };
  }

  /** Counts the response of a unary call. */
  answered(call: CountedUnary, error: RpcError | null, responseBytes: number): void {
    const { calls } = call;
    const tookMs = this.#nowMs() - call.startMs;
    let code = error === null ? GrpcCode.ok : error.code;
    if (call.responder.isOver === true) {
      if (error === null && PROPOSING.has(calls.method)) this.lateWrites++;
      code = abandonedCode(tookMs, call.context);
    } else if (error === null) {
      calls.messagesSent++;
      this.sentBytes += responseBytes;
    }
    this.#ended(calls, code, tookMs);
    if (tookMs > this.#options.warningDurationMs) {
      this.#warn(call, tookMs, responseBytes);
    }
    const { slowRangeMs = Infinity } = this.#options;
    if (tookMs > slowRangeMs && calls.method === 'Range') {
      this.#slowRangeLog.warn('apply request took too long', {
        took: formatDuration(tookMs),
        'expected-duration': formatDuration(slowRangeMs),
        prefix: 'read-only range ',
        request: 'Range',
        response: `size:${responseBytes}`,
        error: error?.message,
      });
    }
  }

  #stream(method: StreamMethod, calls: MethodCalls): StreamMethod {
    const countVersion = this.#versionCounter('stream');
    return {
      ...method,
      open: (call) => {
        calls.started++;
        countVersion(call);
        return this.#openStream(method, calls, call);
      },
      refused: (error) => this.#refused(calls, error),
    };
  }

  #openStream(method: StreamMethod, calls: MethodCalls, call: StreamCall): StreamReceiver {
    const startMs = this.#nowMs();
    const over = (code: number | undefined): void => {
      const tookMs = this.#nowMs() - startMs;
      this.#ended(calls, code ?? abandonedCode(tookMs, call), tookMs);
    };
    const counted = new CountedCall(calls, this, call, over);
    return new CountedReceiver(calls, this, method.open(counted), counted);
  }

  #refused(calls: MethodCalls, error: RpcError): void {
    calls.started++;
    this.#ended(calls, error.code, 0);
  }

  #ended(calls: MethodCalls, code: number, tookMs: number): void {
    calls.handled[code] = (calls.handled[code] ?? 0) + 1;
    calls.handling?.observe(tookMs / 1000);
  }

  /**
   * The unary calls of a connection have the same context, and most clients have the same version. Looking the counter up
   * at each change of the connection took 3 % of the time of a Range.
   */
  #versionCounter(kind: 'unary' | 'stream'): (context: CallContext) => void {
    let lastContext: CallContext | undefined;
    let lastVersion: string | undefined;
    let counter = { count: 0 };
    return (context) => {
      const version =
        context === lastContext ? lastVersion : (context.metadata(VERSION_HEADER) ?? '');
      lastContext = context;
      if (version !== undefined && version !== lastVersion) {
        lastVersion = version;
        counter = this.#counterOf(kind, VERSION_FORMAT.test(version) ? version : 'unknown');
      }
      counter.count++;
    };
  }

  #counterOf(kind: 'unary' | 'stream', version: string): { count: number } {
    const { byClientVersion } = this;
    const wanted = `${kind} ${version}`;
    const isKnown = byClientVersion.has(wanted) || byClientVersion.size < MAX_VERSIONS;
    const key = isKnown ? wanted : `${kind} unknown`;
    const known = byClientVersion.get(key);
    if (known !== undefined) return known;
    const created = { count: 0 };
    byClientVersion.set(key, created);
    return created;
  }

  /** Logs only sizes; requests and responses may contain confidential data. */
  #warn(
    { calls, context, requestBytes }: CountedUnary,
    tookMs: number,
    responseBytes: number,
  ): void {
    const { clock } = this.#dependencies;
    this.#slowLog.warn('request stats', {
      'start time': new Date(clock.unixMs() - tookMs).toISOString(),
      'time spent': `${tookMs.toFixed(3)}ms`,
      remote: context.client?.address ?? 'No remote client info.',
      'response type': `/${calls.service}/${calls.method}`,
      'request size': requestBytes,
      'response size': responseBytes,
    });
  }
}

/**
 * The status of a call whose client has given up. Clients cancel a call at its deadline, often before the server notices
 * that it has passed.
 */
function abandonedCode(
  tookMs: number,
  { timeoutMs = Number.POSITIVE_INFINITY }: CallContext,
): GrpcCode {
  return tookMs + PRECISION_MS >= timeoutMs ? GrpcCode.deadlineExceeded : GrpcCode.canceled;
}

/** A unary call in progress; it is counted when it is answered. */
class CountedUnary implements Responder {
  readonly calls: MethodCalls;
  readonly responder: Responder;
  readonly context: CallContext;
  readonly startMs: number;
  readonly requestBytes: number;
  readonly #owner: RpcCalls;

  constructor(
    owner: RpcCalls,
    calls: MethodCalls,
    responder: Responder,
    context: CallContext,
    startMs: number,
    requestBytes: number,
  ) {
    this.#owner = owner;
    this.calls = calls;
    this.responder = responder;
    this.context = context;
    this.startMs = startMs;
    this.requestBytes = requestBytes;
  }

  get isOver(): boolean {
    return this.responder.isOver === true;
  }

  respond(error: RpcError | null, response?: Message): void {
    const responseBytes = response === undefined ? 0 : response.length;
    this.#owner.answered(this, error, responseBytes);
    this.responder.respond(error, response);
  }
}

/** Bytes received and sent by all methods. */
interface ByteCounts {
  receivedBytes: number;
  sentBytes: number;
}

/** Wraps the transport's side of a stream and counts its messages. */
class CountedCall implements StreamCall {
  recognised: unknown = undefined;
  readonly #calls: MethodCalls;
  readonly #bytes: ByteCounts;
  readonly #call: StreamCall;
  readonly #onOver: (code: number | undefined) => void;
  #isOver = false;

  constructor(
    calls: MethodCalls,
    bytes: ByteCounts,
    call: StreamCall,
    onOver: (code: number | undefined) => void,
  ) {
    this.#calls = calls;
    this.#bytes = bytes;
    this.#call = call;
    this.#onOver = onOver;
  }

  metadata(name: string): string | undefined {
    return this.#call.metadata(name);
  }

  get client(): ClientIdentity | undefined {
    return this.#call.client;
  }

  get timeoutMs(): number | undefined {
    return this.#call.timeoutMs;
  }

  write(message: Message): boolean {
    this.#calls.messagesSent++;
    this.#bytes.sentBytes += message.length;
    return this.#call.write(message);
  }

  setPaused(isPaused: boolean): void {
    this.#call.setPaused(isPaused);
  }

  end(error: RpcError | null): void {
    this.over(error?.code ?? GrpcCode.ok);
    this.#call.end(error);
  }

  /** The first reported status ends the call; later ones are ignored. Undefined: the client has given up. */
  over(code: number | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#onOver(code);
  }
}

/** Wraps the handler's side of a stream and counts its messages. */
class CountedReceiver implements StreamReceiver {
  readonly #calls: MethodCalls;
  readonly #bytes: ByteCounts;
  readonly #receiver: StreamReceiver;
  readonly #call: CountedCall;

  constructor(calls: MethodCalls, bytes: ByteCounts, receiver: StreamReceiver, call: CountedCall) {
    this.#calls = calls;
    this.#bytes = bytes;
    this.#receiver = receiver;
    this.#call = call;
  }

  message(bytes: Buffer): void {
    this.#calls.messagesReceived++;
    this.#bytes.receivedBytes += bytes.length;
    this.#receiver.message(bytes);
  }

  halfClosed(): void {
    this.#receiver.halfClosed();
  }

  drained(): void {
    this.#receiver.drained();
  }

  closed(error?: RpcError): void {
    this.#call.over(error?.code);
    this.#receiver.closed(error);
  }
}
