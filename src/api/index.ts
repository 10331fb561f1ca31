import { type ClientLimits, DEFAULT_CLIENT_LIMITS } from '../base/client-limits.js';
import type { Clock } from '../base/clock.js';
import { LimitedLog } from '../base/limited-log.js';
import { type Logger, silentLogger } from '../base/logger.js';
import { Findings } from '../findings/index.js';
import type { GuardedServer } from '../start/index.js';
import type { RpcMethod } from '../transport/index.js';
import { enforceAccessLevels } from './access-levels.js';
import { authMethods } from './auth.js';
import { clusterMethods } from './cluster.js';
import { Candidates } from './concurrency/candidates.js';
import { concurrencyMethods } from './concurrency/index.js';
import { findingsMethod } from './findings.js';
import { healthMethods, ServingState } from './health.js';
import { inspectMethods } from './inspect.js';
import { kvMethods } from './kv/kv.js';
import { LeaderMonitor } from './leader-monitor.js';
import { gateLearner } from './learner-gate.js';
import { leaseMethods } from './lease/lease.js';
import { createLimits } from './limits/limits.js';
import { maintenanceMethods } from './maintenance.js';
import { whileInService } from './out-of-service.js';
import { withPrecedence } from './precedence.js';
import { ResponseHeaders } from './response-header.js';
import { requireLeader } from './rpc.js';
import { type ReportedSettings, settingsMethod } from './settings.js';
import { watchMethods } from './watch/watch.js';

export { refusalOfAdmin } from './access-levels.js';

/** Returns the same methods with something around their handlers. */
export type Wrapper = (methods: readonly RpcMethod[]) => readonly RpcMethod[];

/** Wrappers of the modules above this one. They watch calls and refuse none. */
export interface CallObservers {
  readonly count?: Wrapper;
  readonly trace?: Wrapper | undefined;
  readonly audit?: Wrapper | undefined;
}

export interface RpcDependencies {
  readonly logger?: Logger;
  readonly observers?: CallObservers;
  readonly clock: Clock;
  /** Default: the findings that need neither background samples nor the member's surroundings. */
  readonly findings?: Findings;
  readonly clientLimits?: Partial<ClientLimits> | undefined;
  /** The absolute path of the audit log, if that is a file. */
  readonly auditLogPath?: string | undefined;
  readonly settings?: ReportedSettings | undefined;
}

/** All gRPC methods of a member. */
export interface RpcService {
  readonly methods: readonly RpcMethod[];
  /** The calls of Lock and Campaign. */
  readonly candidates: Pick<Candidates, 'stop' | 'hasPendingCalls'>;
}

export function createRpcService(
  server: GuardedServer,
  {
    clock,
    logger = silentLogger,
    clientLimits,
    auditLogPath = '',
    settings = {},
    observers = {},
    findings = new Findings({ server, logger }),
  }: RpcDependencies,
): RpcService {
  const headers = new ResponseHeaders(server);
  const { electionTicks, tickMs } = server.options;
  const hasLeader = (): boolean => server.leaderId !== 0n;
  const monitor = new LeaderMonitor({
    clock: server.scope,
    hasLeader,
    hasRecentLeader: () => server.hasRecentLeader,
    electionTimeoutMs: electionTicks * tickMs,
  });
  monitor.start();
  const serving = new ServingState();
  const limits = createLimits(
    server,
    { ...DEFAULT_CLIENT_LIMITS, ...clientLimits },
    new LimitedLog({ clock, logger }),
  );
  const candidates = new Candidates(server, limits);
  const methods = [
    ...kvMethods(server, headers, clock),
    ...watchMethods(server, headers, clock, limits.watches),
    ...leaseMethods(server, headers, server.leases.requests, server.scope, limits.leases),
    ...clusterMethods(server, headers),
    ...maintenanceMethods(server, headers, serving),
    ...concurrencyMethods(server, candidates, headers, limits),
    ...authMethods(server, headers, limits.auth),
    ...inspectMethods(server, headers, auditLogPath),
    findingsMethod(server, findings),
    settingsMethod(settings),
    ...healthMethods(serving),
  ];
  const wrappers = wrappersOf(server, monitor, observers);
  return {
    methods: wrappers.reduceRight<readonly RpcMethod[]>(
      (inner, wrap) => wrap?.(inner) ?? inner,
      methods,
    ),
    candidates,
  };
}

/** Everything that a call passes before the handler of its method, in that order. */
function wrappersOf(
  server: GuardedServer,
  monitor: LeaderMonitor,
  { count, trace, audit }: CallObservers,
): (Wrapper | undefined)[] {
  const { learnerReads } = server.options;
  return [
    // First, so that metrics and spans cover refused calls, and the time of all that follows.
    count,
    trace,
    // Before every check, so that refused writes are logged too.
    audit,
    // Only labels methods for the transport; those above must keep the label.
    withPrecedence,
    (methods) => whileInService(methods, server.raft.service),
    // A learner refuses a method whoever calls it and whether there is a leader, as in etcd.
    (methods) => gateLearner(methods, () => server.isLearner, { servesReads: learnerReads }),
    // Before the access check, which may wait for a leader.
    (methods) => requireLeader(methods, () => server.leaderId !== 0n, monitor),
    // Last, so that nothing can come between the check and the handler.
    (methods) => enforceAccessLevels(methods, server),
  ];
}
