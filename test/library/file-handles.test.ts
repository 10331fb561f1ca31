import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { repositoryRoot } from '../support/repository.js';

const HAS_HANDLES =
  /\bFileHandle\b|promises\.open\b|import [^;]*\b(?:open|fs)\b[^;]*'node:fs\/promises'/;
/** They throw "Method not implemented". */
const MISSING = /(?<!FileHandle|\bfs)\.(?:sync\(\)|datasync\(|readv\(|utimes\()/;

test("no source calls a method that FileHandle lacks under Yarn's Plug'n'Play", () => {
  const source = join(repositoryRoot, 'src');
  const callers = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((name) => {
    const code = name.endsWith('.ts') ? readFileSync(join(source, name), 'utf8') : '';
    return HAS_HANDLES.test(code) && MISSING.test(code);
  });
  assert.deepEqual(callers, [], `use syncFile() of storage/disk.ts, or node:fs, in ${callers}`);
});
