import { GrpcCode, type RpcError } from '../../src/base/errors.js';
import type { Init } from '../../src/proto/wire.js';
import {
  bytesOf,
  type ClientIdentity,
  fetchBytes,
  type Message,
  type Responder,
} from '../../src/transport/handler.js';
import type { Method } from '../support/etcd-client.js';
import { GrpcError } from '../support/grpc.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';
import { SimStream, type StreamClient, WAY_MS } from './stream.js';

/** Who may do everything, as soon as anybody asks. */
const ROOT = 'root';
/**
 * What a client is told whose rights have changed, or whose member has just begun to ask for them: it says anew who it
 * is, and repeats.
 */
const REFUSALS = /user name is empty|revision of auth store is old|permission denied/;
/** A list from disk waits so long for its client, so that compactions and snapshots meet it. */
const CLOSED_WINDOW_MS = 50;

export interface CallOptions {
  readonly timeoutMs?: number;
  readonly closedWindowMs?: number;
}

/** Calls the API of one machine's member, whichever run it is in. */
export class SimClient {
  readonly #machine: SimMachine;
  readonly #scheduler: Scheduler;
  readonly #identity: ClientIdentity;

  /** `user` is whom its certificate names; with null it has none. */
  constructor(machine: SimMachine, scheduler: Scheduler, user: string | null = ROOT) {
    this.#identity = { address: '', commonName: user ?? undefined };
    this.#machine = machine;
    this.#scheduler = scheduler;
  }

  /** A unary call. Throws `GrpcError`. */
  call<Request, Response>(
    method: Method<Request, Response>,
    request: NoInfer<Init<Request>>,
    { timeoutMs = 5000, closedWindowMs = CLOSED_WINDOW_MS }: CallOptions = {},
  ): Promise<Response> {
    const bytes = method.request.encode(request);
    const context = { metadata: () => undefined, client: this.#identity };
    return new Promise((resolve, reject) => {
      const { process, service } = this.#machine;
      const responder: Responder & { isOver: boolean } = {
        isOver: false,
        respond: (...answer) => respond(...answer),
      };
      const fail = (code: number, text: string): void => {
        responder.isOver = true;
        forget();
        reject(new GrpcError(code, text));
      };
      const cancelTimeout = this.#scheduler.after(timeoutMs, () =>
        fail(GrpcCode.deadlineExceeded, 'deadline exceeded'),
      );
      const cancelEnd = process?.atEnd(() => fail(GrpcCode.unavailable, 'connection closed'));
      const forget = (): void => {
        cancelTimeout();
        cancelEnd?.();
      };
      const found = service?.methods.find(({ path }) => path === method.path);
      if (process === undefined || found?.kind !== 'unary') {
        this.#scheduler.after(WAY_MS, () => fail(GrpcCode.unavailable, 'connection refused'));
        return;
      }
      const respond = (error: RpcError | null, response?: Message): void => {
        if (response !== undefined && !Buffer.isBuffer(response) && response.supply) {
          const { supply } = response;
          supply.retain();
          process.later(closedWindowMs, () => {
            fetchBytes(response).then(
              (whole) => respond(null, whole),
              () => fail(GrpcCode.unavailable, 'the response is incomplete'),
            );
            supply.release();
          });
          return;
        }
        const answer = response && method.response.decode(bytesOf(response));
        // It may be none any more when the answer arrives.
        const isLearner = this.#machine.server?.isLearner;
        process.later(WAY_MS, () => {
          // A learner answers nobody; a client goes to another member then.
          const isRefused = error !== null && REFUSALS.test(error.message);
          if (isRefused || (error?.code === GrpcCode.failedPrecondition && isLearner)) {
            fail(GrpcCode.unavailable, error.message);
          } else if (error !== null) fail(error.code, error.message);
          else if (answer !== undefined) {
            forget();
            resolve(answer);
          }
        });
      };
      process.later(WAY_MS, () => found.handle(bytes, context, responder));
    });
  }

  /** While a snapshot is installed, {@link appliedIndex} is the snapshot's, but the old leases are still shown. */
  get isInstallingSnapshot(): boolean {
    return this.#machine.server?.store.isReadable === false;
  }

  /** The last entry that the member has applied; undefined if it does not run. */
  get appliedIndex(): number | undefined {
    return this.#machine.server?.appliedIndex;
  }

  /** Opens a stream; undefined if nobody answers. */
  open(path: string, client: StreamClient): SimStream | undefined {
    const { process, service } = this.#machine;
    const method = service?.methods.find((each) => each.path === path);
    if (process === undefined || method === undefined || method.kind === 'unary') return undefined;
    return new SimStream(process, method, client, this.#identity);
  }
}
