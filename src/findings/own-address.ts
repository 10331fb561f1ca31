import { formatId } from '../membership/index.js';
import type { KvorumServer } from '../server/index.js';
import type { Found } from './catalog.js';

/** The default of `--initial-advertise-peer-urls`. Only the first start needs that flag. */
const DEFAULT_URL = 'http://localhost:2380';

/** Compares this member's advertised peer URLs with those that the cluster has stored for it. */
export class OwnAddress {
  readonly #server: KvorumServer;
  /** The last comparison, and the list that it was about. */
  #compared: { readonly listed: string; readonly isKnown: boolean } | undefined;

  constructor(server: KvorumServer) {
    this.#server = server;
  }

  get found(): Found {
    const { options, memberId } = this.#server;
    const listed = this.#listed.join(' ');
    if (this.#compared?.listed !== listed || this.#compared.isKnown) return {};
    const advertised = options.advertisePeerUrls.join(' ');
    return {
      peer_url_unknown: `member ${formatId(memberId)} advertises ${advertised} but is listed at ${listed}`,
    };
  }

  async sample(): Promise<void> {
    const urls = this.#listed;
    const listed = urls.join(' ');
    if (listed === '' || (this.#compared?.listed === listed && this.#compared.isKnown)) return;
    const strange = this.#server.options.advertisePeerUrls.filter(
      (url) => url !== DEFAULT_URL && !urls.includes(url),
    );
    // An initial member may have a name in --initial-cluster, and advertise its address.
    const known = strange.length > 0 ? await this.#resolve(urls) : [];
    const isKnown = (await this.#resolve(strange)).every((url) => known.includes(url));
    this.#compared = { listed, isKnown };
  }

  get #listed(): readonly string[] {
    const { cluster, memberId } = this.#server;
    return cluster.member(memberId)?.peerUrls ?? [];
  }

  #resolve(urls: readonly string[]): Promise<string[]> {
    const resolve = async (url: string): Promise<string> => {
      const { protocol, hostname, port } = new URL(url);
      if (!protocol.startsWith('http')) return url;
      const address = await this.#server.queries.addressOf(hostname.replace(/^\[|\]$/g, ''));
      return `${protocol} ${address} ${port}`;
    };
    return Promise.all(urls.map((url) => resolve(url).catch(() => url)));
  }
}
