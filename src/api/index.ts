import type { Clock } from '../base/clock.js';
import type { KvorumServer } from '../server/index.js';
import type { RpcMethod } from '../transport/index.js';
import { enforceAccessLevels } from './access-levels.js';
import { authMethods } from './auth.js';
import { clusterMethods } from './cluster.js';
import { concurrencyMethods } from './concurrency/index.js';
import { healthMethods, ServingState } from './health.js';
import { inspectMethods } from './inspect.js';
import { kvMethods } from './kv/kv.js';
import { LeaderWatch } from './leader-watch.js';
import { gateLearner } from './learner-gate.js';
import { leaseMethods } from './lease/lease.js';
import { maintenanceMethods } from './maintenance.js';
import { withPrecedence } from './precedence.js';
import { ResponseHeaders } from './response-header.js';
import { requireLeader } from './rpc.js';
import { watchMethods } from './watch/watch.js';

export { refusalOfAdmin } from './access-levels.js';

export interface RpcDependencies {
  readonly clock: Clock;
  /** The absolute path of the audit log, if that is a file. */
  readonly auditLogPath?: string | undefined;
}

/** All gRPC methods of a member, and the function that stops them. */
export interface RpcService {
  readonly methods: readonly RpcMethod[];
  stop(): void;
}

export function createRpcService(
  server: KvorumServer,
  { clock, auditLogPath = '' }: RpcDependencies,
): RpcService {
  const headers = new ResponseHeaders(server);
  const { electionTicks, tickMs } = server.options;
  const hasLeader = (): boolean => server.leaderId !== 0n;
  const watch = new LeaderWatch({ clock, hasLeader, electionTimeoutMs: electionTicks * tickMs });
  watch.start();
  const serving = new ServingState();
  const methods = [
    ...kvMethods(server, headers, clock),
    ...watchMethods(server, headers, clock),
    ...leaseMethods(server, headers, server.leases.requests, clock),
    ...clusterMethods(server, headers),
    ...maintenanceMethods(server, headers, { clock, serving }),
    ...concurrencyMethods(server, headers),
    ...authMethods(server, headers),
    ...inspectMethods(server, headers, auditLogPath),
  ];
  const all = [
    ...requireLeader(enforceAccessLevels(methods, server), hasLeader, watch),
    ...enforceAccessLevels(healthMethods(serving), server),
  ];
  const served = gateLearner(all, () => server.isLearner, {
    servesReads: server.options.learnerReads,
  });
  return { methods: withPrecedence(served), stop: () => watch.stop() };
}
