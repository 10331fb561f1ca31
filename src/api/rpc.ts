import { EtcdError, errorText, GrpcCode, RpcError } from '../base/errors.js';
import {
  CompactedError,
  CorruptStoreError,
  FutureRevisionError,
  StoreClosedError,
  StoreReloadingError,
} from '../mvcc/index.js';
import { Health } from '../proto/generated/grpc_health_v1.js';
import { WireError } from '../proto/wire.js';
import { BackendClosedError, BackendReplacedError, damageBehind } from '../server/index.js';
import type {
  AccessLevel,
  CallContext,
  Message,
  Responder,
  RpcMethod,
  StreamCall,
  StreamMethod,
  StreamReceiver,
  UnaryMethod,
} from '../transport/index.js';
import type { LeaderMonitor } from './leader-monitor.js';

/** Converts anything thrown to the error that the client receives. All conversions happen here. */
export function toRpcError(error: unknown): RpcError {
  if (error instanceof RpcError) return error;
  if (error instanceof CompactedError) return new EtcdError('Compacted');
  if (error instanceof FutureRevisionError) return new EtcdError('FutureRev');
  // The member is installing a snapshot, stopping, or damaged. Another member, or this one later, can answer.
  const isTemporary =
    error instanceof StoreReloadingError ||
    error instanceof StoreClosedError ||
    error instanceof BackendClosedError ||
    error instanceof BackendReplacedError ||
    error instanceof CorruptStoreError ||
    damageBehind(error) !== undefined;
  if (isTemporary) return new RpcError(GrpcCode.unavailable, errorText(error));
  if (error instanceof WireError) {
    return new RpcError(GrpcCode.internal, `grpc: error unmarshalling request: ${error.message}`);
  }
  return new RpcError(GrpcCode.unknown, errorText(error));
}

/**
 * Like {@link toRpcError}, for a message on a stream: Go's gRPC uses a different text for decoding errors
 * there.
 */
export function toStreamError(error: unknown): RpcError {
  if (!(error instanceof WireError)) return toRpcError(error);
  const text = `grpc: failed to unmarshal the received message: ${error.message}`;
  return new RpcError(GrpcCode.internal, text);
}

/** Responds to a unary call with a response or with any error, which is converted to a status. */
export type Reply = (error: unknown, response?: Message) => void;
/** The reply that is passed to a handler. Its responder knows whether the client still waits. */
export type CallReply = Reply & { readonly responder: Responder };

/** Responds with the result of a promise. */
export function settle<T>(promise: Promise<T>, reply: Reply, encode: (value: T) => Buffer): void {
  promise.then(
    (value) => reply(null, encode(value)),
    (error: unknown) => reply(error),
  );
}

/**
 * A unary method whose handler may throw or reply with any error. `server.callers.of(context)` identifies the
 * caller.
 */
export function unary(
  path: string,
  accessLevel: AccessLevel,
  handle: (request: Buffer, reply: CallReply, context: CallContext) => void,
): UnaryMethod {
  return directUnary(path, accessLevel, (request, responder, context) => {
    const reply: Reply = (error, response) => {
      if (error === null) responder.respond(null, response ?? Buffer.alloc(0));
      else refuse(responder, error);
    };
    handle(request, Object.assign(reply, { responder }), context);
  });
}

/**
 * Like {@link unary}, but the handler uses `responder` directly, which saves creating a function per call.
 */
export function directUnary(
  path: string,
  accessLevel: AccessLevel,
  handle: (request: Buffer, responder: Responder, context: CallContext) => void,
): UnaryMethod {
  return {
    kind: 'unary',
    path,
    accessLevel,
    handle(request, context, responder) {
      try {
        handle(request, responder, context);
      } catch (error) {
        refuse(responder, error);
      }
    },
  };
}

/** Responds to a call with any error, converted to a status. */
export function refuse(responder: Responder, error: unknown): void {
  responder.respond(toRpcError(error));
}

/** Health checks are answered without a leader, too. */
const HEALTH_PATHS: ReadonlySet<string> = new Set(
  Object.values(Health.methods).map(({ path }) => path),
);

/**
 * Clients that send `hasleader: true` want an error instead of a response while this member has no leader.
 * Unary calls and new streams are refused at once; `watch` ends open streams later.
 */
export function requireLeader(
  methods: readonly RpcMethod[],
  hasLeader: () => boolean,
  monitor: LeaderMonitor,
): RpcMethod[] {
  return methods.map((method) => {
    if (HEALTH_PATHS.has(method.path)) return method;
    if (method.kind === 'unary') {
      return {
        ...method,
        handle(request, context, responder) {
          if (hasLeader() || context.metadata('hasleader') !== 'true') {
            method.handle(request, context, responder);
          } else {
            responder.respond(new EtcdError('NoLeader'));
          }
        },
      };
    }
    return withLeader(method, hasLeader, monitor);
  });
}

function withLeader(
  method: StreamMethod,
  hasLeader: () => boolean,
  monitor: LeaderMonitor,
): StreamMethod {
  return {
    ...method,
    open(call) {
      const receiver = method.open(call);
      if (call.metadata('hasleader') !== 'true') return receiver;
      const isUnary = method.isUnaryForClients === true;
      if (!(isUnary ? hasLeader() : monitor.admitsStreams)) call.end(new EtcdError('NoLeader'));
      else if (!isUnary) return watched(receiver, call, monitor);
      return receiver;
    },
  };
}

/** Wraps the receiver of a call that `monitor` may end. */
export function watched(
  receiver: StreamReceiver,
  call: StreamCall,
  monitor: Pick<LeaderMonitor, 'add' | 'delete'>,
): StreamReceiver {
  monitor.add(call);
  return {
    message: (bytes) => receiver.message(bytes),
    halfClosed: () => receiver.halfClosed(),
    drained: () => receiver.drained(),
    closed(error) {
      monitor.delete(call);
      receiver.closed(error);
    },
  };
}
