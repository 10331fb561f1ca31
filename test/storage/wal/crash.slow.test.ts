/** The log of a process that was killed while it wrote. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { systemRandom } from '../../../src/base/random.js';
import { nodeDisk, readLog, walExists } from '../../../src/storage/wal/index.js';
import { temporaryDirectory } from '../../support/directories.js';

const WRITER = fileURLToPath(new URL('./writer-child.js', import.meta.url));

it('every acknowledged entry is there after a kill, over segments and restarts', async (test) => {
  const directory = join(temporaryDirectory(test), 'wal');
  let acknowledged = 0;
  for (let round = 0; round < 8; round++) {
    // Every second writer ends an append first, however slow the disk is.
    const told = await runAndKill(directory, round % 2, systemRandom.below(200));
    acknowledged = Math.max(acknowledged, told);
    if (!(await walExists(nodeDisk, directory))) continue;
    const { entries, hardState } = await readLog(nodeDisk, directory);
    assert.ok(entries.length >= acknowledged, `${entries.length} of ${acknowledged}`);
    for (const [position, { index, data }] of entries.entries()) {
      assert.equal(index, position + 1);
      assert.ok(Buffer.alloc((index * 31) % 900, index).equals(data));
    }
    assert.ok(hardState.commit <= entries.length);
  }
  assert.ok(acknowledged > 0);
});

/** Kills the writer `runMs` after so many appends; resolves to the last index that it told as acknowledged. */
async function runAndKill(directory: string, appends: number, runMs: number): Promise<number> {
  const stdio = ['ignore', 'pipe', 'inherit'] as const;
  const child = spawn(process.execPath, [WRITER, directory], { stdio: [...stdio] });
  let output = '';
  let lines = 0;
  const started = new Promise<void>((resolve) => {
    child.stdout?.on('data', (chunk: Buffer) => {
      output += chunk.toString();
      lines += chunk.toString().split('\n').length - 1;
      // The first line says where the log stood.
      if (lines > appends) resolve();
    });
  });
  const closed = once(child, 'close');
  await Promise.race([started, closed]);
  // The kill must not follow any event of the writer: it should hit every step.
  await new Promise((resolve) => setTimeout(resolve, runMs));
  child.kill('SIGKILL');
  await closed;
  const told = [...output.matchAll(/^acknowledged (\d+)$/gm)].map((match) => Number(match[1]));
  return Math.max(0, ...told);
}
