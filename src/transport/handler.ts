import type { RpcError } from '../base/errors.js';
import { knob } from '../base/knob.js';

/**
 * The interface between src/api and the transports: encoded requests in, encoded responses out. Handlers do
 * not know which transport calls them, and transports do not know what the bytes mean.
 */
export interface CallContext {
  /** The value of a request header (with its name in lower case), if the client has sent it. */
  metadata(name: string): string | undefined;
  /** The client's identity according to its connection, if known. */
  readonly client?: ClientIdentity | undefined;
  /** The client waits no longer than this; undefined or Infinity if it has set no limit. */
  readonly timeoutMs?: number | undefined;
  /** A cache for the identified caller, shared by all calls with the same headers. */
  recognised?: unknown;
}

/** The client's identity according to its connection. There is one object per connection. */
export interface ClientIdentity {
  /** The client's IP address; empty for a Unix socket. */
  readonly address: string;
  /**
   * The common name of the client's certificate, which may be empty. Undefined unless certificates identify
   * users on this server (`--client-cert-auth`).
   */
  readonly commonName: string | undefined;
}

/**
 * A message that is assembled directly in the send buffer while it is sent. So a list of a hundred megabytes
 * is never in memory as a whole.
 */
export interface MessageSource {
  /** The size of the whole message. */
  readonly length: number;
  /**
   * Writes the next `count` bytes of the message to `target` at position `at`. Each byte is requested at most
   * once, in order. If the call ends early, the rest is never requested.
   */
  read(target: Buffer, at: number, count: number): void;
  /** The first fields, if they are known without reading: those before the records of a write's response. */
  readonly head?: Buffer;
  /** The same message, to be read from its start. Without this, whoever needs it twice has to copy it. */
  again?(): MessageSource;
  /** Only the response to a unary call can have one. */
  readonly supply?: Supply | undefined;
}

/** Fetches the bytes of a message from disk. */
export interface Supply {
  /** So much of the message's length takes no memory, and counts against no limit of it. */
  readonly diskBytes: number;
  /**
   * Call it before each read. Returns undefined if the next `count` bytes, and the rest of their last record, are
   * there; otherwise wait, and ask again. Rejects if the message cannot be completed.
   */
  prepare(count: number): Promise<void> | undefined;
  /** Whoever reads the message must retain it within `respond`, and release it once, whether it was sent or not. */
  retain(): void;
  release(): void;
}

/** A message to send: bytes, which must not be modified any more, or their source. */
export type Message = Buffer | MessageSource;

export const supplyOf = (message: Message): Supply | undefined => (message as MessageSource).supply;

/** So much of a message with a supply is copied at a time. */
const SUPPLIED_PART_BYTES = knob('handler.SUPPLIED_PART_BYTES', 256 * 1024, [30, 1000]);

/** The next `count` bytes of a source in one buffer, also if it has a supply. */
export async function fetchBytes(source: MessageSource, count = source.length): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(count);
  source.supply?.retain();
  try {
    for (let at = 0; at < count;) {
      const size = Math.min(count - at, SUPPLIED_PART_BYTES.value);
      const waiting = source.supply?.prepare(size);
      if (waiting !== undefined) await waiting;
      else {
        source.read(bytes, at, size);
        at += size;
      }
    }
    return bytes;
  } finally {
    source.supply?.release();
  }
}

/** The bytes of a message without a supply in one buffer. The source cannot be used afterwards. */
export function bytesOf(message: Message): Buffer {
  if (Buffer.isBuffer(message)) return message;
  const bytes = Buffer.allocUnsafe(message.length);
  message.read(bytes, 0, bytes.length);
  return bytes;
}

/**
 * Receives the response of a unary call. This is an object and not a function, because the transport can use
 * its stream for it. Functions would have to be created for each call, and thousands of calls wait at the
 * same time.
 */
export interface Responder {
  /** The call has ended without a response, which would now be discarded: the client does not wait any more. */
  readonly isOver?: boolean;
  /**
   * Sends the response, or an error, exactly once: at once or much later. The bytes must not be modified
   * afterwards, because a transport may send them without copying.
   */
  respond(error: RpcError | null, response?: Message): void;
}

/**
 * The priority of a method when a client leaves much output unread. `last`: its calls are refused first, even
 * if the response is ready, because they have changed nothing. `first`: its calls are always served. All
 * other calls are refused only when twice as much is waiting, and only before they start, so that a large
 * list does not block writes on the same connection.
 */
export type Precedence = 'first' | 'last';

/**
 * Who may call a method while authentication is enabled. `open`: everybody. `authenticated`: any user.
 * `admin`: users with the role `root`. `byKey`: this depends on the request, usually on its keys, and the
 * handler checks it. A method without an access level refuses all calls.
 */
export type AccessLevel = 'open' | 'authenticated' | 'admin' | 'byKey';

/** Called for each call that the transport itself refuses, instead of the handler. */
export type RefusalListener = (error: RpcError) => void;

export interface UnaryMethod {
  readonly kind: 'unary';
  readonly precedence?: Precedence;
  readonly accessLevel?: AccessLevel;
  /** `/package.Service/Method` */
  readonly path: string;
  readonly refused?: RefusalListener;
  /**
   * The request's bytes will not change, but they may be part of a larger buffer. Handlers that keep a small
   * part for long should copy it. Calls with the same headers have the same context.
   */
  handle(request: Buffer, context: CallContext, responder: Responder): void;
}

/** The transport's side of a stream, which the handler uses. */
export interface StreamCall extends CallContext {
  /**
   * Sends one message, whose bytes must not be modified any more. Returns false if the client reads too
   * slowly: the message is accepted, but the handler should stop until `drained` is called on its receiver.
   * Until then, the receiver gets no messages from the client. If the client leaves the responses unread for
   * too long, the stream is ended.
   */
  write(message: Message): boolean;
  /**
   * Stops or resumes the client's messages, so that flow control slows down a client that sends more than the handler
   * can take. The JSON gateway still passes on the rest of what it has just read.
   */
  setPaused(isPaused: boolean): void;
  /** Ends the stream with an error, or with OK for null. Write nothing afterwards. */
  end(error: RpcError | null): void;
}

/** The handler's side of a stream, which the transport calls. */
export interface StreamReceiver {
  message(bytes: Buffer): void;
  /** The client will send no more messages, but may still read. */
  halfClosed(): void;
  /** The handler can write again, after a write that returned false. */
  drained(): void;
  /**
   * The call is over, for whatever reason. No other method is called afterwards. `error` is the status that the client
   * got if the transport has ended the call.
   */
  closed(error?: RpcError): void;
}

export interface StreamMethod {
  /** `server`: the client sends one message; `bidi`: both send any number. */
  readonly kind: 'server' | 'bidi';
  /**
   * For clients this method is unary. It is implemented as a stream because it may wait without a limit, and
   * the handler must know when the client has given up.
   */
  readonly isUnaryForClients?: true;
  readonly precedence?: Precedence;
  readonly accessLevel?: AccessLevel;
  readonly path: string;
  readonly refused?: RefusalListener;
  open(call: StreamCall): StreamReceiver;
}

export type RpcMethod = UnaryMethod | StreamMethod;
