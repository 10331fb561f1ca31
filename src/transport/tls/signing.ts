/** Writes certificates (RFC 5280): the library encodes them, and Node signs them. */
import { createHash, type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { Extension, Name, TBSCertificate } from '@peculiar/asn1-x509';
import { CaPool } from './ca-pool.js';
import { readCertificate } from './certificate.js';
import { asArrayBuffer, asBuffer, certificateLibrary } from './certificate-library.js';
import { findChain, type Role } from './chain.js';
import { TlsError } from './errors.js';

export interface Validity {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export interface CertificateRequest extends Validity {
  readonly subject: Readonly<Partial<Record<keyof typeof ATTRIBUTES, string>>>;
  readonly publicKey: KeyObject;
  readonly isCa: boolean;
  readonly keyUsages: readonly (
    | 'digitalSignature'
    | 'keyEncipherment'
    | 'keyCertSign'
    | 'cRLSign'
  )[];
  /** Without any, it may be used for everything. */
  readonly extendedUsages: readonly ('serverAuth' | 'clientAuth')[];
  /** IP addresses and DNS names. */
  readonly hosts: readonly string[];
  /** The certificate that this one replaces. Its usages and other extensions stay, and `hosts` add to its names. */
  readonly predecessor?: X509Certificate | undefined;
}

const ATTRIBUTES = { O: '2.5.4.10', OU: '2.5.4.11', CN: '2.5.4.3' } as const;

/** By the curve or the type of a key. Only RSA has parameters, which are NULL (RFC 4055 §5). */
const SIGNATURES: Readonly<Record<string, { hash: string | null; id: string; parameters?: null }>> =
  {
    prime256v1: { hash: 'sha256', id: '1.2.840.10045.4.3.2' },
    secp384r1: { hash: 'sha384', id: '1.2.840.10045.4.3.3' },
    secp521r1: { hash: 'sha512', id: '1.2.840.10045.4.3.4' },
    rsa: { hash: 'sha256', id: '1.2.840.113549.1.1.11', parameters: null },
    ed25519: { hash: null, id: '1.3.101.112' },
  };

/**
 * A certificate that is signed with the key of `issuer`, or else by itself.
 * @throws TlsError if etcd does not accept signatures of this key
 */
export function signCertificate(
  request: CertificateRequest,
  signingKey: KeyObject,
  issuer?: X509Certificate,
): X509Certificate {
  const { AsnConvert, x509 } = certificateLibrary();
  const publicKey = request.publicKey.export({ format: 'der', type: 'spki' });
  const subject = nameOf(request.subject);
  const above = issuer && contentOf(issuer);
  const content = new x509.TBSCertificate({
    version: x509.Version.v3,
    issuer: above?.subject ?? subject,
    subject,
    subjectPublicKeyInfo: AsnConvert.parse(publicKey, x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions(extensionsOf(request, publicKey, above)),
  });
  return signContent(content, request, signingKey);
}

/**
 * The same certificate with other dates.
 * @throws TlsError like {@link signCertificate}
 */
export function signAgain(
  certificate: X509Certificate,
  validity: Validity,
  signingKey: KeyObject,
): X509Certificate {
  return signContent(contentOf(certificate), validity, signingKey);
}

/**
 * Judges a certificate as a member does that trusts this CA.
 * @throws TlsError
 */
export function checkIssued(
  certificate: X509Certificate,
  ca: X509Certificate,
  role: Role,
  unixMs: number,
): void {
  const [leaf, cas] = [readCertificate(certificate.raw), new CaPool([ca.raw])];
  findChain({ leaf, intermediates: [], cas, role, unixMs });
}

function contentOf({ raw }: X509Certificate): TBSCertificate {
  const { AsnConvert, x509 } = certificateLibrary();
  return AsnConvert.parse(raw, x509.Certificate).tbsCertificate;
}

function signContent(content: TBSCertificate, validity: Validity, key: KeyObject): X509Certificate {
  const { AsnConvert, x509 } = certificateLibrary();
  const keyType = key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? '';
  const signature = SIGNATURES[keyType];
  if (signature === undefined) {
    throw new TlsError(
      `cannot sign with a key of type ${keyType}: use RSA, Ed25519, P-256, P-384 or P-521`,
    );
  }
  const { hash, id, ...parameters } = signature;
  // RFC 5280 §4.1.2.5 allows no fractions of a second.
  const date = (unixMs: number): Date => new Date(unixMs - (unixMs % 1000));
  content.serialNumber = serialNumber();
  content.signature = new x509.AlgorithmIdentifier({ algorithm: id, ...parameters });
  content.validity = new x509.Validity({
    notBefore: date(validity.notBeforeMs),
    notAfter: date(validity.notAfterMs),
  });
  const certificate = new x509.Certificate({
    tbsCertificate: content,
    signatureAlgorithm: content.signature,
    signatureValue: asArrayBuffer(sign(hash, asBuffer(AsnConvert.serialize(content)), key)),
  });
  return new X509Certificate(asBuffer(AsnConvert.serialize(certificate)));
}

/** Always positive, and always with the full length. */
function serialNumber(): ArrayBuffer {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return asArrayBuffer(bytes);
}

function nameOf(subject: CertificateRequest['subject']): Name {
  const { x509 } = certificateLibrary();
  const parts = (['O', 'OU', 'CN'] as const).flatMap((attribute) => {
    const utf8String = subject[attribute];
    if (utf8String === undefined) return [];
    const value = new x509.AttributeValue({ utf8String });
    const part = new x509.AttributeTypeAndValue({ type: ATTRIBUTES[attribute], value });
    return [new x509.RelativeDistinguishedName([part])];
  });
  return new x509.Name(parts);
}

function extensionsOf(
  request: CertificateRequest,
  publicKey: Buffer,
  issuer: TBSCertificate | undefined,
): Extension[] {
  const { AsnConvert, OctetString, x509 } = certificateLibrary();
  const extensions: Extension[] = [];
  const add = (extnID: string, critical: boolean, value: unknown): void => {
    const extnValue = new OctetString(AsnConvert.serialize(value));
    extensions.push(new x509.Extension({ extnID, critical, extnValue }));
  };
  const inherited = request.predecessor
    ? [...(contentOf(request.predecessor).extensions ?? [])]
    : [];
  const flags = request.keyUsages.reduce((all, usage) => all | x509.KeyUsageFlags[usage], 0);
  add(x509.id_ce_keyUsage, true, new x509.KeyUsage(flags));
  const usages = request.extendedUsages.map((usage) => x509[`id_kp_${usage}`]);
  if (usages.length > 0) add(x509.id_ce_extKeyUsage, false, new x509.ExtendedKeyUsage(usages));
  add(x509.id_ce_basicConstraints, true, new x509.BasicConstraints({ cA: request.isCa }));

  // OpenSSL needs the identifiers to choose between two CAs of the same name.
  const ownId = asArrayBuffer(createHash('sha256').update(publicKey).digest().subarray(0, 20));
  add(x509.id_ce_subjectKeyIdentifier, false, new x509.SubjectKeyIdentifier(ownId));
  const issuerId = issuer?.extensions?.find(
    ({ extnID }) => extnID === x509.id_ce_subjectKeyIdentifier,
  );
  if (issuerId !== undefined) {
    const keyIdentifier = AsnConvert.parse(issuerId.extnValue, x509.KeyIdentifier);
    add(
      x509.id_ce_authorityKeyIdentifier,
      false,
      new x509.AuthorityKeyIdentifier({ keyIdentifier }),
    );
  }

  const oldNames = inherited.find(({ extnID }) => extnID === x509.id_ce_subjectAltName);
  const names = [
    ...(oldNames ? AsnConvert.parse(oldNames.extnValue, x509.SubjectAlternativeName) : []),
    ...request.hosts.map(
      (host) => new x509.GeneralName(isIP(host) === 0 ? { dNSName: host } : { iPAddress: host }),
    ),
  ];
  if (names.length > 0)
    add(x509.id_ce_subjectAltName, false, new x509.SubjectAlternativeName(names));
  if (request.predecessor === undefined) return extensions;
  const renewed = [
    x509.id_ce_basicConstraints,
    x509.id_ce_authorityKeyIdentifier,
    x509.id_ce_subjectAltName,
  ];
  return [
    ...inherited.filter(({ extnID }) => !renewed.includes(extnID)),
    ...extensions.filter(({ extnID }) => renewed.includes(extnID)),
  ];
}
