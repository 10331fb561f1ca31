import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Cluster } from '../cluster/support/cluster.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { IGNORE_DISK } from '../support/findings.js';
import { programAt } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { httpText } from '../witness/pair.js';

const AHEAD = 'data:text/javascript,const{now}=Date;Date.now=()=>now()+600000';

test('status shows members that disagree, also one that is down, and its check passes', async (t) => {
  const url = pathToFileURL(temporaryDirectory(t)).href;
  const usual = programAt(join(repositoryRoot, 'bin', 'etcd'));
  const ahead = { ...usual, leadingArguments: [`--import=${AHEAD}`, ...usual.leadingArguments] };
  const cluster = await Cluster.start(t, {
    size: 3,
    leader: 1,
    programs: [usual, usual, ahead],
    memberFlags: [[`--backup-url=${url}`], [], ['--max-txn-ops=7']],
  });
  const [first = assert.fail(), second = assert.fail()] = cluster.members;
  const untilTold = (...names: string[]) =>
    waitUntil(names.join(), async () => {
      const text = await httpText(second, '/findings');
      return names.every((name) => text.includes(name));
    });
  const status = () =>
    runCommand(process.execPath, [
      join(repositoryRoot, 'bin', 'kvorum'),
      'status',
      '--check',
      `--endpoints=${second.clientAddress}`,
      IGNORE_DISK,
    ]);
  const backup = `: --backup-url is ${url} on m1 but not set on m2, m3\n`;

  await untilTold('backup_differs', 'settings_differ', 'clocks_differ');
  const { stdout, exitCode } = await status();
  assert.equal(exitCode, 0, stdout);
  assert.ok(stdout.includes(backup), stdout);
  assert.match(stdout, /NOTICE settings_differ\n.*--max-txn-ops is 128 on m1, m2 but 7 on m3/);
  assert.match(stdout, /NOTICE clocks_differ\n.*: m3 is about 10 min ahead of m1, m2\n/);
  assert.doesNotMatch(await httpText(second, '/findings'), /file:/);

  await first.kill();
  await untilTold('members_down');
  assert.ok((await status()).stdout.includes(backup));
});
