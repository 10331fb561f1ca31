/** However `kvorum demo` ends, it leaves nothing behind. demo.slow.test.ts has Ctrl-C. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { RunningCommand, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { startDemo } from './demo-run.js';

const KVORUM = join(repositoryRoot, 'bin', 'kvorum');

test('a closed window leaves nothing', async (t) => {
  if (requireProgram(t, 'script') === undefined) return;
  const demo = await startDemo(t, repositoryRoot, 'bin/kvorum');
  assert.equal(demo.left().length, 1);
  await demo.terminal.close();
  await waitUntil('the removal of the data', () => demo.left().length === 0);
});

test('SIGTERM during the start leaves nothing', async (t) => {
  const TMPDIR = temporaryDirectory(t);
  const demo = new RunningCommand(KVORUM, ['demo'], { TMPDIR });
  t.after(() => demo.signal('SIGKILL'));
  await waitUntil('its directory', () => readdirSync(TMPDIR).length > 0);
  demo.signal('SIGTERM');
  await demo.end();
  assert.deepEqual(readdirSync(TMPDIR), []);
});

test('it ends when nobody reads its output', async (t) => {
  const TMPDIR = temporaryDirectory(t);
  const demo = spawn(KVORUM, ['demo'], { env: { ...process.env, TMPDIR } });
  t.after(() => void demo.kill('SIGKILL'));
  demo.stdout.destroy();
  await once(demo, 'exit');
  assert.deepEqual(readdirSync(TMPDIR), []);
});

test('a start that fails says why, and leaves nothing', async (t) => {
  const TMPDIR = temporaryDirectory(t);
  // No file may be larger than one block.
  const line = ['-c', `trap '' XFSZ; ulimit -f 1; exec "$0" demo`, KVORUM];
  const { exitCode, stderr } = await runCommand('/bin/sh', line, { environment: { TMPDIR } });
  assert.match(stderr, /^Error: the demo cannot start: .*too large/i);
  assert.equal(exitCode, 1);
  assert.deepEqual(readdirSync(TMPDIR), []);
});
