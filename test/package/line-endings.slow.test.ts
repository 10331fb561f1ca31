import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { repositoryRoot } from '../support/repository.js';
import { Workshop } from './clone.js';

test('a clone with the settings of Git for Windows has the same bytes', async (t) => {
  const shop = new Workshop(t);
  const clone = join(shop.directory, 'windows');
  const settings = ['-c', 'core.autocrlf=true', '-c', 'core.eol=crlf'];
  await shop.run(shop.directory, 'git', 'clone', ...settings, await shop.clone(), clone);
  const paths = (await shop.run(clone, 'git', 'ls-files', '-z')).stdout.split('\0').slice(0, -1);
  assert.ok(paths.includes('bin/etcdctl'));
  const differs = (path: string) =>
    !readFileSync(join(clone, path)).equals(readFileSync(join(repositoryRoot, path)));
  assert.deepEqual(paths.filter(differs), []);
});
