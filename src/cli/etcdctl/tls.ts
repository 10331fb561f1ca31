import { type ClientFiles, readTlsClient, type TlsClient } from '../../transport/tls/dialer.js';
import { TlsError } from '../../transport/tls/errors.js';
import { badArguments } from '../framework/exit.js';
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
  return {
    client: readClient({ certFile, keyFile, caFile, skipsVerification: insecureSkipVerify }),
    serverName: serverName === '' ? undefined : serverName,
  };
}

function readClient(files: ClientFiles): TlsClient {
  try {
    return readTlsClient(files);
  } catch (error) {
    throw error instanceof TlsError ? badArguments(error.message) : error;
  }
}
