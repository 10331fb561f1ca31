import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CATALOG, listOf } from '../../src/findings/index.js';
import { repositoryRoot } from '../support/repository.js';

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');

test('a detail has no credentials, and a limited length', () => {
  const detailOf = (text: string) => listOf({ backup_failing: text })[0]?.detail;
  assert.equal(
    detailOf('http://me:p@s/s?@proxy:80 refuses https://s3/b?X-Amz-Signature=1 today'),
    'http://proxy:80 refuses https://s3/b today',
  );
  assert.equal(detailOf('x'.repeat(5000))?.length, 1001);
});

test('the manual lists each finding, the critical ones in bold', () => {
  const manual = read('docs/operations.md');
  for (const [name, { severity }] of Object.entries(CATALOG)) {
    assert.ok(manual.includes(`\`${name}\``), name);
    assert.equal(manual.includes(`**\`${name}\`**`), severity === 'critical', name);
  }
});

test('the pages and sections that advice names exist', () => {
  for (const { advice } of Object.values(CATALOG)) {
    for (const [, page = '', section = ''] of advice.matchAll(/(docs\/\w+\.md)(?:, "(.*?)")?/g)) {
      assert.ok(read(page).includes(`## ${section}`), advice);
    }
  }
});
