/**
 * Time and memory of `kvorum export` and `kvorum import` for several sizes, while somebody else writes.
 *
 *   npm run build && node dist/bench/transfer.js [--megabytes 100,1000] [--value-bytes <n>]
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { connect } from '../test/backup/saved.js';
import { CleanupList } from '../test/support/cleanup.js';
import { runCommand } from '../test/support/command.js';
import { temporaryDirectory } from '../test/support/directories.js';
import { type Member, startMember } from '../test/support/member.js';
import { repositoryRoot } from '../test/support/repository.js';
import { memoryOf } from './processes.js';

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '100,1000' },
    'value-bytes': { type: 'string', default: '4000' },
  },
});
const valueBytes = Number(values['value-bytes']);
const FLAGS = ['--quota-backend-bytes=100G', '--backend-cache-bytes=32M'];
const FILLERS = 64;
const WRITE_PAUSE_MS = 10;
const cleanup = new CleanupList();

async function fill(member: Member, keys: number): Promise<void> {
  const client = connect(cleanup, member);
  const fillers = Array.from({ length: FILLERS }, async (_, first) => {
    for (let key = first; key < keys; key += FILLERS) {
      // Half of the values are text, and half need base64.
      const value = `${key % 2 === 0 ? '\0' : ' '}${randomBytes(valueBytes).toString('base64')}`;
      await client.put(`/data/${key}`, value.slice(0, valueBytes));
    }
  });
  await Promise.all(fillers);
}

async function measure(member: Member, words: string[], outputPath: string): Promise<string> {
  const client = connect(cleanup, member);
  const output = openSync(outputPath, 'w');
  const startMs = performance.now();
  const line = [join(repositoryRoot, 'bin/kvorum'), ...words, `--endpoints=${member.clientUrl}`];
  const child = spawn(process.execPath, line, { stdio: ['ignore', output, 'ignore'] });
  const ended = once(child, 'exit').then(() => performance.now());
  let peakMegabytes = 0;
  while (child.exitCode === null && child.signalCode === null) {
    peakMegabytes = memoryOf(child.pid ?? 0).peakMegabytes || peakMegabytes;
    await Promise.all([client.put('/other', ''), delay(WRITE_PAUSE_MS)]);
  }
  closeSync(output);
  assert.equal(child.exitCode, 0);
  return `${(((await ended) - startMs) / 1000).toFixed(1)} s, ${Math.round(peakMegabytes)} MB`;
}

console.log('| data | export | import |\n|---|---:|---:|');
for (const megabytes of values.megabytes.split(',').map(Number)) {
  try {
    const directory = temporaryDirectory(cleanup);
    const [file, copy] = [join(directory, 'first'), join(directory, 'second')];
    const source = await startMember(cleanup, { flags: FLAGS });
    await fill(source, (megabytes * 1e6) / valueBytes);
    const exported = await measure(source, ['export', '--prefix=/data/'], file);
    await source.kill();
    const target = await startMember(cleanup, { flags: FLAGS });
    const imported = await measure(target, ['import', file], copy);
    await measure(target, ['export', '--prefix=/data/'], copy);
    const comparison = ['-c', 'cmp <(tail -n +2 "$0") <(tail -n +2 "$1")', file, copy];
    assert.equal((await runCommand('bash', comparison, { timeoutMs: 0 })).exitCode, 0);
    console.log(`| ${megabytes} MB | ${exported} | ${imported} |`);
  } finally {
    await cleanup.run();
  }
}
