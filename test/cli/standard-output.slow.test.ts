/** What programs write to a pipe whose reader is slow, or has gone. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { BUILD_ROOT } from './member.js';

const MODULE = pathToFileURL(join(BUILD_ROOT, 'src', 'daemon', 'standard-output.js')).href;

/** Runs `source` with `writeFully` and `writeOrDrop`, in a program whose pipe does not make writers wait. */
function run(source: string) {
  // Node sets the pipe so when it opens its stream.
  const program = `import { writeFully, writeOrDrop } from '${MODULE}'; process.stdout; ${source}`;
  return spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
}

test('all that was written arrives, however slowly it is read', async () => {
  const sizeBytes = 1_000_000;
  const child = run(`writeFully('x'.repeat(${sizeBytes})); process.exit(0);`);
  let received = 0;
  for await (const chunk of child.stdout) received += chunk.length;
  assert.equal(received, sizeBytes);
});

test('a program ends when nobody reads what it writes, as if by SIGPIPE', async () => {
  const child = run(`setInterval(() => writeFully('x'), 10);`);
  child.stdout.destroy();
  assert.deepEqual(await once(child, 'exit'), [141, null]);
});

test('a program with other work goes on while nobody reads what it writes', async () => {
  const child = run(`writeOrDrop('x'.repeat(1e7)); process.kill(process.pid, 'SIGKILL');`);
  assert.deepEqual(await once(child, 'exit'), [null, 'SIGKILL']);
});
