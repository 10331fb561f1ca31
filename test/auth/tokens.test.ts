import assert from 'node:assert/strict';
import { createHmac, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { describe, it } from 'node:test';
import { JwtKeyError, jwtSigning, type Login } from '../../src/auth/index.js';
import { JwtTokens } from '../../src/auth/tokens/jwt-tokens.js';
import { SimpleTokens } from '../../src/auth/tokens/simple-tokens.js';
import { seededRandom } from '../../src/base/random.js';
import fc from '../support/fast-check.js';
import { ManualClock } from '../support/manual-clock.js';

const NONE = Buffer.alloc(0);

function login(userName: string, index = 7): Login {
  return { userName, secret: 'abcdefghijklmnop', index, authRevision: 3 };
}

describe('a simple token', () => {
  function createTokens() {
    const auth = { revision: 3 };
    const clock = new ManualClock();
    const tokens = new SimpleTokens({ ttlMs: 1000 }, { auth, clock, random: seededRandom(1) });
    return { auth, clock, tokens };
  }

  it('is the word that was drawn, and the last entry before it', () => {
    const { tokens } = createTokens();
    assert.match(tokens.newSecret(), /^[A-Za-z]{16}$/);
    tokens.remember(login('jim'));
    assert.equal(tokens.tokenOf(login('jim')), 'abcdefghijklmnop.7');
    assert.deepEqual(tokens.requesterOf('abcdefghijklmnop.7'), {
      userName: 'jim',
      authRevision: 3,
    });
    assert.equal(tokens.requesterOf('abcdefghijklmnop.8'), undefined);
  });

  it('outlives changes of what its user may do', () => {
    const { auth, tokens } = createTokens();
    tokens.remember(login('jim'));
    auth.revision = 9;
    assert.equal(tokens.requesterOf('abcdefghijklmnop.7')?.authRevision, 9);
  });

  it('lives as long as it is used', () => {
    const { clock, tokens } = createTokens();
    tokens.remember(login('jim'));
    clock.advance(900);
    assert.ok(tokens.requesterOf('abcdefghijklmnop.7') !== undefined);
    clock.advance(900);
    assert.ok(tokens.requesterOf('abcdefghijklmnop.7') !== undefined);
    clock.advance(1001);
    assert.equal(tokens.requesterOf('abcdefghijklmnop.7'), undefined);
  });

  it('that is used no more is forgotten when others log in', () => {
    const { clock, tokens } = createTokens();
    for (let index = 0; index < 100; index++) tokens.remember(login('jim', index));
    clock.advance(2000);
    tokens.remember(login('jim', 100));
    assert.equal(tokens.count, 1);
  });

  it('ends with its user’s password, and all end with authentication', () => {
    const { tokens } = createTokens();
    tokens.remember(login('jim', 1));
    tokens.remember(login('ann', 2));
    tokens.forgetUser('jim');
    assert.equal(tokens.requesterOf('abcdefghijklmnop.1'), undefined);
    assert.ok(tokens.requesterOf('abcdefghijklmnop.2') !== undefined);
    tokens.forgetAll();
    assert.equal(tokens.requesterOf('abcdefghijklmnop.2'), undefined);
  });

  it('without a word is none: anybody could guess the rest', () => {
    const { tokens } = createTokens();
    tokens.remember({ ...login('root'), secret: '' });
    assert.equal(tokens.requesterOf('.7'), undefined);
  });
});

type Pair = { readonly privateKey: KeyObject; readonly publicKey: KeyObject };

const RSA_PAIR = generateKeyPairSync('rsa', { modulusLength: 2048 });
const ecPair = (namedCurve: string): Pair => generateKeyPairSync('ec', { namedCurve });
const PAIRS: Readonly<Record<string, Pair>> = {
  ...Object.fromEntries(
    ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'].map((name) => [name, RSA_PAIR]),
  ),
  ES256: ecPair('P-256'),
  ES384: ecPair('P-384'),
  ES512: ecPair('P-521'),
  EdDSA: generateKeyPairSync('ed25519'),
};

const privatePem = ({ privateKey }: Pair): Buffer =>
  Buffer.from(privateKey.export({ type: 'pkcs8', format: 'pem' }));
const publicPem = ({ publicKey }: Pair): Buffer =>
  Buffer.from(publicKey.export({ type: 'spki', format: 'pem' }));

describe('a JSON Web Token', () => {
  const users = new Set(['jim']);
  const auth = { revision: 3, hasUser: (name: string) => users.has(name) };
  const clock = new ManualClock();
  const tokensOf = (method: string, files: { privateKey?: Buffer; publicKey?: Buffer }) => {
    const signing = jwtSigning(method, { privateKey: NONE, publicKey: NONE, ...files });
    return new JwtTokens({ ttlMs: 60_000, signing }, { auth, clock });
  };

  for (const [method, pair] of Object.entries(PAIRS)) {
    it(`signed with ${method} is good where there is only the public key`, () => {
      const signer = tokensOf(method, { privateKey: privatePem(pair) });
      const verifier = tokensOf(method, { publicKey: publicPem(pair) });
      const token = signer.tokenOf(login('jim'));
      assert.deepEqual(verifier.requesterOf(token), { userName: 'jim', authRevision: 3 });
      assert.throws(() => verifier.tokenOf(login('jim')), /attempted with verify-only key/);
    });
  }

  const key = Buffer.from('a shared secret');
  const tokens = tokensOf('HS256', { privateKey: key });
  const encode = (value: unknown): string =>
    Buffer.from(JSON.stringify(value)).toString('base64url');
  const signed = (header: unknown, claims: unknown, secret = key): string => {
    const text = `${encode(header)}.${encode(claims)}`;
    return `${text}.${createHmac('sha256', secret).update(text).digest('base64url')}`;
  };
  const header = { alg: 'HS256', typ: 'JWT' };
  const claims = { username: 'jim', revision: 3 };
  const nowSeconds = (): number => Math.floor(clock.unixMs() / 1000);

  it('ends with its user’s password, and not with that of others', () => {
    const known = tokensOf('HS256', { privateKey: key });
    const old = known.tokenOf(login('jim'));
    assert.ok(known.requesterOf(old) !== undefined);
    auth.revision = 4;
    known.forgetUser('ann');
    assert.ok(known.requesterOf(old) !== undefined);
    known.forgetUser('jim');
    assert.equal(known.requesterOf(old), undefined);
    const next = known.tokenOf({ ...login('jim'), authRevision: 4 });
    assert.ok(known.requesterOf(next) !== undefined);
    auth.revision = 3;
  });

  it('has the form that etcd gives it', () => {
    const [head = '', body = ''] = tokens.tokenOf(login('jim')).split('.');
    const exp = Math.floor((clock.unixMs() + 60_000) / 1000);
    assert.equal(Buffer.from(head, 'base64url').toString(), '{"alg":"HS256","typ":"JWT"}');
    assert.equal(
      Buffer.from(body, 'base64url').toString(),
      `{"exp":${exp},"revision":3,"username":"jim"}`,
    );
  });

  it('may have no end', () => {
    assert.ok(tokens.requesterOf(signed(header, claims)) !== undefined);
  });

  const bad: Readonly<Record<string, () => string>> = {
    'of no algorithm': () => `${encode({ ...header, alg: 'none' })}.${encode(claims)}.`,
    'that says it has none': () => signed({ ...header, alg: 'none' }, claims),
    'of another algorithm': () => signed({ ...header, alg: 'HS512' }, claims),
    'with what must be understood': () => signed({ ...header, crit: ['exp'] }, claims),
    'of another key': () => signed(header, claims, Buffer.from('another cluster’s')),
    'that has run out': () => signed(header, { ...claims, exp: nowSeconds() - 1 }),
    'that is not good yet': () => signed(header, { ...claims, nbf: nowSeconds() + 10 }),
    'whose end is no number': () => signed(header, { ...claims, exp: 'tomorrow' }),
    'of nobody': () => signed(header, { revision: 3 }),
    'of a user who is gone': () => signed(header, { ...claims, username: 'ann' }),
    'without a revision': () => signed(header, { username: 'jim' }),
    'whose revision is text': () => signed(header, { ...claims, revision: '3' }),
    'of a revision to come': () => signed(header, { ...claims, revision: 4 }),
    'of revision 0': () => signed(header, { ...claims, revision: 0 }),
    'whose claims are a list': () => signed(header, [claims]),
    'whose claims are null': () => signed(header, null),
  };
  for (const [name, make] of Object.entries(bad)) {
    it(`${name} is refused`, () => assert.equal(tokens.requesterOf(make()), undefined));
  }

  it('is known no more once it has run out, though its signature was found good', () => {
    const token = tokens.tokenOf(login('jim'));
    assert.ok(tokens.requesterOf(token) !== undefined);
    clock.advance(61_000);
    assert.equal(tokens.requesterOf(token), undefined);
  });

  it('that was changed anywhere is refused, and any text is', async () => {
    const token = signed(header, claims);
    const isKnown = (text: string): boolean => tokens.requesterOf(text) !== undefined;
    await fc.assert(
      fc.property(fc.nat(token.length - 1), fc.string(), (at, text) => {
        const changed = token.slice(0, at) + text + token.slice(at + 1);
        // The last letter of a signature has bits that mean nothing.
        const isSame = changed === token || at === token.length - 1;
        return (isSame || !isKnown(changed)) && !isKnown(text);
      }),
    );
  });

  const keys: [string, { privateKey?: Buffer; publicKey?: Buffer }, string][] = [
    ['RS256', {}, 'auth: missing key data'],
    ['HS256', { publicKey: key }, 'auth: missing key data'],
    ['RS256', { privateKey: key }, 'invalid key: Key must be a PEM encoded PKCS1 or PKCS8 key'],
    ['ES256', { privateKey: privatePem(RSA_PAIR) }, 'key is not a valid ECDSA private key'],
    ['RS256', { publicKey: publicPem(ecPair('P-256')) }, 'key is not a valid RSA public key'],
    ['RS256', { publicKey: privatePem(RSA_PAIR) }, 'key is not a valid RSA public key'],
    [
      'ES256',
      { privateKey: privatePem(ecPair('P-256')), publicKey: publicPem(ecPair('P-256')) },
      "auth: public and private keys don't match",
    ],
  ];
  for (const [method, files, message] of keys) {
    it(`needs keys that serve: ${method}, ${message}`, () => {
      assert.throws(
        () => tokensOf(method, files),
        (error) => error instanceof JwtKeyError && error.message === message,
      );
    });
  }
});
