import { type DerReader, Tag } from './der.js';
import { TlsError } from './errors.js';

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
  isAuthority?: boolean;
  /** How many authorities may follow below this one. */
  maxPathLength?: number | undefined;
  /** The only key usage that counts. */
  maySignCertificates?: boolean;
  extendedUsages?: readonly string[];
  names?: readonly GeneralName[];
  permittedNames?: readonly GeneralName[];
  excludedNames?: readonly GeneralName[];
  policies?: readonly string[];
  policyMappings?: readonly { readonly from: string; readonly to: string }[];
  /** After how many further certificates these three rules apply. */
  requireExplicitPolicy?: number | undefined;
  inhibitPolicyMapping?: number | undefined;
  inhibitAnyPolicy?: number | undefined;
  /** Whoever does not understand a critical extension must refuse the certificate. */
  hasUnhandledCritical?: boolean;
}

/** The result of reading one extension. `isPartial`: some of it is not understood. */
type Reading = Extensions & { readonly isPartial?: boolean };

const KEY_CERT_SIGN = 0x04;

const READERS: Readonly<Record<string, (value: DerReader) => Reading>> = {
  '551d0f': (value) => {
    const [, first = 0, second = 0] = value.read(Tag.bitString).bytes;
    const isEmpty = first === 0 && second < 0x80;
    return { maySignCertificates: isEmpty || (first & KEY_CERT_SIGN) !== 0 };
  },
  '551d11': (value) => {
    const names = value.read(Tag.sequence).readAll(readName).filter(isKnown);
    if (!names.every((name) => isWellFormed(name, 1))) throw new RangeError('malformed name');
    return { names, isPartial: names.length === 0 };
  },
  '551d13': (value) => {
    const fields = value.read(Tag.sequence);
    return { isAuthority: readFlag(fields), maxPathLength: readCount(fields, Tag.integer) };
  },
  '551d1e': readNameConstraints,
  // Where revocation lists are published; nobody fetches them.
  '551d1f': (value) => {
    value.read(Tag.sequence).readAll((points) => points.read(Tag.sequence));
    return {};
  },
  '551d20': (value) => {
    const policies = value.read(Tag.sequence).readAll((list) => readOid(list.read(Tag.sequence)));
    if (new Set(policies).size < policies.length) throw new RangeError('repeated policy');
    return { policies };
  },
  '551d21': (value) => ({
    policyMappings: value.read(Tag.sequence).readAll((list) => {
      const pair = list.read(Tag.sequence);
      return { from: readOid(pair), to: readOid(pair) };
    }),
  }),
  '551d24': (value) => {
    const fields = value.read(Tag.sequence);
    const requireExplicitPolicy = readCount(fields, 0x80);
    return { requireExplicitPolicy, inhibitPolicyMapping: readCount(fields, 0x81) };
  },
  '551d25': (value) => ({ extendedUsages: value.read(Tag.sequence).readAll(readOid) }),
  '551d36': (value) => ({ inhibitAnyPolicy: readCount(value, Tag.integer) }),
  // The identifiers of keys, and where issuers are published, are only hints.
  '551d0e': hint(Tag.octetString),
  '551d23': hint(Tag.sequence),
  '2b06010505070101': hint(Tag.sequence),
};

/** Throws if an extension is malformed or repeated. */
export function readExtensions(list: DerReader | undefined): Extensions {
  const extensions: Extensions = {};
  const seen = new Set<string>();
  for (const fields of list?.readAll((reader) => reader.read(Tag.sequence)) ?? []) {
    const oid = readOid(fields);
    if (seen.has(oid)) throw new TlsError('x509: certificate contains duplicate extension');
    seen.add(oid);
    const isCritical = readFlag(fields);
    const value = fields.read(Tag.octetString);
    const { isPartial, ...found }: Reading = READERS[oid]?.(value) ?? { isPartial: true };
    Object.assign(extensions, found);
    if (isCritical && isPartial === true) extensions.hasUnhandledCritical = true;
  }
  return extensions;
}

function hint(tag: number): (value: DerReader) => Reading {
  return (value) => {
    value.read(tag);
    return { isPartial: true };
  };
}

function readNameConstraints(value: DerReader): Reading {
  const fields = value.read(Tag.sequence);
  const subtrees = (tag: number): GeneralName[] =>
    fields.readOptional(tag)?.readAll((list) => readName(list.read(Tag.sequence))) ?? [];
  const [permittedNames, excludedNames] = [subtrees(0xa0), subtrees(0xa1)];
  const all = [...permittedNames, ...excludedNames];
  // An address is followed by its mask.
  const isSound = all.filter(isKnown).every((name) => isWellFormed(name, 2));
  if (all.length === 0 || fields.nextTag !== Tag.end || !isSound) {
    throw new TlsError('x509: invalid NameConstraints extension');
  }
  return { permittedNames, excludedNames, isPartial: !all.every(isKnown) };
}

function readOid(reader: DerReader): string {
  return reader.read(Tag.oid).hex;
}

function readName(reader: DerReader): GeneralName {
  const kind = reader.nextTag;
  return { kind, bytes: reader.read(kind).bytes };
}

function isKnown({ kind }: GeneralName): boolean {
  return Object.values<number>(NameKind).includes(kind);
}

function isWellFormed({ kind, bytes }: GeneralName, addresses: number): boolean {
  if (kind !== NameKind.address) return bytes.every((byte) => byte < 0x80);
  return bytes.length === 4 * addresses || bytes.length === 16 * addresses;
}

function readFlag(reader: DerReader): boolean {
  const hex = reader.readOptional(Tag.boolean)?.hex ?? '00';
  if (hex !== '00' && hex !== 'ff') throw new RangeError('not a boolean');
  return hex === 'ff';
}

function readCount(reader: DerReader, tag: number): number | undefined {
  const count = reader.readOptional(tag);
  if (count === undefined) return undefined;
  if (count.bytes.readInt8(0) < 0) throw new RangeError('negative count');
  return Number(count.unsigned);
}
