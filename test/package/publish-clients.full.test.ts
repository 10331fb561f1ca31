/** Publishing with the real npm and helm, to a registry on 127.0.0.1. docker and gh are mocks. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { RunningCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { requireProgram } from '../support/programs.js';
import { MockRegistries } from './mock-registries.js';
import { COMMIT, makeChart, mockBuild, programs, publish } from './release-scripts.js';

test('npm and helm publish once, and a second attempt fetches what is public', async (t) => {
  if (requireProgram(t, 'helm') === undefined) return;
  const registry = new RunningCommand(process.execPath, [
    join(import.meta.dirname, 'local-registry.js'),
  ]);
  t.after(() => registry.signal('SIGKILL'));
  await registry.waitForOutput('\n');
  const host = `127.0.0.1:${registry.output.trim()}`;
  const home = temporaryDirectory(t);
  const npmrc = `registry=http://${host}/\n//${host}/:_authToken=test\nnoproxy=127.0.0.1\n`;
  writeFileSync(join(home, '.npmrc'), npmrc);
  const options = { cwd: home, env: { PATH: process.env.PATH, HOME: home } };
  const world = new MockRegistries();
  const run = (command: string[]): string => {
    if (command[0] === 'helm') return programs.run([...command, '--plain-http'], options);
    // Provenance needs a workflow's identity, and writes to a public log.
    if (command[0] === 'npm')
      return programs.run(
        command.filter((word) => word !== '--provenance'),
        options,
      );
    return world.programs.run(command);
  };

  const settings = { NPM_REGISTRY: `http://${host}/`, IMAGE: `${host}/team/etcd` };
  const first = mockBuild(t, settings);
  const names = ['kvorum', 'kvorum-alone'];
  await makeChart(first, programs);
  for (const name of names) {
    writeFileSync(
      join(home, 'package.json'),
      JSON.stringify({ name, version: first.version, gitHead: COMMIT, files: [] }),
    );
    run(['npm', 'pack', `--pack-destination=${first.directory}`]);
  }
  await publish(first, { ...programs, run });
  const second = mockBuild(t, settings);
  await publish(second, { ...programs, run });
  assert.deepEqual(readFileSync(second.chartFile), readFileSync(first.chartFile));
  for (const name of names) {
    assert.deepEqual(readFileSync(second.packageFile(name)), readFileSync(first.packageFile(name)));
  }
});
