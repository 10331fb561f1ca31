import type { RpcError } from '../../base/errors.js';
import { EtcdError } from '../../base/errors.js';
import type { SlotUser } from '../../base/semaphore.js';
import { JsonPrinter } from '../../proto/json/proto-to-json.js';
import {
  bytesOf,
  type CallContext,
  type Message,
  type Responder,
  type StreamCall,
  type StreamMethod,
  type StreamReceiver,
  supplyOf,
  unexpected,
} from '../../transport/index.js';
import {
  type CallDependencies,
  type CallSetup,
  deadlineError,
  readMessage,
  WholeBody,
} from './call.js';
import { ANSWER_HEADERS, sendError } from './errors.js';
import type { ExchangeListener } from './exchange.js';
import { JsonSender } from './json-sender.js';

/** Responses up to this size are converted and sent in one piece. */
const SMALL_BYTES = 64 * 1024;
const EMPTY = Buffer.alloc(0);

/** One request, one response. The call starts when the whole body has arrived. */
export class UnaryCall implements ExchangeListener, Responder, SlotUser {
  readonly #setup: CallSetup;
  readonly #dependencies: CallDependencies;
  readonly #body: WholeBody;
  readonly #cancelDeadline: (() => void) | undefined;
  #message: Buffer = EMPTY;
  #hasSlot = false;
  #isAnswered = false;
  /** Sends large responses. */
  #sender: JsonSender | undefined;
  #streamCall: CancellableCall | undefined;

  constructor(setup: CallSetup, dependencies: CallDependencies) {
    const { exchange, timeoutMs } = setup;
    this.#setup = setup;
    this.#dependencies = dependencies;
    this.#body = new WholeBody(dependencies, exchange);
    if (timeoutMs !== undefined) {
      const expire = (): void => this.respond(deadlineError());
      this.#cancelDeadline = dependencies.clock.setTimeout(expire, timeoutMs);
    }
    exchange.listen(this);
  }

  data(bytes: Buffer): void {
    if (this.#isAnswered) return;
    this.#attempt(() => this.#body.add(bytes));
  }

  ended(): void {
    const { request } = this.#setup;
    const { slots, maxReceiveBytes } = this.#dependencies;
    const json = this.#body.finish();
    if (this.#isAnswered) return;
    this.#attempt(() => {
      this.#message = readMessage(request, json, maxReceiveBytes);
      this.#hasSlot = true;
      slots.enter(this);
    });
  }

  start(): void {
    const { method, context } = this.#setup;
    this.#attempt(() => {
      if (method.kind === 'unary') {
        method.handle(this.#message, context, this);
      } else {
        this.#streamCall = new CancellableCall(context, this);
        this.#streamCall.start(method, this.#message);
      }
    });
  }

  get isOver(): boolean {
    return this.#isAnswered;
  }

  respond(error: RpcError | null, response: Message = EMPTY): void {
    if (this.#isAnswered) return;
    this.#isAnswered = true;
    this.#clientGone();
    const { exchange, response: type, method } = this.#setup;
    if (error !== null) {
      sendError(exchange, error);
    } else if (response.length <= SMALL_BYTES && supplyOf(response) === undefined) {
      exchange.send(200, ANSWER_HEADERS, new JsonPrinter(type, bytesOf(response)).next());
    } else {
      const sender = new JsonSender(exchange, this.#dependencies, () => sender.end());
      this.#sender = sender;
      if (method.precedence === 'last' && sender.exceedsMemory(response)) {
        sendError(exchange, new EtcdError('RequestTooManyRequests'));
        return;
      }
      exchange.begin(200, ANSWER_HEADERS);
      if (sender.send(type, response, false)) sender.end();
    }
  }

  drained(): void {
    this.#sender?.drained();
  }

  closed(): void {
    this.#isAnswered = true;
    this.#body.close();
    this.#sender?.close();
    this.#clientGone();
  }

  /** The client no longer waits for the response. */
  #clientGone(): void {
    this.#cancelDeadline?.();
    this.#streamCall?.cancel();
    if (!this.#hasSlot) return;
    this.#hasSlot = false;
    this.#dependencies.slots.leave(this);
  }

  #attempt(act: () => void): void {
    try {
      act();
    } catch (error) {
      this.respond(unexpected(error));
    }
  }
}

/** A call of a method that responds once, but is told when its caller gives up. */
class CancellableCall implements StreamCall {
  readonly #context: CallContext;
  readonly #responder: Responder;
  #receiver: StreamReceiver | undefined;
  #answer: Message = EMPTY;
  #isOver = false;

  constructor(context: CallContext, responder: Responder) {
    this.#context = context;
    this.#responder = responder;
  }

  get client(): CallContext['client'] {
    return this.#context.client;
  }

  metadata(name: string): string | undefined {
    return this.#context.metadata(name);
  }

  start(method: StreamMethod, message: Buffer): void {
    const receiver = method.open(this);
    this.#receiver = receiver;
    if (this.#isOver) receiver.closed();
    else receiver.message(message);
    if (!this.#isOver) receiver.halfClosed();
  }

  write(message: Message): boolean {
    this.#answer = message;
    return true;
  }

  /** The only message has already arrived. */
  setPaused(): void {}

  end(error: RpcError | null): void {
    if (this.#isOver) return;
    this.cancel();
    this.#responder.respond(error, this.#answer);
  }

  cancel(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#receiver?.closed();
  }
}
