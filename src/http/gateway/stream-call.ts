import { GrpcCode, RpcError } from '../../base/errors.js';
import type { SlotUser } from '../../base/semaphore.js';
import {
  type CallContext,
  type Message,
  type StreamCall,
  type StreamMethod,
  type StreamReceiver,
  sizeError,
  unexpected,
} from '../../transport/index.js';
import {
  type CallDependencies,
  type CallSetup,
  deadlineError,
  readMessage,
  WholeBody,
} from './call.js';
import { ANSWER_HEADERS, errorLine, httpStatusOf, JSON_HEADERS, sendError } from './errors.js';
import type { ExchangeListener } from './exchange.js';
import { IncompleteMessage } from './incomplete-message.js';
import { JsonSender } from './json-sender.js';
import { Parts } from './parts.js';

/**
 * A call that responds with lines of JSON. If the method accepts many messages, the body is a sequence of
 * JSON values, which are processed as they arrive; otherwise the whole body is one message.
 */
export class GatewayStream implements ExchangeListener, StreamCall, SlotUser {
  readonly #setup: CallSetup<StreamMethod>;
  readonly #dependencies: CallDependencies;
  readonly #sender: JsonSender;
  readonly #cancelDeadline: (() => void) | undefined;
  /** For methods that accept only one message. */
  readonly #body: WholeBody | undefined;
  #message: Buffer | undefined;
  #values = new JsonValues();
  readonly #incomplete: IncompleteMessage;
  #receiver: StreamReceiver | undefined;
  #hasSlot = false;
  #isHalfClosed = false;
  /** The method takes no messages for now. */
  #isPaused = false;
  /** The HTTP status has been sent, together with the first message. */
  #hasBegun = false;
  /** How the call ended. Messages written before that are still sent. */
  #ending: { readonly error: RpcError | null } | undefined;

  constructor(setup: CallSetup<StreamMethod>, dependencies: CallDependencies) {
    const { exchange, method, timeoutMs } = setup;
    this.#setup = setup;
    this.#dependencies = dependencies;
    this.#sender = new JsonSender(exchange, dependencies, () => this.#onIdle());
    this.#incomplete = new IncompleteMessage(dependencies, () => this.#onLateValue());
    if (timeoutMs !== undefined) {
      const expire = (): void => this.end(deadlineError());
      this.#cancelDeadline = dependencies.clock.setTimeout(expire, timeoutMs);
    }
    exchange.listen(this);
    if (method.kind === 'server') {
      this.#body = new WholeBody(dependencies, exchange);
      return;
    }
    // Read nothing until the call has a slot.
    exchange.setPaused(true);
    this.#takeSlot();
  }

  // ExchangeListener

