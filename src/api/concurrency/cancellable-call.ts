import type {
  CallContext,
  Responder,
  RpcMethod,
  StreamCall,
  StreamReceiver,
} from '../../transport/index.js';
import { toRpcError, unary } from '../rpc.js';

/** The caller of a method that may wait without a time limit. */
export interface Caller extends CallContext {
  /** The client has cancelled, the deadline has passed, or the connection is closed. */
  readonly isGone: boolean;
  /** Called once when the caller is gone. */
  whenGone: (() => void) | undefined;
}

/** Returns the response. An error that it throws becomes the call's status. */
export type CancellableHandler = (request: Buffer, caller: Caller) => Promise<Buffer>;

/** A unary method whose handler is told when its caller has given up. */
export function cancellableUnary(path: string, handle: CancellableHandler): RpcMethod {
  return {
    kind: 'server',
    isUnaryForClients: true,
    path,
    accessLevel: 'byKey',
    open: (call) => new CancellableCall(call, handle),
  };
}

/** A unary method that responds soon. */
export function asyncUnary(
  path: string,
  handle: (request: Buffer, call: CallContext, responder: Responder) => Promise<Buffer>,
): RpcMethod {
  return unary(path, 'byKey', (bytes, reply, call) => {
    handle(bytes, call, reply.responder).then(
      (response) => reply(null, response),
      (error: unknown) => reply(error),
    );
  });
}

class CancellableCall implements StreamReceiver, Caller {
  readonly #call: StreamCall;
  readonly #handle: CancellableHandler;
  isGone = false;
  whenGone: (() => void) | undefined = undefined;

  constructor(call: StreamCall, handle: CancellableHandler) {
    this.#call = call;
    this.#handle = handle;
  }

  metadata(name: string): string | undefined {
    return this.#call.metadata(name);
  }

  get client(): CallContext['client'] {
    return this.#call.client;
  }

  message(bytes: Buffer): void {
    void this.#answer(bytes);
  }

  halfClosed(): void {}

  drained(): void {}

  closed(): void {
    this.isGone = true;
    this.whenGone?.();
  }

  async #answer(bytes: Buffer): Promise<void> {
    try {
      const response = await this.#handle(bytes, this);
      if (this.isGone) return;
      this.#call.write(response);
      this.#call.end(null);
    } catch (error) {
      if (!this.isGone) this.#call.end(toRpcError(error));
    }
  }
}
