import { PeerUrlError } from './errors.js';

/** The parsed URL of another member. */
export interface PeerUrl {
  /** The original text. */
  readonly text: string;
  readonly isSecure: boolean;
  /** A host name, or an address without brackets; empty for Unix sockets. */
  readonly host: string;
  readonly port: number;
  /** The socket file of a `unix` or `unixs` URL. */
  readonly socketPath: string | undefined;
}

/**
 * Parses the URL of a member: `http` or `https` with host and port and no path, or `unix` or `unixs` with the
 * name of a socket.
 * @throws PeerUrlError
 */
export function parsePeerUrl(text: string): PeerUrl {
  const match = /^(https?|unixs?):\/\/([^/?#]*)([^?#]*)(?:[?#].*)?$/.exec(text.trim());
  const [, scheme = '', authority = '', path = ''] = match ?? [];
  const isSecure = scheme === 'https' || scheme === 'unixs';
  if (scheme.startsWith('unix')) {
    const socketPath = authority === '' ? path : authority;
    if (socketPath === '') throw new PeerUrlError(`no socket in the peer URL ${text}`);
    return { text, isSecure, host: '', port: 0, socketPath };
  }
  const host = /^(?:.*@)?(?:\[([0-9A-Fa-f:.]+(?:%[\w.-]+)?)\]|([\w.-]+)):(\d{1,5})$/.exec(
    authority,
  );
  const port = Number(host?.[3]);
  if (host === null || port === 0 || port > 65535 || path.replace(/\/$/, '') !== '') {
    throw new PeerUrlError(`not a peer URL: ${text}`);
  }
  return {
    text,
    isSecure,
    host: host[1]?.replace('%25', '%') ?? host[2] ?? '',
    port,
    socketPath: undefined,
  };
}

/**
 * Parses all URLs of a member.
 * @throws PeerUrlError if one is invalid, or the list is empty
 */
export function parsePeerUrls(texts: readonly string[]): PeerUrl[] {
  if (texts.length === 0) throw new PeerUrlError('a member without peer URLs');
  return texts.map(parsePeerUrl);
}

/** Chooses one of a member's URLs, and uses it as long as it works. */
export class UrlPicker {
  #urls: readonly PeerUrl[];
  #picked = 0;

  /** `urls` must not be empty. */
  constructor(urls: readonly PeerUrl[]) {
    this.#urls = urls;
  }

  update(urls: readonly PeerUrl[]): void {
    this.#urls = urls;
    this.#picked = 0;
  }

  pick(): PeerUrl {
    return this.#urls[this.#picked] as PeerUrl;
  }

  /** Switches to the next URL if `url` is the current one. */
  unreachable(url: PeerUrl): void {
    if (url === this.pick()) this.#picked = (this.#picked + 1) % this.#urls.length;
  }
}
