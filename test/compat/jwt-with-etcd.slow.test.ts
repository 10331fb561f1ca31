/** Tokens of this project and of a real etcd with the same keys: each knows the other's. */
import assert from 'node:assert/strict';
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { jwtSigning } from '../../src/auth/index.js';
import { JwtTokens } from '../../src/auth/tokens/jwt-tokens.js';
import { systemClock } from '../../src/base/clock.js';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { etcdVersion, missingProgramNotice, oracleServer } from '../support/programs.js';

type Pair = { readonly privateKey: KeyObject; readonly publicKey: KeyObject };

const rsa = (): Pair => generateKeyPairSync('rsa', { modulusLength: 2048 });
const ec = (namedCurve: string) => (): Pair => generateKeyPairSync('ec', { namedCurve });
const KEYS: Readonly<Record<string, () => Pair>> = {
  RS256: rsa,
  PS384: rsa,
  ES256: ec('P-256'),
  EdDSA: () => generateKeyPairSync('ed25519'),
  ...(process.env.KVORUM_TEST_LONG === '1'
    ? {
        RS384: rsa,
        RS512: rsa,
        PS256: rsa,
        PS512: rsa,
        ES384: ec('P-384'),
        ES512: ec('P-521'),
      }
    : {}),
};

for (const [method, makeKeys] of Object.entries(KEYS)) {
  test(`tokens signed with ${method} are good on both sides`, async (context) => {
    const program = oracleServer();
    if (program === undefined) return context.skip(missingProgramNotice('etcd'));
    if (etcdVersion(program).startsWith('3.4.') && method === 'EdDSA') {
      return context.skip('etcd 3.4 does not know EdDSA');
    }
    const pair = makeKeys();
    const pem = {
      privateKey: Buffer.from(pair.privateKey.export({ type: 'pkcs8', format: 'pem' })),
      publicKey: Buffer.from(pair.publicKey.export({ type: 'spki', format: 'pem' })),
    };
    const directory = temporaryDirectory(context);
    const files = {
      private: join(directory, 'private.pem'),
      public: join(directory, 'public.pem'),
    };
    writeFileSync(files.private, pem.privateKey);
    writeFileSync(files.public, pem.publicKey);
    const options = `sign-method=${method},priv-key=${files.private},pub-key=${files.public}`;
    const flags = ['--bcrypt-cost=4', `--auth-token=jwt,${options}`];
    const member = await startMember(context, { program, flags });
    const client = new EtcdClient(member.clientAddress);
    context.after(() => client.close());
    const { methods } = Auth;
    await client.call(methods.userAdd, { name: 'root', password: 'root' });
    await client.call(methods.roleAdd, { name: 'root' });
    await client.call(methods.userGrantRole, { user: 'root', role: 'root' });
    await client.call(methods.authEnable, {});

    const auth = { revision: 4, hasUser: (name: string) => name === 'root' };
    const signing = jwtSigning(method, pem);
    const tokens = new JwtTokens({ ttlMs: 60_000, signing }, { auth, clock: systemClock });
    const request = { name: 'root', password: 'root' };
    const { token: theirs } = await client.call(methods.authenticate, request);
    assert.deepEqual(tokens.requesterOf(theirs), { userName: 'root', authRevision: 4 });
    const own = tokens.tokenOf({ userName: 'root', secret: '', index: 0, authRevision: 4 });
    await client.put('a', '1', { metadata: { token: own } });
  });
}
