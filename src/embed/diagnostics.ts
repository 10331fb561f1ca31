import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import type { Random } from '../base/random.js';
import type { Config } from '../config/index.js';
import { type MemberHttp, Profiles } from '../http/index.js';
import { Profiler } from '../profiling/index.js';
import type { KvorumServer } from '../server/index.js';
import { SpanQueue, Tracer } from '../tracing/index.js';

export interface DiagnosticsDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly random: Random;
}

/** Serves profiles of this process (`--enable-pprof`) until the member has stopped. */
export function serveProfiles(
  config: Config,
  http: MemberHttp,
  server: KvorumServer,
  { clock, logger }: DiagnosticsDependencies,
): void {
  const profiler = new Profiler({ directory: config.dataDir }, { clock });
  void server.stopped.then(() => profiler.stop());
  const options = { certificatesNameUsers: config.clientTls.clientCertAuth };
  http.openProfiles(new Profiles(options, { server, profiler, clock, logger }));
  logger.info('pprof is enabled', { path: '/debug/pprof' });
}

/** Sends traces of calls to a collector. */
export interface Tracing {
  readonly tracer: Tracer;
  /** Sends the remaining traces, if that takes only a moment. */
  stop(): Promise<void>;
}

/** Sends traces of calls to a collector (`--enable-distributed-tracing`). */
export async function startTracing(
  { tracing }: Config,
  { clock, logger, random }: DiagnosticsDependencies,
): Promise<Tracing> {
  // This module loads a gRPC client, which takes a tenth of a second.
  const { GrpcCollector } = await import('../tracing/grpc-collector.js');
  const { address, serviceName, instanceId, samplingRatePerMillion } = tracing;
  const instance = instanceId === '' ? {} : { 'service.instance.id': instanceId };
  const resource = { 'service.name': serviceName, ...instance };
  const collector = new GrpcCollector(address);
  const spans = new SpanQueue({ resource, scope: 'kvorum' }, { clock, logger, collector });
  logger.info('distributed tracing setup enabled', {
    address,
    'service-name': serviceName,
    'service-instance-id': instanceId,
    'sampling-rate': samplingRatePerMillion,
  });
  return {
    tracer: new Tracer({ samplingRatePerMillion }, { clock, random, spans }),
    stop: () => spans.stop(),
  };
}
