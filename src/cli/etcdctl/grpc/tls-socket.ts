import { isIP, type NetConnectOpts } from 'node:net';
import { connect, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import { checkServerName, indicatedName } from '../../../transport/tls/names.js';
import { systemAuthorities } from '../../../transport/tls/system-authorities.js';

export interface TlsSettings {
  /** Undefined: what the system trusts. */
  readonly context: SecureContext | undefined;
  readonly rejectUnauthorized: boolean;
  /** The name that the server's certificate must have; undefined: the endpoint's host. */
  readonly serverName: string | undefined;
  /** The user has not asked for TLS: a server without it is called without it. */
  readonly isGuess?: boolean;
}

/**
 * Node tells names from addresses by a very long regular expression. V8 would translate it for its interpreter first and
 * compile it at the second name, which takes 9 ms; for a text of this length it compiles at once, in 1.5 ms. V8 has an
 * option for that, too, but set while a program runs it ends it with SIGSEGV, at an expression that was used before.
 */
const COMPILED_AT_ONCE_LENGTH = 1000;
isIP('x'.repeat(COMPILED_AT_ONCE_LENGTH));

/** Made once: connections may be tried again and again. */
let systemContext: SecureContext | undefined;

function trustSystem(): SecureContext {
  systemContext ??= createSecureContext({ ca: systemAuthorities() });
  return systemContext;
}

/** Connects over TLS, for HTTP/2. */
export function dialTls(target: NetConnectOpts, settings: TlsSettings): TLSSocket {
  const { rejectUnauthorized, serverName } = settings;
  const host = 'host' in target ? target.host : undefined;
  const name = serverName ?? host ?? 'localhost';
  return connect({
    ...target,
    rejectUnauthorized,
    minVersion: 'TLSv1.2',
    ALPNProtocols: ['h2'],
    secureContext: settings.context ?? trustSystem(),
    servername: indicatedName(name),
    checkServerIdentity: (_, certificate) => checkServerName(name, certificate),
  });
}
