import type { Clock } from '../base/clock.js';
import { DefragmentResponse, Maintenance } from '../proto/generated/etcdserverpb.js';
import { AlarmType, type KvorumServer } from '../server/index.js';
import type { RpcMethod } from '../transport/index.js';
import type { ServingState } from './health.js';
import { unary } from './rpc.js';

/** Long enough for small stores, whose callers look at the new size at once. */
export const MAX_WAIT_MS = 1000;

export interface DefragmentDependencies {
  readonly clock: Clock;
  readonly serving: Pick<ServingState, 'set'>;
}

/**
 * Maintenance.Defragment. Clients are served meanwhile, so the caller has nothing to wait for: it gets its answer after a
 * second at the latest, and the work goes on.
 *
 * In two cases the answer comes at the end. During a NOSPACE alarm, scripts disarm it next, and it would be raised again. And
 * with `StopGRPCServiceOnDefrag`, the gRPC health check reports "not serving" meanwhile, so that clients switch to another
 * member: `defrag --cluster` must not send them away from all members together.
 */
export function defragmentMethod(
  server: {
    readonly maintenance: Pick<KvorumServer['maintenance'], 'defragment'>;
    readonly alarms: Pick<KvorumServer['alarms'], 'isRaised'>;
    readonly options: Pick<KvorumServer['options'], 'pausesOnDefragment'>;
  },
  { clock, serving }: DefragmentDependencies,
): RpcMethod {
  let waitingCalls = 0;
  const pauseUntilEnd = async (): Promise<void> => {
    waitingCalls++;
    serving.set(false);
    try {
      await server.maintenance.defragment();
    } finally {
      if (--waitingCalls === 0) serving.set(true);
    }
  };
  const waitBriefly = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const cancel = clock.setTimeout(resolve, MAX_WAIT_MS);
      server.maintenance.defragment().then(resolve, reject).finally(cancel);
    });
  const defragment = (): Promise<void> => {
    if (server.options.pausesOnDefragment) return pauseUntilEnd();
    return server.alarms.isRaised(AlarmType.noSpace)
      ? server.maintenance.defragment()
      : waitBriefly();
  };
  return unary(Maintenance.methods.defragment.path, 'admin', (_bytes, reply) => {
    defragment().then(
      () => reply(null, DefragmentResponse.encode({})),
      (error: unknown) => reply(error),
    );
  });
}
