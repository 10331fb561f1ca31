import assert from 'node:assert/strict';
import test from 'node:test';
import { Worker } from 'node:worker_threads';

/** Runs a task of `many-files.ts`, which fails if it keeps an object for each file. */
function inLittleMemory(task: 'expired' | 'way'): Promise<unknown> {
  const worker = new Worker(new URL('./many-files.js', import.meta.url), {
    workerData: task,
    resourceLimits: { maxOldGenerationSizeMb: 16 },
  });
  return new Promise((resolve, reject) => {
    worker.once('message', resolve);
    worker.once('error', reject);
  });
}

test('expired files are found among very many in little memory, and in short turns', async () => {
  assert.deepEqual(await inLittleMemory('expired'), { files: 15_003, namesInOneTurn: 501 });
});

test('so is the way to a moment', async () => {
  assert.deepEqual(await inLittleMemory('way'), { full: 10_000, segments: 2499, ends: [50_000] });
});
