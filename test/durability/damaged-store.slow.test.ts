/** Damage in the store of a single member, which nobody can help. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';
import { UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import {
  BALANCE,
  backendOf,
  DAMAGES,
  dropOldLog,
  FLAGS,
  fillBank,
  metricOf,
  tablesWithBalance,
} from './support/damage.js';

const NAMED =
  /\d+\.ldb is damaged: a block with a wrong checksum, with the value of \\*"account\\*"/;

const verify = (dataDir: string) =>
  runCommand(process.execPath, [
    join(repositoryRoot, 'bin/kvorum'),
    'verify',
    '--data-dir',
    dataDir,
  ]);

async function startBank(context: TestContext, flags: string[], megabytes?: number) {
  const member = await startMember(context, { flags });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  await fillBank(client, megabytes);
  await waitUntil('a table', () => tablesWithBalance(member.dataDirectory).length > 0);
  return { member, client };
}

/** Its log does not reach back to the balance. */
async function startOldBank(context: TestContext, flags: string[]) {
  const { member } = await startBank(context, flags);
  await member.stop();
  await dropOldLog(member.dataDirectory);
  await member.start();
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  return { member, client };
}

test('verify names the file and the key, and so does a start, with the command that restores', async (context) => {
  const backupDirectory = join(temporaryDirectory(context), 'backup');
  mkdirSync(backupDirectory);
  const backupUrl = `file://${backupDirectory}`;
  const { member, client } = await startBank(context, [...FLAGS, `--backup-url=${backupUrl}`]);
  const bases = () => metricOf(member.clientAddress, 'kvorum_backup_last_base_timestamp_seconds');
  await waitUntil('a base of the backup', async () => (await bases()) > 0);
  await member.stop();
  assert.match((await verify(member.dataDirectory)).stdout, /^No damage found in \d+ table/);

  const copy = join(temporaryDirectory(context), 'copy');
  cpSync(member.dataDirectory, copy, { recursive: true });
  DAMAGES['a missing table'](copy);
  assert.match(
    (await verify(copy)).stderr,
    /\d+\.ldb is missing; the file may have keys of the revisions/,
  );
  assert.match((await verify(join(copy, 'member'))).stderr, /is not the data directory/);

  DAMAGES['a changed byte'](member.dataDirectory);
  const { exitCode, stderr } = await verify(member.dataDirectory);
  assert.equal(exitCode, 1);
  assert.match(stderr, NAMED);
  // With its whole log or its backup, it would repair itself.
  await dropOldLog(member.dataDirectory);
  renameSync(backupDirectory, `${backupDirectory}.away`);
  await assert.rejects(member.start(), NAMED);
  renameSync(`${backupDirectory}.away`, backupDirectory);
  const command = /restored with: (test .*?etcdutl backup restore [^"]*)/.exec(member.output)?.[1];
  const path = `PATH=${join(repositoryRoot, 'bin')}:$PATH`;
  const restored = await runCommand('sh', ['-c', `${path}; ${command}`]);
  assert.equal(restored.exitCode, 0, restored.stderr);
  await member.start();
  await waitUntil('the balance', () =>
    client.get('account').then(
      (kv) => `${kv?.value}` === BALANCE,
      () => false,
    ),
  );
});

test('a read of a damaged record fails, and the member ends and stays down', async (context) => {
  const { member, client } = await startOldBank(context, FLAGS);
  DAMAGES['a changed byte'](member.dataDirectory);
  await assert.rejects(client.get('account'), { code: 14 });
  assert.equal((await member.waitForExit()).code, 1);
  assert.match(member.output, NAMED);
  await assert.rejects(member.start(), /noted in .*DAMAGED.*etcdutl snapshot restore FILE/);
});

test('the scrub finds what nobody reads', async (context) => {
  const { member } = await startOldBank(context, [...FLAGS, '--scrub-interval=100ms']);
  await waitUntil(
    'a pass',
    async () => (await metricOf(member.clientAddress, 'kvorum_scrub_passes_total')) > 0,
  );
  DAMAGES['a changed byte'](member.dataDirectory);
  await member.waitForExit();
  assert.match(member.output, NAMED);
});

test('a defragmentation does not hide damage', { skip: UNLESS_FULL }, async (context) => {
  const { member, client } = await startOldBank(context, FLAGS);
  DAMAGES['a changed byte'](member.dataDirectory);
  await assert.rejects(client.call(Maintenance.methods.defragment, {}));
  await member.waitForExit();
  await assert.rejects(member.start(), NAMED);
});

test('a member whose log is still complete builds its store again', async (context) => {
  const { member, client } = await startBank(context, FLAGS);
  DAMAGES['a changed byte'](member.dataDirectory);
  await waitUntil('the balance', async () => {
    const kv = await client.get('account').catch(() => undefined);
    if (kv !== undefined) assert.equal(kv.value.toString(), BALANCE);
    return kv !== undefined;
  });
  assert.equal(await metricOf(member.clientAddress, 'kvorum_store_repairs_total'), 1);
  rmSync(`${backendOf(member.dataDirectory)}.damaged`, { recursive: true });
});

test('a large store with a zeroed page does not end its process for ever', {
  skip: UNLESS_FULL,
}, async (context) => {
  const { member, client } = await startBank(context, FLAGS, 80);
  const checkpoints = () => metricOf(member.clientAddress, 'kvorum_index_checkpoints_total');
  await waitUntil('a checkpoint', async () => (await checkpoints()) > 0);
  await member.stop();
  await dropOldLog(member.dataDirectory);
  DAMAGES['a zeroed page'](member.dataDirectory);
  // LevelDB may end the process by a signal when it reads that page.
  await assert.rejects(async () => {
    for (let starts = 0; starts < 4; starts++) {
      await member.start();
      await assert.rejects(client.get('account'));
      await member.kill();
    }
  }, /(is damaged|no record of|reports damage).*etcdutl snapshot restore/);
});
