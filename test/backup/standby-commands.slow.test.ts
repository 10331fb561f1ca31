import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { openParts } from '../../src/cli/etcdutl/backup-parts.js';
import { followBackup } from '../../src/recovery/backup/index.js';
import { nodeDisk } from '../../src/storage/disk.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';
import { connect, etcdutl, untilSaved } from './saved.js';

async function runPrinted(text: string): Promise<void> {
  const [, command] = /run: ([^"\n]*)/i.exec(text) ?? assert.fail(text);
  const script = `bin=$1; etcdutl() { "$0" "$bin" "$@"; }; ${command}`;
  const words = ['-c', script, process.execPath, join(repositoryRoot, 'bin/etcdutl')];
  const { exitCode, stderr } = await runCommand('/bin/sh', words);
  assert.equal(exitCode, 0, stderr);
}

test('"follow" lets the successor of a promoted member start', async (t) => {
  const url = pathToFileURL(temporaryDirectory(t)).href;
  const dataDir = temporaryDirectory(t);
  const follow = () => etcdutl('backup', 'follow', url, `--data-dir=${dataDir}`);
  const [replaced, aside] = [
    join(dataDir, 'member.damaged-log'),
    join(dataDir, 'member.damaged-1'),
  ];
  mkdirSync(replaced);
  writeFileSync(join(replaced, 'promoted'), '');
  assert.equal((await follow()).exitCode, 0);
  assert.deepEqual(readdirSync(dataDir), ['member.damaged-log']);

  renameSync(replaced, aside);
  mkdirSync(join(dataDir, 'member.part'));
  assert.equal((await follow()).exitCode, 0);

  // Without a restore under way, it becomes a standby.
  rmSync(join(dataDir, 'member.part'), { recursive: true });
  let advice = '';
  const warn = (_: string, fields?: object): void => {
    advice = JSON.stringify(fields);
  };
  await followBackup(
    { dataDir, cluster: '', chooseCluster: async () => '1', signal: AbortSignal.abort() },
    {
      ...(await openParts(url, '')),
      disk: nodeDisk,
      clock: systemClock,
      logger: { ...silentLogger, warn },
    },
  );
  await runPrinted(advice);
  assert.equal((await follow()).exitCode, 0);
  rmSync(aside, { recursive: true });
  assert.equal((await follow()).exitCode, 0);

  rmSync(join(dataDir, 'member/promoted'));
  const withoutMark = await follow();
  assert.equal(withoutMark.exitCode, 1);
  await runPrinted(withoutMark.stderr);
  assert.equal((await follow()).exitCode, 0);
});

test('"promote" without a store prints a restore that takes its place', async (t) => {
  const url = pathToFileURL(temporaryDirectory(t)).href;
  const [key, keyFile] = [Buffer.alloc(32, 1), join(temporaryDirectory(t), 'the key')];
  writeFileSync(keyFile, key.toString('hex'));
  const keyFlag = `--backup-encryption-key-file=${keyFile}`;
  const member = await startMember(t, { name: 'b', flags: [`--backup-url=${url}`, keyFlag] });
  await untilSaved(url, await connect(t, member).put('first', 'word'), key);
  await member.stop();
  const { dataDirectory, peerUrl } = member;
  rmSync(dataDirectory, { recursive: true });
  mkdirSync(join(dataDirectory, 'standby'), { recursive: true });
  const standby = [url, keyFlag, `--data-dir=${dataDirectory}`];
  const promote = [
    'backup',
    'promote',
    ...standby,
    '--name=b',
    '--bump-revision=100',
    `--initial-cluster=b=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
  assert.match((await etcdutl(...promote, '--position=1/1')).stderr, /cluster without data/);
  const { stderr } = await etcdutl(...promote);
  assert.ok(
    promote.slice(-4).every((flag) => stderr.includes(flag)),
    stderr,
  );
  await runPrinted(stderr);
  assert.equal((await etcdutl('backup', 'follow', ...standby)).exitCode, 0);
  await member.start();
  assert.equal(await connect(t, member).put('on', 'it goes'), 103);
});
