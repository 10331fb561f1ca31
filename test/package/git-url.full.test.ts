/** Installing from a git URL. npm clones and builds anew for each way, so nothing can be shared. */
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Workshop } from './clone.js';

test('a repository that was never built installs by its URL', async (t) => {
  const shop = new Workshop(t);
  const url = `git+${pathToFileURL(await shop.clone())}`;

  await t.test('in a project', async (t) => {
    const { program } = await shop.installLocally(url);
    await shop.tryProgram(t, program);
    await shop.assertCommit(join(program, '..', 'etcd'));
    await shop.tryLibrary(join(shop.directory, 'local'));
  });
  await t.test('globally', (t) => shop.tryGlobally(t, url));
  await t.test('with npx', (t) => shop.tryNpx(t, url));
});
