import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';
import { openRecords } from '../../src/backup/index.js';
import { KEPT_VERSIONS } from '../../src/backup/storage/directory-records.js';
import { RunningCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';

const WRITES = 40;

test('processes that race for a record lose no confirmed write, and make no refused one', async (t) => {
  const root = temporaryDirectory(t);
  const url = pathToFileURL(root).href;
  const program = join(import.meta.dirname, 'racing-writer.js');
  const writers = ['p', 'q', 'r'].map(
    (name) => new RunningCommand(process.execPath, [program, url, name, `${WRITES}`]),
  );
  for (const writer of writers) t.after(() => writer.signal('SIGKILL'));
  for (const writer of writers) await writer.waitForError('ready', 60_000);
  for (const writer of writers) writer.write('', true);
  const results = await Promise.all(writers.map((writer) => writer.end()));
  for (const { exitCode, stderr } of results) assert.equal(exitCode, 0, stderr);

  const { records } = await openRecords(url);
  const stored = new Set((await records.read('a'))?.bytes.toString().split('\n'));
  const attempts = results.flatMap(({ stdout }) => stdout.trim().split('\n'));
  for (const [outcome, line = ''] of attempts.map((attempt) => attempt.split(':'))) {
    if (outcome !== 'unknown') assert.equal(stored.has(line), outcome === 'replaced', line);
  }
  t.diagnostic(`${attempts.length} attempts for ${writers.length * WRITES} writes`);
  assert.equal(readdirSync(root).length, KEPT_VERSIONS);
});
