import assert from 'node:assert/strict';
import { test } from 'node:test';
import { matches, textsIn } from '../promises/surface.js';
import { assertPageHas } from './page.js';
import { partsFromPrograms } from './programs.js';

test('the reference has the commands and metrics of the programs', async (context) => {
  const parts = await partsFromPrograms(context);
  assertPageHas(parts);
  // A metric that only some flag switches on needs that flag in programs.ts.
  const named = matches(textsIn('src', '.ts').join('\n'), /'(kvorum_\w+)'/g);
  assert.deepEqual(
    named.filter((name) => !parts.metrics?.includes(`\`${name}\``)),
    [],
  );
});
