/** What a new user types first, on a terminal. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { repositoryRoot } from '../support/repository.js';

const AS_TERMINAL = '--import=data:text/javascript,process.stderr.isTTY=true';

function kvorum(line: string) {
  const program = join(repositoryRoot, 'bin', 'kvorum');
  // If a server started by mistake, this setting would end it.
  const environment = { ETCD_HEARTBEAT_INTERVAL: '0' };
  return runCommand(process.execPath, [AS_TERMINAL, program, ...line.split(' ')], { environment });
}

test('what starts no member does not wait for one', async () => {
  const cases = { '--help': 0, '-version': 0, '--datadir=x': 2, 'gateway --help': 0 };
  for (const [line, code] of Object.entries(cases)) {
    const { exitCode, stderr } = await kvorum(line);
    assert.equal(exitCode, code, line);
    assert.doesNotMatch(stderr, /Still starting/, line);
  }
});

test('-v shows the version', async () => {
  const version = await kvorum('version');
  assert.match(version.stdout, /^kvorum \d/);
  for (const line of ['-v', '-V']) assert.deepEqual(await kvorum(line), version);
});

test('a wrong word or flag fails, and names the right one', async () => {
  const cases: [string, number, RegExp][] = [
    ['serve', 1, /The server starts without a command: \S*kvorum \[flags\]/],
    ['start --name=m1', 1, /The server starts without a command/],
    ['etcdctl get a', 1, /Leave that word out/],
    ['bakup list', 1, /Did you mean \S*kvorum backup\?/],
    ['gatway start', 1, /Did you mean \S*kvorum gateway\?/],
    ['snapshot restor a.db', 1, /Did you mean \S*kvorum snapshot restore\?/],
    ['wacth a', 1, /Did you mean \S*kvorum watch\?/],
    ['restore a.db', 1, /these\?\n {2}\S*kvorum snapshot restore\n {2}\S*kvorum backup restore\n$/],
    ['--endpoint=127.0.0.1:1 get a', 2, /Did you mean --endpoints\?/],
    ['--datadir=x', 2, /Did you mean --data-dir\?\n$/],
  ];
  for (const [line, code, advice] of cases) {
    const { exitCode, stderr } = await kvorum(line);
    assert.equal(exitCode, code, line);
    assert.match(stderr, advice);
  }
});
