import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compareSync } from 'bcryptjs';
import { EtcdError, type EtcdErrorName, isEtcdError } from '../../src/base/errors.js';
import { AuthUserAddRequest } from '../../src/proto/generated/etcdserverpb.js';
import { RequestKind } from '../../src/proto/internal-request.js';
import fc from '../support/fast-check.js';
import { AuthBench } from './support.js';

/** The request is refused, and no record is another one afterwards. */
function assertRefused(bench: AuthBench, name: EtcdErrorName, request: () => void): void {
  const before = bench.records;
  assert.throws(request, (error) => isEtcdError(error, name));
  assert.deepEqual(bench.records, before);
}

function withRoot(): AuthBench {
  const bench = new AuthBench();
  bench.addUser('root', 'hash');
  bench.grantRole('root', 'root');
  return bench;
}

describe('users, roles and permissions', () => {
  it('are kept in the records that etcd keeps', () => {
    const bench = withRoot();
    bench.addRole('r');
    bench.grant('r', 2, 'a', 'b');
    bench.addUser('cn', 'ignored', true);
    bench.enable();
    assert.deepEqual(bench.records, [
      'auth/authEnabled 01',
      'auth/authRevision 0000000000000006',
      'authRoles/r 0a0172120808021201611a0162',
      'authUsers/cn 0a02636e22020801',
      'authUsers/root 0a04726f6f741204686173681a04726f6f742200',
    ]);
  });

  it('are counted by each change, and by no request that changes nothing', () => {
    const bench = withRoot();
    assert.equal(bench.auth.revision, 3);
    bench.grantRole('root', 'root');
    bench.disable();
    bench.enable();
    bench.enable();
    assert.equal(bench.auth.revision, 3);
    bench.disable();
    assert.equal(bench.auth.revision, 4);
    bench.addRole('r');
    bench.grant('r', 0, 'k');
    bench.grant('r', 0, 'k');
    assert.equal(bench.auth.revision, 7);
  });

  it('are not asked for before there is a root who may do everything, and that one stays', () => {
    const bench = new AuthBench();
    assertRefused(bench, 'RootUserNotExist', bench.enable);
    bench.addUser('root');
    assertRefused(bench, 'RootRoleNotExist', bench.enable);
    bench.grantRole('root', 'root');
    bench.enable();
    assert.equal(bench.auth.isEnabled, true);
    bench.addRole('root');
    assertRefused(bench, 'InvalidAuthMgmt', () => bench.deleteUser('root'));
    assertRefused(bench, 'InvalidAuthMgmt', () => bench.revokeRole('root', 'root'));
    assertRefused(bench, 'InvalidAuthMgmt', () => bench.deleteRole('root'));
    bench.disable();
    bench.deleteUser('root');
  });

  it('are refused under names that are empty, taken or unknown', () => {
    const bench = withRoot();
    bench.addRole('r');
    assertRefused(bench, 'UserEmpty', () => bench.addUser(''));
    assertRefused(bench, 'UserAlreadyExist', () => bench.addUser('root'));
    assertRefused(bench, 'UserNotFound', () => bench.deleteUser('x'));
    assertRefused(bench, 'UserNotFound', () => bench.changePassword('x', 'h'));
    assertRefused(bench, 'UserNotFound', () => bench.grantRole('x', 'r'));
    assertRefused(bench, 'RoleNotFound', () => bench.grantRole('root', 'x'));
    assertRefused(bench, 'RoleNotGranted', () => bench.revokeRole('root', 'r'));
    assertRefused(bench, 'RoleEmpty', () => bench.addRole(''));
    assertRefused(bench, 'RoleAlreadyExist', () => bench.addRole('r'));
    assertRefused(bench, 'RoleNotFound', () => bench.deleteRole('x'));
    assertRefused(bench, 'RoleNotFound', () => bench.grant('x', 0, 'k'));
    assertRefused(bench, 'InvalidAuthMgmt', () => bench.grant('r', 0, ''));
    assertRefused(bench, 'InvalidAuthMgmt', () => bench.grant('r', 0, 'b', 'a'));
    assertRefused(bench, 'PermissionNotGranted', () => bench.revoke('r', 'k'));
    assertRefused(bench, 'PermissionNotGiven', () =>
      bench.apply(RequestKind.authRoleGrantPermission),
    );
  });

  it('lose a role that is deleted, in one step', () => {
    const bench = withRoot();
    bench.addRole('r');
    bench.grantRole('root', 'r');
    const { revision } = bench.auth;
    bench.deleteRole('r');
    assert.deepEqual(bench.auth.user('root')?.roles, ['root']);
    assert.equal(bench.auth.revision, revision + 1);
  });

  it('keep roles in the order of their bytes', () => {
    const bench = withRoot();
    // JavaScript's own order puts the last before the third.
    const names = ['a', 'root', '\u{ff5e}', '\u{1f511}'];
    for (const name of [...names].reverse()) {
      bench.addRole(name);
      bench.grantRole('root', name);
    }
    assert.deepEqual(bench.auth.user('root')?.roles, names);
    assert.deepEqual(
      bench.auth.roles().map(({ name }) => name.toString()),
      names,
    );
  });

  it('hash a password that a member before 3.5 left in the log, all to the same', () => {
    const body = AuthUserAddRequest.encode({ name: 'old', password: 'secret' });
    const [hash = '', other] = [new AuthBench(), new AuthBench()].map((bench) => {
      bench.apply(RequestKind.authUserAdd, body);
      return bench.auth.user('old')?.password.toString();
    });
    assert.equal(hash, other);
    assert.equal(compareSync('secret', hash), true);
  });

  it('refuse a hash that is not in base64', () => {
    const bench = new AuthBench();
    for (const hashedPassword of ['a', 'ab=c', '====', 'ab-_']) {
      const body = AuthUserAddRequest.encode({ name: 'u', hashedPassword });
      assertRefused(bench, 'NoPasswordUser', () => bench.apply(RequestKind.authUserAdd, body));
    }
  });

  it('are the same after a restart, whatever was asked; a refused request has changed nothing', async () => {
    await fc.assert(
      fc.property(fc.array(anyRequest, { maxLength: 40 }), (requests) => {
        const bench = new AuthBench();
        for (const [request, words] of requests) {
          const before = bench.records;
          try {
            request(bench, words);
          } catch (error) {
            assert.ok(error instanceof EtcdError, String(error));
            assert.deepEqual(bench.records, before);
          }
          assert.deepEqual(contentOf(bench.restarted()), contentOf(bench.auth));
        }
      }),
    );
  });
});

