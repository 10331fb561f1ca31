import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';

/** The run ends as soon as all functions have run. A rare one may need other seeds after any change of the code. */
const MOST_SEEDS = 1000;

test('the seeds run every function of the core, or never-run.json says why they cannot', async () => {
  const flags = `--seed 5000 --count ${MOST_SEEDS} --themes --until-all-run`.split(' ');
  const program = join(import.meta.dirname, 'main.js');
  const { exitCode, stdout, stderr } = await runCommand(process.execPath, [program, ...flags], {
    timeoutMs: 0,
  });
  assert.equal(exitCode, 0, stdout + stderr);
  assert.match(stdout, /^[1-9]\d+ seeds from 5000 on, 0 failed$/m);
});
