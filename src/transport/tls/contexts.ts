import { constants } from 'node:crypto';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { type CaPool, readCaPool } from './ca-pool.js';
import { TlsError } from './errors.js';
import type { ReadFile } from './files.js';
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
  readonly cas: CaPool | undefined;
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
  { keyPair, cas }: Credentials,
): SecureContextOptions {
  // A resumed session would skip the check of the client's certificate.
  const tickets = requiresClientCertificates(tls) ? constants.SSL_OP_NO_TICKET : 0;
  return {
    ...commonContext(tls, keyPair),
    ca: cas?.forHandshakes ?? [],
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
  { keyPair, cas }: Credentials,
): SecureContextOptions {
  return { ...commonContext(tls, keyPair), ca: cas?.forHandshakes ?? [] };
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
 * A context for handshakes that is created again when its files change. The certificate and the CAs are loaded
 * independently: a damaged file of CAs must not keep a certificate in use until it expires.
 */
export class ReloadingContext<Context> {
  readonly #keyPair: Reloading<KeyPair> | undefined;
  readonly #cas: Reloading<CaPool> | undefined;
  readonly #create: (credentials: Credentials) => Context;
  #credentials: Credentials;
  #context: Context;

  /** @throws TlsError if the files cannot be used */
  constructor(options: ReloadingContextOptions<Context>, dependencies: ReloadingDependencies) {
    const { tls, own, label, create } = options;
    const { certFile, keyFile } = own;
    if (certFile !== '') {
      const load = (read: ReadFile): KeyPair => readKeyPair(certFile, keyFile, read);
      this.#keyPair = new Reloading({ paths: [certFile, keyFile], load, label }, dependencies);
    }
    const { trustedCaFile } = tls;
    if (trustedCaFile !== '') {
      const load = (read: ReadFile): CaPool => readCaPool(trustedCaFile, read);
      this.#cas = new Reloading({ paths: [trustedCaFile], load, label }, dependencies);
    }
    this.#create = create;
    this.#credentials = this.#load();
    this.#context = create(this.#credentials);
  }

  /** See {@link Reloading.refresh}. */
  async refresh(): Promise<void> {
    await Promise.all([this.#cas?.refresh(), this.#keyPair?.refresh()]);
  }

  /** The context for the next handshake. */
  get current(): Context {
    const credentials = this.#load();
    const { keyPair, cas } = this.#credentials;
    if (credentials.keyPair !== keyPair || credentials.cas !== cas) {
      this.#credentials = credentials;
      this.#context = this.#create(credentials);
    }
    return this.#context;
  }

  #load(): Credentials {
    const cas = this.#cas?.current;
    return { keyPair: this.#keyPair?.current, cas };
  }
}

/**
 * The three suites of TLS 1.3, which Go always offers. AES comes first, because processors support it in
 * hardware.
 */
const TLS13_SUITES = [
  'TLS_AES_128_GCM_SHA256',
  'TLS_AES_256_GCM_SHA384',
  'TLS_CHACHA20_POLY1305_SHA256',
];

/** Go's default suites for TLS 1.2. */
const DEFAULT_TLS12_SUITES = [
  'ECDHE-ECDSA-AES128-GCM-SHA256',
  'ECDHE-RSA-AES128-GCM-SHA256',
  'ECDHE-ECDSA-AES256-GCM-SHA384',
  'ECDHE-RSA-AES256-GCM-SHA384',
  'ECDHE-ECDSA-CHACHA20-POLY1305',
  'ECDHE-RSA-CHACHA20-POLY1305',
  'ECDHE-ECDSA-AES128-SHA',
  'ECDHE-RSA-AES128-SHA',
  'ECDHE-ECDSA-AES256-SHA',
  'ECDHE-RSA-AES256-SHA',
];

/** OpenSSL's names of the TLS 1.2 suites that Go supports. */
const OPENSSL_NAMES: Readonly<Record<string, string>> = {
  TLS_RSA_WITH_RC4_128_SHA: 'RC4-SHA',
  TLS_RSA_WITH_3DES_EDE_CBC_SHA: 'DES-CBC3-SHA',
  TLS_RSA_WITH_AES_128_CBC_SHA: 'AES128-SHA',
  TLS_RSA_WITH_AES_256_CBC_SHA: 'AES256-SHA',
  TLS_RSA_WITH_AES_128_CBC_SHA256: 'AES128-SHA256',
  TLS_RSA_WITH_AES_128_GCM_SHA256: 'AES128-GCM-SHA256',
  TLS_RSA_WITH_AES_256_GCM_SHA384: 'AES256-GCM-SHA384',
  TLS_ECDHE_ECDSA_WITH_RC4_128_SHA: 'ECDHE-ECDSA-RC4-SHA',
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: 'ECDHE-ECDSA-AES128-SHA',
  TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: 'ECDHE-ECDSA-AES256-SHA',
  TLS_ECDHE_RSA_WITH_RC4_128_SHA: 'ECDHE-RSA-RC4-SHA',
  TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA: 'ECDHE-RSA-DES-CBC3-SHA',
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: 'ECDHE-RSA-AES128-SHA',
  TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: 'ECDHE-RSA-AES256-SHA',
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: 'ECDHE-ECDSA-AES128-SHA256',
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: 'ECDHE-RSA-AES128-SHA256',
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: 'ECDHE-RSA-AES128-GCM-SHA256',
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: 'ECDHE-ECDSA-AES128-GCM-SHA256',
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: 'ECDHE-RSA-AES256-GCM-SHA384',
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: 'ECDHE-ECDSA-AES256-GCM-SHA384',
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-RSA-CHACHA20-POLY1305',
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-ECDSA-CHACHA20-POLY1305',
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: 'ECDHE-RSA-CHACHA20-POLY1305',
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: 'ECDHE-ECDSA-CHACHA20-POLY1305',
};

/**
 * Converts suites with Go's names to OpenSSL's cipher list. As in Go, the choice affects only TLS 1.2. If it
 * contains only TLS 1.3 suites, TLS 1.2 has none.
 */
function opensslCiphers(suites: readonly string[]): string {
  const tls12 =
    suites.length === 0
      ? DEFAULT_TLS12_SUITES
      : suites.flatMap((suite) => OPENSSL_NAMES[suite] ?? []);
  return [...TLS13_SUITES, ...tls12].join(':');
}
