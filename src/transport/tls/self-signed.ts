import { generateKeyPairSync } from 'node:crypto';
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { TlsError } from './errors.js';
import { type CertificateRequest, signCertificate } from './signing.js';

export interface SelfSignedOptions {
  /** The directory of `cert.pem` and `key.pem`, which are created if they do not exist. */
  readonly directory: string;
  /** `host:port`, as in URLs. */
  readonly hosts: readonly string[];
  readonly validityYears: number;
}

export interface SelfSignedFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

const YEAR_MS = 365 * 24 * 3600 * 1000;

/**
 * The files of a self-signed certificate (`--auto-tls`). It is created at the first start and reused later.
 * @throws TlsError
 */
export function selfSignedFiles(
  options: SelfSignedOptions,
  dependencies: { readonly clock: Clock; readonly logger: Logger },
): SelfSignedFiles {
  const { logger, clock } = dependencies;
  if (options.validityYears === 0) {
    const error = 'selfSignedCertValidity is invalid,it should be greater than 0';
    logger.warn('cannot generate cert', { error });
    throw new TlsError(error);
  }
  const certFile = resolve(join(options.directory, 'cert.pem'));
  const keyFile = resolve(join(options.directory, 'key.pem'));
  if (existsSync(certFile) && existsSync(keyFile)) return { certFile, keyFile };
  const notBeforeMs = clock.unixMs();
  const notAfterMs = notBeforeMs + options.validityYears * YEAR_MS;
  logger.warn('automatically generate certificates', {
    'certificate-validity-bound-not-after': new Date(notAfterMs).toISOString(),
  });
  const { cert, key } = selfSignedCertificate(options.hosts, notBeforeMs, notAfterMs);
  try {
    makeDirectories(resolve(options.directory));
    // Write each file completely or not at all: the next start would treat incomplete files as valid.
    writeWhole(keyFile, key, 0o600);
    logger.info('created key file', { path: keyFile });
    writeWhole(certFile, cert, 0o644);
    logger.info('created cert file', { path: certFile });
  } catch (error) {
    throw new TlsError(`cannot write self-signed certificates: ${errorText(error)}`, {
      cause: error,
    });
  }
  return { certFile, keyFile };
}

/** Node's recursive mkdir reports a read-only file system as a missing directory. */
function makeDirectories(path: string): void {
  if (existsSync(path)) return;
  makeDirectories(dirname(path));
  try {
    mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    // Another member may have made a common parent meanwhile.
    if (!existsSync(path)) throw error;
  }
}

function writeWhole(path: string, text: string, mode: number): void {
  writeFileSync(`${path}.tmp`, text, { mode, flush: true });
  renameSync(`${path}.tmp`, path);
}

/** Creates a self-signed certificate for these hosts with a new P-521 key; returns both in PEM format. */
export function selfSignedCertificate(
  hosts: readonly string[],
  notBeforeMs: number,
  notAfterMs: number,
): { cert: string; key: string } {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'secp521r1' });
  const request: CertificateRequest = {
    subject: { O: 'etcd' },
    publicKey,
    isCa: true,
    keyUsages: ['digitalSignature', 'keyEncipherment', 'cRLSign'],
    extendedUsages: ['serverAuth'],
    hosts: [...new Set(hosts)].map(hostOf),
    notBeforeMs,
    notAfterMs,
  };
  return {
    cert: signCertificate(request, privateKey).toString(),
    key: String(privateKey.export({ format: 'pem', type: 'sec1' })),
  };
}

/** The IP address or the DNS name in `host:port`. */
function hostOf(hostPort: string): string {
  return hostPort
    .replace(/:\d*$/, '')
    .replace(/^\[(.*)\]$/, '$1')
    .replace(/%.*$/, '');
}