  data(bytes: Buffer): void {
    if (this.#ending !== undefined || this.#isHalfClosed) return;
    this.#attempt(() => {
      if (this.#body !== undefined) {
        this.#body.add(bytes);
        return;
      }
      for (const value of this.#values.take(bytes)) {
        this.#incomplete.release();
        this.#receiveMessage(value);
      }
      const { maxReceiveBytes } = this.#dependencies;
      const { pendingBytes } = this.#values;
      // Base64 makes JSON a third larger than the message.
      if (pendingBytes > 2 * maxReceiveBytes) throw sizeError(pendingBytes, maxReceiveBytes);
      if (pendingBytes > 0) this.#incomplete.reserve(pendingBytes);
    });
  }

  ended(): void {
    if (this.#ending !== undefined) return;
    if (this.#body === undefined) {
      this.#halfClose();
      return;
    }
    const { request, exchange } = this.#setup;
    const json = this.#body.finish();
    try {
      this.#message = readMessage(request, json, this.#dependencies.maxReceiveBytes);
    } catch (error) {
      // The call has not started, so send an ordinary error response.
      this.#ending = { error: null };
      sendError(exchange, unexpected(error));
      return;
    }
    this.#takeSlot();
  }

  drained(): void {
    this.#sender.drained();
  }

  closed(): void {
    this.#ending ??= { error: null };
    this.#body?.close();
    this.#sender.close();
    this.#methodEnded();
  }

  // SlotUser

  start(): void {
    const { method, exchange } = this.#setup;
    this.#attempt(() => {
      const receiver = method.open(this);
      if (this.#ending !== undefined) {
        receiver.closed();
        return;
      }
      this.#receiver = receiver;
      if (this.#message === undefined) {
        exchange.setPaused(this.#isPaused);
        return;
      }
      receiver.message(this.#message);
      this.#halfClose();
    });
  }

  // StreamCall

  get client(): CallContext['client'] {
    return this.#setup.context.client;
  }

  metadata(name: string): string | undefined {
    return this.#setup.context.metadata(name);
  }

  write(message: Message): boolean {
    if (this.#ending !== undefined) return true;
    const { exchange, response } = this.#setup;
    this.#begin(200, ANSWER_HEADERS);
    const hasCapacity = this.#sender.send(response, message, true);
    if (!hasCapacity && !this.#isHalfClosed) exchange.setPaused(true);
    return hasCapacity;
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    if (this.#isHalfClosed || this.#ending !== undefined) return;
    this.#setup.exchange.setPaused(isPaused || !this.#sender.isIdle);
  }

  end(error: RpcError | null): void {
    if (this.#ending !== undefined) return;
    this.#ending = { error };
    this.#methodEnded();
    if (this.#sender.isIdle) this.#finish(error);
  }

  /** Passes a message to the method. After an invalid message, the rest is ignored. */
  #receiveMessage(value: Buffer): void {
    if (this.#isHalfClosed || this.#ending !== undefined) return;
    const { maxReceiveBytes } = this.#dependencies;
    try {
      this.#receiver?.message(readMessage(this.#setup.request, value, maxReceiveBytes));
    } catch (error) {
      if (!(error instanceof RpcError) || error.code !== GrpcCode.invalidArgument) throw error;
      this.#halfClose();
    }
  }

  #onLateValue(): void {
    // While the client has responses to read or the method has paused, nothing is read from it.
    if (this.#sender.isIdle && !this.#isPaused) this.#setup.exchange.destroy();
    else this.#attempt(() => this.#incomplete.reserve(this.#values.pendingBytes));
  }

  #dropIncomplete(): void {
    this.#values = new JsonValues();
    this.#incomplete.release();
  }

  #halfClose(): void {
    if (this.#isHalfClosed) return;
    this.#isHalfClosed = true;
    this.#dropIncomplete();
    this.#receiver?.halfClosed();
  }

  #onIdle(): void {
    if (this.#ending !== undefined) {
      this.#finish(this.#ending.error);
      return;
    }
    if (!this.#isHalfClosed) this.#setup.exchange.setPaused(this.#isPaused);
    this.#receiver?.drained();
  }

  #begin(status: number, headers: Readonly<Record<string, string>>): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    this.#setup.exchange.begin(status, headers);
  }

  #finish(error: RpcError | null): void {
    // The connection serves no further request until the rest of this one has been read.
    if (this.#isPaused) this.#setup.exchange.setPaused(false);
    if (error === null) this.#begin(200, {});
    else this.#begin(httpStatusOf(error), JSON_HEADERS);
    this.#sender.end(error === null ? '' : errorLine(error));
  }

  #takeSlot(): void {
    this.#hasSlot = true;
    this.#dependencies.slots.enter(this);
  }

  /** The method has finished with this call. */
  #methodEnded(): void {
    this.#cancelDeadline?.();
    this.#dropIncomplete();
    const receiver = this.#receiver;
    this.#receiver = undefined;
    receiver?.closed();
    if (!this.#hasSlot) return;
    this.#hasSlot = false;
    this.#dependencies.slots.leave(this);
  }

  #attempt(act: () => void): void {
    try {
      act();
    } catch (error) {
      this.end(unexpected(error));
    }
  }
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SPACE = 0x20;
const OPEN_LIST = 0x5b;
const CLOSE_LIST = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

/** Splits a body that arrives in parts into its consecutive JSON values. */
class JsonValues {
  readonly #pending = new Parts();
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  /** Size of the incomplete value. */
  get pendingBytes(): number {
    return this.#pending.sizeBytes;
  }

  /**
   * Takes the next part of the body and returns the values that are now complete. Text that does not start
   * with a bracket is returned byte by byte, because it cannot be a valid message.
   */
  take(part: Buffer): Buffer[] {
    const values: Buffer[] = [];
    let start = 0;
    for (let at = 0; at < part.length; at++) {
      const byte = part[at] as number;
      if (this.#isInString) {
        if (this.#isEscaped) this.#isEscaped = false;
        else if (byte === BACKSLASH) this.#isEscaped = true;
        else if (byte === QUOTE) this.#isInString = false;
        continue;
      }
      if (this.#depth === 0 && byte <= SPACE) {
        start = at + 1;
        continue;
      }
      if (byte === QUOTE && this.#depth > 0) this.#isInString = true;
      else if (byte === OPEN_LIST || byte === OPEN_OBJECT) this.#depth++;
      else if (byte === CLOSE_LIST || byte === CLOSE_OBJECT) this.#depth--;
      if (this.#depth > 0) continue;
      values.push(this.#complete(part.subarray(start, at + 1)));
      start = at + 1;
      this.#depth = 0;
    }
    if (start < part.length) this.#pending.add(part.subarray(start));
    return values;
  }

  #complete(end: Buffer): Buffer {
    this.#pending.add(end);
    return this.#pending.take();
  }
}
