import { type KeyObject, X509Certificate } from 'node:crypto';
import { DerReader, Tag } from './der.js';
import { TlsError } from './errors.js';
import { type Extensions, readExtensions } from './extensions.js';
import { pemText } from './pem.js';

const VERSION = 0xa0;
const ISSUER_ID = 0x81;
const SUBJECT_ID = 0x82;
const EXTENSIONS = 0xa3;

/** RSA and ECDSA with SHA-256, -384 and -512, and Ed25519. */
const SIGNATURES = /^(?:2a864886f70d01010[bcd]|2a8648ce3d04030[234]|2b6570)$/;
const RSA_PSS = '2a864886f70d01010a';
const MGF1 = '2a864886f70d010108';
/** With RSA-PSS, the salt is as long as the hash: SHA-256, -384 or -512. */
const SALT_BYTES: Readonly<Record<string, bigint>> = {
  '608648016503040201': 32n,
  '608648016503040202': 48n,
  '608648016503040203': 64n,
};
const CURVES = ['secp224r1', 'prime256v1', 'secp384r1', 'secp521r1'];
const MIN_RSA_BITS = 1024;
/** Larger keys and exponents would let a stranger keep the processor busy. */
const MAX_RSA_BITS = 8192;
const MAX_RSA_EXPONENT = 2n ** 31n - 1n;

/**
 * A certificate (RFC 5280 §4.1). OpenSSL checks its structure and signature; the fields that Node
 * does not show are read here.
 */
export interface Certificate extends Extensions {
  readonly x509: X509Certificate;
  readonly version: number;
  /** The encoded names. Go compares their bytes, not their meaning. */
  readonly issuer: string;
  readonly subject: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly encodedKey: string;
  /** Undefined if Go does not use keys of this type or size. */
  readonly key: KeyObject | undefined;
  readonly hasSecureSignature: boolean;
}

/** @throws TlsError */
export function parseX509(der: Buffer): X509Certificate {
  return orMalformed(() => {
    // Given DER, Node would first look for a PEM block in it, which may be another certificate.
    const x509 = new X509Certificate(pemText('CERTIFICATE', der));
    if (!x509.raw.equals(der)) throw new RangeError('not DER, or followed by something');
    return x509;
  });
}

/** @throws TlsError */
export function readCertificate(x509: X509Certificate): Certificate {
  return orMalformed(() => {
    const { version, signature, issuer, validity, subject, rest } = firstFields(x509.raw);
    if (version > 3) throw new RangeError('unknown version');
    const encodedKey = rest.read(Tag.sequence).hex;
    rest.readOptional(ISSUER_ID);
    rest.readOptional(SUBJECT_ID);
    const extensions = rest.readOptional(EXTENSIONS)?.read(Tag.sequence);
    // Go would overlook them, and with them the limits that the issuer has meant to set.
    if (extensions !== undefined && version < 3) throw new RangeError('extensions need version 3');
    return {
      ...{ x509, version, issuer, subject, encodedKey },
      notBeforeMs: readTime(validity),
      notAfterMs: readTime(validity),
      key: isUsable(x509.publicKey, encodedKey) ? x509.publicKey : undefined,
      hasSecureSignature: isSecure(signature),
      ...readExtensions(extensions),
    };
  });
}

/**
 * The encoded subject, without the cost of parsing the rest.
 * @throws TlsError
 */
export const subjectOf = (der: Buffer): string => orMalformed(() => firstFields(der).subject);

/** The serial number in the form of `RevokedSerials`. */
export const serialOf = ({ raw }: X509Certificate): bigint => firstFields(raw).serial.unsigned;

/** The result of `read`, or nothing if it throws. */
export function ifWellFormed<Value>(read: () => Value): Value[] {
  try {
    return [read()];
  } catch {
    return [];
  }
}

function orMalformed<Result>(read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    throw error instanceof TlsError ? error : new TlsError('x509: malformed certificate');
  }
}

function firstFields(der: Buffer) {
  const rest = new DerReader(der).read(Tag.sequence).read(Tag.sequence);
  return {
    version: Number(rest.readOptional(VERSION)?.read(Tag.integer).unsigned ?? 0) + 1,
    serial: rest.read(Tag.integer),
    signature: rest.read(Tag.sequence),
    issuer: rest.read(Tag.sequence).hex,
    validity: rest.read(Tag.sequence),
    subject: rest.read(Tag.sequence).hex,
    rest,
  };
}

function readTime(validity: DerReader): number {
  const short = validity.readOptional(Tag.utcTime)?.bytes.toString('latin1');
  const text =
    short === undefined
      ? validity.read(Tag.generalizedTime).bytes.toString('latin1')
      : `${short < '50' ? '20' : '19'}${short}`;
  const [, year, month, day, hour, minute, second = '00', zone] =
    /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)?(Z|[+-]\d{4})$/.exec(text) ?? [];
  const unixMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}${zone}`);
  if (Number.isNaN(unixMs)) throw new RangeError('not a time');
  return unixMs;
}

function isUsable(key: KeyObject, encodedKey: string): boolean {
  if (key.asymmetricKeyType === 'ed25519') return true;
  const details = key.asymmetricKeyDetails ?? {};
  const { namedCurve = '', modulusLength = 0, publicExponent = 0n } = details;
  if (key.asymmetricKeyType === 'ec') {
    // OpenSSL also gives a name to a curve whose parameters are spelled out.
    const algorithm = new DerReader(Buffer.from(encodedKey, 'hex')).read(Tag.sequence);
    algorithm.read(Tag.oid);
    return algorithm.nextTag === Tag.oid && CURVES.includes(namedCurve);
  }
  const hasSize = modulusLength >= MIN_RSA_BITS && modulusLength <= MAX_RSA_BITS;
  const hasExponent = publicExponent > 2n && publicExponent <= MAX_RSA_EXPONENT;
  return key.asymmetricKeyType === 'rsa' && hasSize && hasExponent;
}

function isSecure(algorithm: DerReader): boolean {
  const oid = algorithm.read(Tag.oid).hex;
  if (oid !== RSA_PSS) return SIGNATURES.test(oid);
  // RFC 4055 §3.1; what is left out means SHA-1.
  const parameters = algorithm.read(Tag.sequence);
  const hash = parameters.readOptional(0xa0)?.read(Tag.sequence).read(Tag.oid).hex ?? '';
  const mask = parameters.readOptional(0xa1)?.read(Tag.sequence);
  if (mask?.read(Tag.oid).hex !== MGF1) return false;
  if (mask.read(Tag.sequence).read(Tag.oid).hex !== hash) return false;
  const saltBytes = parameters.readOptional(0xa2)?.read(Tag.integer).unsigned;
  return saltBytes !== undefined && saltBytes === SALT_BYTES[hash];
}
