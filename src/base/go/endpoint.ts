/** Endpoints as etcd's client reads them. */

import { unquoted } from '../unquoted.js';

/** Brackets around a list, as JSON and Go print it, and not around an IPv6 address. */
const BRACKETED = /^\[(?![\da-f]*:[\da-f]*:)(.*)\]$/is;

/** The addresses of a list, also one that was pasted: `a,b`, `"a, b"`, `["a","b"]`, `[a b]`. */
export function splitAddresses(list: string): string[] {
  return unquoted(list)
    .replace(BRACKETED, '$1')
    .split(',')
    .map(unquoted)
    .flatMap((item) => (/^unixs?:/.test(item) ? item : item.split(/\s+/).map(unquoted)))
    .filter((item) => item !== '');
}

export interface EndpointParts {
  /** `host:port`, or the path of a Unix socket. */
  readonly address: string;
  readonly isUnix: boolean;
  /** Whether the scheme requires TLS; undefined without a scheme. */
  readonly isSecure: boolean | undefined;
}

/** Splits `http://h:p`, `https://h:p`, `unix:path`, `unixs://path` and `h:p`. */
export function splitEndpoint(endpoint: string): EndpointParts {
  const [, secured, path] = /^unix(s?):(?:\/\/)?(.*)$/.exec(endpoint) ?? [];
  if (path !== undefined) return { address: path, isUnix: true, isSecure: secured === 's' };
  // In `http:2379`, the word is a host.
  const [prefix = '', scheme] = /^(https?):(?!\d+$)(?:\/\/)?/i.exec(endpoint) ?? [];
  const authority = endpoint.slice(prefix.length).replace(/[/?#].*/, '');
  const address = authority
    .replace(/^.*@/, '')
    .replace(scheme === undefined ? '%' : '%25', '%')
    .replace(/^(?=:\d+$)/, 'localhost');
  return {
    address,
    isUnix: false,
    isSecure: scheme === undefined ? undefined : /s$/i.test(scheme),
  };
}
