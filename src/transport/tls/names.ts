import type { X509Certificate } from 'node:crypto';
import { isIP, SocketAddress } from 'node:net';
import { WRONG_HOST_CODE } from '../../base/errors.js';
import { certificateFields } from './certificate.js';
import { TlsError } from './errors.js';
import { NameKind, readExtensions } from './extensions.js';
import { readCommonName } from './name-syntax.js';

/** The names for which a certificate is valid. */
export interface CertificateNames {
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
}

/**
 * The subject alternative names of a certificate. OpenSSL would report none if it rejects a name of
 * another kind, and a peer without names may connect from any address. Throws if they are
 * malformed.
 */
export function certificateNames({ raw }: X509Certificate): CertificateNames {
  const { names = [] } = readExtensions(certificateFields(raw).extensions);
  const ofKind = (wanted: number): Buffer[] =>
    names.filter(({ kind }) => kind === wanted).map(({ bytes }) => bytes);
  return {
    dnsNames: ofKind(NameKind.dns).map(String),
    ipAddresses: ofKind(NameKind.address).map(addressText),
  };
}

function addressText(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.');
  const groups = Array.from({ length: 8 }, (_, at) => bytes.readUInt16BE(2 * at).toString(16));
  return groups.join(':').toUpperCase();
}

/** The common name of the subject; empty if there is none. Throws if the subject is malformed. */
export function commonName({ raw }: X509Certificate): string {
  return readCommonName(certificateFields(raw).subject);
}

/** More than DNS allows: names with underscores are common in containers. */
const HOST_NAME = /^[a-z0-9_][a-z0-9_-]*(\.[a-z0-9_][a-z0-9_-]*)*$/;

/**
 * Whether a certificate is valid for a host name or an IP address, by the rules of Go: only the alternative names count,
 * not the common name, and `*.x` stands for one label before any name `x`. OpenSSL demands two labels in `x`, and that none
 * contains an underscore.
 */
export function isForHost(certificate: X509Certificate, host: string): boolean {
  // The zone of a link-local address (`fe80::1%eth0`) means something only on this machine.
  const address = host.replace(/^\[(.*)\]$/, '$1').replace(/%.*$/, '');
  const { dnsNames, ipAddresses } = certificateNames(certificate);
  if (isIP(address) !== 0) return ipAddresses.map(shortest).includes(shortest(address));
  const name = host.toLowerCase();
  return dnsNames.some((pattern) => matches(pattern.toLowerCase(), name));
}

/** To Go, an address of IPv4 is the same as its form in IPv6. */
function shortest(address: string): string {
  if (!address.includes(':')) return address;
  return new SocketAddress({ address, family: 'ipv6' }).address.replace(/^::ffff:(?=\d+\.)/, '');
}

function matches(pattern: string, host: string): boolean {
  const name = withoutFinalDot(host);
  const isRegular = HOST_NAME.test(name) && HOST_NAME.test(pattern.replace(/^\*\./, ''));
  if (!isRegular) return pattern === host && name !== '';
  return pattern === name || pattern === name.replace(/^[^.]+/, '*');
}

/** A name that ends in a dot is complete (`etcd-0.etcd.default.svc.cluster.local.`). Certificates contain it without. */
const withoutFinalDot = (host: string): string => host.replace(/\.$/, '');

/**
 * The name of a server for the beginning of the handshake (RFC 6066 §3), which contains neither addresses nor a final dot;
 * Go's servers refuse it otherwise. Empty: none.
 */
export function indicatedName(host: string): string {
  return isIP(host) === 0 ? withoutFinalDot(host) : '';
}

/**
 * Replaces Node's `tls.checkServerIdentity`, whose rules differ from Go's: the reason in Go's wording if a server's
 * certificate is not valid for its host.
 */
export function checkServerName(host: string, certificate: X509Certificate): TlsError | undefined {
  if (isForHost(certificate, host)) return undefined;
  const { dnsNames, ipAddresses } = certificateNames(certificate);
  const names = [...dnsNames, ...ipAddresses].join(', ');
  const valid = names === '' ? 'not valid for any names' : `valid for ${names}`;
  const message = `tls: failed to verify certificate: x509: certificate is ${valid}, not ${host}`;
  return Object.assign(new TlsError(message), { code: WRONG_HOST_CODE });
}
