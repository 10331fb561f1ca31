import type { X509Certificate } from 'node:crypto';
import {
  type Certificate,
  ifWellFormed,
  parseX509,
  readCertificate,
  subjectOf,
} from './certificate.js';
import { inFile, TlsError } from './errors.js';
import { readTlsFile } from './files.js';
import { pemBlocks } from './pem.js';

/**
 * Trusted certificates. Each is parsed when a chain first asks for its name, because a system has
 * more than a hundred. One that turns out to be malformed is not trusted.
 */
export class Authorities {
  /**
   * In PEM format, for OpenSSL: it names them when it asks a client for a certificate, and completes
   * our own chain with them. Its opinion of the other side does not count.
   */
  readonly forHandshakes: string[];
  readonly #encoded = new Map<string, Buffer[]>();
  readonly #parsed = new Map<string, readonly Certificate[]>();

  constructor(certificates: readonly Buffer[], forHandshakes: string[] = []) {
    this.forHandshakes = forHandshakes;
    for (const der of certificates) {
      for (const subject of ifWellFormed(() => subjectOf(der))) {
        const others = this.#encoded.get(subject) ?? [];
        if (!others.some((other) => other.equals(der)))
          this.#encoded.set(subject, [...others, der]);
      }
    }
  }

  /** Those with this encoded subject. */
  named(subject: string): readonly Certificate[] {
    const encoded = this.#encoded.get(subject);
    if (encoded === undefined) return [];
    const parsed =
      this.#parsed.get(subject) ??
      encoded.flatMap((der) => ifWellFormed(() => readCertificate(parseX509(der))));
    this.#parsed.set(subject, parsed);
    return parsed;
  }
}

/**
 * Reads a file of trusted authorities. As in etcd, a certificate may have any label; keys and
 * revocation lists, which etcd refuses here, are skipped.
 * @throws TlsError in Go's wording; also if the file contains none, because then nobody would be trusted
 */
export function readAuthorities(caFile: string): Authorities {
  const certificates = pemBlocks(readTlsFile(caFile)).flatMap(({ label, der }) => {
    const parse = (): X509Certificate => parseX509(der);
    return label === 'CERTIFICATE' ? [inFile(caFile, parse)] : ifWellFormed(parse);
  });
  if (certificates.length === 0) throw new TlsError(`no certificate found in ${caFile}`);
  return new Authorities(
    certificates.map(({ raw }) => raw),
    withoutCircles(certificates).map(String),
  );
}

/**
 * When Node lists a chain, it follows the issuers among these up to one that has issued itself, and
 * forever if they name each other. It does not ask whether they may sign, so only names count here.
 */
function withoutCircles(certificates: readonly X509Certificate[]): X509Certificate[] {
  const issuers = new Map<X509Certificate, X509Certificate[]>();
  const subjects = certificates.map(({ subject }) => roughly(subject));
  for (const issued of certificates) {
    if (issued.checkIssued(issued)) continue;
    const name = roughly(issued.issuer);
    issuers.set(
      issued,
      certificates.filter((other, at) => other !== issued && subjects[at] === name),
    );
  }
  const issuersOf = (issued: X509Certificate): X509Certificate[] => issuers.get(issued) ?? [];
  return certificates.filter((certificate) => {
    const above = new Set(issuersOf(certificate));
    for (const issuer of above) for (const next of issuersOf(issuer)) above.add(next);
    return !above.has(certificate);
  });
}

/** The same for all names that OpenSSL takes for equal: it ignores case, spaces and some order. */
function roughly(name = ''): string {
  const words =
    name
      .toLowerCase()
      .replace(/\\0[9a-d]/g, ' ')
      .match(/[a-z0-9]+/g) ?? [];
  return words.sort().join(' ');
}
