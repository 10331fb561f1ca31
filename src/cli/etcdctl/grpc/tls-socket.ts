import { isIP, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { readTlsClient, type TlsClient, tlsDialer } from '../../../transport/tls/dialer.js';

export interface TlsSettings {
  /** Undefined: no client certificate, and the system's CAs are trusted. */
  readonly client: TlsClient | undefined;
  /** The name that the server's certificate must have; undefined: the endpoint's host. */
  readonly serverName: string | undefined;
  /** The user has not asked for TLS: a server without it is called without it. */
  readonly isGuess?: boolean;
}

/**
 * Node distinguishes names from addresses with a very long regular expression. V8 would first
 * interpret it and compile it at the second name, which takes 9 ms. For a text of this length, V8
 * compiles it at once, in 1.5 ms. V8 has a flag for that too, but setting it at run time causes a
 * SIGSEGV in expressions that were used before.
 */
const COMPILED_AT_ONCE_LENGTH = 1000;
isIP('x'.repeat(COMPILED_AT_ONCE_LENGTH));

const NO_FILES = { certFile: '', keyFile: '', caFile: '' };

/** Made once: connections may be tried again and again. */
let systemClient: TlsClient | undefined;

function trustSystem(): TlsClient {
  systemClient ??= readTlsClient({ ...NO_FILES, skipsVerification: false });
  return systemClient;
}

export const trustAnyone = (): TlsSettings => ({
  client: readTlsClient({ ...NO_FILES, skipsVerification: true }),
  serverName: undefined,
});

/** Connects over TLS, by default for HTTP/2. `socket` is a connection to the target, if there is one already. */
export function dialTls(
  target: { readonly host?: string; readonly port?: number; readonly socket?: Socket },
  { client, serverName }: TlsSettings,
  protocol = 'h2',
): TLSSocket {
  const host = serverName ?? target.host ?? 'localhost';
  return tlsDialer(client ?? trustSystem(), { host })({ ...target, ALPNProtocols: [protocol] });
}
