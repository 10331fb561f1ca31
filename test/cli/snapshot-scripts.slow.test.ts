/** The lines of backup scripts that were written for etcd 3.4 and 3.5. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { unpackRecorded } from '../recovery/migration/support.js';
import { runCommand, untilPrinted } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';

const runIn = (cwd: string) => (line: string) => {
  const [program = '', ...words] = line.split(' ');
  return runCommand(join(repositoryRoot, 'bin', program), words, { cwd });
};

test('etcdctl saves, checks and restores with the same flags for connecting', async (t) => {
  const directory = temporaryDirectory(t);
  const run = runIn(directory);
  const { clientAddress } = await startMember(t);
  const dead = `127.0.0.1:${await freePorts(1)}`;
  const etcdctl = `etcdctl --endpoints ${dead},${clientAddress} --dial-timeout=3s`;
  const saved = await run(`${etcdctl} snapshot save a.db`);
  assert.equal(saved.stderr, `Saving the member at ${clientAddress}, which is up to date\n`);
  assert.deepEqual(await run(`${etcdctl} -w json snapshot status a.db`), {
    exitCode: 0,
    stdout: (await run('etcdutl -w json snapshot status a.db')).stdout,
    stderr: 'Warning: "etcdctl snapshot status" is now "etcdutl snapshot status"\n',
  });
  const restored = await run(
    `${etcdctl} --data-dir d snapshot restore --skip-hash-check a.db --cacert none`,
  );
  assert.equal(restored.exitCode, 0, restored.stderr);
  assert.ok(existsSync(join(directory, 'd/member/wal')));

  const single = `etcdctl --endpoints=${clientAddress}`;
  await run(`${single} member add absent --peer-urls=http://${dead}`);
  const refused = await untilPrinted(/it has no leader/, () =>
    run(`${single},${clientAddress} snapshot save b.db`),
  );
  assert.equal(refused.exitCode, 5);
  assert.ok(!existsSync(join(directory, 'b.db')));
  assert.equal((await run(`${single} snapshot save b.db`)).exitCode, 0);
});

test('migrate --check warns the clients of 3.4 and 3.5', async (t) => {
  for (const release of ['3.4.23', '3.5.33', '3.7.1'] as const) {
    const directory = temporaryDirectory(t);
    unpackRecorded(release, directory);
    const { stdout, stderr } = await runIn(directory)(
      'etcdutl migrate --check --data-dir=. -w json',
    );
    assert.ok(JSON.parse(stdout).keys > 0);
    assert.equal(/Patroni/.test(stderr), release !== '3.7.1', release);
  }
});
