import type { X509Certificate } from 'node:crypto';
import {
  type ConnectionOptions,
  connect,
  createSecureContext,
  type SecureContext,
  type TLSSocket,
} from 'node:tls';
import { type Clock, systemClock } from '../../base/clock.js';
import { asError } from '../../base/errors.js';
import { type CaPool, readCaPool } from './ca-pool.js';
import { TlsError } from './errors.js';
import { readTlsFile } from './files.js';
import { readKeyPair } from './key-pair.js';
import { checkServerName, indicatedName } from './names.js';
import { guardSocket } from './sent-certificates.js';
import { readSystemCaPool } from './system-cas.js';
import type { WarningLog } from './tolerated-flaws.js';
import { Verifier } from './verifier.js';

/** What a client shows, and whom it trusts. */
export interface TlsClient {
  readonly secureContext: SecureContext;
  /** Undefined: everybody. */
  readonly verifier: Pick<Verifier, 'verify'> | undefined;
}

/**
 * Replaces `tls.connect`. Data written to the socket is sent only if the server is accepted.
 * Otherwise the socket is destroyed with the reason before any listener gets `secureConnect`. That
 * event is still emitted, so wait with {@link secured}.
 */
export type Dialer = (options: ConnectionOptions) => TLSSocket;

export interface ServerRules {
  /** The name that the server's certificate must have; undefined: it has none (a Unix socket). */
  readonly host: string | undefined;
  /** Throws to refuse a certificate that has been verified. */
  readonly check?: (leaf: X509Certificate) => void;
  readonly onRefused?: () => void;
}

export function tlsDialer({ secureContext, verifier }: TlsClient, rules: ServerRules): Dialer {
  const { host, check, onRefused } = rules;
  const verify = (socket: TLSSocket): void => {
    if (verifier === undefined) return;
    const leaf = verifier.verify(socket);
    const mismatch = host === undefined ? undefined : checkServerName(host, leaf);
    if (mismatch !== undefined) throw mismatch;
    check?.(leaf);
  };
  return (options) => {
    const socket = connect({
      ...options,
      secureContext,
      ...(host === undefined ? {} : { servername: indicatedName(host) }),
      // OpenSSL's and Node's rules are replaced by the listener below.
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    });
    return guardSocket(socket).prependOnceListener('secureConnect', () => {
      try {
        verify(socket);
      } catch (error) {
        socket.destroy(asError(error));
        onRefused?.();
      }
    });
  };
}

/** Resolves when the server behind the socket of a {@link Dialer} is accepted. */
export function secured(socket: TLSSocket): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    socket.once('secureConnect', () => socket.destroyed || resolve(socket));
    socket.on('error', reject);
    socket.once('close', () => reject(new TlsError('EOF')));
  });
}

/** Without CAs, those of the system count. They are read when a server has answered. */
export function verifierOfServers(
  cas: CaPool | undefined,
  clock: Clock,
  log?: WarningLog,
): Pick<Verifier, 'verify'> {
  let verifier: Verifier | undefined;
  return {
    verify(socket, check) {
      verifier ??= new Verifier(cas ?? readSystemCaPool(), 'server', clock, log);
      return verifier.verify(socket, check);
    },
  };
}

export interface ClientFiles {
  /** Paths; empty: none. */
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  readonly skipsVerification: boolean;
}

/**
 * A client that reads its files once.
 * @throws TlsError
 */
export function readTlsClient(files: ClientFiles): TlsClient {
  const { certFile, keyFile, caFile, skipsVerification } = files;
  if ((certFile === '') !== (keyFile === '')) {
    const given = `[key: ${keyFile}, cert: ${certFile}]`;
    throw new TlsError(`KeyFile and CertFile must both be present${given}`);
  }
  const keyPair = certFile === '' ? undefined : readKeyPair(certFile, keyFile);
  const cas = caFile === '' ? undefined : readTrusted(caFile, skipsVerification);
  return {
    secureContext: createSecureContext({
      ...(keyPair === undefined ? {} : { cert: keyPair.cert, key: keyPair.key }),
      ca: cas?.forHandshakes ?? [],
      minVersion: 'TLSv1.2',
    }),
    verifier: skipsVerification ? undefined : verifierOfServers(cas, systemClock),
  };
}

/** If nothing is verified, the file only has to exist: scripts pass `/dev/null`. */
function readTrusted(caFile: string, skipsVerification: boolean): CaPool | undefined {
  try {
    return readCaPool(caFile);
  } catch (error) {
    if (!skipsVerification) throw error;
    readTlsFile(caFile);
    return undefined;
  }
}
