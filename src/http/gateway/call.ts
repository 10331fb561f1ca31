import type { Clock } from '../../base/clock.js';
import { GrpcCode, RpcError } from '../../base/errors.js';
import type { Semaphore } from '../../base/semaphore.js';
import type { TurnQueue } from '../../base/turn-queue.js';
import { JsonMessageError } from '../../proto/json/json-text.js';
import { encodeJson } from '../../proto/json/json-to-proto.js';
import type { MessageType } from '../../proto/json/message-type.js';
import {
  type CallContext,
  type MemoryBudget,
  type RpcMethod,
  sizeError,
} from '../../transport/index.js';
import type { Exchange } from './exchange.js';
import { IncompleteMessage } from './incomplete-message.js';
import { Parts } from './parts.js';

/** A JSON text may be this many times larger than the maximum message; base64 adds a third. */
const JSON_FACTOR = 2;

export interface CallDependencies {
  readonly clock: Clock;
  /** The memory limit for unread data of all connections. */
  readonly memory: MemoryBudget;
  readonly slots: Semaphore;
  readonly turns: TurnQueue;
  /** Size limit of messages from clients. */
  readonly maxReceiveBytes: number;
}

/** The data needed to start a call. */
export interface CallSetup<Method extends RpcMethod = RpcMethod> {
  readonly method: Method;
  readonly request: MessageType;
  readonly response: MessageType;
  readonly exchange: Exchange;
  readonly context: CallContext;
  /** Undefined: the client waits without a limit. */
  readonly timeoutMs: number | undefined;
}

/** Converts JSON to a protobuf message. Throws RpcError if it is invalid or too large. */
export function readMessage(type: MessageType, json: Buffer, maxBytes: number): Buffer {
  try {
    const message = encodeJson(type, json);
    if (message.length > maxBytes) throw sizeError(message.length, maxBytes);
    return message;
  } catch (error) {
    if (!(error instanceof JsonMessageError)) throw error;
    throw new RpcError(GrpcCode.invalidArgument, error.message);
  }
}

export function deadlineError(): RpcError {
  return new RpcError(GrpcCode.deadlineExceeded, 'context deadline exceeded');
}

/** Collects the whole body of a request before the call starts. */
export class WholeBody {
  readonly #maxBytes: number;
  readonly #incomplete: IncompleteMessage;
  readonly #parts = new Parts();

  constructor(dependencies: CallDependencies, exchange: Exchange) {
    this.#maxBytes = dependencies.maxReceiveBytes * JSON_FACTOR;
    this.#incomplete = new IncompleteMessage(dependencies, () => exchange.destroy());
    this.#incomplete.reserve(0);
  }

  /** @throws RpcError when the body exceeds the size limit, or all clients together use too much memory */
  add(part: Buffer): void {
    this.#parts.add(part);
    const { sizeBytes } = this.#parts;
    try {
      if (sizeBytes > this.#maxBytes) throw sizeError(sizeBytes, this.#maxBytes);
      this.#incomplete.reserve(sizeBytes);
    } catch (error) {
      this.#parts.clear();
      // The time goes on until the client has read the error.
      this.#incomplete.reserve(0);
      throw error;
    }
  }

  /** Returns the whole body. */
  finish(): Buffer {
    const body = this.#parts.take();
    this.close();
    return body;
  }

  close(): void {
    this.#parts.clear();
    this.#incomplete.release();
  }
}
