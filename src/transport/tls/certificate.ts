import { X509Certificate } from 'node:crypto';
import { isSecureSignature, type PublicKey, readPublicKey } from './algorithms.js';
import { DerReader, Tag } from './der.js';
import { TlsError } from './errors.js';
import { type Extensions, readExtensions } from './extensions.js';
import { readCommonName } from './name-syntax.js';
import { pemText } from './pem.js';

const VERSION = 0xa0;
const ISSUER_ID = 0x81;
const SUBJECT_ID = 0x82;
const EXTENSIONS = 0xa3;

/** A certificate (RFC 5280 §4.1) that Go can read, too. OpenSSL checks its signature. */
export interface Certificate extends Extensions, PublicKey {
  readonly x509: X509Certificate;
  readonly version: number;
  /** Its bytes read without a sign, as in `RevokedSerials`. */
  readonly serial: bigint;
  readonly hasNegativeSerial: boolean;
  /** The encoded names. Go compares their bytes, not their meaning. */
  readonly issuer: string;
  readonly subject: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly encodedKey: string;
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
export function readCertificate(der: Buffer): Certificate {
  return orMalformed(() => {
    const fields = certificateFields(der);
    const { version, serial, algorithm, validity, extensions, signature } = fields;
    if (version < 1 || version > 3) throw new TlsError('x509: invalid version');
    // Go would overlook them, and with them the limits that the issuer has meant to set.
    if (extensions !== undefined && version < 3) throw new RangeError('extensions need version 3');
    if (signature.read(Tag.sequence).hex !== algorithm.hex) throw new RangeError('two algorithms');
    signature.readBits();
    const x509 = parseX509(der);
    return {
      x509,
      version,
      serial: fields.unsignedSerial,
      hasNegativeSerial: serial < 0n,
      issuer: encodedName(fields.issuer),
      subject: encodedName(fields.subject),
      encodedKey: fields.key.hex,
      notBeforeMs: readTime(validity),
      notAfterMs: readTime(validity),
      hasSecureSignature: isSecureSignature(algorithm),
      ...readExtensions(extensions),
      ...readPublicKey(fields.key, x509),
    };
  });
}

/**
 * Splits a certificate, without the cost of parsing its fields.
 * @throws TlsError
 */
export function certificateFields(der: Buffer) {
  return orMalformed(() => {
    const whole = new DerReader(der).read(Tag.sequence);
    const signed = whole.read(Tag.sequence);
    const fields = {
      version: (signed.readOptional(VERSION)?.readNumber() ?? 0) + 1,
      unsignedSerial: new DerReader(signed.bytes).read(Tag.integer).unsigned,
      serial: signed.readInteger(),
      algorithm: signed.read(Tag.sequence),
      issuer: signed.read(Tag.sequence),
      validity: signed.read(Tag.sequence),
      subject: signed.read(Tag.sequence),
      key: signed.read(Tag.sequence),
    };
    signed.readOptional(ISSUER_ID);
    signed.readOptional(SUBJECT_ID);
    const extensions = signed.readOptional(EXTENSIONS)?.read(Tag.sequence);
    return { ...fields, extensions, signature: whole };
  });
}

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

/** Throws if the name is malformed. */
function encodedName(name: DerReader): string {
  const { hex } = name;
  readCommonName(name);
  return hex;
}

const TIME = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)?(Z|[+-](?!0000)\d{4})$/;

function readTime(validity: DerReader): number {
  const short = validity.readOptional(Tag.utcTime)?.bytes.toString('latin1');
  const text =
    short === undefined
      ? validity.read(Tag.generalizedTime).bytes.toString('latin1')
      : `${short < '50' ? '20' : '19'}${short}`;
  // Only the short form may leave out the seconds.
  const [, year, month, day, hour, minute, second = short && '00', zone] = TIME.exec(text) ?? [];
  const local = `${year}-${month}-${day}T${hour}:${minute}:${second}`;
  const unixMs = Date.parse(`${local}${zone}`);
  // JavaScript would take 30 February for a day in March.
  const isReal = !Number.isNaN(unixMs) && new Date(`${local}Z`).toISOString().startsWith(local);
  if (!isReal) throw new RangeError('not a time');
  return unixMs;
}
