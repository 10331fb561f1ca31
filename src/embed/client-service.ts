import { resolve } from 'node:path';
import { createRpcService, type RpcService } from '../api/index.js';
import { AuditLog } from '../audit/index.js';
import type { Clock } from '../base/clock.js';
import { FairShare } from '../base/fair-share.js';
import type { Logger } from '../base/logger.js';
import type { Config } from '../config/index.js';
import type { Findings } from '../findings/index.js';
import { Gateway, type MemberHttp } from '../http/index.js';
import type { GuardedServer } from '../start/index.js';
import type { Tracer } from '../tracing/index.js';
import {
  createHttp2Transport,
  DEFAULT_HTTP2_LIMITS,
  loadGrpcJsTransport,
  MemoryBudget,
  type RpcMethod,
} from '../transport/index.js';
import type { GrpcService } from './listeners.js';

/**
 * The transport accepts messages that exceed the request limit by this much, so that the request check can
 * refuse them.
 */
const RECEIVE_MARGIN_BYTES = 512 * 1024;

export interface ServeDependencies {
  readonly logger: Logger;
  readonly clock: Clock;
  readonly http: MemberHttp;
  readonly findings: Findings;
  /** Traces calls, if enabled. */
  readonly tracer?: Tracer | undefined;
  /** Writes lines to the audit log, if enabled. */
  readonly writeAudit?: ((line: string) => void) | undefined;
}

/** Creates a JSON gateway to a selection of the methods. */
export type OpenGateway = (
  choose: (methods: readonly RpcMethod[]) => readonly RpcMethod[],
) => Gateway;

/** The member's methods behind a gRPC transport and the JSON gateway, which share one memory budget. */
export async function createClientService(
  server: GuardedServer,
  config: Config,
  dependencies: ServeDependencies,
): Promise<{ grpc: GrpcService; openGateway: OpenGateway } & Pick<RpcService, 'candidates'>> {
  const { logger, clock, http } = dependencies;
  const { methods, candidates } = observedMethods(server, config, dependencies);
  const maxReceiveBytes = config.maxRequestBytes + RECEIVE_MARGIN_BYTES;
  const certificatesNameUsers = config.clientTls.clientCertAuth;
  const memory = new MemoryBudget(DEFAULT_HTTP2_LIMITS.maxMemoryBytes);
  const gatewayOptions = {
    maxReceiveBytes,
    maxConcurrentCalls: config.maxConcurrentStreams,
    certificatesNameUsers,
  };
  const openGateway: OpenGateway = (choose) =>
    new Gateway(gatewayOptions, choose(methods), { clock, memory });
  if (config.enableGrpcGateway) http.openGateway(openGateway((all) => all));
  const options = {
    maxReceiveBytes,
    maxConcurrentStreams: config.maxConcurrentStreams,
    keepaliveMinTimeMs: config.grpcKeepaliveMinTimeMs,
    keepaliveIntervalMs: config.grpcKeepaliveIntervalMs,
    keepaliveTimeoutMs: config.grpcKeepaliveTimeoutMs,
  };
  const fairShare = new FairShare({ clock, store: server.store });
  const grpcJs = config.grpcTransport === 'native' ? undefined : await loadGrpcJsTransport();
  const grpc = {
    openGrpc: () =>
      grpcJs?.(options, methods) ??
      createHttp2Transport(options, methods, { logger, clock, memory, fairShare }),
    http: config.listenClientHttpUrls.length === 0 ? http.clients : undefined,
    hasPendingCalls: () => http.hasPendingCalls || candidates.hasPendingCalls,
    certificatesNameUsers,
  };
  return { grpc, openGateway, candidates };
}

/** The methods with metrics, and with traces and an audit log if those are enabled. */
function observedMethods(
  server: GuardedServer,
  { name, auditLog, clientLimits, variables }: Config,
  { clock, logger, http, findings, tracer, writeAudit }: ServeDependencies,
): RpcService {
  const isFile = !['', 'stdout', 'stderr', 'systemd/journal'].includes(auditLog);
  const audit = writeAudit && new AuditLog({ clock, callers: server.callers, write: writeAudit });
  return createRpcService(server, {
    clock,
    logger,
    clientLimits,
    findings,
    auditLogPath: isFile ? resolve(auditLog) : undefined,
    settings: variables && {
      name,
      variables: Object.entries(variables.shared).map(([name, value]) => ({ name, value })),
      withheld: [...variables.withheld],
      own: Object.entries(variables.own ?? {}).map(([name, value]) => ({ name, value })),
    },
    observers: {
      count: (methods) => http.countCalls(methods),
      trace: tracer && ((methods) => tracer.trace(methods)),
      audit: audit && ((methods) => audit.record(methods)),
    },
  });
}
