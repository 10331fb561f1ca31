import { DerReader, Tag } from './der.js';
import { inFile, TlsError } from './errors.js';
import { readTlsFile } from './files.js';
import { pemBlocks } from './pem.js';

/** The serial numbers of revoked certificates. */
export type RevokedSerials = ReadonlySet<bigint>;

const TIMES: readonly number[] = [Tag.utcTime, Tag.generalizedTime];
const EXTENSIONS = 0xa0;

/**
 * Reads a certificate revocation list (RFC 5280 §5), in DER format as in etcd, or in PEM format, which most
 * programs write. Like etcd, we use only the serial numbers: whoever can write the file is trusted, so its
 * signature and dates are not checked.
 * @throws TlsError
 */
export function readRevocationList(path: string, read = readTlsFile): RevokedSerials {
  const file = read(path);
  return inFile(path, () => parseRevocationList(file));
}

/** @throws TlsError */
export function parseRevocationList(file: Buffer): RevokedSerials {
  const blocks = pemBlocks(file).filter(({ label }) => label === 'X509 CRL');
  const lists = blocks.length > 0 ? blocks.map((block) => block.der) : [file];
  const serials = new Set<bigint>();
  try {
    for (const list of lists) addSerials(list, serials);
  } catch {
    throw new TlsError('x509: malformed crl');
  }
  return serials;
}

/**
 * Adds the serial numbers of a `CertificateList` (RFC 5280 §5.1). Reads nothing else: lists may be long, and the main thread
 * waits meanwhile. The library that reads certificates elsewhere refuses lists of more than about 3,000 entries.
 */
function addSerials(der: Buffer, serials: Set<bigint>): void {
  const list = new DerReader(der).read(Tag.sequence).read(Tag.sequence);
  if (list.nextTag === Tag.integer) list.read(Tag.integer); // version
  list.read(Tag.sequence); // signature
  list.read(Tag.sequence); // issuer
  // thisUpdate, and nextUpdate, which may be missing
  while (TIMES.includes(list.nextTag)) list.read(list.nextTag);
  // A CA that has revoked nobody omits the entries.
  if (list.nextTag === Tag.end || list.nextTag === EXTENSIONS) return;
  const entries = list.read(Tag.sequence);
  while (entries.nextTag !== Tag.end)
    serials.add(entries.read(Tag.sequence).read(Tag.integer).unsigned);
}
