import type { Socket } from 'node:net';
import {
  Metadata,
  type MethodDefinition,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
} from '@grpc/grpc-js';
import { systemClock } from '../base/clock.js';
import { DETAILS_TRAILER, GrpcCode, type RpcError } from '../base/errors.js';
import { startDrainTimer } from './drain-timer.js';
import { declaredMethods } from './grpc-js-services.js';
import type { GrpcTransport, GrpcTransportOptions } from './grpc-transport.js';
import {
  bytesOf,
  type CallContext,
  type ClientIdentity,
  fetchBytes,
  type Message,
  type RpcMethod,
  type StreamMethod,
  type StreamReceiver,
  type UnaryMethod,
} from './handler.js';
import {
  SLOW_STREAM_TIMEOUT_MS,
  sizeError,
  slowStreamError,
  unexpected,
  unreadableResponseError,
} from './stream-errors.js';

const asBytes = (bytes: Buffer): Buffer => bytes;
/** grpc-js accepts slightly larger messages than our limit, so that we can refuse them with etcd's text. */
const LIMIT_MARGIN_BYTES = 8 * 1024 * 1024;
/** How often clients that still send or receive something get the time to disconnect once more. */
const MAX_BUSY_TIMES = 5;

const MAX_INT32 = 2 ** 31 - 1;

/** The reference transport: @grpc/grpc-js, which passes messages on without decoding them. */
export function createGrpcJsTransport(
  options: GrpcTransportOptions,
  methods: readonly RpcMethod[],
): GrpcTransport {
  const server = new Server({
    'grpc.max_receive_message_length': options.maxReceiveBytes + LIMIT_MARGIN_BYTES,
    'grpc.max_send_message_length': -1,
    'grpc.max_concurrent_streams': Math.min(options.maxConcurrentStreams, MAX_INT32),
    ...(options.keepaliveIntervalMs > 0
      ? {
          'grpc.keepalive_time_ms': options.keepaliveIntervalMs,
          'grpc.keepalive_timeout_ms': options.keepaliveTimeoutMs,
        }
      : {}),
  });
  /** The key is grpc-js's name for a connection. */
  const clients = new Map<string, ClientIdentity>();
  const contextOf = (call: Call): CallContext => ({
    metadata: (name) => call.metadata.get(name)[0]?.toString(),
    client: clients.get(call.getPeer()),
  });
  for (const method of methods) {
    const handle = handlerOf(method, options.maxReceiveBytes, contextOf);
    server.addService({ handle: definitionOf(method) }, { handle });
  }
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  const sockets = new Set<Socket>();
  let onEmpty = (): void => {};
  const close = (): void => {
    injector.destroy();
    server.forceShutdown();
  };
  return {
    accept(socket, client) {
      sockets.add(socket);
      const name = `${socket.remoteAddress}:${socket.remotePort}`;
      if (client !== undefined) clients.set(name, client);
      socket.once('close', () => {
        sockets.delete(socket);
        clients.delete(name);
        if (sockets.size === 0) onEmpty();
      });
      injector.injectConnection(socket);
    },
    close,
    async drain(timeoutMs, hasPendingCalls = () => false) {
      // Requests that grpc-js has not passed on yet, and answers that it has not sent, are seen only by their bytes.
      // Those of watches may never end.
      let passedBytes = 0;
      let times = 0;
      const isBusy = (): boolean => {
        if (++times > MAX_BUSY_TIMES) return hasPendingCalls();
        const before = passedBytes;
        passedBytes = 0;
        for (const { bytesRead, bytesWritten } of sockets) passedBytes += bytesRead + bytesWritten;
        return passedBytes !== before || hasPendingCalls();
      };
      // The calls may also be those of other connections, such as the JSON gateway's.
      if (sockets.size > 0 || hasPendingCalls()) {
        await new Promise<void>((resolve) => {
          const options = { timeoutMs, hasPendingCalls: isBusy };
          const cancel = startDrainTimer(systemClock, options, resolve);
          onEmpty = () => {
            if (hasPendingCalls()) return;
            cancel();
            resolve();
          };
          // A lower value would cut off calls in progress, which only `close` should do.
          injector.drain(MAX_INT32);
        });
      }
      close();
    },
  };
}

type Call = Pick<ServerUnaryCall<Buffer, Buffer>, 'metadata' | 'getPeer'>;
type ContextOf = (call: Call) => CallContext;

/**
 * A method as proto/ declares it, with its messages left as bytes. One that is not part of the API,
 * such as a benchmark's echo, is taken as its handler describes it.
 * @throws TypeError if the handler is not of the declared kind
 */
function definitionOf(method: RpcMethod): MethodDefinition<Buffer, Buffer> {
  const { path, kind } = method;
  const isUnary = kind === 'unary' || method.isUnaryForClients === true;
  const served = { path, requestStream: kind === 'bidi', responseStream: !isUnary };
  const declared = declaredMethods().get(path) ?? served;
  if (declared.requestStream !== served.requestStream || declared.responseStream === isUnary) {
    throw new TypeError(`the handler of ${path} is not of the kind that proto/ declares`);
  }
  return {
    ...declared,
    // Also for a unary method whose handler must know when the client gives up.
    responseStream: kind !== 'unary',
    requestSerialize: asBytes,
    requestDeserialize: asBytes,
    responseSerialize: asBytes,
    responseDeserialize: asBytes,
  };
}

