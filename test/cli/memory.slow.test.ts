/** The governor relies on how V8 and Node.js behave, so these tests ask the real ones. */
import assert from 'node:assert/strict';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { openAllocator } from '../../src/daemon/memory/allocator.js';
import { runCommand } from '../support/command.js';
import { preloading, startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

const HEAP = new URL('../../src/daemon/memory/heap.js', import.meta.url).href;

/** V8's trace of a program that asks for one collection, and ends after it. */
async function traceOfCollection(userFlags: string, shrinks: boolean): Promise<string> {
  const code = `import(${JSON.stringify(HEAP)}).then(({ Heap }) => {
    globalThis.registry = new FinalizationRegistry(() => process.exit());
    registry.register({});
    setInterval(() => {}, 100);
    setTimeout(() => new Heap('${userFlags}').collect(${shrinks}), 1);
  })`;
  const flags = ['--trace-gc', '--no-memory-reducer', '--eval', code];
  return (await runCommand(process.execPath, flags)).stdout;
}

test('V8 collects in steps when it is asked to, and shrinks the heap only on request', async () => {
  assert.match(await traceOfCollection('', true), /Mark-Compact \(reduce\).* steps/);
  assert.match(await traceOfCollection('', false), /Mark-Compact \d.* steps/);
});

test('a young generation whose size the user has chosen is not shrunk', async () => {
  assert.match(await traceOfCollection('--max_semi_space_size=64', true), /Mark-Compact \d/);
});

test('V8 collects only the young generation when it is asked to scavenge', async () => {
  const code = `import(${JSON.stringify(HEAP)}).then(({ Heap }) => new Heap('').scavenge())`;
  const { stdout } = await runCommand(process.execPath, ['--trace-gc', '--eval', code]);
  assert.match(stdout, /Scavenge.* testing/);
  assert.doesNotMatch(stdout, /Mark-Compact/);
});

test('malloc is reached wherever there are node:ffi and glibc', () => {
  const hasGlibc = JSON.stringify(process.report?.getReport()).includes('glibcVersionRuntime');
  const expected = isBuiltin('node:ffi') && hasGlibc ? 1 : undefined;
  assert.equal(openAllocator()?.mallopt(-8, 1), expected);
});

test('an idle daemon frees dead buffers, and logs no warning of the runtime', async (t) => {
  // The buffer outlives the start. V8's own help for idle processes is switched off.
  const environment = preloading(`
    globalThis.registry = new FinalizationRegistry(() => console.log('freed'));
    registry.register((globalThis.held = Buffer.alloc(1 << 20)));
    process.on('SIGUSR2', () => {
      globalThis.held = Buffer.alloc(20 << 20);
    });`);
  const leadingArguments = ['--no-memory-reducer', join(repositoryRoot, 'bin', 'etcd')];
  const program = { command: process.execPath, leadingArguments, label: 'etcd' };
  const member = await startMember(t, { program, environment });
  member.signal('SIGUSR2');
  await waitUntil('the buffer is freed', () => /^freed$/m.test(member.output));
  assert.doesNotMatch(member.output, /Warning/);
});
