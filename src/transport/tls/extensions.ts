import { isIP } from 'node:net';
import { type DerReader, Tag } from './der.js';
import { TlsError } from './errors.js';
import { isDomain, isUriToOldGo, mailboxOf } from './name-syntax.js';

/** The tags of the kinds of names that Go knows (RFC 5280 §4.2.1.6). */
export const NameKind = { email: 0x81, dns: 0x82, uri: 0x86, address: 0x87 } as const;

export interface GeneralName {
  readonly kind: number;
  readonly bytes: Buffer;
}

/**
 * What the extensions of a certificate say (RFC 5280 §4.2), as far as Go looks at it. Object
 * identifiers are in hex. Undefined: the certificate does not say it.
 */
export interface Extensions {
  isCa?: boolean;
  /** How many CAs may follow below this one. */
  maxPathLength?: number | undefined;
  /** The only key usage that counts. */
  maySignCertificates?: boolean;
  extendedUsages?: readonly string[];
  names?: readonly GeneralName[];
  /** Also those of unknown kinds. */
  encodedNames?: string;
  permittedNames?: readonly GeneralName[];
  excludedNames?: readonly GeneralName[];
  policies?: readonly string[];
  policyMappings?: readonly { readonly from: string; readonly to: string }[];
  /** After how many further certificates these three rules apply. */
  requireExplicitPolicy?: number | undefined;
  inhibitPolicyMapping?: number | undefined;
  inhibitAnyPolicy?: number | undefined;
  /** A certificate with a critical extension that is not understood must be refused. */
  hasUnhandledCritical?: boolean;
}

/** The result of reading one extension. `isPartial`: some of it is not understood. */
type Reading = Extensions & { readonly isPartial?: boolean };

const KEY_CERT_SIGN = 0x04;

type Reader = (value: DerReader, isCritical: boolean) => Reading;

const READERS: Readonly<Record<string, Reader>> = {
  '551d0f': (value) => {
    const [first = 0, second = 0] = value.readBits().bytes;
    const isEmpty = first === 0 && second < 0x80;
    return { maySignCertificates: isEmpty || (first & KEY_CERT_SIGN) !== 0 };
  },
  '551d11': (value) => {
    const encodedNames = value.hex;
    const names = value.read(Tag.sequence).readAll(readName).filter(isKnown);
    if (!names.every(isName)) throw new TlsError('x509: invalid subject alternative name');
    return { names, encodedNames, isPartial: names.length === 0 };
  },
  '551d13': (value) => {
    const fields = value.read(Tag.sequence);
    const isCa = readFlag(fields);
    if (fields.nextTag !== Tag.integer) return { isCa };
    const maxPathLength = fields.readNumber();
    if (maxPathLength < 0) throw new RangeError('negative path length');
    return { isCa, maxPathLength };
  },
  '551d1e': readNameConstraints,
  // Where revocation lists are published; nobody fetches them.
  '551d1f': (value) => {
    value.read(Tag.sequence).readAll((points) => {
      const names = points.read(Tag.sequence).readOptional(0xa0)?.read(0xa0);
      while (names?.nextTag === NameKind.uri) names.read(NameKind.uri);
    });
    return {};
  },
  '551d20': (value) => {
    const policies = value
      .read(Tag.sequence)
      .readAll((list) => list.read(Tag.sequence).readOid(Infinity));
    if (new Set(policies).size < policies.length) throw new RangeError('repeated policy');
    return { policies };
  },
  '551d21': (value) => ({
    policyMappings: value.read(Tag.sequence).readAll((list) => {
      const pair = list.read(Tag.sequence);
      return { from: pair.read(Tag.oid).hex, to: pair.read(Tag.oid).hex };
    }),
  }),
  '551d24': (value) => {
    const fields = value.read(Tag.sequence);
    const requireExplicitPolicy = readCount(fields, 0x80);
    return { requireExplicitPolicy, inhibitPolicyMapping: readCount(fields, 0x81) };
  },
  '551d25': (value) => ({
    extendedUsages: value.read(Tag.sequence).readAll((list) => list.readOid()),
  }),
  '551d36': (value) => ({ inhibitAnyPolicy: asCount(value.readNumber()) }),
  // The identifiers of keys, and where issuers are published, are only hints.
  '551d0e': hint((value) => value.read(Tag.octetString)),
  '551d23': hint((value) => value.read(Tag.sequence).readOptional(0x80)),
  '2b06010505070101': hint((value) =>
    value.read(Tag.sequence).readAll((list) => {
      const access = list.read(Tag.sequence);
      access.readOid();
      access.readOptional(NameKind.uri);
    }),
  ),
};

