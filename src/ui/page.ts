import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Clock } from '../base/clock.js';
import { GrpcCode } from '../base/errors.js';
import { LimitedLog } from '../base/limited-log.js';
import type { Logger } from '../base/logger.js';
import { GATEWAY_PREFIX, type Gateway, hostOf, ignoreBody, sendText } from '../http/index.js';
import { Assets } from './assets.js';
import { type VisitorOptions, Visitors } from './visitors.js';

/** The page's address. */
const PAGE = '/ui';
const MONITORING = ['/metrics', '/findings', '/readyz/witness'];
const NOT_READY = JSON.stringify({
  code: GrpcCode.unavailable,
  message: 'This member has not caught up with a leader since its start, so it shows no data yet.',
});

export interface PageOptions extends VisitorOptions {}

export interface PageDependencies {
  /** Handles {@link MONITORING}. */
  readonly metrics: RequestListener;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The read-only web page on its own listener: its files, the methods that it calls, and the metrics. As for
 * all clients, `api/` checks the permissions.
 */
export class Page {
  readonly #assets: Assets;
  readonly #visitors: Visitors;
  readonly #dependencies: PageDependencies;
  readonly #log: LimitedLog;
  #gateway: Pick<Gateway, 'handle'> | undefined;

  private constructor(assets: Assets, options: PageOptions, dependencies: PageDependencies) {
    this.#assets = assets;
    this.#visitors = new Visitors(options);
    this.#dependencies = dependencies;
    this.#log = new LimitedLog(dependencies);
  }

  /** Rejects with the system's error if the page was not built. */
  static async open(options: PageOptions, dependencies: PageDependencies): Promise<Page> {
    return new Page(await Assets.load(), options, dependencies);
  }

  /**
   * `gateway` has only the methods that the page may call. Before the member is ready there is none:
   * it may not have applied the entry that switches authentication on.
   */
  attach(gateway: Pick<Gateway, 'handle'>): void {
    this.#gateway = gateway;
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
      this.#log.warn('refused a request for the web page with an unknown host name', { host });
      const name = JSON.stringify(host);
      return { status: 421, reason: `the host name ${name} is not in --host-whitelist` };
    }
    // Allow links from other sites to this page. The other site cannot read the response.
    const isPageRequest = request.method === 'GET' && (path === '/' || path.startsWith(PAGE));
    if (isPageRequest || this.#visitors.isOwn(request)) return undefined;
    return { status: 403, reason: 'web pages of other sites may not send requests here' };
  }

  #answerFile(path: string, request: IncomingMessage, response: ServerResponse): void {
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      response.setHeader('Allow', 'GET, HEAD');
      sendText(response, 405, 'Method Not Allowed\n');
      return;
    }
    if (path === '/' || path === `${PAGE}/`) {
      response.writeHead(307, { Location: PAGE, 'Content-Length': 0 }).end();
      return;
    }
    const name = path === PAGE ? 'index.html' : path.slice(PAGE.length + 1);
    const isFile = path === PAGE || path.startsWith(`${PAGE}/`);
    if (isFile && this.#assets.answer(name, request, response)) return;
    sendText(response, 404, '404 page not found\n');
  }
}
