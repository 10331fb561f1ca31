/** An upgrade deletes or replaces the files of a member that runs. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { KVORUM_VERSION } from '../../src/base/version.js';
import { Auth, KV } from '../../src/proto/generated/etcdserverpb.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { programAt } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { httpText } from '../witness/pair.js';

function install(t: TestContext, ...parts: string[]): string {
  const home = join(temporaryDirectory(t), 'kvorum');
  for (const part of ['bin', 'package.json', 'dist/programs', ...parts])
    cpSync(join(repositoryRoot, part), join(home, part), { recursive: true });
  symlinkSync(join(repositoryRoot, 'node_modules'), join(home, 'node_modules'));
  return home;
}

test('a member goes on without its installation', async (t) => {
  const home = install(t, 'dist/page');
  const ui = `http://127.0.0.1:${await freePorts(1)}`;
  const member = await startMember(t, {
    program: programAt(join(home, 'bin', 'etcd')),
    flags: ['--bcrypt-cost=4', '--enable-pprof', `--listen-ui-urls=${ui}`],
  });
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  rmSync(home, { recursive: true });

  await t.test('it compacts in a thread', async () => {
    const success = Array.from({ length: 128 }, (_, at) => ({
      requestPut: { key: Buffer.from(`${at}`) },
    }));
    let revision = 0;
    // Over 20,000 records, as a thread needs, each of which is kept or has a revision of its own.
    for (let round = 0; round < 160; round++) {
      for (const [at, { requestPut }] of success.entries())
        requestPut.key = Buffer.from(`${round}/${at}`);
      revision = (await client.call(KV.methods.txn, { success })).header?.revision ?? 0;
    }
    await client.call(KV.methods.compact, { revision, physical: true });
    await waitUntil('the compaction', () =>
      member.output.includes('finished scheduled compaction'),
    );
    assert.doesNotMatch(member.output, /compaction failed/);
  });

  await t.test('it serves metrics, profiles and the web UI', async () => {
    const profile = `${member.clientUrl}/debug/pprof/profile?seconds=1`;
    for (const url of [`${member.clientUrl}/metrics`, profile, `${ui}/ui`]) {
      const response = await fetch(url);
      await response.arrayBuffer();
      assert.equal(response.status, 200, url);
    }
  });

  await t.test('it checks passwords, and has no finding about its files', async () => {
    const { userAdd, userGrantRole, authEnable, authenticate } = Auth.methods;
    const root = { name: 'root', password: 'sesame' };
    await client.call(userAdd, root);
    await client.call(userGrantRole, { user: 'root', role: 'root' });
    await client.call(authEnable, {});
    assert.notEqual((await client.call(authenticate, root)).token, '');
    assert.doesNotMatch(await httpText(member, '/findings'), /installation_changed/);
  });
});

test('a member that loads files later reports that they are of another version', async (t) => {
  const home = install(t, 'dist/src');
  // As after tsc alone: the program runs from dist/src.
  writeFileSync(join(home, 'dist', '.tsbuildinfo'), '');
  const member = await startMember(t, { program: programAt(join(home, 'bin', 'etcd')) });
  assert.doesNotMatch(await httpText(member, '/findings'), /installation_changed/);
  const path = join(home, 'dist', 'src', 'base', 'version.js');
  writeFileSync(path, readFileSync(path, 'utf8').replace(`'${KVORUM_VERSION}'`, "'99.0.0'"));
  await waitUntil('the finding', async () =>
    (await httpText(member, '/findings')).includes('installation_changed'),
  );
});

test('a member reports that its working directory is deleted', async (t) => {
  const directory = join(temporaryDirectory(t), 'unpacked');
  mkdirSync(directory);
  const program = [process.execPath, join(repositoryRoot, 'bin', 'etcd')];
  const leadingArguments = ['-c', 'cd "$0" && exec "$@"', directory, ...program];
  const member = await startMember(t, {
    program: { command: 'sh', leadingArguments, label: 'etcd' },
  });
  rmSync(directory, { recursive: true });
  await waitUntil('the line in the log', () => member.output.includes('working directory is gone'));
  assert.match(await httpText(member, '/findings'), /installation_changed/);
});
