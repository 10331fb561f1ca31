import type { Socket } from 'node:net';
import type { ClientIdentity } from './handler.js';
import { commonName, verifiedCertificate } from './tls/index.js';

/**
 * The client's identity according to its connection. `certificatesNameUsers`: the common name of a verified
 * certificate is used as the user name.
 */
export function clientIdentity(socket: Socket, certificatesNameUsers: boolean): ClientIdentity {
  const address = socket.remoteAddress ?? '';
  const certificate = certificatesNameUsers ? verifiedCertificate(socket) : undefined;
  const name = certificate === undefined ? undefined : commonName(certificate);
  return { address, commonName: name };
}
