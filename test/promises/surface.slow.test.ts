import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertPageHas } from '../reference/page.js';
import { partsFromPrograms } from '../reference/programs.js';
import { currentSurface, matches, promisedSurface, textsIn } from './surface.js';

test('the public surface only grows', async (t) => {
  const current = new Set(await currentSurface(t));
  const promised = new Set(promisedSurface());

  await t.test('all that was offered is still there', () => {
    const gone = [...promised].filter((line) => !current.has(line));
    const advice =
      'Programs rely on these. Bring them back, and put a new column last; the list never loses a line:';
    assert.ok(gone.length === 0, [advice, ...gone].join('\n'));
  });

  await t.test('all that is offered is listed', () => {
    const added = [...current].filter((line) => !promised.has(line));
    const advice = 'These are new. To promise them for good: npm run surface, and commit the list.';
    assert.ok(added.length === 0, [advice, ...added].join('\n'));
  });
});

test('the reference has the metrics of a member', async (context) => {
  const parts = await partsFromPrograms(context);
  assertPageHas(parts);
  // A metric that only some flag switches on needs that flag in programs.ts.
  const named = matches(textsIn('src', '.ts').join('\n'), /'(kvorum_\w+)'/g);
  assert.deepEqual(
    named.filter((name) => !parts.metrics?.includes(`\`${name}\``)),
    [],
  );
});
