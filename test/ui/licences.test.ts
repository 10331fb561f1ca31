import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { repositoryRoot } from '../support/repository.js';

const textOf = (...path: string[]) => readFileSync(join(repositoryRoot, ...path), 'utf8');

test("the web UI's script has the licences of the packages in it", () => {
  const script = textOf('dist', 'page', 'page.js');
  for (const name of ['cborg', 'diff', 'pako', 'preact', 'uplot'])
    assert.ok(script.includes(textOf('node_modules', name, 'LICENSE')), name);
});
