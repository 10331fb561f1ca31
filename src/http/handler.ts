import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Backup } from '../backup/index.js';
import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import { maskArguments } from '../base/secrets.js';
import type { Findings } from '../findings/index.js';
import { formatId } from '../membership/index.js';
import type { KvorumServer } from '../server/index.js';
import type { RpcMethod } from '../transport/index.js';
import { Access, type AccessOptions } from './access.js';
import {
  redirectToPlainPath,
  refuseOtherMethods,
  sendFindings,
  sendText,
  versionText,
} from './answers.js';
import { GATEWAY_PREFIX, type Gateway } from './gateway/gateway.js';
import { HealthEndpoint } from './health.js';
import { HealthChecks, livenessChecks, readinessChecks } from './health-checks.js';
import { backupFamilies } from './metrics/backup-families.js';
import { findingFamilies } from './metrics/finding-families.js';
import { healthFamilies } from './metrics/health-families.js';
import { type FeatureState, memberFamilies } from './metrics/member-families.js';
import { PeerRoundTrips, peerFamilies, snapshotFamilies } from './metrics/peer-families.js';
import { processFamilies, scrapeFamilies } from './metrics/process-families.js';
import { memoryFigures, processFigures } from './metrics/process-figures.js';
import type { MetricsRegistry } from './metrics/registry.js';
import { type RpcCallOptions, RpcCalls } from './metrics/rpc-calls.js';
import { rpcFamilies } from './metrics/rpc-families.js';
import { storeFamilies } from './metrics/store-families.js';
import { witnessFamilies } from './metrics/witness-families.js';
import { MetricsEndpoint } from './metrics-endpoint.js';
import { PROFILES_PATH, type Profiles } from './profiles.js';
import { ignoreBody } from './request-body.js';

const OLD_PREFIX = '/v3beta/';

type Route = (request: IncomingMessage, response: ServerResponse, query: URLSearchParams) => void;

export interface MemberHttpOptions extends RpcCallOptions, AccessOptions {
  readonly features: readonly FeatureState[];
}

export interface MemberHttpDependencies {
  readonly server: KvorumServer;
  /** The continuous backup; undefined if disabled. */
  readonly backup?: Backup | undefined;
  readonly findings: Pick<Findings, 'publicReport' | 'certificateEnds'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Handles a member's plain HTTP requests, from clients and from monitoring. */
export class MemberHttp {
  readonly #server: KvorumServer;
  readonly #backup: Backup | undefined;
  readonly #findings: MemberHttpDependencies['findings'];
  readonly #routes: ReadonlyMap<string, Route>;
  readonly #health: HealthEndpoint;
  readonly #checks: readonly HealthChecks[];
  readonly #metrics: MetricsEndpoint;
  readonly #calls: RpcCalls;
  readonly #access: Access;
  readonly #roundTrips: PeerRoundTrips;
  readonly #clock: Clock;
  #gateway: Gateway | undefined;
  #profiles: Profiles | undefined;
  #registry: Promise<MetricsRegistry> | undefined;

  constructor(options: MemberHttpOptions, dependencies: MemberHttpDependencies) {
    const { server, backup, findings, clock, logger } = dependencies;
    this.#server = server;
    this.#backup = backup;
    this.#findings = findings;
    this.#clock = clock;
    this.#health = new HealthEndpoint({ server, logger });
    this.#checks = [
      new HealthChecks('livez', livenessChecks(server), logger),
      new HealthChecks('readyz', readinessChecks(server, backup), logger),
    ];
    this.#access = new Access(options, { clock, logger });
    this.#calls = new RpcCalls(options, { clock, logger });
    this.#roundTrips = new PeerRoundTrips(server, clock);
    this.#metrics = new MetricsEndpoint(async () => {
      this.#registry ??= this.#createRegistry(options.features);
      return (await this.#registry).render();
    });
    this.#routes = new Map<string, Route>([
      ['/health', (request, response, query) => this.#health.handle(request, response, query)],
      ['/findings', (request, response) => this.#answerFindings(request, response, false)],
      ['/metrics', (request, response) => this.#metrics.handle(request, response)],
    ]);
  }

