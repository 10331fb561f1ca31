import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { isIP } from 'node:net';
import type { Clock } from '../base/clock.js';
import { GrpcCode } from '../base/errors.js';
import { LimitedLog } from '../base/limited-log.js';
import type { Logger } from '../base/logger.js';
import { GATEWAY_PREFIX, type Gateway, hostOf, ignoreBody, sendText } from '../http/index.js';
import { Assets } from './assets.js';

/** The web UI's address. */
const UI_PATH = '/ui';
const MONITORING = ['/metrics', '/findings', '/readyz/witness'];
const NOT_READY = JSON.stringify({
  code: GrpcCode.unavailable,
  message: 'This member is not ready: it has not caught up with a leader since it started.',
});

export interface WebUiOptions extends VisitorOptions {}

export interface WebUiDependencies {
  /** Handles {@link MONITORING}. */
  readonly metrics: RequestListener;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The read-only web UI on its own listener: its files, the methods that it calls, and the metrics. As for
 * all clients, `api/` checks the permissions.
 */
export class WebUi {
  readonly #assets: Assets;
  readonly #visitors: Visitors;
  readonly #dependencies: WebUiDependencies;
  readonly #log: LimitedLog;
  #gateway: Pick<Gateway, 'handle'> | undefined;
  #admitsOtherMachines = (): boolean => true;

  private constructor(assets: Assets, options: WebUiOptions, dependencies: WebUiDependencies) {
    this.#assets = assets;
    this.#visitors = new Visitors(options);
    this.#dependencies = dependencies;
    this.#log = new LimitedLog(dependencies);
  }

  /** Rejects with the system's error if the web UI was not built. */
  static async open(options: WebUiOptions, dependencies: WebUiDependencies): Promise<WebUi> {
    return new WebUi(await Assets.load(), options, dependencies);
  }

  /**
   * `gateway` has only the methods that the web UI may call. Before the member is ready there is none:
   * it may not have applied the entry that switches authentication on.
   */
  attach(gateway: Pick<Gateway, 'handle'>, admitsOtherMachines: () => boolean): void {
    this.#gateway = gateway;
    this.#admitsOtherMachines = admitsOtherMachines;
  }

  readonly handler: RequestListener = (request, response) => {
    const { metrics, clock } = this.#dependencies;
    const [path = '/'] = (request.url ?? '/').split('?');
    const refusal = this.#refusal(request, path);
    if (refusal !== undefined) {
      ignoreBody(request, clock);
      sendText(response, refusal.status, `${refusal.reason}\n`);
    } else if (path.startsWith(GATEWAY_PREFIX)) {
      if (this.#gateway !== undefined) return this.#gateway.handle(request, response, path);
      ignoreBody(request, clock);
      sendText(response, 503, NOT_READY);
    } else if (MONITORING.includes(path)) {
      metrics(request, response);
    } else {
      ignoreBody(request, clock);
      this.#answerFile(path, request, response);
    }
  };

  #refusal(request: IncomingMessage, path: string) {
    if (!this.#visitors.isHostAllowed(request)) {
      const host = hostOf(request);
      this.#log.warn('refused a request for the web UI with an unknown host name', { host });
      const name = JSON.stringify(host);
      return { status: 421, reason: `the host name ${name} is not in --host-whitelist` };
    }
    if (!this.#admitsOtherMachines() && !isFromThisMachine(request)) {
      const reason = 'other machines need a login: enable authentication, or use a tunnel';
      return { status: 403, reason };
    }
    // Allow links from other sites to the web UI. The other site cannot read the response.
    const isFileRequest = request.method === 'GET' && (path === '/' || path.startsWith(UI_PATH));
    if (isFileRequest || this.#visitors.isOwn(request)) return undefined;
    return { status: 403, reason: 'cross-origin requests are not allowed' };
  }

  #answerFile(path: string, request: IncomingMessage, response: ServerResponse): void {
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      response.setHeader('Allow', 'GET, HEAD');
      sendText(response, 405, 'Method Not Allowed\n');
      return;
    }
    if (path === '/' || path === `${UI_PATH}/`) {
      response.writeHead(307, { Location: UI_PATH, 'Content-Length': 0 }).end();
      return;
    }
    const name = path === UI_PATH ? 'index.html' : path.slice(UI_PATH.length + 1);
    const isFile = path === UI_PATH || path.startsWith(`${UI_PATH}/`);
    if (isFile && this.#assets.answer(name, request, response)) return;
    sendText(response, 404, '404 page not found\n');
  }
}

/** A Unix socket has no addresses, so both are equal. */
const isFromThisMachine = ({ socket }: IncomingMessage): boolean =>
  socket.remoteAddress === socket.localAddress ||
  /^(?:::ffff:)?127\./.test(socket.remoteAddress ?? '');

interface VisitorOptions {
  /** Allowed host names for this machine, in addition to `localhost` and IP addresses. */
  readonly hostNames: readonly string[];
}

/**
 * Distinguishes the web UI's own requests from those of other web sites in the same browser. Other sites must
 * not read the data, neither with direct requests nor by pointing their host name to this address (DNS
 * rebinding).
 */
class Visitors {
  readonly #hostNames: ReadonlySet<string>;

  constructor({ hostNames }: VisitorOptions) {
    this.#hostNames = new Set(hostNames);
  }

  /** With TLS, the certificate already limits the host names. */
  isHostAllowed(request: IncomingMessage): boolean {
    const host = hostOf(request);
    const isLocal = host === 'localhost' || host.endsWith('.localhost');
    return (
      'encrypted' in request.socket || isLocal || isIP(host) !== 0 || this.#hostNames.has(host)
    );
  }

  /**
   * Whether a request comes from the web UI itself or from no web page at all. Browsers report this, and web
   * pages cannot change it.
   */
  isOwn(request: IncomingMessage): boolean {
    const { origin, host, 'sec-fetch-site': site } = request.headers;
    if (site !== undefined && site !== 'same-origin' && site !== 'none') return false;
    if (origin === undefined) return true;
    const scheme = 'encrypted' in request.socket ? 'https' : 'http';
    return origin === `${scheme}://${host ?? request.headers[':authority']}`;
  }
}
