import { splitEndpoint } from '../../../base/go/endpoint.js';

/** The address of a server. */
export type Address =
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number }
  | { readonly kind: 'unix'; readonly path: string };

export interface Endpoint {
  readonly address: Address;
  /** Whether the scheme requires TLS; undefined without a scheme. */
  readonly secure: boolean | undefined;
}

const DEFAULT_PORT = 80;

/** Parses `http://h:p`, `https://h:p`, `unix:path`, `unixs://path`, `h:p`. */
export function parseEndpoint(endpoint: string): Endpoint {
  const { address: text, isUnix, isSecure: secure } = splitEndpoint(endpoint);
  if (isUnix) return { address: { kind: 'unix', path: text }, secure };
  const [, host = '', port] =
    /^\[([^\]]*)\](?::(\d+))?/.exec(text) ?? /^(.*?)(?::(\d+))?$/.exec(text) ?? [];
  const address = { kind: 'tcp' as const, host, port: Number(port ?? DEFAULT_PORT) };
  return { address, secure };
}

/** The name that a server's certificate must have. */
export const hostOf = (address: Address): string =>
  address.kind === 'tcp' ? address.host : 'localhost';
