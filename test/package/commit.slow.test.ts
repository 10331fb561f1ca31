import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { repositoryRoot } from '../support/repository.js';
import { Workshop } from './clone.js';

test('a build finds its commit in a clone, a source archive or a variable', async (t) => {
  const shop = new Workshop(t);
  const question =
    "import('./scripts/commit.mjs').then((m) => console.log(String(m.commitOf('.'))))";
  const commitIn = async (directory: string): Promise<string> =>
    (await shop.run(directory, process.execPath, '--eval', question)).stdout.trim();
  const clone = shop.project('clone');
  const vendored = join(clone, 'vendored');
  for (const path of ['.gitattributes', 'scripts/commit.mjs']) {
    for (const directory of [clone, vendored])
      cpSync(join(repositoryRoot, path), join(directory, path));
  }
  await shop.run(clone, 'git', 'init');
  const commit = await shop.commit(clone);
  assert.equal(await commitIn(clone), commit);
  assert.equal(await commitIn(vendored), 'undefined');

  await shop.run(clone, 'git', 'archive', '--prefix=source/', '--output=../source.tar', 'HEAD');
  await shop.run(shop.directory, 'tar', '-xf', 'source.tar');
  assert.equal(await commitIn(join(shop.directory, 'source')), commit);

  shop.environment.KVORUM_COMMIT = '0123abc';
  assert.equal(await commitIn(clone), '0123abc');
  shop.environment.KVORUM_COMMIT = 'main';
  assert.equal(await commitIn(clone), commit);
});
