// Not jose: it verifies only asynchronously, and callers are identified synchronously.
/** Signing and verification of JSON Web Tokens (RFC 7518 §3, RFC 8037 §3.1) with the member's keys. */
import {
  constants,
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  timingSafeEqual,
  verify,
} from 'node:crypto';

/** A key file is missing or unsuitable; the message has etcd's text. */
export class JwtKeyError extends Error {
  override readonly name = 'JwtKeyError';
}

/** Creates and verifies signatures with one method. */
export interface JwtSigning {
  /** The name of the method in a token's header. */
  readonly algorithm: string;
  /** Undefined if there is no private key. */
  readonly sign: ((text: Buffer) => Buffer) | undefined;
  verify(text: Buffer, signature: Buffer): boolean;
}

export interface JwtKeyFiles {
  /** Contents of the key files; empty if not given. */
  readonly privateKey: Buffer;
  readonly publicKey: Buffer;
}

interface Family {
  /** The names that node:crypto uses for such keys. */
  readonly keyTypes: readonly string[];
  readonly name: string;
  readonly signOptions: object;
  readonly verifyOptions: object;
}

const RSA = { keyTypes: ['rsa', 'rsa-pss'], name: 'RSA' };
const PSS = { padding: constants.RSA_PKCS1_PSS_PADDING };
const PLAIN = { padding: constants.RSA_PKCS1_PADDING };
const PAIR = { dsaEncoding: 'ieee-p1363' };
const FAMILIES: Readonly<Record<string, Family>> = {
  RS: { ...RSA, signOptions: PLAIN, verifyOptions: PLAIN },
  PS: {
    ...RSA,
    signOptions: { ...PSS, saltLength: constants.RSA_PSS_SALTLEN_DIGEST },
    verifyOptions: { ...PSS, saltLength: constants.RSA_PSS_SALTLEN_AUTO },
  },
  ES: { keyTypes: ['ec'], name: 'ECDSA', signOptions: PAIR, verifyOptions: PAIR },
  Ed: { keyTypes: ['ed25519'], name: 'Ed25519', signOptions: {}, verifyOptions: {} },
};
/** The elliptic curve for each digest (RFC 7518 §3.4). */
const CURVES: Readonly<Record<string, string>> = {
  ES256: 'prime256v1',
  ES384: 'secp384r1',
  ES512: 'secp521r1',
};

/** `method`: one that `config/auth-token.ts` accepts. Throws JwtKeyError. */
export function jwtSigning(method: string, files: JwtKeyFiles): JwtSigning {
  const digest = method === 'EdDSA' ? null : `sha${method.slice(2)}`;
  const family = FAMILIES[method.slice(0, 2)];
  if (family === undefined) return hmacSigning(method, digest ?? '', files.privateKey);
  const { privateKey, publicKey } = readKeys(family, files);
  const isUsable = method === 'EdDSA' || !(method in CURVES) || hasCurve(publicKey, CURVES[method]);
  return {
    algorithm: method,
    sign:
      privateKey === undefined
        ? undefined
        : (text) => {
            if (!isUsable) throw new JwtKeyError('key is invalid');
            return sign(digest, text, { key: privateKey, ...family.signOptions });
          },
    verify: (text, signature) =>
      isUsable && verify(digest, text, { key: publicKey, ...family.verifyOptions }, signature),
  };
}

const hasCurve = (key: KeyObject, curve: string | undefined): boolean =>
  key.asymmetricKeyDetails?.namedCurve === curve;

function hmacSigning(algorithm: string, digest: string, key: Buffer): JwtSigning {
  if (key.length === 0) throw new JwtKeyError('auth: missing key data');
  const code = (text: Buffer): Buffer => createHmac(digest, key).update(text).digest();
  return {
    algorithm,
    sign: code,
    verify(text, signature) {
      const expected = code(text);
      return signature.length === expected.length && timingSafeEqual(signature, expected);
    },
  };
}

function readKeys(
  family: Family,
  files: JwtKeyFiles,
): { readonly privateKey: KeyObject | undefined; readonly publicKey: KeyObject } {
  const privateKey = readKey(family, 'private', files.privateKey, createPrivateKey);
  const given = readKey(family, 'public', files.publicKey, createPublicKey);
  const publicKey = privateKey === undefined ? given : createPublicKey(privateKey);
  if (publicKey === undefined) throw new JwtKeyError('auth: missing key data');
  if (given !== undefined && !given.equals(publicKey)) {
    throw new JwtKeyError("auth: public and private keys don't match");
  }
  return { privateKey, publicKey };
}

const PRIVATE_LABEL = /-----BEGIN [A-Z ]*PRIVATE KEY-----/;

function readKey(
  { keyTypes, name }: Family,
  kind: 'private' | 'public',
  file: Buffer,
  parse: (pem: Buffer) => KeyObject,
): KeyObject | undefined {
  if (file.length === 0) return undefined;
  if (!file.includes('-----BEGIN ')) {
    throw new JwtKeyError('invalid key: Key must be a PEM encoded PKCS1 or PKCS8 key');
  }
  const wrongKind = new JwtKeyError(`key is not a valid ${name} ${kind} key`);
  // node:crypto would accept a private key here and use its public half.
  if (kind === 'public' && PRIVATE_LABEL.test(file.toString('latin1'))) throw wrongKind;
  let key: KeyObject;
  try {
    key = parse(file);
  } catch {
    throw wrongKind;
  }
  if (!keyTypes.includes(key.asymmetricKeyType ?? '')) throw wrongKind;
  return key;
}
