/** Writes certificates byte by byte, also those that no CA's program would issue. */
import { constants, generateKeyPairSync, type KeyObject, sign } from 'node:crypto';

export function der(tag: number, ...parts: readonly (Buffer | string)[]): Buffer {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const { length } = body;
  const size =
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length];
  return Buffer.concat([Buffer.of(tag, ...size), body]);
}

export const hex = (text: string): Buffer => Buffer.from(text, 'hex');
export const sequence = (...parts: readonly Buffer[]): Buffer => der(0x30, ...parts);
export const oid = (encoded: string): Buffer => der(6, hex(encoded));
export const integer = (small: number, tag = 2): Buffer => der(tag, Buffer.of(small));
export const TRUE = hex('0101ff');
const NULL = hex('0500');

export const nameOf = (commonName: string, tag = 0x0c): Buffer =>
  sequence(der(0x31, sequence(oid('550403'), der(tag, commonName))));

const ec = (namedCurve: string) => () => generateKeyPairSync('ec', { namedCurve });
const rsa = (modulusLength: number) => () => generateKeyPairSync('rsa', { modulusLength });
const KEY_TYPES = {
  p224: ec('P-224'),
  p256: ec('P-256'),
  p384: ec('P-384'),
  p521: ec('P-521'),
  brainpool: ec('brainpoolP256r1'),
  secp256k1: ec('secp256k1'),
  rsa768: rsa(768),
  rsa1024: rsa(1024),
  rsa2048: rsa(2048),
  ed25519: () => generateKeyPairSync('ed25519'),
  ed448: () => generateKeyPairSync('ed448'),
};
export type KeyType = keyof typeof KEY_TYPES;
export interface Keys {
  readonly publicKey: KeyObject;
  readonly privateKey: KeyObject;
}
const keys = new Map<string, Keys>();

/** The same keys for the same type and owner, because RSA's take long to make. */
export function keysOf(type: KeyType, owner: string): Keys {
  const found = keys.get(`${type} ${owner}`) ?? KEY_TYPES[type]();
  keys.set(`${type} ${owner}`, found);
  return found;
}

/** Hashes, with the identifiers of their signatures by RSA and by ECDSA. */
const HASHES = {
  sha1: ['2a864886f70d010105', '2a8648ce3d0401'],
  sha224: ['2a864886f70d01010e', '2a8648ce3d040301'],
  sha256: ['2a864886f70d01010b', '2a8648ce3d040302'],
  sha384: ['2a864886f70d01010c', '2a8648ce3d040303'],
  sha512: ['2a864886f70d01010d', '2a8648ce3d040304'],
} as const;

/** A certificate that is not signed yet. */
export interface Draft {
  version: number;
  serial: Buffer;
  subject: Buffer;
  keys: Keys;
  /** Undefined: itself. */
  issuer: Draft | undefined;
  /** If they are not those of the issuer. */
  issuerName?: Buffer;
  signingKeys?: Keys;
  hash: keyof typeof HASHES;
  /** An RSA key signs with PSS and SHA-256. */
  saltBytes?: number;
  /** The validity, in days from now. */
  days: [number, number];
  extensions: { id: string; value: Buffer; isCritical: boolean }[];
  /** Changes to the encoded fields, before they are signed. */
  rewrites?: Partial<Record<Field, (encoded: Buffer) => Buffer>>;
}

export type Field = 'version' | 'algorithm' | 'validity' | 'key' | 'extensions';

export function mint(draft: Draft): Buffer {
  const issuer = draft.issuer ?? draft;
  const { privateKey } = draft.signingKeys ?? issuer.keys;
  const field = (name: Field, encoded: Buffer): Buffer =>
    draft.rewrites?.[name]?.(encoded) ?? encoded;
  const { algorithm: usual, signatureOf } = signer(draft, privateKey);
  const algorithm = field('algorithm', usual);
  const extensions = draft.extensions.map(({ id, value, isCritical }) =>
    sequence(oid(id), ...(isCritical ? [TRUE] : []), der(4, value)),
  );
  const signed = sequence(
    ...(draft.version === 1 ? [] : [field('version', der(0xa0, integer(draft.version - 1)))]),
    der(2, draft.serial),
    algorithm,
    draft.issuerName ?? issuer.subject,
    field('validity', sequence(...draft.days.map(timeIn))),
    draft.subject,
    field('key', draft.keys.publicKey.export({ type: 'spki', format: 'der' })),
    ...(draft.version < 3 || extensions.length === 0
      ? []
      : [field('extensions', der(0xa3, sequence(...extensions)))]),
  );
  return sequence(signed, algorithm, der(3, Buffer.of(0), signatureOf(signed)));
}

function signer({ hash, saltBytes }: Draft, key: KeyObject) {
  const type = key.asymmetricKeyType;
  if (type === 'ed25519' || type === 'ed448') {
    const algorithm = sequence(oid(type === 'ed448' ? '2b6571' : '2b6570'));
    return { algorithm, signatureOf: (data: Buffer) => sign(null, data, key) };
  }
  if (type === 'rsa' && saltBytes !== undefined) {
    const sha256 = sequence(oid('608648016503040201'), NULL);
    const mask = sequence(oid('2a864886f70d010108'), sha256);
    const parameters = sequence(der(0xa0, sha256), der(0xa1, mask), der(0xa2, integer(saltBytes)));
    const padded = { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: saltBytes };
    const algorithm = sequence(oid('2a864886f70d01010a'), parameters);
    return { algorithm, signatureOf: (data: Buffer) => sign('sha256', data, padded) };
  }
  const [byRsa, byEcdsa] = HASHES[hash];
  const algorithm = type === 'rsa' ? sequence(oid(byRsa), NULL) : sequence(oid(byEcdsa));
  return { algorithm, signatureOf: (data: Buffer) => sign(hash, data, key) };
}

function timeIn(days: number): Buffer {
  const text = new Date(Date.now() + days * 86_400_000).toISOString().replace(/[-:T]|\.\d+/g, '');
  return text < '2050' ? der(0x17, text.slice(2)) : der(0x18, text);
}

export function pem(label: string, bytes: Buffer): string {
  const lines = bytes.toString('base64').replace(/.{1,64}/g, '$&\n');
  return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
}
