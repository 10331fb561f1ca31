/** Installing from a git URL. npm clones and builds anew for each way, so nothing can be shared. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { repositoryRoot } from '../support/repository.js';
import { Workshop } from './clone.js';

test('a repository that was never built installs by its URL', async (t) => {
  const shop = new Workshop(t);
  const url = `git+${pathToFileURL(await shop.clone())}`;

  const guide = readFileSync(join(repositoryRoot, 'docs', 'install.md'), 'utf8');
  const [, flag = assert.fail('no command for git')] =
    /`npm install (\S+) git\+https:/.exec(guide) ?? [];
  // The default of npm 12, so that an earlier npm that knows the setting needs the flag too.
  shop.environment.npm_config_allow_git = 'none';

  await t.test('in a project', async (t) => {
    const { program } = await shop.installLocally(url, flag);
    await shop.tryProgram(t, program);
    await shop.assertCommit(join(program, '..', 'etcd'));
    await shop.tryLibrary(join(shop.directory, 'local'));
  });
  await t.test('globally', (t) => shop.tryGlobally(t, url, { flags: [flag] }));
  await t.test('with npx', (t) => shop.tryNpx(t, url, flag));
});