interface Words {
  readonly name: string;
  readonly other: string;
  readonly type: 0 | 1 | 2;
  readonly key: string;
  readonly end: string;
}

const REQUESTS: readonly ((bench: AuthBench, words: Words) => void)[] = [
  (bench) => bench.enable(),
  (bench) => bench.disable(),
  (bench, { name, type }) => bench.addUser(name, 'hash', type === 0),
  (bench, { name }) => bench.deleteUser(name),
  (bench, { name }) => bench.changePassword(name, 'other'),
  (bench, { name, other }) => bench.grantRole(name, other),
  (bench, { name, other }) => bench.revokeRole(name, other),
  (bench, { name }) => bench.addRole(name),
  (bench, { name }) => bench.deleteRole(name),
  (bench, { name, type, key, end }) => bench.grant(name, type, key, end),
  (bench, { name, key, end }) => bench.revoke(name, key, end),
];
const anyName = fc.constantFrom('root', 'a', 'b', '\u{1f511}');
const anyKey = fc.constantFrom('', 'k', 'l', 'm');
const anyWords: fc.Arbitrary<Words> = fc.record({
  name: anyName,
  other: anyName,
  type: fc.constantFrom<0 | 1 | 2>(0, 1, 2),
  key: anyKey,
  end: anyKey,
});
const anyRequest = fc.tuple(fc.constantFrom(...REQUESTS), anyWords);

function contentOf(auth: AuthBench['auth']) {
  return {
    users: auth.users(),
    roles: auth.roles(),
    revision: auth.revision,
    isEnabled: auth.isEnabled,
  };
}
