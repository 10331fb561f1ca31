import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { runCommand } from '../support/command.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

const FOLDER = join(repositoryRoot, '.github', 'workflows');

test('actionlint finds nothing in the workflows', async (t) => {
  const actionlint = requireProgram(t, 'actionlint');
  if (actionlint === undefined) return;
  const files = readdirSync(FOLDER).map((name) => join(FOLDER, name));
  assert.deepEqual(await runCommand(actionlint, files), { stdout: '', stderr: '', exitCode: 0 });
});

test('CI runs on the oldest Node.js that the package allows, and on that of the image', () => {
  const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');
  const { node } = parse(read('.github/workflows/ci.yml')).jobs.check.strategy.matrix;
  const oldest = /\d+/.exec(JSON.parse(read('package.json')).engines.node)?.[0];
  const ofImage = /^ARG NODE_VERSION=(\d+)/m.exec(read('Dockerfile'))?.[1];
  assert.equal(node[0], Number(oldest));
  assert.ok(node.includes(Number(ofImage)));
});
