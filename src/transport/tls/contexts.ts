import { constants } from 'node:crypto';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { type CaPool, readCaPool } from './ca-pool.js';
import { opensslCiphers } from './cipher-suites.js';
import { TlsError } from './errors.js';
import { type KeyPair, readKeyPair } from './key-pair.js';
import { requiresClientCertificates, type TlsOptions } from './options.js';
import { Reloading, type ReloadingDependencies } from './reloading.js';

/**
 * Checks that at least one cipher can be used: OpenSSL no longer supports some that Go knows.
 * @throws TlsError
 */
export function checkCiphers(tls: TlsOptions): void {
  try {
    createSecureContext({ ciphers: opensslCiphers(tls.cipherSuites) });
  } catch {
    throw new TlsError(`none of these cipher suites is supported: ${tls.cipherSuites.join(', ')}`);
  }
}

/** The content of the files for handshakes. Undefined: there is no such file. */
export interface Credentials {
  readonly keyPair: KeyPair | undefined;
  readonly authorities: CaPool | undefined;
}

/** The settings that both sides use. */
function commonContext(tls: TlsOptions, keyPair: KeyPair | undefined): SecureContextOptions {
  return {
    ciphers: opensslCiphers(tls.cipherSuites),
    minVersion: tls.minVersion,
    maxVersion: tls.maxVersion,
    ...(keyPair === undefined ? {} : { cert: keyPair.cert, key: keyPair.key }),
  };
}

/** The options for the TLS handshakes of a server. */
export function serverContext(
  tls: TlsOptions,
  { keyPair, authorities }: Credentials,
): SecureContextOptions {
  // A resumed session would skip the check of the client's certificate.
  const tickets = requiresClientCertificates(tls) ? constants.SSL_OP_NO_TICKET : 0;
  return {
    ...commonContext(tls, keyPair),
    ca: authorities?.forHandshakes ?? [],
    // Without it, OpenSSL ends the handshake of a client that tries to resume a session.
    sessionIdContext: 'kvorum',
    honorCipherOrder: true,
    // etcd's clients never renegotiate, and Go's server refuses it too.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | tickets,
  };
}

/**
 * The options for connections to servers. They include the client certificate, or the server's own one, if
 * any.
 */
export function clientContext(
  tls: TlsOptions,
  { keyPair, authorities }: Credentials,
): SecureContextOptions {
  return { ...commonContext(tls, keyPair), ca: authorities?.forHandshakes ?? [] };
}

/** The certificate for connections that this side opens; empty if there is none. */
export function clientFiles(tls: TlsOptions): { certFile: string; keyFile: string } {
  if (tls.clientCertFile === '') return { certFile: tls.certFile, keyFile: tls.keyFile };
  return { certFile: tls.clientCertFile, keyFile: tls.clientKeyFile };
}

export interface ReloadingContextOptions<Context> {
  readonly tls: TlsOptions;
  /** The own certificate; empty: none. */
  readonly own: { readonly certFile: string; readonly keyFile: string };
  /** The name of the files in the log. */
  readonly label: string;
  readonly create: (credentials: Credentials) => Context;
}

/**
 * A context for handshakes that is created again when its files change. The certificate and the authorities are loaded
 * independently: a damaged file of authorities must not keep a certificate in use until it expires.
 */
export class ReloadingContext<Context> {
  readonly #keyPair: Reloading<KeyPair> | undefined;
  readonly #authorities: Reloading<CaPool> | undefined;
  readonly #create: (credentials: Credentials) => Context;
  #credentials: Credentials;
  #context: Context;

  /** @throws TlsError if the files cannot be used */
  constructor(options: ReloadingContextOptions<Context>, dependencies: ReloadingDependencies) {
    const { tls, own, label, create } = options;
    const { certFile, keyFile } = own;
    if (certFile !== '') {
      const load = (): KeyPair => readKeyPair(certFile, keyFile);
      this.#keyPair = new Reloading({ paths: [certFile, keyFile], load, label }, dependencies);
    }
    const { trustedCaFile } = tls;
    if (trustedCaFile !== '') {
      const load = (): CaPool => readCaPool(trustedCaFile);
      this.#authorities = new Reloading({ paths: [trustedCaFile], load, label }, dependencies);
    }
    this.#create = create;
    this.#credentials = this.#load();
    this.#context = create(this.#credentials);
  }

  /** The context for the next handshake. */
  get current(): Context {
    const credentials = this.#load();
    const { keyPair, authorities } = this.#credentials;
    if (credentials.keyPair !== keyPair || credentials.authorities !== authorities) {
      this.#credentials = credentials;
      this.#context = this.#create(credentials);
    }
    return this.#context;
  }

  #load(): Credentials {
    const authorities = this.#authorities?.current;
    return { keyPair: this.#keyPair?.current, authorities };
  }
}
