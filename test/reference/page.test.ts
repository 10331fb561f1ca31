import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BOUNDS_PAGE, boundsFromCode } from './bounds.js';
import { assertPageHas, partsFromCode } from './page.js';

test('the reference has the flags, library options and limits of the code', () => {
  assertPageHas(partsFromCode());
});

test('a limit with another number is noticed', () => {
  const { limits = '' } = partsFromCode();
  assert.throws(() => assertPageHas({ limits: limits.replace(/\d/, '$&0') }), /out of date/);
});

test('the page on the store has the bounds of the code', async () => {
  assertPageHas(await boundsFromCode(), BOUNDS_PAGE);
});
