/** The keys and signatures that Go reads. OpenSSL knows many more, and is asked only about these. */
import type { KeyObject, X509Certificate } from 'node:crypto';
import { DerReader, Tag } from './der.js';
import { TlsError } from './errors.js';

const RSA = '2a864886f70d010101';
const DSA = '2a8648ce380401';
const ECDSA = '2a8648ce3d0201';
const ED25519 = '2b6570';
/** P-224, P-256, P-384 and P-521. */
const CURVES = ['2b81040021', '2a8648ce3d030107', '2b81040022', '2b81040023'];
const UNCOMPRESSED_POINT = 4;
const MIN_RSA_BITS = 1024;
const MAX_RSA_EXPONENT = 2 ** 31 - 1;

/** RSA and ECDSA with SHA-256, -384 and -512. */
const SIGNATURES = /^(?:2a864886f70d01010[bcd]|2a8648ce3d04030[234])$/;
const RSA_PSS = '2a864886f70d01010a';
const MGF1 = '2a864886f70d010108';
/** With RSA-PSS, the salt is as long as the hash: SHA-256, -384 or -512. */
const SALT_BYTES: Readonly<Record<string, number>> = {
  '608648016503040201': 32,
  '608648016503040202': 48,
  '608648016503040203': 64,
};
const NULL = '0500';

export interface PublicKey {
  /** Undefined if Go reads keys of this type or size, but checks no signature with them. */
  readonly key: KeyObject | undefined;
  readonly rsaBits?: number;
}

/** Reads the `SubjectPublicKeyInfo` of `x509`. Throws if Go cannot. */
export function readPublicKey(info: DerReader, x509: X509Certificate): PublicKey {
  const { oid, parameters } = readAlgorithm(info.read(Tag.sequence));
  const { bytes, unusedBits } = info.readBits();
  if (![RSA, DSA, ECDSA, ED25519].includes(oid)) return { key: undefined };
  if (unusedBits !== 0) throw new RangeError('a key consists of whole bytes');
  if (oid === RSA) {
    if (parameters.hex !== NULL) throw new TlsError('x509: RSA key missing NULL parameters');
    return readRsaKey(new DerReader(bytes).read(Tag.sequence), x509);
  }
  if (oid === DSA) {
    const group = parameters.read(Tag.sequence);
    const numbers = [new DerReader(bytes), group, group, group].map((from) => from.readInteger());
    if (numbers.some((number) => number <= 0n)) throw new RangeError('not a key of DSA');
    return { key: undefined };
  }
  if (oid === ECDSA) {
    const isKnown = parameters.nextTag === Tag.oid && CURVES.includes(parameters.readOid());
    if (!isKnown) throw new TlsError('x509: unsupported elliptic curve');
    if (bytes[0] !== UNCOMPRESSED_POINT) throw new TlsError('x509: compressed public key');
  } else if (parameters.nextTag !== Tag.end) throw new RangeError('Ed25519 has no parameters');
  // This throws if the key has a wrong length, or is not on its curve.
  return { key: x509.publicKey };
}

function readRsaKey(numbers: DerReader, x509: X509Certificate): PublicKey {
  const [modulus, exponent] = [numbers.readInteger(), numbers.readNumber()];
  if (modulus <= 0n || exponent <= 0) throw new RangeError('not a key of RSA');
  const rsaBits = modulus.toString(2).length;
  const hasExponent = exponent > 1 && exponent <= MAX_RSA_EXPONENT && exponent % 2 === 1;
  const isUsable = hasExponent && rsaBits >= MIN_RSA_BITS && modulus % 2n === 1n;
  return { key: isUsable ? x509.publicKey : undefined, rsaBits };
}

/** Whether Go checks signatures of this `AlgorithmIdentifier`. Throws if it is malformed. */
export function isSecureSignature(algorithm: DerReader): boolean {
  const { oid, parameters } = readAlgorithm(algorithm);
  if (oid === ED25519) return parameters.nextTag === Tag.end;
  return oid === RSA_PSS ? isSecurePss(parameters) : SIGNATURES.test(oid);
}

/** RFC 4055 §3.1. What is left out means SHA-1. */
function isSecurePss(parameters: DerReader): boolean {
  try {
    const fields = parameters.read(Tag.sequence);
    const hash = readAlgorithm(fields.read(0xa0).read(Tag.sequence));
    const mask = readAlgorithm(fields.read(0xa1).read(Tag.sequence));
    const maskHash = readAlgorithm(mask.parameters.read(Tag.sequence));
    return (
      mask.oid === MGF1 &&
      maskHash.oid === hash.oid &&
      [hash, maskHash].every((one) => ['', NULL].includes(one.parameters.hex)) &&
      fields.read(0xa2).readNumber() === SALT_BYTES[hash.oid] &&
      (fields.readOptional(0xa3)?.readNumber() ?? 1) === 1
    );
  } catch {
    return false;
  }
}

function readAlgorithm(fields: DerReader): { oid: string; parameters: DerReader } {
  const oid = fields.readOid();
  const parameters = new DerReader(fields.bytes);
  if (fields.nextTag !== Tag.end) fields.read(fields.nextTag);
  return { oid, parameters };
}
