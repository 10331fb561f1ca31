import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { TlsError } from './errors.js';

/** The names for which a certificate is valid. */
export interface CertificateNames {
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
}

/**
 * `DNS:name` and `IP Address:address`, quoted as JSON if they contain special characters. Node escapes commas in all names, so
 * none can contain what looks like another.
 */
const ENTRY = /(?:^|, )(DNS|IP Address):("(?:[^"\\]|\\.)*"|[^,]*)/g;

/** The subject alternative names of a certificate. */
export function certificateNames(certificate: X509Certificate): CertificateNames {
  const dnsNames: string[] = [];
  const ipAddresses: string[] = [];
  for (const [, kind, text = ''] of (certificate.subjectAltName ?? '').matchAll(ENTRY)) {
    const name = text.startsWith('"') ? String(JSON.parse(text)) : text;
    if (kind === 'DNS') dnsNames.push(name);
    else ipAddresses.push(name);
  }
  return { dnsNames, ipAddresses };
}

/** The common name of the subject; empty if there is none. */
export function commonName(certificate: X509Certificate): string {
  const { CN } = certificate.toLegacyObject().subject;
  return (Array.isArray(CN) ? CN.at(-1) : CN) ?? '';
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
  if (isIP(address) !== 0) return spellingsOf(address).some((ip) => certificate.checkIP(ip));
  const name = host.toLowerCase();
  return certificateNames(certificate).dnsNames.some((pattern) =>
    matches(pattern.toLowerCase(), name),
  );
}

/** To Go, an address of IPv4 is the same as its form in IPv6. */
function spellingsOf(address: string): string[] {
  const short = address.replace(/^::ffff:(?=\d+\.)/i, '');
  return isIP(short) === 4 ? [short, `::ffff:${short}`] : [address];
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
  return new TlsError(
    `tls: failed to verify certificate: x509: certificate is ${valid}, not ${host}`,
  );
}
