import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { GrpcProxy, type GrpcProxyOptions } from '../../../src/proxy/grpc/grpc-proxy.js';
import { memberTls } from '../../../src/proxy/grpc/tls.js';
import type { Http2TransportOptions } from '../../../src/transport/index.js';
import type { Cleanup } from '../../support/cleanup.js';

const NO_FILES = { certFile: '', keyFile: '', trustedCaFile: '', skipVerify: false };

/** What differs from the defaults of the command line. */
export type ProxyOptions = Partial<Omit<GrpcProxyOptions, 'upstream'>> &
  Pick<GrpcProxyOptions['upstream'], 'maxCalls'> &
  Pick<Http2TransportOptions, 'limits'>;

/** A gRPC proxy in this process, in front of the members at these addresses. */
export async function startProxy(
  endpoints: readonly string[],
  { maxCalls, limits = {}, ...options }: ProxyOptions = {},
): Promise<GrpcProxy> {
  const tools = { clock: systemClock, logger: silentLogger };
  const proxy = new GrpcProxy(
    {
      address: { host: '127.0.0.1', port: 0 },
      metrics: undefined,
      tls: undefined,
      maxConnections: 10_000,
      transport: {
        maxReceiveBytes: 8 * 1024 * 1024,
        maxConcurrentStreams: 2 ** 32 - 1,
        keepaliveMinTimeMs: 5000,
        keepaliveIntervalMs: 7_200_000,
        keepaliveTimeoutMs: 20_000,
        limits,
      },
      upstream: {
        endpoints,
        maxSendBytes: 1.5 * 1024 * 1024,
        maxReceiveBytes: 2 ** 31 - 1,
        keepaliveTimeMs: 0,
        keepaliveTimeoutMs: 20_000,
        keepaliveWithoutCalls: false,
        ...(maxCalls !== undefined && { maxCalls }),
      },
      namespace: '',
      isListed: false,
      members: { advertisedUrl: '', prefix: '', ttlSeconds: 0 },
      ...options,
    },
    { ...tools, ...memberTls(NO_FILES, tools) },
  );
  await proxy.start();
  return proxy;
}

/** As {@link startProxy}; it is stopped at the end of the test. */
export async function proxyFor(
  cleanup: Cleanup,
  endpoints: readonly string[],
  options: ProxyOptions = {},
): Promise<GrpcProxy> {
  const proxy = await startProxy(endpoints, options);
  cleanup.after(() => proxy.stop());
  return proxy;
}
