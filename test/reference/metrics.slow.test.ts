import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { repositoryRoot } from '../support/repository.js';
import { assertPageHas } from './page.js';
import { partsFromPrograms } from './programs.js';

test('the reference has the metrics of a member', async (context) => {
  const parts = await partsFromPrograms(context);
  assertPageHas(parts);
  // A metric that only some flag switches on needs that flag in programs.ts.
  const named = globSync('src/**/*.ts', { cwd: repositoryRoot }).flatMap(
    (path) =>
      readFileSync(join(repositoryRoot, path), 'utf8').match(/(?<=')kvorum_\w+(?=')/g) ?? [],
  );
  assert.notDeepEqual(named, []);
  assert.deepEqual(
    named.filter((name) => !parts.metrics?.includes(`\`${name}\``)),
    [],
  );
});
