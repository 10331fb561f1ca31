import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { parseX509 } from './certificate.js';
import { inFile, TlsError } from './errors.js';
import { readTlsFile } from './files.js';
import { pemBlocks, pemText } from './pem.js';

/** A certificate with its issuers, and its key, in PEM format. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
  readonly leaf: X509Certificate;
  /** The leaf and its issuers. */
  readonly chain: readonly X509Certificate[];
}

/**
 * Reads a certificate and its key.
 * @throws TlsError in Go's wording if they cannot be read or do not match
 */
export function readKeyPair(certFile: string, keyFile: string, read = readTlsFile): KeyPair {
  const certBytes = read(certFile);
  const keyBytes = read(keyFile);
  const chain = inFile(certFile, () => parseCertificates(certBytes));
  const privateKey = inFile(keyFile, () => parseKey(keyBytes));
  const [leaf] = chain;
  if (!leaf.checkPrivateKey(privateKey)) {
    throw new TlsError(`tls: private key does not match public key (${keyFile}, ${certFile})`, {
      files: [keyFile, certFile],
    });
  }
  // Encoded again, because OpenSSL reads fewer layouts than Go.
  const cert = chain.map(({ raw }) => pemText('CERTIFICATE', raw)).join('');
  const keyPair = {
    cert,
    key: String(privateKey.export({ format: 'pem', type: 'pkcs8' })),
    leaf,
    chain,
  };
  checkUsable(keyPair, certFile);
  return keyPair;
}

/** @throws TlsError */
export function readPrivateKey(keyFile: string): KeyObject {
  const bytes = readTlsFile(keyFile);
  return inFile(keyFile, () => parseKey(bytes));
}

/** OpenSSL refuses a short key or a weak signature. After a renewal, the former pair has to stay. */
function checkUsable({ cert, key }: KeyPair, certFile: string): void {
  try {
    createSecureContext({ cert, key, ca: [] });
  } catch (error) {
    const { reason, message } = error as Error & { reason?: string };
    throw new TlsError(`tls: cannot use the certificate: ${reason ?? message} (${certFile})`, {
      files: [certFile],
    });
  }
}

function parseCertificates(file: Buffer): [X509Certificate, ...X509Certificate[]] {
  const blocks = pemBlocks(file);
  const [leaf, ...issuers] = blocks
    .filter(({ label }) => label === 'CERTIFICATE')
    .map(({ der }) => parseX509(der));
  if (leaf === undefined) throw new TlsError(missing('certificate', 'CERTIFICATE', blocks));
  return [leaf, ...issuers];
}

function missing(what: string, label: string, blocks: readonly { label: string }[]): string {
  if (blocks.length === 0) return `tls: failed to find any PEM data in ${what} input`;
  const [only] = blocks;
  if (what === 'certificate' && blocks.length === 1 && only?.label.endsWith('PRIVATE KEY')) {
    return (
      'tls: failed to find certificate PEM data in certificate input, ' +
      'but did find a private key; PEM inputs may have been switched'
    );
  }
  if (what === 'key' && blocks.length === 1 && only?.label === 'CERTIFICATE') {
    return 'tls: found a certificate rather than a key in the PEM for the private key';
  }
  const found = blocks.map((block) => block.label).join(' ');
  const skipped = `after skipping PEM blocks of the following types: [${found}]`;
  return `tls: failed to find ${label} in ${what} input ${skipped}`;
}

/** As in Go, the label does not have to name the format of the key. */
function parseKey(file: Buffer): KeyObject {
  const blocks = pemBlocks(file);
  const found = blocks.find(
    ({ label }) => label === 'PRIVATE KEY' || label.endsWith(' PRIVATE KEY'),
  );
  if (found === undefined) {
    throw new TlsError(missing('key', 'PEM block with type ending in "PRIVATE KEY"', blocks));
  }
  for (const type of ['pkcs8', 'pkcs1', 'sec1'] as const) {
    try {
      return createPrivateKey({ key: found.der, format: 'der', type });
    } catch {
      // It has another format, or none.
    }
  }
  const isEncrypted = [found.label, ...found.headers].some((text) => text.includes('ENCRYPTED'));
  throw new TlsError(`tls: failed to parse private key${isEncrypted ? ': it is encrypted' : ''}`);
}
