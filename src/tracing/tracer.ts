import type { Clock } from '../base/clock.js';
import { GrpcCode, type RpcError } from '../base/errors.js';
import type { Random } from '../base/random.js';
import type {
  CallContext,
  Message,
  Responder,
  RpcMethod,
  UnaryMethod,
} from '../transport/index.js';
import { detailsOf } from './request-details.js';
import type { SpanQueue } from './span-queue.js';
import { parseTraceParent, type TraceParent } from './trace-context.js';

const MILLION = 1_000_000;
const TWO_32 = 2 ** 32;

/** Errors caused by the server and not by the client (OpenTelemetry's conventions for gRPC servers). */
const OWN_FAILURES: ReadonlySet<number> = new Set([
  GrpcCode.unknown,
  GrpcCode.deadlineExceeded,
  GrpcCode.unimplemented,
  GrpcCode.internal,
  GrpcCode.unavailable,
  GrpcCode.dataLoss,
]);

const CODE_NAMES = new Map(
  Object.entries(GrpcCode).map(([name, code]) => [
    code as number,
    code === GrpcCode.canceled ? 'CANCELLED' : name.replace(/[A-Z]/g, '_$&').toUpperCase(),
  ]),
);

export interface TracerOptions {
  /** Of a million calls without a client trace, this many start a new trace. */
  readonly samplingRatePerMillion: number;
}

export interface TracerDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly spans: Pick<SpanQueue, 'add' | 'admits'>;
}

/**
 * Random bytes are generated in blocks of this size, because each call to the generator costs more than the
 * rest of a span.
 */
const POOL_BYTES = 4096;

/**
 * Records unary calls as spans. If the client traces a call, the server records it if the client does. Of all
 * other calls, a few are selected at random.
 */
export class Tracer {
  readonly #options: TracerOptions;
  readonly #dependencies: TracerDependencies;
  /**
   * The number of calls to skip before the next recorded one. It is chosen at random once for many calls, so
   * that skipped ones cost almost nothing.
   */
  #callsToSkip: number;
  #pool: Buffer = Buffer.alloc(0);

  constructor(options: TracerOptions, dependencies: TracerDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#callsToSkip = this.#randomGap();
  }

  /** The same methods with tracing added. */
  trace(methods: readonly RpcMethod[]): RpcMethod[] {
    return methods.map((method) => (method.kind === 'unary' ? this.#traced(method) : method));
  }

  #traced(method: UnaryMethod): UnaryMethod {
    return {
      ...method,
      handle: (request, context, responder) => {
        const parent = this.#sample(context);
        const isAccepted = parent !== undefined && this.#dependencies.spans.admits();
        const answering = isAccepted
          ? this.#begin(method.path, request, parent, responder)
          : responder;
        method.handle(request, context, answering);
      },
    };
  }

  /** The parent of a call's span; null if it has none, undefined if the call is not recorded. */
  #sample(context: CallContext): TraceParent | null | undefined {
    const header = context.metadata('traceparent');
    const parent = header === undefined ? undefined : parseTraceParent(header);
    if (parent !== undefined) return parent.isSampled ? parent : undefined;
    if (this.#callsToSkip > 0) {
      this.#callsToSkip--;
      return undefined;
    }
    this.#callsToSkip = this.#randomGap();
    return null;
  }

  /**
   * The random number of calls between two recorded ones, if each has the same probability (geometric
   * distribution).
   */
  #randomGap(): number {
    const chance = this.#options.samplingRatePerMillion / MILLION;
    if (chance <= 0) return Number.POSITIVE_INFINITY;
    if (chance >= 1) return 0;
    const drawn = (this.#dependencies.random.below(TWO_32) + 1) / TWO_32;
    return Math.floor(Math.log(drawn) / Math.log(1 - chance));
  }

  #randomId(sizeBytes: number): Buffer {
    if (this.#pool.length < sizeBytes) this.#pool = this.#dependencies.random.bytes(POOL_BYTES);
    const id = this.#pool.subarray(0, sizeBytes);
    this.#pool = this.#pool.subarray(sizeBytes);
    return id;
  }

  #begin(
    path: string,
    request: Buffer,
    parent: TraceParent | null,
    responder: Responder,
  ): Responder {
    const { clock } = this.#dependencies;
    const traceId = parent?.traceId ?? this.#randomId(16);
    const spanId = this.#randomId(8);
    const startUnixMs = clock.unixMs();
    const startMs = clock.nowMs();
    const details = detailsOf(path, request);
    const ended = (error: RpcError | null): void => {
      const code = error?.code ?? GrpcCode.ok;
      const common = {
        traceId,
        startUnixMs,
        durationMs: clock.nowMs() - startMs,
        failure: error !== null && OWN_FAILURES.has(code) ? error.message : undefined,
      };
      if (details !== undefined) {
        const inner = {
          spanId: this.#randomId(8),
          parentSpanId: spanId,
          kind: 'internal',
        } as const;
        this.#dependencies.spans.add({ ...common, ...inner, ...details });
      }
      const name = path.slice(1);
      const attributes = {
        'rpc.system.name': 'grpc',
        'rpc.method': name,
        'rpc.response.status_code': CODE_NAMES.get(code) ?? String(code),
      };
      const outer = { spanId, parentSpanId: parent?.spanId, kind: 'server' } as const;
      this.#dependencies.spans.add({ ...common, ...outer, name, attributes });
    };
    return {
      get isOver(): boolean {
        return responder.isOver === true;
      },
      respond(error: RpcError | null, response?: Message): void {
        ended(error);
        responder.respond(error, response);
      },
    };
  }
}
