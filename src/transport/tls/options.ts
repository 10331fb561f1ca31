import type { SecureVersion } from 'node:tls';
import { TlsError } from './errors.js';
import { readKeyPair } from './key-pair.js';

/** The TLS settings of one side (clients or peers). Empty strings and lists: not set. */
export interface TlsOptions {
  readonly certFile: string;
  readonly keyFile: string;
  /** For connections that this member opens; if empty, the server's certificate is used. */
  readonly clientCertFile: string;
  readonly clientKeyFile: string;
  /** Clients must have a certificate of one of these CAs. */
  readonly trustedCaFile: string;
  /** Requires client certificates even without `trustedCaFile`; then the system's CAs are used. */
  readonly clientCertAuth: boolean;
  /** A list of revoked certificates, in DER or PEM format. */
  readonly revocationListFile: string;
  /** Clients must have one of these common names… */
  readonly allowedCommonNames: readonly string[];
  /** …or a certificate for one of these hosts. Only one of the two options may be set. */
  readonly allowedHostnames: readonly string[];
  /** Go's names; if empty, the server's default. */
  readonly cipherSuites: readonly string[];
  readonly minVersion: SecureVersion;
  readonly maxVersion: SecureVersion;
  /** The certificate is self-signed, like those of all members, so nothing can be verified. */
  readonly isSelfSigned: boolean;
}

/** Whether there is no certificate for a server. */
export function hasNoCertificate(options: TlsOptions): boolean {
  return options.certFile === '' && options.keyFile === '';
}

/** Whether clients must have a certificate. */
export function requiresClientCertificates(options: TlsOptions): boolean {
  return options.trustedCaFile !== '' || options.clientCertAuth;
}

/** Formats a list of strings like Go's `%q`. */
const quoted = (texts: readonly string[]): string =>
  `[${texts.map((text) => JSON.stringify(text)).join(' ')}]`;

/**
 * Checks that the options are consistent, and that the certificates and keys can be read.
 * @throws TlsError with etcd's text
 */
export function checkTlsOptions(options: TlsOptions): void {
  const { certFile, keyFile, clientCertFile, clientKeyFile } = options;
  if (certFile === '' || keyFile === '') {
    const files = `[key: ${keyFile}, cert: ${certFile}]`;
    throw new TlsError(`KeyFile and CertFile must both be present${files}`);
  }
  readKeyPair(certFile, keyFile);
  if ((clientCertFile === '') !== (clientKeyFile === '')) {
    const files = `key: ${clientKeyFile}, cert: ${clientCertFile}]`;
    const rule = 'must both be present or both absent';
    throw new TlsError(`ClientKeyFile and ClientCertFile ${rule}: ${files}`);
  }
  if (clientCertFile !== '') readKeyPair(clientCertFile, clientKeyFile);
  const { allowedCommonNames, allowedHostnames } = options;
  if (allowedCommonNames.length > 0 && allowedHostnames.length > 0) {
    const given = `(cns=${quoted(allowedCommonNames)}, hostnames=${quoted(allowedHostnames)})`;
    throw new TlsError(`AllowedCNs and AllowedHostnames are mutually exclusive ${given}`);
  }
}