function handlerOf(method: RpcMethod, maxReceiveBytes: number, contextOf: ContextOf) {
  if (method.kind === 'unary') return unaryHandler(method, maxReceiveBytes, contextOf);
  const handler = method.kind === 'server' ? serverStreamHandler : bidiHandler;
  return handler(method, maxReceiveBytes, contextOf);
}

const statusOf = (error: RpcError) => ({
  name: error.name,
  message: error.message,
  code: error.code,
  details: error.message,
  metadata: Metadata.fromHttp2Headers({ [DETAILS_TRAILER]: error.explanation }),
});

const OK_STATUS = { name: 'OK', message: '', code: GrpcCode.ok, details: '' };

function unaryHandler(method: UnaryMethod, maxReceiveBytes: number, contextOf: ContextOf) {
  return (call: ServerUnaryCall<Buffer, Buffer>, answer: sendUnaryData<Buffer>): void => {
    if (call.request.length > maxReceiveBytes) {
      answer(statusOf(sizeError(call.request.length, maxReceiveBytes)));
      return;
    }
    try {
      method.handle(call.request, contextOf(call), {
        get isOver(): boolean {
          return call.cancelled;
        },
        respond(error, response = Buffer.alloc(0)) {
          if (error !== null) answer(statusOf(error));
          else if (Buffer.isBuffer(response)) answer(null, response);
          else {
            fetchBytes(response).then(
              (bytes) => answer(null, bytes),
              (failure: unknown) => answer(statusOf(unreadableResponseError(failure))),
            );
          }
        },
      });
    } catch (error) {
      answer(statusOf(unexpected(error)));
    }
  };
}

/** A stream from the transport's point of view. */
interface OpenStream {
  /**
   * Calls the handler, unless it already knows that the call is over. An exception in the handler ends the
   * call.
   */
  notify(action: (receiver: StreamReceiver) => void): void;
  end(error: RpcError | null): void;
}

/** A stream whose requests can be paused. */
type Paused = Pick<ServerDuplexStream<Buffer, Buffer>, 'pause' | 'resume'>;

/**
 * The common part of both types of streams. `input` is paused while the client does not read the responses, and
 * while the handler asks for that.
 */
function openStream(
  method: StreamMethod,
  call: ServerWritableStream<Buffer, Buffer> | ServerDuplexStream<Buffer, Buffer>,
  contextOf: ContextOf,
  input?: Paused,
): OpenStream {
  let isOver = false;
  let opened: StreamReceiver | undefined;
  let patience: NodeJS.Timeout | undefined;
  let isPaused = false;
  const updateInput = (): void => {
    if (isPaused || call.writableNeedDrain) input?.pause();
    else input?.resume();
  };
  const over = (): void => {
    if (isOver) return;
    isOver = true;
    clearTimeout(patience);
    opened?.closed();
  };
  const end = (error: RpcError | null): void => {
    if (isOver) return;
    // call.end() would send the message "OK" with the status, but etcd sends none.
    call.emit('error', error === null ? OK_STATUS : statusOf(error));
    over();
  };
  const notify = (action: (receiver: StreamReceiver) => void): void => {
    // If a call was cancelled, the handler is only told that it is over.
    if (isOver || call.cancelled || opened === undefined) return;
    try {
      action(opened);
    } catch (error) {
      end(unexpected(error));
    }
  };
  call.on('cancelled', over);
  call.on('close', over);
  call.on('error', over);
  call.on('drain', () => {
    clearTimeout(patience);
    patience = undefined;
    notify((receiver) => receiver.drained());
    updateInput();
  });
  const write = (message: Message): boolean => {
    if (isOver || call.write(bytesOf(message))) return true;
    patience ??= setTimeout(() => end(slowStreamError()), SLOW_STREAM_TIMEOUT_MS);
    input?.pause();
    return false;
  };
  try {
    opened = method.open({
      ...contextOf(call),
      write,
      setPaused(isWanted) {
        isPaused = isWanted;
        updateInput();
      },
      end,
    });
    // The handler may already have ended the call while opening it.
    if (isOver) opened.closed();
  } catch (error) {
    end(unexpected(error));
  }
  return { notify, end };
}

function serverStreamHandler(method: StreamMethod, maxReceiveBytes: number, contextOf: ContextOf) {
  return (call: ServerWritableStream<Buffer, Buffer>): void => {
    const { notify, end } = openStream(method, call, contextOf);
    if (call.request.length > maxReceiveBytes) {
      end(sizeError(call.request.length, maxReceiveBytes));
      return;
    }
    notify((receiver) => receiver.message(call.request));
    notify((receiver) => receiver.halfClosed());
  };
}

function bidiHandler(method: StreamMethod, maxReceiveBytes: number, contextOf: ContextOf) {
  return (call: ServerDuplexStream<Buffer, Buffer>): void => {
    const { notify, end } = openStream(method, call, contextOf, call);
    call.on('data', (message: Buffer) => {
      if (message.length > maxReceiveBytes) end(sizeError(message.length, maxReceiveBytes));
      else notify((receiver) => receiver.message(message));
    });
    call.on('end', () => notify((receiver) => receiver.halfClosed()));
  };
}
