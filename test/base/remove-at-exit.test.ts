import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { waitUntil } from '../support/wait.js';

const MODULE = new URL('../../src/base/remove-at-exit.js', import.meta.url);

test('on Windows, a directory is removed after the process that has it open', async (t) => {
  const cwd = temporaryDirectory(t);
  const name = "-a & 'b' %c%";
  for (const each of [name, 'other']) mkdirSync(join(cwd, each));
  const program = `import(${JSON.stringify(MODULE)}).then(({ removeAtExit }) =>
    process.on('exit', () => {
      removeAtExit("${name}", 'win32');
      fs.openSync("${name}/late", 'w');
    }))`;
  const result = await runCommand(process.execPath, ['-e', program], { cwd });
  assert.deepEqual(result, { stdout: '', stderr: '', exitCode: 0 });
  await waitUntil('the removal', () => !existsSync(join(cwd, name)));
  assert.deepEqual(readdirSync(cwd), ['other']);
});
