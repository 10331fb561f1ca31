import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { hostOf } from '../http/index.js';

export interface VisitorOptions {
  /** Allowed host names for this machine, in addition to `localhost` and IP addresses. */
  readonly hostNames: readonly string[];
}

/**
 * Distinguishes the web UI's own requests from those of other web sites in the same browser. Other sites must
 * not read the data, neither with direct requests nor by pointing their host name to this address (DNS
 * rebinding).
 */
export class Visitors {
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
