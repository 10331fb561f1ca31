import {
  Agent,
  get as getHttp,
  type IncomingMessage,
  type RequestListener,
  type ServerResponse,
} from 'node:http';
import { pipeline } from 'node:stream';
import type { Clock } from '../../base/clock.js';
import { EtcdError, errorText } from '../../base/errors.js';
import { dialing, requestOver } from '../../base/go/http-client.js';
import { type Attempt, dial, within } from '../../base/go/net.js';
import type { Logger } from '../../base/logger.js';
import { refuseOtherMethods, sendText } from '../../http/answers.js';
import { gauge } from '../../http/metrics/family.js';
import { processFamilies } from '../../http/metrics/process-families.js';
import { MetricsRegistry } from '../../http/metrics/registry.js';
import type { RpcCalls } from '../../http/metrics/rpc-calls.js';
import { rpcFamilies } from '../../http/metrics/rpc-families.js';
import { KV } from '../../proto/generated/etcdserverpb.js';
import type { Endpoint } from './endpoint.js';
import type { Upstream } from './upstream.js';
import { Waiter } from './waiter.js';
import type { WatchProxy } from './watch/watch-proxy.js';

export interface ProxyHttpDependencies {
  readonly upstream: Upstream;
  readonly watches: WatchProxy;
  readonly calls: RpcCalls;
  readonly clock: Clock;
  readonly logger: Logger;
}

const HEALTH_TIMEOUT_MS = 1000;
const METRICS_TIMEOUT_MS = 10_000;
const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8';
const PROBE = KV.methods.range.request.encode({ key: Buffer.from('a') });

/**
 * The proxy's plain HTTP responses: `/metrics` of a member, `/health` of the cluster, and the same for the
 * proxy itself below `/proxy`.
 */
export function proxyHttp(dependencies: ProxyHttpDependencies): RequestListener {
  const { upstream, calls } = dependencies;
  const registry = new MetricsRegistry([
    ...processFamilies(),
    ...rpcFamilies(calls),
    ...watchFamilies(dependencies.watches),
  ]);
  return (request, response) => {
    const [path] = (request.url ?? '/').split('?');
    if (path === '/metrics') sendMemberMetrics(upstream, response);
    else if (path === '/proxy/metrics') void sendOwnMetrics(registry, response);
    else if (path === '/health' || path === '/proxy/health') {
      void sendHealth(dependencies, request, response);
    } else sendText(response, 404, '404 page not found\n');
  };
}

function watchFamilies(watches: WatchProxy) {
  return [
    gauge(
      'etcd_grpc_proxy_watchers_coalescing_total',
      'Number of client watches that share a watch at a member.',
      () => watches.counts.watches - watches.counts.feeds,
    ),
    gauge('kvorum_grpc_proxy_watches', 'Watches of clients.', () => watches.counts.watches),
    gauge('kvorum_grpc_proxy_member_watches', 'Watches at members.', () => watches.counts.feeds),
  ];
}

async function sendOwnMetrics(registry: MetricsRegistry, response: ServerResponse): Promise<void> {
  const text = await registry.render();
  response.writeHead(200, { 'Content-Type': METRICS_TYPE });
  response.end(text);
}

function sendMemberMetrics({ endpoints }: Upstream, response: ServerResponse): void {
  const fail = (): void => {
    if (response.headersSent) response.destroy();
    else sendText(response, 500, 'Internal server error\n');
  };
  const endpoint = endpoints.find(({ isReady }) => isReady) ?? endpoints[0];
  if (endpoint === undefined) {
    fail();
    return;
  }
  const request = getFrom(endpoint, '/metrics', (answer) => {
    response.writeHead(200, { 'Content-Type': METRICS_TYPE });
    pipeline(answer, response, () => {});
  });
  request.setTimeout(METRICS_TIMEOUT_MS, () => request.destroy());
  request.on('error', fail);
}

function getFrom(endpoint: Endpoint, path: string, take: (answer: IncomingMessage) => void) {
  const { url, tls } = endpoint;
  if (url.startsWith('unix:'))
    return getHttp({ socketPath: url.slice('unix:'.length), path }, take);
  const { hostname, port } = new URL(url);
  const host = hostname.replace(/^\[|\]$/g, '');
  const target = { host, port: Number(port || (tls === undefined ? 80 : 443)) };
  // As in etcd, this request passes no proxy.
  const open: Attempt = async (signal) => {
    const socket = await within(METRICS_TIMEOUT_MS, (ending) => dial(target, { signal: ending }), {
      signal,
    });
    return tls?.dialer(host)({ host, socket }) ?? socket;
  };
  const options = { ...target, path, agent: dialing(new Agent()) };
  return requestOver(open, getHttp, options).on('response', take);
}

/** The cluster is healthy if a member answers a read, even if it answers "permission denied". */
async function sendHealth(
  { upstream, clock, logger }: ProxyHttpDependencies,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  if (refuseOtherMethods(request, response)) return;
  const waiter = new Waiter();
  const cancel = clock.setTimeout(() => waiter.leave(), HEALTH_TIMEOUT_MS);
  const reason = await upstream.unary(KV.methods.range.path, PROBE, {}, { waiter }).then(
    () => '',
    (error: unknown) => reasonOf(error, waiter.isGone),
  );
  cancel();
  const body = JSON.stringify({ health: String(reason === ''), reason });
  if (reason === '') {
    response.writeHead(200, { 'Content-Type': 'text/plain; charset=utf-8' });
    response.end(body);
    return;
  }
  logger.warn('/health error', { output: body, 'status-code': 503 });
  sendText(response, 503, `${body}\n`);
}

function reasonOf(error: unknown, isLate: boolean): string {
  const text = isLate ? 'context deadline exceeded' : errorText(error);
  return text === new EtcdError('PermissionDenied').message ? '' : `GET ERROR:${text}`;
}
