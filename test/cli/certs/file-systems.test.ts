/** `kvorum certs` where the file system refuses a call. */

import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { sep } from 'node:path';
import test, { type TestContext } from 'node:test';
import { getSystemErrorMap } from 'node:util';
import { CertificatePlan } from '../../../src/cli/certs/plan.js';
import { parseSubjects } from '../../../src/cli/certs/subjects.js';
import { writeAll } from '../../../src/cli/certs/writes.js';
import { readKeyPair } from '../../../src/transport/index.js';
import { isWindows } from '../../support/platforms.js';
import { Certs } from './run.js';

function fail(code: string, path?: fs.PathLike): never {
  const [errno] = [...getSystemErrorMap()].find(([, [name]]) => name === code) ?? [];
  throw Object.assign(new Error(`${code}: raw`), { code, errno, path });
}

/** Makes the mocks of this test reach the named imports of `node:fs`. */
function applyMocks(t: TestContext): void {
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
}

/** No links, no chmod, and every file is readable for all. */
function playFat(t: TestContext): void {
  const { open } = fs.promises;
  t.mock.method(fs.promises, 'link', async () => fail('EPERM'));
  t.mock.method(fs.promises, 'open', async (path: string, flags: string) => {
    const file = await open(path, flags);
    if (flags === 'r') file.sync = async () => fail('EINVAL');
    else await file.chmod(0o755);
    file.chmod = async () => fail('EPERM');
    return file;
  });
  applyMocks(t);
}

test('on FAT it makes and renews certificates, and warns that the keys are open', async (t) => {
  const certs = new Certs(t);
  playFat(t);
  const { exitCode, stderr } = await certs.attempt('create', 'm1=a');
  assert.equal(exitCode, 0, stderr);
  // On Windows, the mode of a file does not say who may read it.
  assert.match(
    stderr,
    isWindows ? /^$/ : /^Warning: .* keeps no permissions, .*ca\.key, .*tls\.key\n$/,
  );
  await certs.run('renew --ca');
  readKeyPair(certs.path('m1/tls.crt'), certs.path('m1/tls.key'));
  assert.deepEqual(certs.contents(/tmp$/), {});
});

test('on FAT, too, the later of two runs at once overwrites no key', async (t) => {
  const certs = new Certs(t);
  playFat(t);
  const [first = [], second = []] = [1, 2].map(() => {
    const plan = new CertificatePlan(certs.directory, { unixMs: Date.now(), days: 1 }, 'kvorum');
    plan.create(parseSubjects([], ['root'], []));
    return plan.writes;
  });
  await writeAll(first);
  const before = certs.contents();
  await assert.rejects(writeAll(second), /ca\.key: another run has just made it/);
  assert.deepEqual(certs.contents(), before);
});

test('one directory that is read-only stops a renewal before its first write', async (t) => {
  const certs = new Certs(t);
  await certs.run('create m1=a m2=b');
  t.mock.method(fs.promises, 'access', async (path: string) => {
    if (path === certs.path('m2')) fail('EROFS');
  });
  applyMocks(t);
  await certs.refuses('renew', /^Error: cannot write .+m2[\\/]tls\.crt: read-only file system\n$/);
});

test('what belongs to another user is not taken for missing', async (t) => {
  const certs = new Certs(t);
  await certs.run('create m1=a m2=b');
  const { lstatSync } = fs;
  let closed = certs.path('m2');
  t.mock.method(fs, 'lstatSync', (path: string) =>
    String(path).startsWith(closed + sep) ? fail('EACCES', path) : lstatSync(path),
  );
  applyMocks(t);
  assert.match(
    (await certs.attempt('renew')).stderr,
    /^Warning: .+m2 is left out: permission denied\n$/,
  );
  closed = certs.directory;
  const { stderr } = await certs.attempt('renew');
  closed = 'none';
  assert.match(stderr, /^Error: cannot read .+ca\.crt: permission denied\n$/);
});
