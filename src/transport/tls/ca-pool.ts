import type { X509Certificate } from 'node:crypto';
import { errorText } from '../../base/errors.js';
import {
  type Certificate,
  certificateFields,
  ifWellFormed,
  parseX509,
  readCertificate,
} from './certificate.js';
import { inFile, TlsError } from './errors.js';
import { readTlsFile } from './files.js';
import { pemBlocks } from './pem.js';

/**
 * Trusted certificates. Each is parsed when a chain first asks for its name, because a system has
 * more than a hundred. One that turns out to be malformed is not trusted.
 */
export class CaPool {
  /**
   * In PEM format, for OpenSSL: it names them when it asks a client for a certificate, and
   * completes our own chain with them. Its verdict on the other side is ignored.
   */
  readonly forHandshakes: string[];
  readonly #encoded = new Map<string, Buffer[]>();
  readonly #parsed = new Map<string, readonly Certificate[]>();
  readonly #flaws = new Map<string, string>();

  constructor(certificates: readonly Buffer[], forHandshakes: string[] = []) {
    this.forHandshakes = forHandshakes;
    for (const der of certificates) {
      for (const subject of ifWellFormed(() => certificateFields(der).subject.hex)) {
        const others = this.#encoded.getOrInsert(subject, []);
        if (!others.some((other) => other.equals(der))) others.push(der);
      }
    }
  }

  /** Those with this encoded subject. */
  named(subject: string): readonly Certificate[] {
    const encoded = this.#encoded.get(subject);
    if (encoded === undefined) return [];
    const parsed = this.#parsed.get(subject) ?? encoded.flatMap((der) => this.#read(subject, der));
    this.#parsed.set(subject, parsed);
    return parsed;
  }

  /** Why `named` has left one out, if it has. */
  flawOf(subject: string): string | undefined {
    return this.#flaws.get(subject);
  }

  #read(subject: string, der: Buffer): Certificate[] {
    try {
      return [readCertificate(der)];
    } catch (error) {
      this.#flaws.set(subject, errorText(error));
      return [];
    }
  }
}

/**
 * Reads a file of trusted CAs. As in etcd, a certificate may have any label; keys and
 * revocation lists, which etcd refuses here, are skipped.
 * @throws TlsError in Go's wording; also if the file contains none, because then nobody would be trusted
 */
export function readCaFile(caFile: string, read = readTlsFile): X509Certificate[] {
  const certificates = pemBlocks(read(caFile)).flatMap(({ label, der }) => {
    const parse = (): X509Certificate => parseX509(der);
    return label === 'CERTIFICATE' ? [inFile(caFile, parse)] : ifWellFormed(parse);
  });
  if (certificates.length === 0) {
    throw new TlsError(`no certificate found in ${caFile}`, { files: [caFile] });
  }
  return certificates;
}

/** @throws TlsError like {@link readCaFile} */
export function readCaPool(caFile: string, read = readTlsFile): CaPool {
  const certificates = readCaFile(caFile, read);
  return new CaPool(
    certificates.map(({ raw }) => raw),
    certificates.map(String),
  );
}
