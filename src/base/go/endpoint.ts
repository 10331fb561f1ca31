/** Endpoints as etcd's client reads them. */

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