/** Throws if an extension is malformed or repeated. */
export function readExtensions(list: DerReader | undefined): Extensions {
  const extensions: Extensions = {};
  const seen = new Set<string>();
  for (const fields of list?.readAll((reader) => reader.read(Tag.sequence)) ?? []) {
    const oid = fields.readOid();
    if (seen.has(oid)) throw new TlsError('x509: certificate contains duplicate extension');
    seen.add(oid);
    const isCritical = readFlag(fields);
    const value = fields.read(Tag.octetString);
    const { isPartial, ...found }: Reading = READERS[oid]?.(value, isCritical) ?? {
      isPartial: true,
    };
    Object.assign(extensions, found);
    if (isCritical && isPartial === true) extensions.hasUnhandledCritical = true;
  }
  return extensions;
}

function hint(read: (value: DerReader) => unknown): Reader {
  return (value, isCritical) => {
    if (isCritical) throw new TlsError('x509: extension incorrectly marked critical');
    read(value);
    return {};
  };
}

function readNameConstraints(value: DerReader): Reading {
  const fields = value.read(Tag.sequence);
  const subtrees = (tag: number): GeneralName[] =>
    fields.readOptional(tag)?.readAll((list) => readName(list.read(Tag.sequence))) ?? [];
  const [permittedNames, excludedNames] = [subtrees(0xa0), subtrees(0xa1)];
  const all = [...permittedNames, ...excludedNames];
  const isWhole = fields.nextTag === Tag.end && value.nextTag === Tag.end;
  if (all.length === 0 || !isWhole || !all.filter(isKnown).every(isConstraint)) {
    throw new TlsError('x509: invalid NameConstraints extension');
  }
  return { permittedNames, excludedNames, isPartial: !all.every(isKnown) };
}

function readName(reader: DerReader): GeneralName {
  const kind = reader.nextTag;
  return { kind, bytes: reader.read(kind).bytes };
}

function isKnown({ kind }: GeneralName): boolean {
  return Object.values<number>(NameKind).includes(kind);
}

const isAscii = (bytes: Buffer): boolean => bytes.every((byte) => byte < 0x80);

function isName({ kind, bytes }: GeneralName): boolean {
  if (kind === NameKind.address) return bytes.length === 4 || bytes.length === 16;
  return isAscii(bytes) && (kind !== NameKind.uri || isUriToOldGo(bytes.toString()));
}

function isConstraint({ kind, bytes }: GeneralName): boolean {
  if (kind === NameKind.address) {
    // An address is followed by its mask: ones, then zeros.
    const mask = bytes.toString('hex', bytes.length >> 1);
    return (bytes.length === 8 || bytes.length === 32) && /^f*[8ce]?0*$/.test(mask);
  }
  if (!isAscii(bytes)) return false;
  const text = bytes.toString();
  if (kind === NameKind.email && text.includes('@')) return mailboxOf(text) !== undefined;
  if (kind === NameKind.uri && isIP(text) !== 0) return false;
  return isDomain(text.replace(/^\.(?!$)/, ''));
}

function readFlag(reader: DerReader): boolean {
  const hex = reader.readOptional(Tag.boolean)?.hex ?? '00';
  if (hex !== '00' && hex !== 'ff') throw new RangeError('not a boolean');
  return hex === 'ff';
}

function readCount(reader: DerReader, tag: number): number | undefined {
  return reader.nextTag === tag ? asCount(reader.readNumber(tag)) : undefined;
}

/** Go treats a negative count of certificates as absent. */
function asCount(number: number): number | undefined {
  return number < 0 ? undefined : number;
}