  /** The methods for clients, with metrics added. */
  countCalls(methods: readonly RpcMethod[]): RpcMethod[] {
    return this.#calls.count(methods);
  }

  /** Whether unary calls of clients are not answered yet. */
  get hasPendingCalls(): boolean {
    return this.#calls.hasPendingCalls;
  }

  /** Enables the JSON gateway. */
  openGateway(gateway: Gateway): void {
    gateway.trustPagesOf(this.#access.namedOrigins);
    this.#gateway = gateway;
  }

  /** Enables the profiles of this process. */
  openProfiles(profiles: Profiles): void {
    this.#profiles = profiles;
  }

  /** Created, with its library loaded, when the metrics are requested for the first time. */
  async #createRegistry(features: readonly FeatureState[]): Promise<MetricsRegistry> {
    const { MetricsRegistry } = await import('./metrics/registry.js');
    return new MetricsRegistry([
      ...memberFamilies(this.#server, features, this.#calls),
      ...storeFamilies(this.#server),
      ...peerFamilies(this.#server, this.#roundTrips),
      ...snapshotFamilies(this.#server),
      ...backupFamilies(this.#backup),
      ...witnessFamilies(this.#server),
      ...findingFamilies(this.#findings),
      ...rpcFamilies(this.#calls),
      ...healthFamilies(
        () => this.#health.counts,
        () => this.#checks.flatMap(({ results }) => results),
      ),
      ...processFamilies(),
      ...scrapeFamilies(() => this.#metrics.counts),
    ]);
  }

  /** Handles requests on the client port and `--listen-client-http-urls`. */
  get clients() {
    return {
      handler: this.#clientHandler(),
      upgrade: (request: IncomingMessage, socket: Socket, head: Buffer): boolean =>
        this.#upgrade(request, socket, head),
    };
  }

  #clientHandler(): RequestListener {
    const routes = new Map([
      ...this.#routes,
      ['/findings', (request, response) => this.#answerFindings(request, response, true)],
      ['/version', (request, response) => answerVersion(this.#server, request, response)],
      ['/debug/vars', (request, response) => handleDebugVars(this.#server, request, response)],
    ] satisfies [string, Route][]);
    return (request, response) => {
      if (!this.#access.admit(request, response)) {
        ignoreBody(request, this.#clock);
        return;
      }
      if (request.method === 'OPTIONS') {
        ignoreBody(request, this.#clock);
        response.writeHead(200).end();
        return;
      }
      if (redirectToPlainPath(request, response)) {
        ignoreBody(request, this.#clock);
        return;
      }
      const path = gatewayPath(request.url ?? '/');
      const gateway = path === undefined ? undefined : this.#gateway;
      if (path === undefined || gateway === undefined) {
        this.#answer(routes, request, response, this.#profiles);
      } else gateway.handle(request, response, path);
    };
  }

  /**
   * Takes over a connection that switches to another protocol: WebSocket, for the gateway. Returns false for
   * an ordinary request, which must then be handled normally.
   */
  #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): boolean {
    const path = gatewayPath(request.url ?? '/');
    const isWanted = /(?:^|,)\s*websocket\s*(?:,|$)/i.test(request.headers.upgrade ?? '');
    const isAllowed = this.#access.isHostAllowed(request) && this.#access.isOriginAllowed(request);
    if (path === undefined || !isWanted || !isAllowed) return false;
    this.#gateway?.upgrade(request, socket, head, path);
    return this.#gateway !== undefined;
  }

  /** Handles requests on `--listen-metrics-urls`. */
  get metricsHandler(): RequestListener {
    return (request, response) => this.#answer(this.#routes, request, response);
  }

  /** Handles the web UI's requests for metrics, and for the findings of a member that serves no methods. */
  get webUiHandler(): RequestListener {
    const findings: Route = (request, response) =>
      this.#answerFindings(request, response, this.#server.isOutOfService);
    const routes = new Map([...this.#routes, ['/findings', findings]]);
    return (request, response) => this.#answer(routes, request, response);
  }

  /**
   * `kvorum status` needs the position and the members. Only the client port shows them, because the metrics
   * port often has no TLS.
   */
  #answerFindings(request: IncomingMessage, response: ServerResponse, isClient: boolean): void {
    if (refuseOtherMethods(request, response)) return;
    const { position, members, ...rest } = this.#findings.publicReport(isClient);
    const isOut = isClient && this.#server.isOutOfService;
    sendFindings(response, { ...rest, ...(isClient && { position }), ...(isOut && { members }) });
  }

  #answer(
    routes: ReadonlyMap<string, Route>,
    request: IncomingMessage,
    response: ServerResponse,
    profiles?: Profiles,
  ): void {
    ignoreBody(request, this.#clock);
    const [path = '/', ...rest] = (request.url ?? '/').split('?');
    const query = new URLSearchParams(rest.join('?'));
    const route = routes.get(path);
    if (route !== undefined) {
      route(request, response, query);
      return;
    }
    if (profiles !== undefined && `${path}/`.startsWith(`${PROFILES_PATH}/`)) {
      profiles.handle(request, response, path, query);
      return;
    }
    if (this.#checks.some((checks) => checks.handle(request, response, path, query))) return;
    sendText(response, 404, '404 page not found\n');
  }
}

/** The path of a gateway request; undefined for any other. `/v3beta/` is an old name of the gateway. */
function gatewayPath(url: string): string | undefined {
  const end = url.indexOf('?');
  const path = end === -1 ? url : url.slice(0, end);
  if (path.startsWith(GATEWAY_PREFIX)) return path;
  return path.startsWith(OLD_PREFIX)
    ? `${GATEWAY_PREFIX}${path.slice(OLD_PREFIX.length)}`
    : undefined;
}

function answerVersion(
  server: KvorumServer,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  if (refuseOtherMethods(request, response)) return;
  response.writeHead(200, { 'Content-Type': 'application/json' });
  response.end(versionText(server.cluster));
}

/** `GET /debug/vars`: the variables that Go programs publish, as far as this process has similar values. */
function handleDebugVars(
  server: KvorumServer,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  if (refuseOtherMethods(request, response)) return;
  const { heapBytes, usedHeapBytes, externalBytes, residentBytes } = memoryFigures();
  const variables = {
    cmdline: maskArguments(process.argv),
    file_descriptor_limit: processFigures().maxFileDescriptors ?? 0,
    memstats: {
      Alloc: usedHeapBytes,
      Sys: residentBytes ?? 0,
      HeapAlloc: usedHeapBytes,
      HeapSys: heapBytes,
      HeapInuse: usedHeapBytes,
      HeapIdle: heapBytes - usedHeapBytes,
      OtherSys: externalBytes,
    },
    'raft.status': raftStatus(server),
  };
  const lines = Object.entries(variables).map(
    ([name, value]) => `${JSON.stringify(name)}: ${JSON.stringify(value)}`,
  );
  // Write in pieces, so that the response is chunked like etcd's.
  response.writeHead(200, { 'Content-Type': 'application/json; charset=utf-8' });
  response.write('{\n');
  response.write(lines.join(',\n'));
  response.end('\n}\n');
}

function raftStatus(server: KvorumServer) {
  return {
    id: formatId(server.memberId),
    term: server.term,
    commit: server.committedIndex,
    lead: formatId(server.leaderId),
    raftState: roleOf(server),
    applied: server.appliedIndex,
  };
}

function roleOf(server: KvorumServer): string {
  if (server.isLeader) return 'StateLeader';
  return server.leaderId === 0n ? 'StateCandidate' : 'StateFollower';
}
