/** Finds the address of the leader's web UI. The browser runs this file, so it imports nothing. */

/** All of these are user input. */
export interface MemberUrls {
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  /** Where its web UI listens, such as `http://127.0.0.1:2382` or `https://[::]:2382`. */
  readonly uiUrls: readonly string[];
}

/**
 * The URL of the leader's web UI for a browser that shows the web UI of `own` at `pageUrl`.
 * Undefined if the leader has none, or if each of its addresses is known to lead elsewhere.
 */
export function leaderLink(
  leader: MemberUrls,
  own: MemberUrls,
  pageUrl: string,
): string | undefined {
  const page = new URL(pageUrl);
  const ownMachine = hostsOf(own.peerUrls).map(machineOf);
  const isSameMachine = hostsOf(leader.peerUrls).some((host) =>
    ownMachine.includes(machineOf(host)),
  );
  // With another port, a tunnel or proxy is in between, and that leads to this member only.
  const isDirect = webUrls(own.uiUrls).some(({ port }) => port === page.port);
  const pageHosts = isSameMachine && isDirect ? [page.hostname] : [];
  // A name that members on two machines advertise is that of a load balancer.
  const sharedHosts = isSameMachine ? [] : hostsOf(own.clientUrls);
  const advertisedHosts = hostsOf(leader.clientUrls).filter(
    (host) => !isLoopback(host) && !isWildcard(host) && !sharedHosts.includes(host),
  );
  const hostsFor = (listenHost: string): string[] => {
    if (isWildcard(listenHost)) return [...advertisedHosts, ...pageHosts];
    return !isLoopback(listenHost) || pageHosts.some(isLoopback) ? [listenHost] : [];
  };
  // Only scheme, host and port are taken, so no credentials, path or query get into the link.
  const links = webUrls(leader.uiUrls)
    .flatMap(({ protocol, hostname, port }) =>
      hostsFor(hostname).map((host) => new URL(`${protocol}//${host}:${port}/ui`)),
    )
    .filter(({ origin }) => origin !== page.origin);
  return (links.find(({ protocol }) => protocol === 'https:') ?? links[0])?.href;
}

/** The valid http and https URLs among `texts`. */
function webUrls(texts: readonly string[]): URL[] {
  return texts.flatMap((text) => {
    try {
      const url = new URL(text);
      return url.protocol === 'http:' || url.protocol === 'https:' ? [url] : [];
    } catch {
      return [];
    }
  });
}

const hostsOf = (texts: readonly string[]): string[] =>
  webUrls(texts).map(({ hostname }) => hostname);

const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '[::]';

const isLoopback = (host: string): boolean =>
  /^(?:127(?:\.\d+){3}|\[::1\]|(?:.*\.)?localhost)$/.test(host);

const machineOf = (host: string): string => (isLoopback(host) ? 'localhost' : host);
