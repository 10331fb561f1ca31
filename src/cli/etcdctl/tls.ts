import { readFileSync } from 'node:fs';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { asError } from '../../base/errors.js';
import { systemAuthorities } from '../../transport/tls/system-authorities.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { openErrorText } from './file-errors.js';
import type { TlsSettings } from './grpc/tls-socket.js';

export interface TlsOptions {
  /** Paths of files; empty: none. */
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  readonly insecureTransport: boolean;
  readonly insecureSkipVerify: boolean;
  /** The name that the server's certificate must have; empty: the endpoint's name. */
  readonly serverName: string;
}

/**
 * The TLS settings; undefined if connections use no TLS unless their endpoint requires it.
 * @throws CommandError if files cannot be used
 */
export function tlsSettings(options: TlsOptions): TlsSettings | undefined {
  const { certFile, keyFile, caFile, serverName, insecureSkipVerify } = options;
  const hasFiles = certFile !== '' || keyFile !== '' || caFile !== '' || serverName !== '';
  if (!hasFiles && options.insecureTransport && !insecureSkipVerify) return undefined;
  if ((certFile === '') !== (keyFile === '')) {
    const files = `[key: ${keyFile}, cert: ${certFile}]`;
    throw badArguments(`KeyFile and CertFile must both be present${files}`);
  }
  // Like the original etcdctl, trust the authorities in the file also if others have issued their certificates.
  const material: SecureContextOptions = { allowPartialTrustChain: true };
  if (certFile !== '') material.cert = read(certFile);
  if (keyFile !== '') material.key = read(keyFile);
  material.ca = caFile === '' ? systemAuthorities() : read(caFile);
  return {
    context: hasFiles ? contextOf(material, certFile, caFile) : undefined,
    rejectUnauthorized: !insecureSkipVerify,
    serverName: serverName === '' ? undefined : serverName,
  };
}

const badArguments = (message: string): CommandError =>
  new CommandError(EXIT.badArguments, message);

function contextOf(material: SecureContextOptions, certFile: string, caFile: string) {
  try {
    return createSecureContext(material);
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? String(error.code) : '';
    if (code === 'ERR_OSSL_X509_KEY_VALUES_MISMATCH') {
      throw badArguments('tls: private key does not match public key');
    }
    const files = [certFile, caFile].filter((path) => path !== '').join(', ');
    const reason = asError(error).message;
    throw badArguments(`tls: failed to read the certificates or the key in ${files}: ${reason}`);
  }
}

function read(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw badArguments(openErrorText(path, error));
  }
}
