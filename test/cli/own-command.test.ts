/** The name of the program in a hint is the one that works in the user's shell. */

import assert from 'node:assert/strict';
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { shellLine } from '../../src/base/shell-line.js';
import { ownCommand } from '../../src/cli/own-command.js';
import { temporaryDirectory } from '../support/directories.js';
import { isWindows, NEEDS_SYMLINKS, needsPosix } from '../support/platforms.js';

/** A machine with these programs, and Node.js in /usr/bin. */
function machine(t: TestContext, ...programs: string[]) {
  const root = realpathSync(temporaryDirectory(t));
  for (const path of ['usr/bin/node', ...programs]) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), '', { mode: 0o755 });
  }
  const command = (script: string, directory: string, path = ['usr/bin'], more = {}) =>
    ownCommand(
      { PATH: path.map((entry) => join(root, entry)).join(delimiter), ...more },
      'kvorum',
      {
        script: join(root, script),
        directory: join(root, directory),
      },
    );
  return { root, command };
}

test(
  'a clone is named by its path, unless it comes first in the PATH',
  needsPosix('#! lines'),
  (t) => {
    const { root, command } = machine(t, 'my src/bin/kvorum', 'my src/bin/etcdctl', 'old/kvorum');
    const script = 'my src/bin/kvorum';
    assert.equal(command(script, 'my src'), 'bin/kvorum');
    assert.equal(command('my src/bin/etcdctl', 'my src/bin'), './kvorum');
    assert.equal(command(script, 'home'), `'${root}/my src/bin/kvorum'`);
    assert.equal(command(script, 'home', ['usr/bin', 'my src/bin']), 'kvorum');
    assert.equal(command(script, 'my src', ['usr/bin', 'old', 'my src/bin']), 'bin/kvorum');
    assert.equal(command(script, 'my src', []), `${shellLine(process.execPath)} bin/kvorum`);
  },
);

test('on Windows, which reads no #! line, Node.js comes before the path', (t) => {
  const { command } = machine(t, 'src/bin/kvorum');
  assert.equal(command('src/bin/kvorum', 'src'), isWindows ? 'node "bin\\kvorum"' : 'bin/kvorum');
});

test('an archive is named by its launcher, or by a link to that', NEEDS_SYMLINKS, (t) => {
  const script = 'opt/lib/kvorum/bin/kvorum';
  const { root, command } = machine(t, script, 'opt/kvorum', 'opt/lib/node/bin/node');
  assert.equal(command(script, 'opt', []), './kvorum');
  assert.equal(command(script, 'home', []), shellLine(`${root}/opt/kvorum`));
  symlinkSync(join(root, 'opt/kvorum'), join(root, 'usr/bin/kvorum'));
  assert.equal(command(script, 'home'), 'kvorum');
});

test("npm's PATH and directory are not the user's", NEEDS_SYMLINKS, (t) => {
  const script = 'app/node_modules/kvorum/bin/kvorum';
  const cached = '_npx/1/node_modules/kvorum/bin/kvorum';
  const { root, command } = machine(t, script, cached, 'app/node_modules/.bin/other');
  symlinkSync(join(root, script), join(root, 'app/node_modules/.bin/kvorum'));
  const path = ['app/node_modules/.bin', 'usr/bin'];
  assert.equal(command(script, 'app', path, { npm_command: 'exec' }), 'npx kvorum');
  assert.equal(
    command(cached, 'app', path, { npm_command: 'exec' }),
    shellLine(`${root}/${cached}`),
  );
  const fromScript = { npm_command: 'start', INIT_CWD: join(root, 'app/src') };
  assert.equal(command(script, 'app', path, fromScript), shellLine(`${root}/${script}`));
});
