import { GrpcCode, RpcError } from '../base/errors.js';
import {
  Health,
  HealthCheckRequest,
  HealthCheckResponse,
  HealthListResponse,
  HealthCheckResponse_ServingStatus as ServingStatus,
} from '../proto/generated/grpc_health_v1.js';
import type { RpcMethod, StreamCall, StreamReceiver } from '../transport/index.js';
import { toStreamError, unary } from './rpc.js';

/** The health of the server as a whole, for Check and Watch calls. */
export class ServingState {
  readonly #watches = new Set<HealthWatch>();
  #isServing = true;

  get status(): ServingStatus {
    return this.#isServing ? ServingStatus.SERVING : ServingStatus.NOT_SERVING;
  }

  set(isServing: boolean): void {
    if (isServing === this.#isServing) return;
    this.#isServing = isServing;
    for (const watch of this.#watches) watch.tell(this.status);
  }

  add(watch: HealthWatch): void {
    this.#watches.add(watch);
    watch.tell(this.status);
  }

  delete(watch: HealthWatch): void {
    this.#watches.delete(watch);
  }
}

/** gRPC's health service. It knows only the server as a whole, which has the empty service name. */
export function healthMethods(state: ServingState): RpcMethod[] {
  const { check, watch, list } = Health.methods;
  return [
    unary(check.path, 'open', (bytes, reply) => {
      const { service } = HealthCheckRequest.decode(bytes);
      if (service !== '') throw new RpcError(GrpcCode.notFound, 'unknown service');
      reply(null, HealthCheckResponse.encode({ status: state.status }));
    }),
    unary(list.path, 'open', (_bytes, reply) => {
      const statuses = new Map([['', { status: state.status }]]);
      reply(null, HealthListResponse.encode({ statuses }));
    }),
    {
      kind: 'server',
      path: watch.path,
      accessLevel: 'open',
      open: (call) => new HealthWatch(call, state),
    },
  ];
}

/** Sends the current status and every change of it. The stream stays open until the server stops. */
class HealthWatch implements StreamReceiver {
  readonly #call: StreamCall;
  readonly #state: ServingState;
  /** False while the client does not read. Then only the newest status is kept for it. */
  #hasCapacity = true;
  #pendingStatus: ServingStatus | undefined;

  constructor(call: StreamCall, state: ServingState) {
    this.#call = call;
    this.#state = state;
  }

  message(bytes: Buffer): void {
    try {
      const { service } = HealthCheckRequest.decode(bytes);
      if (service === '') this.#state.add(this);
      else this.tell(ServingStatus.SERVICE_UNKNOWN);
    } catch (error) {
      this.#call.end(toStreamError(error));
    }
  }

  tell(status: ServingStatus): void {
    if (this.#hasCapacity)
      this.#hasCapacity = this.#call.write(HealthCheckResponse.encode({ status }));
    else this.#pendingStatus = status;
  }

  halfClosed(): void {}

  drained(): void {
    this.#hasCapacity = true;
    const status = this.#pendingStatus;
    this.#pendingStatus = undefined;
    if (status !== undefined) this.tell(status);
  }

  closed(): void {
    this.#state.delete(this);
  }
}
