/** The files that profiles read and write. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { systemClock } from '../../src/base/clock.js';
import { GIT_SHA, KVORUM_VERSION } from '../../src/base/version.js';
import { BundledFiles } from '../../src/profiling/bundled-files.js';
import { Profiler } from '../../src/profiling/profiler.js';
import { temporaryDirectory } from '../support/directories.js';

test('a line of a bundle is traced to its module, by path or by URL', (t) => {
  const path = join(temporaryDirectory(t), 'dist', 'programs', 'kvorum.cjs');
  mkdirSync(dirname(path), { recursive: true });
  const build = `var GIT_SHA = '${GIT_SHA}', KVORUM_VERSION = '${KVORUM_VERSION}';`;
  writeFileSync(path, `${build}\n// dist/src/mvcc/store.js\nfunction put() {}`);
  for (const script of [path, pathToFileURL(path).href])
    assert.match(new BundledFiles().urlOf(script, 2), /^file:.*\/dist\/src\/mvcc\/store\.js$/);
});

test('a heap snapshot can be read, and leaves no file', async (t) => {
  const directory = temporaryDirectory(t);
  const profiler = new Profiler({ directory }, { clock: systemClock });
  t.after(() => profiler.stop());
  const start = Buffer.alloc(11);
  await profiler.snapshot(
    async () => {},
    async (file) => void (await file.read({ buffer: start, position: 0 })),
  );
  assert.equal(String(start), '{"snapshot"');
  assert.deepEqual(readdirSync(directory), []);
});
