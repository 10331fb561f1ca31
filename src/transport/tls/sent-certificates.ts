/**
 * The only place that asks Node for the certificates of the other side. It never calls `getPeerCertificate` or
 * `toLegacyObject`: they end the process if a key is on a curve without a NIST name, and loop forever if trusted CAs
 * name each other.
 */
import type { TLSSocket } from 'node:tls';
import { ifWellFormed, parseX509 } from './certificate.js';
import { DerReader, Tag } from './der.js';
import { TlsError } from './errors.js';

/** The tag of the other side's certificate in a session of OpenSSL (`i2d_SSL_SESSION`). */
const SESSION_PEER = 0xa3;

export type HandshakenSocket = Pick<TLSSocket, 'getPeerX509Certificate'> & {
  /** OpenSSL's side of the socket. It is not documented, so a later Node.js may lack it. */
  readonly ssl?: {
    getSession?(): Buffer | undefined;
  };
};

/**
 * The other side's own certificate. It is read from the session, which leaves the connection's issuers untouched.
 * @throws TlsError
 */
export function leafOf(socket: HandshakenSocket): Buffer {
  const session = new DerReader(socket.ssl?.getSession?.() ?? Buffer.alloc(0)).readOptional(
    Tag.sequence,
  );
  while (session !== undefined && session.nextTag !== Tag.end) {
    if (session.nextTag === SESSION_PEER) return session.read(SESSION_PEER).bytes;
    session.read(session.nextTag);
  }
  const leaf = socket.getPeerX509Certificate();
  if (leaf === undefined) throw new TlsError('x509: no certificate');
  return leaf.raw;
}

/**
 * `tls.connect` and grpc-js call `getPeerCertificate` by themselves. On this socket it then returns
 * only the names that `tls.checkServerIdentity` needs; none if they are unreadable, so that check
 * fails.
 */
export function guardSocket(socket: TLSSocket): TLSSocket {
  const names = () => {
    const { subject = '', subjectAltName } = parseX509(leafOf(socket));
    // OpenSSL escapes both separators within values.
    const CN = subject.split(/\n| \+ /).flatMap((part) => /^CN=(.*)$/.exec(part)?.[1] ?? []);
    return { subject: CN.length === 0 ? {} : { CN }, subjectaltname: subjectAltName };
  };
  return Object.assign(socket, { getPeerCertificate: () => ifWellFormed(names)[0] ?? {} });
}

/**
 * The encoded certificates that the other side has sent, the leaf first.
 * @throws TlsError
 */
export function sentCertificates(socket: HandshakenSocket): Buffer[] {
  const sent = [leafOf(socket)];
  const first = socket.getPeerX509Certificate()?.issuerCertificate;
  for (let next = first; next; next = next.issuerCertificate) sent.push(next.raw);
  return sent;
}
